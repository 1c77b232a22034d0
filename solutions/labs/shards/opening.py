"""The opening picture: a second server joins, and Ann's data follows its shard there."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

LATENCY = 0.03  # A round trip just fits into the servers' timeout.
SERVERS = ("n1", "n2")
KEY = "pears"
SHARD = 0  # the shard of that key
START = 0.6  # By this time, n1 owns every shard, and the clerk knows that.


def replay(names):
    nodes = {"controller": names["Controller"], "clerk": names["Clerk"]}
    cluster = Cluster(nodes=nodes | dict.fromkeys(SERVERS, names["Server"]), latency=LATENCY)
    admin = cluster.client("admin")
    ann = cluster.client("ann")
    admin.call("controller", names["Join"]("n1"), timeout=1)
    ann.call("clerk", names["Get"](KEY), timeout=1)
    cluster.run(START - cluster.now)

    ann.call("clerk", names["Put"](KEY, "3"), timeout=1)
    admin.call("controller", names["Join"]("n2"), timeout=1)
    while SHARD in cluster.nodes["n1"].stores:
        cluster.run(LATENCY)
    ann.call("clerk", names["Get"](KEY), timeout=1)

    return Replay(
        cluster,
        title="Your finished store: a server joins, and the data follows its shards",
        columns=("ann admin", "clerk controller", "n*"),
        pictograms={"clerk": "laptop", "controller": "map", "n*": "database"},
        start=START,
        watch=lambda node, state: ("", None),
        draw=draw,
        messages=tag,
        says={
            "Put": "Ann stores 3 pears. Their key is in shard 0, which n1 owns.",
            "Join": "n2 joins, and the controller assigns it five shards.",
            "Shard": "n1 hands them over, and keeps its copies until n2 confirms.",
            "Request": caption_request,
        },
        protocol="shards",
    )


def draw(node, state):
    if node not in SERVERS:
        return []
    shards = sorted(map(int, state["stores"]))
    items = [Item(str(shard), colour="tint1" if shard == SHARD else None) for shard in shards]
    return [Records(items, title="shards", capacity=10, durable=True)]


def tag(flight):
    match flight.message:
        case {"$": "Join"}:
            return Tag("n2 joins")
        case {"$": "Shard", "shard": shard}:
            return Tag(str(shard), "tint1" if shard == SHARD else None)
        case {"$": "Put"} | {"command": {"$": "Put"}}:
            return Tag("3 pears", "tint1")
        case {"$": "Get"} | {"command": {"$": "Get"}}:
            return Tag("pears?", "tint1")
        case {"$": "Reply", "answer": answer}:
            return Tag(f"{answer} pears", "green", pictogram="check")
    return None


def caption_request(step):
    if step.node == "n2":
        return "The clerk finds the new owner, which has Ann's pears."
    return None
