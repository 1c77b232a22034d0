"""The animations of the unit "Who is in charge?".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Label, NarratedStep, join_names


def election(cluster: Cluster) -> Replay:
    """One server notices the crash, and every higher one holds an election of its own."""

    def role(step: NarratedStep) -> str | None:
        if step.changed["role"] != "candidate":
            return _caption_election(step)
        if step.sender:
            return "Each higher server answers, and asks those above it."
        return "n1 starts an election."

    start = next(cluster.trace.select("crash")).time
    return Replay(
        cluster,
        title="Who takes over?",
        watch=_leader_label,
        says={"role": role},
        start=start,
        outcome=_describe_leaders,
    )


def cut(cluster: Cluster) -> Replay:
    """A partition produces a second leader, which outlasts it."""
    start = next(cluster.trace.select("partition")).time
    heal_time = next(cluster.trace.select("heal")).time
    return Replay(
        cluster,
        title="Who leads after the repair?",
        watch=_leader_label,
        says={"role": _caption_election, "drop": ""},
        start=start,
        end=heal_time + 0.01,
        outcome=_describe_leaders,
    )


def pause(cluster: Cluster) -> Replay:
    """A worker resumes after its lease has expired, and overwrites its successor's write."""

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        if node == "storage":
            return join_names(state["value"]) or "no orders", "blue"
        if node == "lock":
            return f"leased to {state['holder']}" if state["holder"] else "free", None
        return (f"lease {state['token']}", "green") if state.get("holding") else None

    def caption_new_holder(step: NarratedStep) -> str | None:
        if step.changed["holder"] != "w2":
            return None
        return "w1's lease has expired, so w2 gets the next one."

    def caption_store(step: NarratedStep) -> str:
        return f"{step.sender} stores the list: {join_names(step.changed['value'])}."

    outcome = (
        f"The list contains {join_names(cluster.nodes['storage'].value)}.",
        "Bob's order had been confirmed.",
    )
    return Replay(
        cluster,
        title="Does a lease protect the list?",
        watch=watch,
        says={"holder": caption_new_holder, "value": caption_store},
        start=next(cluster.trace.select("pause")).time,
        outcome=outcome,
    )


def ring(cluster: Cluster) -> Replay:
    """Numbers travel around a ring until they meet a higher one."""
    (leader,) = (node for node in cluster.nodes.values() if node.role == "leader")
    message_count = len(list(cluster.trace.select("send")))
    outcome = f"{leader.id} is elected, after {message_count} messages."
    return Replay(
        cluster,
        title="How far does each number travel?",
        end=0.01 * len(cluster.ids),
        outcome=outcome,
    )


def _leader_label(node: str, state: Mapping[str, Any]) -> Label:
    leader = state["leader"]
    if leader is None:
        return "electing", "amber"
    text = "leader" if leader == node else f"follows {leader}"
    return text, "tint1" if leader == "n5" else "tint2"


def _caption_election(step: NarratedStep) -> str | None:
    if step.changed["role"] != "leader":
        return None
    return f"{step.node} gets no answer, and becomes the leader."


def _describe_leaders(cluster: Cluster) -> str:
    leaders = [id for id, node in cluster.nodes.items() if cluster.up(id) and node.role == "leader"]
    if len(leaders) > 1:
        return f"{join_names(leaders)} are both leaders."
    return f"{leaders[0]} is the only leader."
