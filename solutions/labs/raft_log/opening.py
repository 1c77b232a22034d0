"""The opening picture: a leader crashes and returns, and all logs end up with the same commands."""

from labkit import Cluster
from labkit.protocols.raft.invariants import leader_of
from labkit.view import Replay
from labkit.view.director import Item, Records, Tag

SEED = 2  # With this seed, each election has only one candidate.
LATENCY = 0.02
TINTS = {"milk": "tint1", "eggs": "tint2"}
ROLE_COLOURS = {"leader": "blue", "candidate": "amber"}


def replay(names):
    cluster = Cluster(names["Raft"], size=3, seed=SEED, latency=LATENCY)

    def run_until_applied(count):
        cluster.run(
            until=lambda _: all(len(node.applied) == count for node in cluster.nodes.values())
        )

    cluster.run(until=leader_of)
    cluster.run(3 * LATENCY)
    start = cluster.now
    first_leader = leader_of(cluster)
    cluster.client("ann").invoke(first_leader, names["Propose"]("milk"))
    run_until_applied(1)

    cluster.crash(first_leader)
    cluster.run(until=leader_of)
    cluster.client("ann").invoke(leader_of(cluster), names["Propose"]("eggs"))
    run_until_applied(2)

    cluster.restart(first_leader)
    cluster.run(LATENCY)
    run_until_applied(2)

    def caption_commit(step):
        _, command = step.changed["applied"][-1]
        if step.message["$"] == "Appended":
            return f"A majority stores “{command}”, so {step.node} commits it."
        if step.node == first_leader and command == "eggs":
            return f"{step.node} has caught up. All three servers have the same log."
        return None

    return Replay(
        cluster,
        title="Your finished log: the leader crashes, and no committed command is lost",
        columns=("ann", "n*"),
        start=start,
        watch=label_role,
        draw=draw,
        messages=tag,
        says={
            "applied": caption_commit,
            "role": caption_leader,
            "crash": "The leader crashes.",
            "start": "{node} restarts, and has missed a command.",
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
    items = []
    for index, entry in enumerate(state["log"], start=1):
        if command := entry["command"]:
            is_committed = index <= state["commit_index"]
            items.append(Item(command, colour=TINTS[command], tentative=not is_committed))
    return [Records(items, title="log", capacity=3, durable=True)]


def tag(flight):
    if flight.name == "RequestVote":
        return Tag("vote?", "amber")
    # A command travels in a client's request, or in the last entry that a leader sends.
    entries = flight.message.get("entries")
    carrier = entries[-1] if entries else flight.message
    if command := carrier.get("command"):
        return Tag(command, TINTS[command], pictogram=command.removesuffix("s"))
    return None


def caption_leader(step):
    if step.changed["role"] != "leader":
        return None
    return f"{step.node} is elected, and its log still has the milk."
