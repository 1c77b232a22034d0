"""Captions for replicas of a CRDT: local updates, merges, and when the replicas agree."""

from __future__ import annotations

from collections.abc import Iterable

from labkit.view.director import (
    HEADLINE,
    Caption,
    NarratedStep,
    Narrator,
    Phrase,
    labels_only,
    short,
)


class ReplicaNarrator(Narrator):
    """Nodes that derive a value from a payload which they merge."""

    names = {"payload": ("payload",), "value": ("value",)}
    needs = ("payload", "value")
    types = {"payload": dict}

    def tell(self, step: NarratedStep) -> Iterable[Caption] | None:
        if step.flight is None or self.change(step, "payload") is None:
            return None
        if self.change(step, "value") is None:
            return labels_only({})
        node = step.node
        value = self.get(node, "value")
        value_text = short(value, 40)
        if step.sender not in self.members:
            words: Phrase = ("{} applies an update, and now has {}.", node, value_text)
            return [Caption(words, ("It does not wait for any other replica.",), nodes=[node])]

        words = ("{} merges the state of {}, and now has {}.", node, step.sender, value_text)
        labels = {step.flight.id: "state"}
        caption = Caption(words, nodes=[node, step.sender], labels=labels, since=step.flight.time)
        if all(self.get(other, "value") == value for other in self.members):
            caption.why = ("All replicas now have this value.",)
            caption.weight = HEADLINE
        return [caption]
