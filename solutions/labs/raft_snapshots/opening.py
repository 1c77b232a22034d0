"""The opening picture: logs are compacted, and a follower that returns catches up by a snapshot."""

from labkit import Cluster
from labkit.protocols.raft.invariants import leader_of
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

SEED = 2  # With this seed, the election has only one candidate.
LATENCY = 0.02
UNSEEN_COMMANDS = 16  # before the picture begins. Three more make the servers compact their logs.
SHOWN_ENTRIES = 4
ROLE_COLOURS = {"leader": "blue", "candidate": "amber"}


def replay(names):
    cluster = Cluster(names["Raft"], size=3, seed=SEED, latency=LATENCY)
    cluster.run(until=leader_of)
    leader = leader_of(cluster)
    absent = next(id for id in cluster.ids if id != leader)

    def chat(commands):
        for _ in range(commands):
            cluster.client("ann").call(leader, names["Propose"]("hello"), timeout=1)
        cluster.run(6 * LATENCY)

    chat(UNSEEN_COMMANDS)
    start = cluster.now
    cluster.crash(absent)
    chat(3)
    cluster.restart(absent)
    cluster.run(until=lambda _: cluster.nodes[absent].count == cluster.nodes[leader].count)
    cluster.run(LATENCY)

    def caption_compaction(step):
        if not step.changed["discarded"]:
            return None
        if step.node == absent:
            return f"{absent} installs the leader's snapshot, and has caught up."
        return f"{step.node} saves a snapshot, and discards the entries that it covers."

    return Replay(
        cluster,
        title="Your finished log: it stays short, and a snapshot brings a follower up to date",
        columns=("ann", "n*"),
        start=start,
        watch=label_role,
        draw=draw,
        messages=tag,
        says={
            "discarded": caption_compaction,
            "crash": "A follower crashes, and the chat goes on.",
            "start": "{node} restarts, and needs entries that the leader has discarded.",
            "drop": "",
        },
        protocol="raft",
    )


def label_role(node, state):
    if "role" not in state:
        return None
    return state["role"], ROLE_COLOURS.get(state["role"])


def draw(node, state):
    if "log" not in state:
        return []
    discarded = state["discarded"]
    snapshot = [Item(f"1 to {discarded}", colour="tint2")] if discarded else []
    indexes = range(discarded + 1, discarded + len(state["log"]) + 1)
    entries = [Item(str(index), colour="tint1") for index in indexes]
    return [
        Records(snapshot, title="snapshot", capacity=1, durable=True),
        Records(entries, title="log", capacity=SHOWN_ENTRIES, durable=True),
    ]


def tag(flight):
    if flight.name == "InstallSnapshot":
        return Tag("snapshot", "tint2")
    if flight.name == "Propose" or flight.message.get("entries"):
        return Tag("hello", "tint1")
    return None
