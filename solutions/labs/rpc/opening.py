"""The opening picture: a reply is lost and the server crashes, yet no item is added twice."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

LATENCY = 0.04
ITEMS = {"ann": "milk", "bob": "eggs"}
TINTS = {"milk": "tint1", "eggs": "tint2"}
RETRY_TIME = 0.34  # Only Ann's retry is sent after this time.


def replay(names):
    nodes = {"client1": names["Client"], "client2": names["Client"], "server": names["Server"]}
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.client("bob").invoke("client2", names["Append"]("list", "eggs "), timeout=1)
    cluster.run(3 * LATENCY)
    cluster.client("ann").invoke("client1", names["Append"]("list", "milk "), timeout=1)
    cluster.run(2.5 * LATENCY)  # The server's reply is halfway.
    cluster.drop("server", "client1")
    cluster.run(LATENCY)
    cluster.crash("server")
    cluster.run(1.5 * LATENCY)
    cluster.restart("server")
    cluster.run(4.5 * LATENCY)

    return Replay(
        cluster,
        title="Your finished store: a lost reply, a crash, and still only one milk",
        columns=("ann bob", "client*", "server"),
        pictograms={"client*": "laptop"},
        watch=lambda node, state: ("", None),
        draw=draw,
        messages=tag,
        says={
            "Request": caption_request,
            "drop": "The reply to Ann is lost.",
            "crash": "The server crashes before Ann has a reply.",
            "start": caption_restart,
        },
        protocol="rpc",
    )


def draw(node, state):
    if node == "server":
        words = state["store.data"].get("list", "").split()
        items = [Item(word, colour=TINTS[word]) for word in words]
        return [Records(items, title="shopping list", stacked=True, capacity=3, durable=True)]
    if node not in ITEMS:
        return []
    word = ITEMS[node]
    if state.get("replies"):
        item = Item(f"{word} added", colour=TINTS[word])
    else:
        item = Item(f"add {word}", tentative=True)
    return [Records([item] if state.get("requests") else [], capacity=1)]


def tag(flight):
    word = "milk" if "client1" in (flight.sender, flight.receiver) else "eggs"
    if flight.name == "Reply":
        return Tag("added", TINTS[word], pictogram="check")
    return Tag(word, TINTS[word], retry=flight.time > RETRY_TIME, pictogram=word.removesuffix("s"))


def caption_request(step):
    if step.time > RETRY_TIME:
        return "Ann's request arrives a second time. The server replies, and adds no more milk."
    return f"The server adds {step.message['command']['value']}to the list."


def caption_restart(step):
    return "The server restarts, and still has the list." if step.time > 0 else None
