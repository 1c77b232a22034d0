"""Captions for a lock with leases: who holds it, when a lease expires, and whom the storage
rejects.
"""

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


class LeaseNarrator(Narrator):
    """The lock server, and the workers who want the lock."""

    names = {"holder": ("holder", "owner"), "holding": ("holding", "has_lock"), "token": ("token",)}
    types = {"holder": str | None}
    minor = ("attempt", "request", "wish", "writing", "lease_timer", "patience_timer")

    def __init__(self, run: RunState):
        super().__init__(run)
        # the highest token so far, and the highest before the latest one
        self._before = self._highest = 0

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        return any(self.name(node, what, attributes) for what in ("holder", "holding"))

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "text", of="holder") or self.shows(node, "fill", of="holding")

    def wants(self, message: Mapping[str, Any]) -> bool:
        return message["$"].lower() in ("acquire", "granted", "release")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.kind in ("start", "crash", "invoke", "ok"):
            return None
        serves = self.name(step.node, "holder", self.run.state.get(step.node, {}))
        if serves and (token := self.change(step, "token")) and isinstance(token[1], int):
            self._before, self._highest = self._highest, max(self._highest, token[1])
        holder = self.change(step, "holder")
        holding = self.change(step, "holding")
        labels = {
            flight.id: self.label(flight.message)
            for flight in step.sent
            if flight.receiver in self.run.nodes
        }
        if holder:
            return [self.hand_over(step, *holder, labels)]
        if holding and not holding[1] and step.kind == "timer":
            why: Phrase = ("Another worker may now hold the lock, so it must stop writing.",)
            return [Caption(("{}'s lease expires.", step.node), why, [step.node])]
        return labels_only(labels) if labels or holding or self.change(step, "token") else None

    def hand_over(self, step: Step, old: Any, new: Any, labels: dict[int, str]) -> Caption:
        if new:
            words: Phrase = "{} acquires the lock.", new
            chapter = "{} holds the lock", new
            return Caption(
                words, self.compare(step), [new, step.node], labels=labels, chapter=chapter
            )
        why: Phrase = ()
        if step.kind == "timer" and old != "unknown":
            why = ("{}'s lease has expired. It may have crashed, or it may just be slow.", old)
        elif step.flight is not None and step.flight.sender == old:
            why = ("{} has released it.", old)
        elif step.flight is not None:
            why = ("{} released it, but {} was the holder!", step.flight.sender, old)
        return Caption(("The lock is free.",), why, [step.node], labels=labels)

    def compare(self, step: Step) -> Phrase:
        """The new token, and those before it."""
        token = (self.change(step, "token") or (None, None))[1]
        if not isinstance(token, int):
            return ()
        if token > self._before:
            return "Its fencing token, {}, is higher than all earlier ones.", token
        return "Its fencing token is {}, but token {} has already been issued!", token, self._before

    def label(self, message: Mapping[str, Any]) -> str:
        name = message["$"].lower()
        token = short(message.get("token"), 8)
        return {
            "acquire": "acquire",
            "granted": f"granted: token {token}",
            "release": "release",
        }.get(name, name)


class FencingNarrator(Narrator):
    """The storage, which should reject a request whose token is older than one that it has seen."""

    names = {
        "accepted": ("accepted", "highest", "fence", "last_token"),
        "value": ("lines", "value", "data"),
    }

    def __init__(self, run: RunState):
        super().__init__(run)
        self._seen = 0  # the highest token that has been here

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        return "lines" in attributes or all(
            self.name(node, what, attributes) for what in self.names
        )

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "cells", of="value")

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "token" in message and message["$"].lower() in ("fetch", "store", "write")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.flight is None or step.kind == "start":
            return None
        message = step.flight.message
        sender = step.flight.sender
        token = message.get("token")
        if not isinstance(token, int):
            return labels_only({})
        seen = self._seen
        self._seen = max(self._seen, token)
        old: Phrase = (
            "Its fencing token, {}, is stale: the storage has already seen {}.",
            token,
            seen,
        )
        labels = {step.flight.id: f"{message['$'].lower()}, token {token}"}
        both = [sender, step.node]
        if self.change(step, "value"):
            why: Phrase = (
                ("Its fencing token, {}, is the highest that {} has seen.", token, step.node)
                if token >= seen
                else old
            )
            return [
                Caption(
                    ("{} writes to {}.", *both), why, both, labels=labels, since=step.flight.time
                )
            ]
        if token < seen and not step.sent:
            words: Phrase = "{} rejects {}'s request.", step.node, sender
            return [Caption(words, old, both, HEADLINE, labels=labels, since=step.flight.time)]
        return labels_only(labels)
