"""The opening picture: a transaction commits in two groups, although a leader crashes halfway."""

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

LATENCY = 0.015
GROUPS = {"a": ("a1", "a2", "a3"), "b": ("b1", "b2", "b3")}
KEYS = ("pears", "juice")  # These are in shards 0 and 1, which the groups a and b own.
START = 2.0  # By this time, both groups have a leader and their shards.


def replay(names):
    class Server(names["Server"]):
        """Shows the keys that its group has written or locked."""

        def apply(self, command):
            result = super().apply(command)
            shards = self._shards.values()
            self.written = [key for shard in shards for key in shard["data"]]
            promises = [promise for shard in shards for promise in shard["promised"].values()]
            self.locked = [key for _, writes in promises for key in writes]
            return result

    servers = dict.fromkeys((*GROUPS["a"], *GROUPS["b"]), Server)
    cluster = Cluster(nodes=servers | {"controller": names["Controller"]}, latency=LATENCY)
    for group in GROUPS:
        cluster.client("ann").call("controller", names["Join"](group), timeout=1)
    cluster.run(START - cluster.now)

    leader_a, leader_b = (leader(cluster, group) for group in GROUPS)
    purchase = names["Transact"](1, [names["Append"](key, "1") for key in KEYS])
    request = cluster.client("ann").invoke(leader_a, purchase, timeout=5)
    while not cluster.nodes[leader_b].locked:
        cluster.run(LATENCY)
    cluster.crash(leader_b)
    while request.outcome == "pending":
        cluster.run(LATENCY)

    return Replay(
        cluster,
        title="Your finished database: one transaction, two groups, and a crash",
        columns=("ann controller", "a*", "b*"),
        pictograms={"controller": "map", "a? b?": "database"},
        start=START,
        watch=label,
        draw=draw,
        messages=tag,
        says={
            "invoke": "Ann buys pears from group a and juice from group b, or neither.",
            "locked": caption_lock,
            "crash": "The leader of group b crashes before the decision arrives.",
            "drop": lambda step: None,
            "ok": "The new leader has the vote in its log, and both groups commit.",
        },
        protocol=("sharded_store", "shards"),
    )


def leader(cluster, group):
    return next(id for id in GROUPS[group] if cluster.nodes[id].raft.role == "leader")


def label(node, state):
    return ("leader", "blue") if state.get("raft.role") == "leader" else ("", None)


def draw(node, state):
    if "locked" not in state:
        return []
    items = [Item(f"{key} locked", colour="amber", tentative=True) for key in state["locked"]]
    items += [Item(f"{key} sold", colour="green") for key in state["written"]]
    return [Records(items, capacity=1)]


def tag(flight):
    if flight.name == "Transact":
        return Tag("pears, juice")
    if flight.name == "Outcome":
        return Tag("committed", "green", pictogram="check")
    if flight.name == "Do":
        return Tag("commit", "green") if "Finish" in flight.message["command"] else Tag("prepare")
    return None


def caption_lock(step):
    return "Each group replicates its vote, and locks its key."
