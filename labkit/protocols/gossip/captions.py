"""Captions for gossip: who has heard a rumour, and when half and all of the nodes know it."""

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

_FIRST = 3  # who hears it is told one by one, until so many know


class GossipNarrator(Narrator):
    """Nodes that pass on whatever they hear."""

    names = {"rumour": ("rumours", "rumors", "rumour", "rumor", "facts", "infected")}
    needs = ("rumour",)

    def __init__(self, run: RunState):
        super().__init__(run)
        self._latest = ""  # the rumour that was heard last
        self._said: dict[str, int] = {}  # of each rumour, how many knew it when that was told last

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        return super().knows(node, attributes) and not {"suspects", "states"} & attributes.keys()

    def carried(self, node: str) -> dict[str, Any] | None:
        shown = self.shows(node, "fill", of="rumour")
        return shown and (shown | {"has": self._latest} if self._latest else shown)

    def heard(self, value: Any) -> list[str]:
        """What a node knows, each rumour by its name."""
        if isinstance(value, Mapping):
            return list(map(str, value))
        return list(map(str, value)) if isinstance(value, list) else [str(value)] if value else []

    def tell(self, step: Step) -> Iterable[Caption] | None:
        change = self.change(step, "rumour")
        if change is None or step.kind in ("start", "crash"):
            return None
        old, now = map(self.heard, change)
        new = [rumour for rumour in now if rumour not in old]
        if not new:
            return None
        self._latest = rumour = new[0]
        knowing = [
            node for node in self.run.state if rumour in self.heard(self.get(node, "rumour"))
        ]
        many = len(knowing)
        size = len(self.run.nodes)
        node = step.node
        said = short(rumour, 16)
        labels = {} if step.flight is None else {step.flight.id: said}
        chapter = "“{}” spreads", said
        if many == 1:
            why: Phrase = ("Every node that hears it passes it on.",)
            return [
                Caption(
                    ("{} is the first to hear “{}”.", node, said),
                    why,
                    [node],
                    labels=labels,
                    chapter=chapter,
                )
            ]
        before = self._said.get(rumour, 1)
        self._said[rumour] = many
        if many == size:
            title = "Every node knows “{}”", said
            all_know = "All {} nodes know “{}”.", size, said
            return [
                Caption(all_know, (), [node], HEADLINE, labels=labels, chapter=chapter, title=title)
            ]
        if before < size / 2 <= many:
            half = "Half of the nodes know “{}”.", said
            return [
                Caption(
                    half,
                    ("{} of {} nodes have heard it.", many, size),
                    [node],
                    HEADLINE,
                    labels=labels,
                    chapter=chapter,
                )
            ]
        if many <= _FIRST and step.flight is not None:
            words = "{} tells {}.", step.flight.sender, node
            why = "{} of {} nodes now know it.", many, size
            both = [step.flight.sender, node]
            return [
                Caption(words, why, both, labels=labels, since=step.flight.time, chapter=chapter)
            ]
        return labels_only(
            labels, summary=("“{}” spreads: {} of {} nodes know it.", said, many, size)
        )
