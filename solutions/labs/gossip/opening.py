"""The opening picture: both sides of a partition accept updates, and agree once it has healed."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

LATENCY = 0.04
SEED = 1
START = 0.61  # By this time, every replica has the first two elements.
COLOURS = {3: "tint1", 5: "tint2", 7: "tint3"}


def replay(names):
    cluster = Cluster(names["Replica"], size=3, seed=SEED, latency=LATENCY)
    ann = cluster.client("ann")
    bob = cluster.client("bob")
    for element in (3, 5):
        ann.call("n1", names["Add"](element), timeout=1)
    cluster.run(START - cluster.now)

    cluster.partition({"n1"}, {"n2", "n3"})
    ann.call("n1", names["Add"](7), timeout=1)
    bob.call("n3", names["Remove"](3), timeout=1)
    while 3 in cluster.nodes["n2"].elements:
        cluster.run(LATENCY / 2)
    cluster.heal()
    while any(node.elements != {5, 7} for node in cluster.nodes.values()):
        cluster.run(LATENCY / 2)

    def caption_agreement(step):
        if step.time > cluster.now - LATENCY / 2:
            return "All replicas agree again: 7 is added, and 3 stays removed."
        return None

    return Replay(
        cluster,
        title="Your finished set: the network splits, and no update is lost",
        columns=("ann bob", "n1 n3", "n2"),
        pictograms={"n*": "database"},
        start=START,
        watch=lambda node, state: ("", None),
        draw=draw,
        messages=tag,
        says={
            "Add": "n1 is cut off, but accepts Ann's 7 at once.",
            "Remove": "On the other side, Bob removes 3.",
            "heal": "The network heals, and gossip brings each side what it has missed.",
            "drop": lambda step: None,
            "elements": caption_agreement,
        },
    )


def draw(node, state):
    if "elements" not in state:
        return []
    items = [Item(str(element), colour=COLOURS[element]) for element in sorted(state["elements"])]
    return [Records(items, capacity=len(COLOURS), durable=True)]


def tag(flight):
    match flight.message:
        case {"$": "Add", "element": element} | {
            "updates": [{"element": element, "cancels": None}]
        }:
            return Tag(f"add {element}", COLOURS[element])
        case {"$": "Remove", "element": element} | {"updates": [{"element": element}]}:
            return Tag(f"remove {element}", COLOURS[element])
        case {"$": "AddOk" | "RemoveOk"}:
            return Tag("done", "green", pictogram="check")
    return None
