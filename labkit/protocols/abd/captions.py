"""Captions for quorum registers: query a majority, then update a majority."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import Caption, Narrator, Phrase, RunState, Step, labels_only, short


class RegisterNarrator(Narrator):
    """Replicas that keep a tagged value, and adopt any value with a higher tag."""

    names = {"value": ("registers", "value"), "tag": ("registers", "tag", "timestamp")}
    needs = ("value", "tag")
    minor = ("pending", "operation")

    def __init__(self, run: RunState):
        super().__init__(run)
        # for each node that works for a client: whether that client reads
        self._reading: dict[str, bool] = {}

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "tag" in message or message["$"].lower() in ("query", "read", "write")

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "cells", of="value")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.kind == "invoke":
            return self.ask(step)
        if step.kind == "ok":
            return self.answer(step)
        if step.kind in ("start", "crash"):
            return None
        others = [flight for flight in step.sent if flight.receiver in self.run.nodes]
        if len(others) < 2:
            return self.reply(step)
        node = step.node
        message = others[0].message
        if "tag" not in message:
            labels = {flight.id: "your value?" for flight in others}
            words: Phrase = "{} queries the other replicas.", node
            why: Phrase = (
                "{} of {} form a quorum: any two majorities overlap.",
                self.majority,
                len(self.members),
            )
            return [Caption(words, why, [node], labels=labels)]
        said = self.said(message)
        labels = {flight.id: f"{said}!" for flight in others}
        why = ("Once a majority stores it, no later read can miss it.",)
        if self._reading.get(node):
            why = ("A read writes its value back, so that no later read returns an older one.",)
        words = "{} sends {} to the other replicas.", node, said
        return [Caption(words, why, [node], labels=labels, key=f"tell {self._reading.get(node)}")]

    def said(self, message: Mapping[str, Any]) -> str:
        value = short(message.get("value"), 12)
        return f"{short(message['key'], 10)} = {value}" if "key" in message else value

    def ask(self, step: Step) -> Iterable[Caption] | None:
        """A client reads or writes."""
        if not step.sent:
            return None
        to = step.data[0]
        message = step.sent[0].message
        self._reading[to] = "value" not in message
        place = short(message["key"], 10) if "key" in message else "the value"
        words: Phrase = "{} asks {} to read {}.", step.node, to, place
        label = f"{place}?"
        if not self._reading[to]:
            label = self.said(message)
            words = "{} asks {} to write {}.", step.node, to, label
        labels = {flight.id: label for flight in step.sent}
        return [Caption(words, (), [step.node, to], labels=labels, chapter=words)]

    def answer(self, step: Step) -> Iterable[Caption]:
        assert step.flight is not None
        message = step.flight.message
        client = step.node
        if "value" in message:
            value = short(message["value"])
            return [
                Caption(
                    ("{} reads {}.", client, value), (), [client], labels={step.flight.id: value}
                )
            ]
        return [
            Caption(
                ("{}'s write is acknowledged.", client),
                (),
                [client],
                labels={step.flight.id: "written"},
            )
        ]

    def reply(self, step: Step) -> Iterable[Caption]:
        """A replica answers, or the client is answered."""
        labels = {}
        for flight in step.sent:
            message = flight.message
            labels[flight.id] = short(message["value"], 12) if "value" in message else "got it"
        return labels_only(labels)


class QuorumClientNarrator(Narrator):
    """Clients that query servers for their versions of a key, and send them newer ones."""

    def wants(self, message: Mapping[str, Any]) -> bool:
        return self.is_copy(message) or self.is_question(message)

    def is_copy(self, message: Mapping[str, Any]) -> bool:
        return message["$"] in ("Update", "Copy") and "key" in message and "version" in message

    def is_question(self, message: Mapping[str, Any]) -> bool:
        return message["$"] == "Query" and set(message) == {"$", "key", "number"}

    def tell(self, step: Step) -> Iterable[Caption] | None:
        flights = [flight for flight in step.sent if self.wants(flight.message)]
        if not flights:
            return None
        servers = [flight.receiver for flight in flights]
        message = flights[0].message
        said = short(message["key"], 10)
        if "value" in message:
            said += f" = {short(message['value'], 12) or 'nothing'}"
        labels = {flight.id: said + "?" * self.is_question(message) for flight in flights}
        if message["$"] == "Copy" or step.kind == "timer":  # an answer; or it tries again
            return labels_only(labels)
        words: Phrase = "{} sends {} the update {}.", step.node, servers, said
        if self.is_question(message):
            words = "{} asks {} for {}.", step.node, servers, said
        return [Caption(words, (), [step.node, *servers], labels=labels)]
