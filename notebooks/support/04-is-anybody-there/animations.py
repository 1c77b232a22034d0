"""The animations of the unit "Is anybody there?". Each is named after the cell that shows it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Label, Step, duration


def hour(cluster: Cluster) -> Replay:
    """The first false alarm: a reply that arrives after the timeout."""
    trace = cluster.trace
    alarm = next((event.time for event in trace.select("state") if event.data.get("flights")), 0.0)
    asked = max(
        (event.time for event in trace.select("send", node="guard") if event.time < alarm),
        default=0.0,
    )

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        flights = state.get("flights", 0)
        return (
            ("afloat", "green")
            if node == "boat"
            else (f"alarms: {flights}", "red" if flights else None)
        )

    def reply(step: Step) -> str | None:
        return (
            "The boat's reply arrives after "
            f"{duration(step.time - asked)}{': too late' * (0 < alarm < step.time)}."
        )

    says = {
        "AreYouWell": "The boat receives the question and replies that all is well.",
        "flights": (
            f"The guard has waited {duration(alarm - asked)} for a reply, and sends the helicopter."
        ),
        "AllWell": reply,
    }
    outcome = (
        f"False alarms in {cluster.now / 60:.0f} minutes: {cluster.nodes['guard'].flights}.",
        "The boat was never in danger.",
    )
    return Replay(
        cluster,
        title="Is a silent boat in danger?",
        watch=watch,
        says=says,
        start=asked,
        end=alarm + 9.9,
        outcome=outcome,
    )
