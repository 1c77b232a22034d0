"""Captions for clock synchronization: requests for the time, and the estimated offset."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import Caption, Narrator, Phrase, Step, duration, labels_only


class ClockOffsetNarrator(Narrator):
    """Nodes that find out how far another clock is from theirs."""

    names = {
        "offset": ("offset", "theta"),
        "error": ("error", "uncertainty"),
        "delay": ("delay", "round_trip"),
    }
    needs = ("offset",)
    types = dict.fromkeys(names, float | None)
    minor = ("samples", "delay", "error")

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "t1" in message

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "text", of="offset")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        node = step.node
        change = self.change(step, "offset")
        if step.kind in ("start", "crash"):
            return None
        if step.flight is None or change is None or change[1] is None:
            labels = {flight.id: "what time is it?" for flight in step.sent}
            if not labels:
                return labels_only({}) if step.changed else None
            words: Phrase = "{} asks {} for the time.", node, step.sent[0].receiver
            why: Phrase = ("The reply will be out of date by the time it arrives.",)
            return [Caption(words, why, [node, step.sent[0].receiver], labels=labels)]
        other = step.flight.sender
        offset = float(change[1])
        words = "{} finds that {}'s clock is {} ahead.", node, other, duration(offset)
        if offset < 0:
            words = "{} finds that {}'s clock is {} behind.", node, other, duration(-offset)
        error = self.get(node, "error")
        delay = self.get(node, "delay")
        why = ()
        if error is not None or delay is not None:
            most = error if error is not None else delay / 2
            why = ("The error is at most {}, because the reply's delay is unknown.", duration(most))
        labels = {step.flight.id: "the time"}
        return [Caption(words, why, [node, other], labels=labels, key="finds")]
