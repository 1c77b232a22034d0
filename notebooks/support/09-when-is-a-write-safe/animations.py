"""The animations of the unit "Raft: the log". Each is named after the cell that shows it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Label, Step, join_names, plain


def evening(cluster: Cluster) -> Replay:
    """The leader acknowledges writes and crashes before it has replicated them."""
    requests = list(cluster.trace.select("invoke"))

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        return f"{len(state['log'])} names" if "log" in state else None

    says = {
        "Write": "{node} stores “{command}” and replies “saved”.",
        "role": lambda step: _elected(cluster, step),
    }
    kept = max(len(node.log) for node in cluster.nodes.values() if node.role == "leader")
    outcome = f"The new leader has {kept} names.", f"Ann was told “saved” {len(requests)} times."
    return Replay(
        cluster,
        title="Does “saved” mean safe?",
        watch=watch,
        says=says,
        start=requests[-2:][0].time,
        outcome=outcome,
    )


def rosa(cluster: Cluster) -> Replay:
    """A server without a committed entry is elected and overwrites it."""

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        if "log" not in state:
            return None
        return ("has Rosa", "green") if _has_rosa(state["log"]) else ("no Rosa", None)

    asked = next(event for event in cluster.trace.select("invoke") if event.data.command == "Rosa")
    saved = next(
        event.time for event in cluster.trace.select("ok", node=asked.node) if event.id == asked.id
    )

    def acknowledged(step: Step) -> str | None:
        holders = [
            node
            for node, state in cluster.trace.at(step.time).state.items()
            if _has_rosa(state["log"])
        ]
        return f"Rosa is saved, on {join_names(holders)}." if step.time == saved else None

    def overwritten(step: Step) -> str | None:
        lost = _has_rosa(step.before["log"]) and not _has_rosa(step.changed["log"])
        return f"{step.sender} overwrites the other logs with its own." if lost else None

    def elected(step: Step) -> str | None:
        return _elected(cluster, step) if step.time > saved else None

    holders = [id for id, node in cluster.nodes.items() if _has_rosa(node.log)]
    outcome = (
        f"Rosa is on {join_names(holders)}."
        if holders
        else "Rosa is no longer on any running server."
    )
    return Replay(
        cluster,
        title="Can a new leader erase a saved name?",
        watch=watch,
        start=asked.time,
        says={"ok": acknowledged, "role": elected, "log": overwritten, "heal": ""},
        outcome=(outcome, "Ann had been told that the name was saved."),
    )


def _has_rosa(log: Any) -> bool:
    return any(entry["command"] == "Rosa" for entry in plain(log or []))


def _elected(cluster: Cluster, step: Step) -> str | None:
    if step.changed["role"] != "leader":
        return None
    log = cluster.trace.at(step.time).state[step.node]["log"]
    return f"{step.node} is elected leader, with {len(log)} names in its log."
