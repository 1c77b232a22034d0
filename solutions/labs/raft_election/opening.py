"""The opening picture: a leader is elected and crashes, and another takes over."""

from labkit import Cluster
from labkit.protocols.raft.invariants import leader_of
from labkit.view import Replay
from labkit.view.director import Countdown, Tag, Tally

SEED = 2  # With this seed, each election has only one candidate.
LATENCY = 0.02
SERVERS = 5
MAJORITY = 3
ROLE_COLOURS = {"leader": "blue", "candidate": "amber"}


def replay(names):
    cluster = Cluster(names["Raft"], size=SERVERS, seed=SEED, latency=LATENCY)
    cluster.run(until=leader_of)
    first_leader = leader_of(cluster)
    start = cluster.now - 4 * LATENCY
    cluster.run(2.1 * LATENCY)  # Its first heartbeats have been answered.
    cluster.crash(first_leader)
    cluster.run(until=leader_of)
    cluster.run(1.1 * LATENCY)

    return Replay(
        cluster,
        title="Your finished servers: the leader crashes, and the others elect a new one",
        ring=True,
        start=start,
        watch=lambda node, state: (state["role"], ROLE_COLOURS.get(state["role"])),
        draw=draw,
        messages=tag,
        says={
            "role": caption_role,
            "crash": "{node} crashes, and its heartbeats stop.",
            "drop": "",
        },
        protocol="raft",
    )


def draw(node, state):
    if state["role"] == "follower":
        return [Countdown("timeout", timer="stand")]
    return [Tally(sorted(state["votes"]), needed=MAJORITY, out_of=SERVERS)]


def tag(flight):
    if flight.name == "RequestVote":
        return Tag("vote?", "amber")
    if flight.name == "Vote" and flight.message["granted"]:
        return Tag("yes", "green", pictogram="check")
    if flight.name == "AppendEntries":
        return Tag("I lead", "blue")
    return None


def caption_role(step):
    if step.changed["role"] == "candidate":
        return f"{step.node} hears from no leader, and asks for votes."
    if step.changed["role"] == "leader":
        return f"{step.node} has the votes of a majority, and leads term {step.message['term']}."
    return None
