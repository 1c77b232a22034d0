"""The animations of the unit "Raft: an election". Each is named after the cell that shows it."""

from __future__ import annotations

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Step, duration, join_names


def mornings(cluster: Cluster) -> Replay:
    """A second timer expires while the first leader's announcement is in flight."""
    start = _first_timer(cluster)

    def announced(step: Step) -> str | None:
        if cluster.nodes[step.node].role == "leader":
            return f"{step.sender}'s announcement reaches {step.node} too late."
        return None

    says = {"role": "{node}'s timer expires, and it declares itself leader.", "ILead": announced}
    return Replay(
        cluster,
        title="Is the first to speak the only leader?",
        says=says,
        start=start,
        outcome=_leaders,
    )


def stuck(cluster: Cluster) -> Replay:
    """A split vote."""

    def vote(step: Step) -> str | None:
        candidate = step.changed["voted_for"]
        return (
            f"{step.node} becomes a candidate and votes for itself."
            if candidate == step.node
            else f"{step.node} votes for {candidate}."
        )

    votes = [node.voted_for for node in cluster.nodes.values() if node.voted_for]
    counts = ", ".join(
        f"{votes.count(candidate)} for {candidate}" for candidate in sorted(set(votes))
    )
    return Replay(
        cluster,
        title="Does a vote always elect a leader?",
        says={"voted_for": vote},
        start=_first_timer(cluster),
        watch=lambda node, state: state.get("voted_for") and f"for {state['voted_for']}",
        outcome=(_leaders(cluster), f"Votes: {counts}. A majority is {len(cluster.ids) // 2 + 1}."),
    )


def kill(cluster: Cluster) -> Replay:
    """The election after the leader's crash."""
    crashed = next(cluster.trace.select("crash")).time
    elected = max(
        event.time for event in cluster.trace.select("state") if event.data.get("role") == "leader"
    )
    outcome = _leaders(cluster), f"The cluster had no leader for {duration(elected - crashed)}."
    return Replay(
        cluster,
        title="How long is the cluster without a leader?",
        start=crashed - 0.01,
        outcome=outcome,
    )


def cut(cluster: Cluster) -> Replay:
    """Two leaders in different terms, on the two sides of a partition."""
    start = next(cluster.trace.select("partition")).time
    healed = next(cluster.trace.select("heal")).time
    before = cluster.trace.at(healed).state
    terms = [
        f"{node} in term {state['term']}"
        for node, state in before.items()
        if state["role"] == "leader"
    ]

    def role(step: Step) -> str | None:
        if step.changed["role"] == "leader":
            state = cluster.trace.at(step.time).state
            others = [
                node for node in state if node != step.node and state[node]["role"] == "leader"
            ]
            return f"{step.node} wins the election for term {state[step.node]['term']}." + "".join(
                f" {node} still acts as leader." for node in others
            )
        if step.before["role"] == "leader":
            return f"{step.node} learns of a higher term and steps down."
        return (
            f"{step.node} receives no heartbeats and starts an election."
            if step.changed["role"] == "candidate"
            else None
        )

    outcome = _leaders(cluster), f"Leaders during the partition: {join_names(terms)}."
    return Replay(
        cluster,
        title="Who leads during a partition?",
        says={"role": role},
        start=start - 0.01,
        outcome=outcome,
    )


def _first_timer(cluster: Cluster) -> float:
    return next(cluster.trace.select("timer")).time - 0.01


def _leaders(cluster: Cluster) -> str:
    leaders = [id for id, node in cluster.nodes.items() if node.role == "leader"]
    if len(leaders) > 1:
        return f"{join_names(leaders)} are leaders at the same time."
    return f"{leaders[0]} is the only leader." if leaders else "No server is the leader."
