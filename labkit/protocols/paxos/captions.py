"""Captions for Paxos: who asks for promises, who accepts what, and when a value is chosen."""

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


class PaxosNarrator(Narrator):
    """Proposers, acceptors and learners of a single value."""

    names = {
        "promised": ("promised", "promised_n", "max_promised"),
        "accepted": ("accepted_n", "accepted_number", "accepted_ballot"),
        "value": ("accepted_value",),
        "chosen": ("chosen", "decided", "learned"),
    }
    needs = ("accepted", "value")  # an acceptor has; proposers beside it have `chosen`
    minor = ("tried", "phase", "wish", "promises", "acceptors")

    def __init__(self, run: RunState):
        super().__init__(run)
        # each proposer's number, and whose promises it has
        self._asking: dict[str, tuple[Any, list[str]]] = {}
        self._chosen: list[Any] = []

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        proposes = self.name(node, "chosen", attributes) is not None and any(
            map(self.accepts, self.run.state)
        )
        return proposes or super().knows(node, attributes)

    def accepts(self, node: str) -> bool:
        """Whether a running node is an acceptor."""
        return super().knows(node, self.run.state.get(node, {}))

    @property
    def members(self) -> list[str]:
        """The acceptors: all but those that are seen to be proposers alone."""
        return [
            node for node in super().members if node not in self.run.state or self.accepts(node)
        ]

    def wants(self, message: Mapping[str, Any]) -> bool:
        return message["$"].lower() in ("prepare", "promise", "accept", "accepted")

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return "" if message["$"].lower() in ("promise", "accepted") else None

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "cells", of="value")

    def votes(self) -> dict[str, tuple[list[str], int]]:
        return {node: (who, self.majority) for node, (_, who) in self._asking.items()}

    def tell(self, step: Step) -> Iterable[Caption] | None:
        node = step.node
        if step.kind == "crash":
            self._asking.pop(node, None)
            return None
        if step.kind == "ok":
            return () if self.accepts(node) else None
        sent = {flight.name.lower(): flight for flight in step.sent}
        labels = {flight.id: self.label(flight.message) for flight in step.sent}
        number = next((flight.message.get("n") for flight in step.sent), None)
        if "prepare" in sent:
            self._asking[node] = number, []
            words: Phrase = "{} starts phase 1 with ballot {}.", node, short(number)
            promises = any(
                self.name(other, "promised", has) for other, has in self.run.state.items()
            )
            why: Phrase = (
                ("An acceptor that makes a promise rejects all lower ballots.",) if promises else ()
            )
            return [
                Caption(
                    words, why, [node], labels=labels, chapter=("{} proposes", node), key="prepare"
                )
            ]
        heard = step.flight
        if heard is not None and heard.name.lower() == "promise" and node in self._asking:
            number, who = self._asking[node]
            if heard.message.get("n") == number:
                self._asking[node] = number, sorted({*who, heard.sender})
        if "accept" in sent:
            return [self.propose(node, sent["accept"].message, labels)]
        if not self.accepts(node):
            return None
        if step.kind != "start" and self.change(step, "accepted"):
            return self.accept(step, labels)
        return labels_only(labels)

    def label(self, message: Mapping[str, Any]) -> str:
        """What a message says."""
        name = message["$"].lower()
        number = short(message.get("n"), 8)
        value = short(message.get("value"), 10)
        if name == "promise":
            before = message.get("accepted_value")
            return "promised" if before is None else f"promised; accepted {short(before, 10)}"
        return {
            "prepare": f"promise {number}?",
            "accept": f"accept {value}?",
            "accepted": "accepted",
        }.get(name, value)

    def propose(self, node: str, message: Mapping[str, Any], labels: dict[int, str]) -> Caption:
        _, who = self._asking.pop(node, (None, []))
        value = short(message.get("value"))
        had = [other for other in who if self.get(other, "value") is not None]
        why: Phrase = (
            ("{} of {} acceptors have promised.", len(who), len(self.members)) if who else ()
        )
        if had and all(self.get(other, "value") == message.get("value") for other in had):
            why = ("{} had already accepted this value, so the proposer must adopt it.", had)
        return Caption(
            ("{} proposes {}.", node, value),
            why,
            [node, *who],
            labels=labels,
            chapter=("{} proposes", node),
        )

    def accept(self, step: Step, labels: dict[int, str]) -> Iterable[Caption]:
        """An acceptor accepts a proposal.

        With a majority it is chosen, though nobody knows it yet.
        """
        node = step.node
        number = self.get(node, "accepted")
        value = self.get(node, "value")
        said = short(value)
        who = [
            other
            for other in self.run.state
            if self.accepts(other) and self.get(other, "accepted") == number
        ]
        if value in self._chosen:
            return labels_only(labels)
        if len(who) < self.majority:
            return [Caption(("{} accepts {}.", node, said), (), [node], labels=labels)]
        before = self._chosen[-1:]
        self._chosen.append(value)
        self._asking.clear()
        if before:
            words: Phrase = "{} is chosen, but {} was already chosen!", said, short(before[0])
            return [Caption(words, (), who, HEADLINE, labels=labels, chapter=words)]
        why: Phrase = (
            "{} of {} acceptors have accepted it, so every majority includes one of them.",
            len(who),
            len(self.members),
        )
        title: Phrase = ("{} is chosen", said)
        return [
            Caption(
                ("{} is chosen.", said),
                why,
                who,
                HEADLINE,
                labels=labels,
                chapter=title,
                title=title,
            )
        ]


