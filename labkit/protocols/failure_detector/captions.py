"""Captions for failure detectors: who suspects whom, and whether the suspicion is correct."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import Caption, Narrator, Phrase, Step, duration, labels_only


class FailureDetectorNarrator(Narrator):
    """Nodes that keep a set of suspects."""

    names = {"suspects": ("suspects", "suspected", "dead")}
    needs = ("suspects",)
    types = {"suspects": list[str] | dict | None}
    minor = ("timeouts", "states", "incarnation")

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return {"alive": "heartbeats", "heartbeat": "heartbeats", "ack": ""}.get(
            message["$"].lower()
        )

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "text", of="suspects")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.kind in ("start", "crash"):
            return None
        change = self.change(step, "suspects")
        if change is None:
            return labels_only({}) if step.changed else None
        old, now = (set(map(str, value or ())) for value in change)
        if gained := sorted(now - old):
            return [self.suspect(step, other) for other in gained[:2]]
        lost = sorted(old - now)
        why: Phrase = (
            ("It has heard from {}.", lost)
            if step.flight is not None and step.flight.sender in lost
            else ()
        )
        return [Caption(("{} trusts {} again.", step.node, lost), why, [step.node, *lost])]

    def suspect(self, step: Step, other: str) -> Caption:
        """A new suspicion.

        Unlike the detector, the caption can say whether the suspect is in fact running.
        """
        node = step.node
        heard = self.run.heard.get((step.node, other))
        told = step.flight is not None and step.flight.sender
        others = [one for one in self.run.state if other in (self.get(one, "suspects") or ())]
        chapter = "{} is suspected", other
        if told:
            words: Phrase = "{} of {} nodes suspect {}.", len(others), len(self.run.nodes), other
            why: Phrase = ("{} learned this from {}.", node, told)
            return Caption(words, why, [node, other], chapter=chapter)
        if other in self.run.state:
            why = ("But {} has not crashed: it is only slow or unreachable.", other)
        elif heard is not None:
            why = ("It hasn't heard from {} for {}.", other, duration(step.time - heard))
        else:
            why = ("It has never heard from {}.", other)
        return Caption(
            ("{} suspects that {} has crashed.", node, other), why, [node, other], chapter=chapter
        )
