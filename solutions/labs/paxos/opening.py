"""The opening picture: a proposer crashes, and its successor completes the same choice."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

LATENCY = 0.02
TINTS = {"milk": "tint1", "eggs": "tint2", "tea": "tint3"}
PICTOGRAMS = {"milk": "milk", "eggs": "egg", "tea": "coffee"}
REPLY_CAPTIONS = {
    "eggs": "n3 completes Ann's proposal, and tells Bob that slot 2 holds eggs.",
    "tea": "Bob's tea goes into slot 3. No slot has two values.",
}


def replay(names):
    propose = names["Propose"]
    cluster = Cluster(names["Paxos"], size=3, latency=LATENCY)
    cluster.client("ann").call("n1", propose(slot=1, value="milk"))
    start = cluster.now + LATENCY / 2  # The film begins with milk in every log.
    cluster.run(LATENCY)
    cluster.client("ann").invoke("n1", propose(slot=2, value="eggs"))
    cluster.run(1.5 * LATENCY)  # The Accepts are halfway.
    cluster.drop("n1", "n3")
    cluster.run(LATENCY)
    cluster.crash("n1")
    cluster.client("bob").call("n3", propose(slot=2, value="tea"))
    cluster.client("bob").call("n3", propose(slot=3, value="tea"))
    cluster.run(LATENCY / 2)

    return Replay(
        cluster,
        title="Your finished log: a crash, a rival, and one value in each slot",
        columns=("ann bob", "n1 n3", "n2"),
        watch=lambda node, state: ("", None),
        draw=draw,
        messages=tag,
        start=start,
        says={
            "invoke": caption_wish,
            "Propose": caption_request,
            "drop": lambda step: None,
            "crash": "n1 and n2 accept eggs, but n1 crashes before it can tell anybody.",
            "ok": lambda step: REPLY_CAPTIONS.get(step.message["value"]),
        },
        protocol="paxos",
    )


def draw(node, state):
    if node in ("ann", "bob"):
        items = [
            Item(f"slot {reply['slot']}: {reply['value']}", colour=TINTS[reply["value"]])
            for reply in state.get("replies", [])
        ]
        return [Records(items, title="was told", stacked=True, capacity=2)]
    items = []
    for slot, proposal in state["accepted"].items():
        value = proposal["value"]
        items.append(Item(value, colour=TINTS[value], tentative=slot not in state["chosen"]))
    return [Records(items, title="log", capacity=3, durable=True)]


def tag(flight):
    if flight.name == "Accepted":
        return Tag("yes", pictogram="check")
    if flight.name in ("Prepare", "Promise"):
        return Tag(flight.name)
    value = flight.message["value"]
    text = value if flight.name == "Chosen" else f"{value}?"
    return Tag(text, TINTS[value], pictogram=PICTOGRAMS[value])


def caption_wish(step):
    return "Ann wants eggs in slot 2." if step.sent[0].message["value"] == "eggs" else None


def caption_request(step):
    if step.node != "n3" or step.message["slot"] != 2:
        return None
    return "Bob wants tea in slot 2. His server n3 has never heard of the eggs."