class SlotNarrator(Narrator):
    """Servers that agree on a value for each slot.

    What they keep is up to them, so their messages tell the story.
    """

    def __init__(self, run: RunState):
        super().__init__(run)
        self._proposed: set[tuple[int, Any]] = set()  # slots and numbers
        # node, slot: the latest proposal it was told of
        self._told: dict[tuple[str, int], tuple[Any, Any, str]] = {}

    def wants(self, message: Mapping[str, Any]) -> bool:
        fields = {
            "Prepare": {"n"},
            "Promise": {"n", "accepted"},
            "Accept": {"slot", "n", "value"},
            "Accepted": {"slot", "n"},
            "Refused": {"n"},
        }
        return {"$", *fields.get(message["$"], ())} == set(message) and len(message) > 1

    def tell(self, step: Step) -> Iterable[Caption] | None:
        sent = {flight.name: flight.message for flight in step.sent if self.wants(flight.message)}
        labels = {
            flight.id: self.label(flight.message)
            for flight in step.sent
            if self.wants(flight.message)
        }
        if "Prepare" in sent:
            why: Phrase = ("An acceptor that makes a promise rejects all lower ballots.",)
            words: Phrase = "{} starts phase 1 with ballot {}.", step.node, sent["Prepare"]["n"]
            return [Caption(words, why, [step.node], labels=labels, key="prepare")]
        heard = step.flight
        if heard is not None and heard.name == "Promise" and self.wants(heard.message):
            for old in heard.message["accepted"]:
                latest = old["n"], old["value"], heard.sender
                place = step.node, old["slot"]
                self._told[place] = max(
                    self._told.get(place, latest), latest, key=lambda one: one[0]
                )
        if "Accept" not in sent:
            return labels_only(labels) if labels or (heard and self.wants(heard.message)) else None
        proposal = sent["Accept"]
        if (proposal["slot"], proposal["n"]) in self._proposed:  # it asks again
            return labels_only(labels)
        self._proposed.add((proposal["slot"], proposal["n"]))
        why = ()
        _, value, acceptor = self._told.get((step.node, proposal["slot"]), (None, None, ""))
        if acceptor and value == proposal["value"]:
            why = ("{} had already accepted this value, so the proposer must adopt it.", acceptor)
        words = "{} proposes {} for slot {}.", step.node, short(proposal["value"]), proposal["slot"]
        return [
            Caption(words, why, [step.node], labels=labels, chapter=("Slot {}", proposal["slot"]))
        ]

    def label(self, message: Mapping[str, Any]) -> str:
        words = {
            "Prepare": f"promise {message['n']}?",
            "Promise": "promised",
            "Refused": "no",
            "Accepted": "accepted",
        }
        return words.get(message["$"]) or f"accept {short(message['value'], 10)}?"
