"""Captions for elections in a ring: numbers travel around it, and only the highest returns."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import (
    HEADLINE,
    Caption,
    NarratedStep,
    Narrator,
    Phrase,
    RunState,
    SendRecord,
    labels_only,
)


class RingElectionNarrator(Narrator):
    """Nodes that each have a number, and send it around a ring."""

    names = {"role": ("role", "state"), "leader": ("leader",), "number": ("number", "uid")}
    needs = ("role", "leader", "number")
    types = {"number": int | None}
    minor = ("participant",)
    watch = "number"

    def __init__(self, run: RunState):
        super().__init__(run)
        # The discarded numbers that already have a caption.
        self._discarded_numbers: set[int] = set()

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "number" in message

    def tell(self, step: NarratedStep) -> Iterable[Caption] | None:
        labels = {
            flight.id: str(flight.message["number"])
            for flight in step.sent
            if "number" in flight.message
        }
        _, new_role = self.change(step, "role") or (None, None)
        if new_role == "leader":
            return [self._victory_caption(step, labels)]
        if step.flight is not None:
            return self._tell_arrival(step, step.flight, labels)
        if not labels:
            return None
        words = ("{} sends its number around the ring.", step.node)
        why = ("Only the highest number will make it all the way around.",)
        many = "{} send their numbers around the ring."
        return [Caption(words, why, nodes=[step.node], labels=labels, many=many)]

    def _tell_arrival(
        self, step: NarratedStep, incoming: SendRecord, labels: dict[int, str]
    ) -> Iterable[Caption]:
        """Caption a number that a node with a higher one does not pass on."""
        node = step.node
        number = incoming.message.get("number")
        if number is None or incoming.name.lower() in ("elected", "leader"):
            return labels_only(labels)

        labels = {incoming.id: str(number)} | labels
        own_number = self.get(node, "number")
        is_lower = isinstance(number, int) and own_number is not None and number < own_number
        is_forwarded = any(
            flight.name == incoming.name and flight.message.get("number") == number
            for flight in step.sent
        )
        if is_forwarded or not is_lower or number in self._discarded_numbers:
            return labels_only(labels)

        self._discarded_numbers.add(number)
        words = ("Number {} is discarded at {}.", number, node)
        why = ("{}'s own number, {}, is higher.", node, own_number)
        return [Caption(words, why, nodes=[node], labels=labels, since=incoming.time)]

    def _victory_caption(self, step: NarratedStep, labels: dict[int, str]) -> Caption:
        node = step.node
        own_number = self.get(node, "number")
        why: Phrase = ()
        if step.flight is not None and step.message.get("number") == own_number:
            why = ("Its number, {}, has travelled all the way around the ring.", own_number)
        words = ("{} leads.", node)
        title = ("{} is elected", node)
        return Caption(
            words, why, nodes=[node], weight=HEADLINE, labels=labels, chapter=title, title=title
        )
