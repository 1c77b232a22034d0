"""Captions for the bully algorithm: who holds an election, and why the winner leads."""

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
    duration,
    labels_only,
)

_SAYS = {
    "election": "are you up?",
    "answer": "yes, I'll take over",
    "coordinator": "I'm the leader",
}


def rank(node: str) -> tuple[int, str]:
    """The order of ids: n9 comes before n10."""
    return len(node), node


class BullyNarrator(Narrator):
    """Nodes that follow the running node with the highest id."""

    names = {"role": ("role", "state"), "leader": ("leader", "coordinator")}
    needs = ("role", "leader")

    def __init__(self, run: RunState):
        super().__init__(run)
        self._stood: dict[str, float] = {}  # who holds an election, and since when

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        return (
            super().knows(node, attributes)
            and not {"term", "number", "view", "log"} & attributes.keys()
        )

    def wants(self, message: Mapping[str, Any]) -> bool:
        return message["$"].lower() in _SAYS

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return {"areyouup": "“are you up?”", "up": ""}.get(message["$"].lower())

    def tell(self, step: Step) -> Iterable[Caption] | None:
        node = step.node
        role = self.change(step, "role")
        labels = {f.id: _SAYS[f.name.lower()] for f in step.sent if f.name.lower() in _SAYS}
        if step.kind == "crash":
            self._stood.pop(node, None)
            return self.crash(step)
        if role and role[1] == "candidate":
            self._stood[node] = step.time
            return [self.stand(step, labels)]
        if role and role[1] == "leader":
            return [self.lead(step, labels)]
        leader = self.change(step, "leader")
        if leader and leader[1]:
            self._stood.pop(node, None)
            return labels_only(labels)
        return labels_only(labels) if labels else None

    def crash(self, step: Step) -> Iterable[Caption] | None:
        if self.get(step.node, "role", step.before) != "leader":
            return None
        why: Phrase = ("The other nodes are not notified. They have to detect the crash.",)
        chapter = "{} crashes", step.node
        return [
            Caption(
                ("{}, the leader, crashes.", step.node),
                why,
                [step.node],
                HEADLINE,
                "fault",
                chapter=chapter,
            )
        ]

    def stand(self, step: Step, labels: dict[int, str]) -> Caption:
        node = step.node
        old = (self.change(step, "leader") or (None,))[0]
        asked = [flight.receiver for flight in step.sent if flight.name.lower() == "election"]
        words: Phrase = "{} holds an election.", node
        why: Phrase = (
            ("It asks the nodes with higher ids whether they are up: {}.", asked) if asked else ()
        )
        heard = self.run.heard.get((node, old)) if old and old != node else None
        if asked and heard is not None and not step.flight:
            silence = duration(step.time - heard)
            why = (
                "It hasn't heard from {} for {}, so it asks the nodes with higher ids: {}.",
                old,
                silence,
                asked,
            )
        many = "{} hold elections."
        chapter = ("{} holds an election", node)
        return Caption(words, why, [node, *asked], labels=labels, chapter=chapter, many=many)

    def lead(self, step: Step, labels: dict[int, str]) -> Caption:
        node = step.node
        since = self._stood.pop(node, step.time)
        higher = [other for other in self.run.nodes if rank(other) > rank(node)]
        up = [other for other in higher if self.run.heard.get((node, other), -1.0) > since]
        if not higher:
            why: Phrase = ("It has the highest id.",)
        elif not up:
            why = ("No node with a higher id has replied.",)
        else:
            why = ("But it has heard from a node with a higher id: {}.", up)
        words = ("{} leads.", node)
        title = ("{} leads", node)
        return Caption(words, why, [node], HEADLINE, labels=labels, chapter=title, title=title)
