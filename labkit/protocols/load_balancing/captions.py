"""Captions for load balancing: the first requests from client to server and back, then the queues."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import Caption, Narrator, Phrase, RunState, Step, duration, labels_only

FOLLOWED = 2  # requests that are followed all the way
_ANSWERS = ("done", "response", "reply", "served")
_REFUSALS = ("busy", "refused", "rejected")


def subject(message: Mapping[str, Any]) -> Any:
    """Which request a message is about."""
    found = next(
        (message[name] for name in ("number", "request", "id", "n") if name in message), None
    )
    return str(found) if isinstance(found, list | Mapping) else found


class LoadBalancingNarrator(Narrator):
    """Customers, balancers, and servers with a queue each."""

    names = {
        "queue": ("queue", "waiting", "backlog", "inbox"),
        "active": ("active", "in_service", "serving", "busy"),
        "open": ("open", "outstanding", "in_flight"),
        "asked": ("asked", "sent"),
        "served": ("served", "done"),
    }
    types = {"queue": list | dict | int | None}
    minor = ("asked", "served", "refused", "failed", "done", "policy", "servers", "sent", "gave_up")

    def __init__(self, run: RunState):
        super().__init__(run)
        self._came: dict[Any, float] = {}  # the requests that are followed, and when they came
        self._over = 0  # how many of them have their answer
        self._balancers: set[str] = set()
        self._waiting: dict[str, int] = {}  # the length of each queue
        self._served = 0
        self._longest = 2  # the longest queue that was told

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        found = {what for what in self.names if self.name(node, what, attributes)}
        if "open" in found and isinstance(self.get(node, "open", attributes), Mapping):
            self._balancers.add(node)
            return True
        return {"queue", "active"} <= found or (
            "asked" in found and not {"served", "done"}.isdisjoint(attributes)
        )

    def wants(self, message: Mapping[str, Any]) -> bool:
        return (
            subject(message) is not None
            and len(message) <= 5
            and bool({*_ANSWERS, "request", "order"} & {message["$"].lower()})
        )

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "queue", of="queue") or self.shows(node, "cells", of="open")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.kind == "crash":
            self._waiting.pop(step.node, None)
        if step.kind in ("start", "crash") or step.notes:
            return None
        if self.change(step, "queue"):
            self._waiting[step.node] = self.length(step.node)
        elif self.get(step.node, "asked") is not None and (served := self.change(step, "served")):
            self._served = served[1]
        if self._over == FOLLOWED:
            return self.queue(step)
        node = step.node
        flight = step.flight
        sent = next((one for one in step.sent if subject(one.message) is not None), None)
        number = subject((flight or sent).message) if flight or sent else None  # type: ignore[union-attr]
        if (
            flight is None
            and sent is not None
            and self.get(node, "asked") is not None
            and len(self._came) + self._over < FOLLOWED
        ):
            self._came[number] = step.time
        if number not in self._came:
            return self.queue(step)
        labels = {one.id: f"{one.name} {subject(one.message)}" for one in step.sent}
        chapter = "Request {}", number
        if flight is None:
            if sent is None:
                return labels_only(labels)
            if self.get(node, "asked") is not None:
                words: Phrase = "Request {} is sent to {}.", number, sent.receiver
                return [Caption(words, (), [node, sent.receiver], labels=labels, chapter=chapter)]
            words = "{} finishes request {}.", node, number
            return [Caption(words, (), [node], labels=labels, chapter=chapter)]
        labels[flight.id] = f"{flight.name} {number}"
        if flight.name.lower() in (*_ANSWERS, *_REFUSALS, "failed"):
            return self.answer(step, number, labels)
        if node in self._balancers and sent is not None:
            counts = self.get(node, "open")
            why: Phrase = (
                (
                    "That server has {} outstanding request(s), including this one.",
                    counts[sent.receiver],
                )
                if sent.receiver in counts
                else ()
            )
            words = "{} routes request {} to {}.", node, number, sent.receiver
            return [Caption(words, why, [node, sent.receiver], labels=labels, chapter=chapter)]
        waiting = self.length(node)
        if waiting:
            words = "Request {} is queued at {}.", number, node
            return [
                Caption(
                    words,
                    ("The queue length is {}.", waiting),
                    [node],
                    labels=labels,
                    chapter=chapter,
                )
            ]
        return [
            Caption(
                ("{} starts processing request {}.", node, number),
                (),
                [node],
                labels=labels,
                chapter=chapter,
            )
        ]

    def length(self, node: str) -> int:
        """How many wait at a server."""
        queue = self.get(node, "queue")
        return len(queue) if isinstance(queue, list | Mapping) else int(queue or 0)

    def answer(self, step: Step, number: Any, labels: dict[int, str]) -> Iterable[Caption]:
        """The answer passes the balancer, or arrives."""
        assert step.flight is not None
        if step.node in self._balancers:
            return labels_only(labels)
        took = duration(step.time - self._came.pop(number))
        self._over += 1
        name = step.flight.name.lower()
        words: Phrase = (
            ("Request {} is complete.", number)
            if name in _ANSWERS
            else ("Request {} is rejected.", number)
        )
        chapter = ("Request {}", number)
        why = ("It took {}.", took)
        return [Caption(words, why, [step.node], labels=labels, chapter=chapter)]

    def queue(self, step: Step) -> Iterable[Caption] | None:
        """Of all others it is told when a queue gets longer than any before."""
        node = step.node
        if self.change(step, "queue") and self.length(node) >= 2 * self._longest:
            self._longest = self.length(node)
            others = {
                one: self.length(one)
                for one in self.run.state
                if one != node and self.get(one, "active") is not None
            }
            why: Phrase = ()
            if others and min(others.values()) == 0:
                idle = [one for one, length in others.items() if length == 0]
                why = ("The queue at {} is empty.", idle)
            return [
                Caption(("The queue length reaches {} at {}.", self._longest, node), why, [node])
            ]
        if not step.changed:
            return None
        return labels_only(
            {},
            summary=("Served so far: {}. Waiting: {}.", self._served, sum(self._waiting.values())),
        )
