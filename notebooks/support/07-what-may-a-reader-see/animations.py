"""The animations of the unit "What may a reader see?". Each is named after the cell that shows it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Label, Step, join_names


def train(cluster: Cluster) -> Replay:
    """One client reads from two replicas in turn."""
    return _store(
        cluster, "Does Ann see her own change?", _written(cluster, 1), _reads(cluster, "Ann")
    )


def cat(cluster: Cluster) -> Replay:
    """A reply reaches a replica before the post that caused it."""
    return _store(
        cluster,
        "Can a reply overtake its cause?",
        _written(cluster, 1),
        _reads(cluster, "Cho"),
        copies=("lima",),
    )


def dinners(cluster: Cluster) -> Replay:
    """Two replicas apply two writes in opposite orders."""
    paris, tokyo = (city.notes["dinner"] for city in cluster.nodes.values())
    outcome = (
        f"Both cities say “{paris}”."
        if paris == tokyo
        else f"Paris says “{paris}”, and Tokyo says “{tokyo}”."
    )
    return _store(
        cluster, "Do the cities agree in the end?", 0.0, outcome, copies=("paris", "tokyo")
    )


def first(cluster: Cluster) -> Replay:
    """Two readers see two concurrent writes in different orders."""

    def seen(state: Mapping[str, Any]) -> list[str]:
        notes = [
            *state.get("notes", {}),
            *(reply["key"] for reply in state.get("replies", ()) if reply["value"] != "nothing"),
        ]
        return [f"{author}'s" for author in notes]

    def copied(step: Step) -> str | None:
        return (
            f"{step.node.title()} receives {step.message['key']}'s comment."
            if step.node in ("lima", "oslo")
            else None
        )

    found = {
        reader: join_names(
            [
                f"{one.data.key}'s"
                for one in cluster.trace.select("ok", node=reader)
                if one.data.value != "nothing"
            ]
        )
        or "no"
        for reader in ("Cho", "Dan")
    }
    return Replay(
        cluster,
        title="Whose comment was first?",
        watch=lambda node, state: join_names(seen(state)) or None,
        says={
            "Write": lambda step: f"{step.sender} posts a comment in {step.node.title()}.",
            "Note": copied,
        },
        outcome=f"Cho sees {found['Cho']} comment, and Dan sees {found['Dan']} comment.",
    )


def cut(cluster: Cluster) -> Replay:
    """A replica that asks the primary cannot answer during a partition."""
    says = {
        "drop": lambda step: (
            f"{step.node.title()}'s {'question' if step.sent[0].name == 'Read' else 'update'} is "
            "dropped."
        )
    }
    start = next(cluster.trace.select("partition")).time
    return _store(
        cluster,
        "Can Tokyo answer Bob during a partition?",
        start,
        _reads(cluster, "Bob"),
        says=says,
    )


def _written(cluster: Cluster, index: int) -> float:
    return list(cluster.trace.select("invoke"))[index].time


def _reads(cluster: Cluster, client: str) -> str:
    reads = {
        event.id
        for event in cluster.trace.select("invoke", node=client)
        if type(event.data).__name__ == "Read"
    }
    values = [
        f"“{event.data.value}”"
        for event in cluster.trace.select("ok", node=client)
        if event.id in reads
    ]
    return f"{client} reads {', then '.join(values)}." if values else f"{client} gets no reply."


def _store(
    cluster: Cluster,
    title: str,
    start: float,
    outcome: str,
    *,
    copies: tuple[str, ...] = (),
    says: Any = None,
) -> Replay:
    """Captions writes, reads, and the updates that reach the cities in `copies`."""

    def read(step: Step) -> str | None:
        city = step.node.title()
        replies = [flight.message for flight in step.sent if flight.name == "Note"]
        if not replies:
            return f"{step.sender} asks {city}, which does not reply yet."
        asked = [
            one
            for one in cluster.trace.select("invoke", node=step.sender)
            if one.peer == step.node and one.time < step.time
        ]
        again = "then " * (sum(type(one.data).__name__ == "Read" for one in asked) > 1)
        return f"{step.sender} {again}reads “{replies[0]['value']}” in {city}."

    def copied(step: Step) -> str | None:
        if step.node in copies and "notes" in step.changed:
            return (
                f"{step.node.title()} receives “{step.message['value']}” from "
                f"{step.sender.title()}."
            )
        return None

    def write(step: Step) -> str | None:
        return f"{step.sender} writes “{step.message['value']}” in {step.node.title()}."

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        return " / ".join(state.get("notes", {}).values()) or None

    says = {"Write": write, "Read": read, "Note": copied} | (says or {})
    return Replay(cluster, title=title, watch=watch, says=says, start=start, outcome=outcome)
