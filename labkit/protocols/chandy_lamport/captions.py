"""Captions for global snapshots: markers, recorded states, and messages in flight."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import (
    HEADLINE,
    Caption,
    Narrator,
    Phrase,
    RunState,
    Step,
    labels_only,
    short,
)


class SnapshotNarrator(Narrator):
    """Nodes that record their state at the first marker, and each channel until its marker arrives."""

    names = {
        "snapshots": ("snapshots",),
        "recorded": ("recorded",),
        "money": ("money", "balance", "value"),
    }
    needs = ("snapshots",)
    types = {"snapshots": dict}
    minor = ("channels",)

    def __init__(self, run: RunState):
        super().__init__(run)
        self._marked: dict[str, set[str]] = {}  # for each snapshot, who has recorded its state

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "snapshot" in message

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "text", of="money")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.kind in ("start", "crash"):
            return None
        node = step.node
        complete = self.change(step, "snapshots")
        if complete and (new := [name for name in complete[1] if name not in (complete[0] or {})]):
            return [self.finish(node, new[0], complete[1][new[0]])]
        markers = [flight for flight in step.sent if self.is_marker(flight.message)]
        labels = {flight.id: self.label(flight.message) for flight in step.sent}
        name = str(markers[0].message["snapshot"]) if markers else None
        if name is not None and node not in self._marked.setdefault(name, set()):
            return [self.record(step, name, labels)]
        heard = None if step.flight is None else step.flight.message
        if heard is not None and "amount" in heard and step.flight is not None:
            labels[step.flight.id] = self.label(heard)
        moved = self.change(step, "money")
        if (
            moved
            and step.flight is None
            and "amount" in (step.sent[0].message if step.sent else {})
        ):
            paid = step.sent[0]
            words: Phrase = "{} sends {} to {}.", node, paid.message["amount"], paid.receiver
            why: Phrase = ("While the money is in flight, neither node has it.",)
            return [Caption(words, why, [node, paid.receiver], labels=labels)]
        return labels_only(labels) if "amount" in (heard or {}) or not step.notes else None

    def is_marker(self, message: Mapping[str, Any]) -> bool:
        return "snapshot" in message and "money" not in message and "channels" not in message

    def label(self, message: Mapping[str, Any]) -> str:
        return "marker" if self.is_marker(message) else short(message.get("amount", "my state"), 12)

    def record(self, step: Step, name: str, labels: dict[int, str]) -> Caption:
        """A node records what it has, and sends a marker along each channel."""
        node = step.node
        marked = self._marked[name]
        first = not marked
        marked.add(node)
        has = short(self.get(node, "money"), 10)
        if first:
            words: Phrase = "{} starts a snapshot and records a balance of {}.", node, has
            why: Phrase = ("Anything it sends after its markers is not part of the snapshot.",)
            return Caption(
                words, why, [node], HEADLINE, labels=labels, chapter=("{} takes a snapshot", node)
            )
        arrived = {} if step.flight is None else {step.flight.id: "marker"}
        words = "{} receives a marker and records a balance of {}.", node, has
        return Caption(
            words,
            (),
            [node],
            labels=arrived | labels,
            chapter=("{} takes a snapshot", name.split("/")[0].split(" ")[0]),
        )

    def finish(self, node: str, name: str, reports: Any) -> Caption:
        """Everybody has reported."""
        why: Phrase = ()
        parts = list(reports.values()) if isinstance(reports, Mapping) else []
        if parts and all(
            isinstance(part, Mapping) and "money" in part and "channels" in part for part in parts
        ):
            had = sum(part["money"] for part in parts)
            moving = sum(sum(map(sum, part["channels"].values())) for part in parts)
            why = "{} at the nodes and {} in flight: {} in total.", had, moving, had + moving
        words: Phrase = ("{}'s snapshot is complete.", node)
        return Caption(words, why, [node], HEADLINE, chapter=("{} takes a snapshot", node))
