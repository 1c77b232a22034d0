"""Captions for replicas of a CRDT: local updates, merges, and when the replicas agree."""

from __future__ import annotations

from collections.abc import Iterable

from labkit.view.director import HEADLINE, STEP, Caption, Narrator, Phrase, Step, labels_only, short


class ReplicaNarrator(Narrator):
    """Nodes that derive a value from a payload which they merge."""

    names = {"payload": ("payload",), "value": ("value",)}
    needs = ("payload", "value")
    types = {"payload": dict}

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.flight is None or self.change(step, "payload") is None:
            return None
        if self.change(step, "value") is None:
            return labels_only({})
        node = step.node
        value = self.get(step.node, "value")
        said = short(value, 40)
        if step.sender not in self.members:
            why: Phrase = ("It does not wait for any other replica.",)
            return [Caption(("{} applies an update, and now has {}.", node, said), why, [node])]
        agree = all(self.get(other, "value") == value for other in self.members)
        words = "{} merges the state of {}, and now has {}.", node, step.sender, said
        why = ("All replicas now have this value.",) if agree else ()
        labels = {step.flight.id: "state"}
        weight = HEADLINE if agree else STEP
        return [
            Caption(words, why, [node, step.sender], weight, labels=labels, since=step.flight.time)
        ]
