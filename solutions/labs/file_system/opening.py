"""The opening picture: a server dies, and its replica of Ann's piece is replaced."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

LATENCY = 0.03  # The chain's round trips fit into the servers' timeouts.
SERVERS = ("n1", "n2", "n3", "n4")
TEXT = "Long ago"
START = 0.4  # By this time, the master has heard from every server.


def replay(names):
    nodes = {"master": names["Master"]} | dict.fromkeys(SERVERS, names["ChunkServer"])
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    ann = cluster.client("ann")
    cluster.run(START)

    placed = ann.call("master", names["Place"]("tale", 0), timeout=1)
    first, *others = placed.servers
    (spare,) = set(SERVERS) - set(placed.servers)
    ann.call(first, names["Store"](placed.chunk, TEXT, others), timeout=1)
    cluster.crash(first)
    while not cluster.nodes[spare].chunks:
        cluster.run(LATENCY)
    cluster.run(LATENCY)

    return Replay(
        cluster,
        title="Your finished file system: a server dies, and its replica is replaced",
        columns=("ann master", "n1 n4", "n2 n3"),
        pictograms={"master": "folder-tree", "n*": "hard-drive"},
        start=START,
        watch=lambda node, state: ("", None),
        draw=draw,
        messages=tag,
        says={
            "Place": "Ann asks the master where to store a piece of her file.",
            "Store": "The piece travels along a chain of three servers.",
            "Copy": "The master has noticed the crash, and orders a new replica.",
            "Text": "Ann's piece has three replicas again.",
        },
    )


def draw(node, state):
    if node not in SERVERS:
        return []
    items = [Item(text, colour="tint1") for text in state.get("chunks", {}).values()]
    return [Records(items, title="chunks", capacity=1, stacked=True)]


def tag(flight):
    match flight.message:
        case {"$": "Place"}:
            return Tag("where?")
        case {"$": "Chunk", "servers": servers}:
            return Tag(" ".join(servers))
        case {"$": "Store" | "Text", "text": text}:
            return Tag(text, "tint1")
        case {"$": "Stored"}:
            return Tag("stored", "green", pictogram="check")
        case {"$": "Copy", "source": source}:
            return Tag(f"get it from {source}")
    return None
