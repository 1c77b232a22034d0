"""The animations of the unit "All or nothing". Each is named after the cell that shows it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Label, Step


def half_trips(cluster: Cluster) -> Replay:
    """The last seats and the last rooms go to different trips."""
    flights = set(cluster.nodes["airline"].booked)
    rooms = set(cluster.nodes["hotel"].booked)
    examples = sorted(flights - rooms)[:1] + sorted(rooms - flights)[:1]

    def book(step: Step) -> str | None:
        if (trip := step.message["trip"]) not in examples:
            return None
        return (
            f"The {step.node} books trip {trip}."
            if "booked" in step.changed
            else f"The {step.node} is full when trip {trip} arrives."
        )

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        return (
            None
            if "booked" not in state
            else (
                f"{len(state['booked'])} booked",
                "red" if len(state["booked"]) >= 80 else "green",
            )
        )

    start = next(
        (one.time for one in cluster.trace.select("send") if one.data.trip in examples), 0.0
    )
    outcome = (
        f"{len(flights ^ rooms)} people have half a trip.",
        f"Flight only: {len(flights - rooms)}. Room only: {len(rooms - flights)}.",
    )
    return Replay(
        cluster,
        title="Does everyone get both or neither?",
        watch=watch,
        says={"Book": book},
        start=start,
        outcome=outcome,
    )


def blocked(cluster: Cluster) -> Replay:
    """Participants that have voted yes wait for a crashed coordinator."""

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        return (
            (f"{len(state['held'])} on hold", "amber" if state["held"] else None)
            if "held" in state
            else None
        )

    says = {
        "held": "The {node} votes yes and puts places on hold.",
        "crash": "The agency crashes before it has announced its decisions.",
        "drop": "The remaining votes cannot reach the agency.",
    }
    outcome = (
        f"After {cluster.now / 60:.0f} minutes, the airline still holds "
        f"{len(cluster.nodes['airline'].held)} seats.",
        "Only the agency can tell it to book or release them.",
    )
    return Replay(
        cluster, title="What if the coordinator crashes?", watch=watch, says=says, outcome=outcome
    )


def search(finding: Any) -> Replay | None:
    """The counterexample to three-phase commit."""
    if finding is None:
        return None

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        now = state.get("state")
        return (
            None
            if node == "agency" or not now
            else (
                now,
                {"committed": "green", "aborted": "red", "uncertain": None, "waiting": None}.get(
                    now, "amber"
                ),
            )
        )

    def changed(step: Step) -> str | None:
        if step.node == "agency" or step.changed["state"] == "uncertain":
            return None
        reason = f"hears from the {step.sender}" if step.sender else "gets no reply in time"
        return f"The {step.node} {reason}, and is now {step.changed['state']}."

    state = finding.run.trace.at(finding.run.trace.now).state
    outcome = (
        f"The airline has {state['airline']['state']}, and the hotel has {state['hotel']['state']}."
    )
    return Replay(
        finding.run.trace,
        title="What if messages stop getting through?",
        watch=watch,
        marks=[],
        says={"state": changed},
        outcome=outcome,
    )
