"""The opening picture: one server misses a write and another crashes, yet a read finds it."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

LATENCY = 0.02
OLD_GATE = "17"
NEW_GATE = "40"
TINTS = {OLD_GATE: "tint2", NEW_GATE: "tint1"}
SERVERS = ("n1", "n2", "n3")


def replay(names):
    clients = dict.fromkeys(("client1", "client2"), names["Client"])
    cluster = Cluster(nodes=clients | dict.fromkeys(SERVERS, names["Server"]), latency=LATENCY)
    cluster.client("ann").call("client1", names["Write"]("gate", OLD_GATE))
    start = cluster.now + LATENCY / 2  # The film begins with the old gate on every server.
    cluster.run(LATENCY)
    cluster.client("ann").invoke("client1", names["Write"]("gate", NEW_GATE))
    cluster.run(3.5 * LATENCY)  # The updates are halfway.
    cluster.drop("client1", "n3")
    cluster.run(3 * LATENCY)
    cluster.crash("n1")
    cluster.client("bob").call("client2", names["Read"]("gate"))
    cluster.run(LATENCY / 2)

    return Replay(
        cluster,
        title="Your finished store: a lost update, a crash, and still the right gate",
        columns=("ann bob", "client*", "n*"),
        pictograms={"client*": "smartphone", "n*": "database"},
        watch=lambda node, state: ("", None),
        draw=draw,
        messages=tag,
        start=start,
        says={
            "Write": caption_write,
            "drop": "The update to n3 is lost, but two servers are enough.",
            "crash": "n1 crashes, and Bob asks for the gate.",
            "Copy": caption_copies,
            "ok": caption_read,
        },
        protocol="abd",
    )


def gate_item(gate):
    return Item(f"gate {gate}", colour=TINTS[gate])


def draw(node, state):
    if node in SERVERS:
        items = [gate_item(gate) for _, gate in state["copies"].values()]
        return [Records(items, capacity=1, durable=True)]
    if node == "ann":
        items = [gate_item(request["value"]) for request in state.get("requests", [])]
        return [Records(items[-1:], title="writes", capacity=1)]
    if node == "bob":
        items = [gate_item(reply["value"]) for reply in state.get("replies", [])]
        return [Records(items, title="reads", capacity=1)]
    return []


def tag(flight):
    if flight.name == "Written":
        return Tag("done", pictogram="check")
    gate = flight.message.get("value")
    return Tag(gate, TINTS[gate], pictogram="plane") if gate else Tag("gate?")


def caption_write(step):
    if step.message["value"] != NEW_GATE:
        return None
    return f"Ann moves the flight from gate {OLD_GATE} to gate {NEW_GATE}."


def caption_copies(step):
    return "Bob's phone hears of both gates." if step.node == "client2" else None


def caption_read(step):
    if step.node != "bob":
        return None
    return f"Bob is told the newer gate, {NEW_GATE}, and n3 has caught up."
