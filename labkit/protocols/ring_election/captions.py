"""Captions for elections in a ring: numbers travel around it, and only the highest returns."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import HEADLINE, Caption, Narrator, Phrase, RunState, Step, labels_only


class RingElectionNarrator(Narrator):
    """Nodes with a number each, which they send around."""

    names = {"role": ("role", "state"), "leader": ("leader",), "number": ("number", "uid")}
    needs = ("role", "leader", "number")
    types = {"number": int | None}
    minor = ("participant",)

    def __init__(self, run: RunState):
        super().__init__(run)
        self._stopped: dict[Any, str] = {}  # which numbers go no further, and where

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "number" in message

    def tell(self, step: Step) -> Iterable[Caption] | None:
        node = step.node
        mine = self.get(step.node, "number")
        role = self.change(step, "role")
        labels = {
            flight.id: str(flight.message["number"])
            for flight in step.sent
            if "number" in flight.message
        }
        if role and role[1] == "leader":
            return [self.lead(step, mine, labels)]
        if step.flight is None:
            if not labels:
                return None
            sends = "{} sends its number around the ring."
            many = "{} send their numbers around the ring."
            return [
                Caption(
                    (sends, node),
                    ("Only the highest number will make it all the way around.",),
                    [node],
                    labels=labels,
                    many=many,
                )
            ]
        number = step.flight.message.get("number")
        if number is None or step.flight.name.lower() in ("elected", "leader"):
            return labels_only(labels)
        passed = any(
            flight.message.get("number") == number and flight.name == step.flight.name
            for flight in step.sent
        )
        arrived = {step.flight.id: str(number)}
        if (
            passed
            or not isinstance(number, int)
            or number in self._stopped
            or mine is None
            or mine <= number
        ):
            return labels_only(arrived | labels)
        self._stopped[number] = node
        words = "Number {} is discarded at {}.", number, node
        why = "{}'s own number, {}, is higher.", node, mine
        return [Caption(words, why, [node], labels=arrived | labels, since=step.flight.time)]

    def lead(self, step: Step, mine: Any, labels: dict[int, str]) -> Caption:
        node = step.node
        home = step.flight is not None and step.flight.message.get("number") == mine
        why: Phrase = (
            ("Its number, {}, has travelled all the way around the ring.", mine) if home else ()
        )
        words = ("{} leads.", node)
        title = ("{} is elected", node)
        return Caption(words, why, [node], HEADLINE, labels=labels, chapter=title, title=title)
