"""The opening picture: the primary crashes, and the shopping list lives on."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

LATENCY = 0.028  # A round trip just fits into the primary's timeout.
SERVERS = ("n1", "n2", "n3")
TINTS = {"milk": "tint1", "eggs": "tint2"}
START = 0.4  # By this time, the first view is acknowledged.


def replay(names):
    nodes = {"views": names["ViewService"], "clerk": names["Clerk"]}
    cluster = Cluster(nodes=nodes | dict.fromkeys(SERVERS, names["Server"]), latency=LATENCY)
    ann = cluster.client("ann")
    cluster.run(START)
    ann.invoke("clerk", names["Append"]("list", "milk "), timeout=2)
    cluster.run(7 * LATENCY)
    cluster.crash("n1")
    cluster.run(10 * LATENCY)  # The view service is about to give up on n1.
    request = ann.invoke("clerk", names["Append"]("list", "eggs "), timeout=2)
    while request.outcome == "pending":
        cluster.run(LATENCY)

    return Replay(
        cluster,
        title="Your finished store: the primary crashes, and the list survives",
        columns=("ann", "clerk views", "n*"),
        pictograms={"clerk": "laptop", "views": "eye", "n*": "database"},
        start=START,
        watch=label,
        draw=draw,
        messages=tag,
        says={
            "Request": caption_request,
            "crash": "The primary crashes, and its pings stop.",
            "primary": caption_view,
            "Copy": "The new backup gets a copy of the list.",
        },
        protocol=("primary_backup", "rpc"),
    )


def label(node, state):
    if node == "views":
        return f"view {state['number']}", None
    role = state.get("role", "")
    return role, "blue" if role == "primary" else None


def draw(node, state):
    if node == "ann":
        words = list(TINTS)[: len(state.get("replies", ()))]
        title = "confirmed"
    elif node in SERVERS:
        words = (state.get("store.data") or {}).get("list", "").split()
        title = "list"
    else:
        return []
    return [Records([Item(word, colour=TINTS[word]) for word in words], title=title, capacity=2)]


def tag(flight):
    if "views" in (flight.sender, flight.receiver):
        return None
    if flight.name in ("Reply", "Done"):
        return Tag("ok", "green", pictogram="check")
    if flight.name == "Copy":
        return Tag("milk", TINTS["milk"], pictogram="milk")
    request = flight.message.get("request", flight.message)
    word = request.get("command", request)["value"].strip()
    return Tag(word, TINTS[word], pictogram=word.removesuffix("s"))


def caption_request(step):
    if step.node == "n1":
        return "Ann adds milk. The primary replies once its backup has the milk too."
    return "The clerk retries Ann's eggs at the new primary, which still has the milk."


def caption_view(step):
    if step.node == "views" and step.time > START:
        return "The view service promotes the backup."
    return None
