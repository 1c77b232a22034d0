"""Captions for vector clocks: how each event and each message advances a clock."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import Caption, Narrator, Phrase, Step, short


def numbers(clock: Any) -> str:
    """A clock as it is written in books: "[1, 0, 2]"."""
    return (
        f"[{', '.join(str(count) for count in clock.values())}]"
        if isinstance(clock, Mapping)
        else str(clock)
    )


class VectorClockNarrator(Narrator):
    """Nodes with vector clocks, and messages that carry a timestamp."""

    names = {"clock": ("vt", "vector", "vector_clock", "clock")}
    needs = ("clock",)
    types = {"clock": dict[str, int]}

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        clock = self.get(node, "clock", attributes)
        vector = isinstance(clock, Mapping) and set(clock) <= set(self.run.nodes)
        return vector and not {"delivered", "shown"} & attributes.keys()

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "cells", of="clock")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        change = self.change(step, "clock")
        if change is None or step.kind == "start":
            return None
        node, (old, new) = step.node, change
        labels = {flight.id: self.label(flight.message) for flight in step.sent}
        if step.flight is None:
            if not step.sent:
                return [
                    Caption(
                        ("{}'s clock advances to {}.", node, numbers(new)),
                        ("Every event increments the clock.",),
                        [node],
                    )
                ]
            words: Phrase = (
                "{} sends {} to {}.",
                node,
                self.text(step.sent[0].message),
                step.sent[0].receiver,
            )
            why: Phrase = ("The message carries its clock: {}.", numbers(new))
            return [Caption(words, why, [node, step.sent[0].receiver], labels=labels)]
        stamp = self.get(node, "clock", step.flight.message)
        labels[step.flight.id] = self.label(step.flight.message)
        words = "{}'s clock advances to {}.", node, numbers(new)
        return [
            Caption(
                words,
                self.because(node, old, stamp, new),
                [node, step.flight.sender],
                labels=labels,
            )
        ]

    def because(self, node: str, old: Any, stamp: Any, new: Any) -> Phrase:
        """How the new time comes about, where it follows the rule."""
        if not isinstance(old, Mapping) or not isinstance(stamp, Mapping):
            return ()
        higher = {one: max(old.get(one, 0), stamp.get(one, 0)) for one in new}
        if {one: count for one, count in new.items() if one != node} != {
            one: higher[one] for one in higher if one != node
        }:
            return ()
        return (
            "It takes the element-wise maximum of {} and {}, then increments its own entry.",
            numbers(old),
            numbers(stamp),
        )

    def text(self, message: Mapping[str, Any]) -> str:
        return f"“{short(message['text'], 16)}”" if "text" in message else "a message"

    def label(self, message: Mapping[str, Any]) -> str:
        stamp = next((message[name] for name in self.names["clock"] if name in message), None)
        text = short(message.get("text", ""), 12)
        return f"{text} {numbers(stamp)}".strip() if stamp is not None else text or message["$"]
