"""The animations of the unit "Locks from reads and writes".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit.shared_memory import CRITICAL, REMAINDER, Execution
from labkit.shared_memory.picture import draw_memory, tag_access
from labkit.view import Replay
from labkit.view.director import Element, Item, Label, NarratedStep, Records


def coins(run: Execution) -> Replay:
    """Two increments overlap, and one is lost."""

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        return "done" if "result" in state else "", None

    def draw(node: str, state: Mapping[str, Any]) -> list[Element]:
        if "result" in state:
            return [Records([Item("1 coin", colour="green")], title="paid in")]
        return draw_memory(node, state)

    return Replay(
        run.cluster(),
        title="Where does a coin go?",
        watch=watch,
        draw=draw,
        messages=tag_access,
        says={"Value": "{node} reads {value}.", "Done": "{node} has written 0 + 1."},
        outcome=f"Two coins were paid in, and x is {run.memory['x']}.",
    )


def door(run: Execution) -> Replay:
    """Both processes read the sign before either changes it."""

    def caption_entry(step: NarratedStep) -> str | None:
        return f"{step.node} sets busy, and enters." if step.changed["phase"] == CRITICAL else None

    def caption_read(step: NarratedStep) -> str:
        return f"{step.node} reads busy, and gets {step.message['value']}."

    return Replay(
        run.cluster(),
        title="Is a sign enough?",
        watch=_phase_label,
        draw=draw_memory,
        messages=tag_access,
        start=0.075,
        says={"Value": caption_read, "phase": caption_entry},
        outcome="p0 and p1 are both in the critical section.",
    )


def fair(run: Execution) -> Replay:
    """A schedule in which one process starves, up to the end of its first cycle."""
    cluster = run.cluster()
    replies = [
        event
        for event in cluster.trace.select("send", node="memory")
        if event.data.value is not None
    ]
    starving_process = next(event.peer for event in replies if event.data.value is True)

    def caption_attempt(step: NarratedStep) -> str:
        attempt = sum(event.peer == step.node and event.time <= step.time for event in replies)
        result = "finds the lock taken" if step.message["value"] else "takes the lock"
        return f"{step.node} {result} (attempt {attempt})."

    def caption_release(step: NarratedStep) -> str | None:
        if step.changed["phase"] != REMAINDER:
            return None
        return f"{step.node} releases the lock."

    return Replay(
        cluster,
        title="Does every process get a turn?",
        watch=_phase_label,
        draw=draw_memory,
        messages=tag_access,
        says={"Value": caption_attempt, "phase": caption_release},
        start=replies[0].time - 0.01,
        outcome=(f"{starving_process} is still waiting.", "This schedule can repeat forever."),
    )


def _phase_label(node: str, state: Mapping[str, Any]) -> Label:
    labels: dict[str, Label] = {
        CRITICAL: ("inside", "blue"),
        "trying": ("trying", "amber"),
        "exiting": ("leaving", None),
        REMAINDER: ("idle", None),
    }
    return labels.get(state.get("phase", ""), ("", None))
