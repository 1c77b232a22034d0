"""Captions for quorum registers: query a majority, then update a majority."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import (
    Caption,
    NarratedStep,
    Narrator,
    Phrase,
    RunState,
    SendRecord,
    labels_only,
    short,
)


class RegisterNarrator(Narrator):
    """Replicas that keep a tagged value, and adopt any value with a higher tag."""

    names = {"value": ("registers", "value"), "tag": ("registers", "tag", "timestamp")}
    needs = ("value", "tag")
    minor = ("pending", "operation")
    tells_clients = True
    holds = "value"

    def __init__(self, run: RunState):
        super().__init__(run)
        # For each node that coordinates a client's operation: whether that operation is a read.
        self._is_reading: dict[str, bool] = {}

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "tag" in message or message["$"].lower() in ("query", "read", "write")

    def tell(self, step: NarratedStep) -> Iterable[Caption] | None:
        if step.kind == "invoke":
            return self._tell_client_request(step)
        if step.kind == "ok":
            return self._tell_client_reply(step)
        if step.kind in ("start", "crash"):
            return None

        # A message to a single replica is an answer. Messages to several replicas begin a phase.
        to_replicas = [flight for flight in step.sent if flight.receiver in self.run.nodes]
        if len(to_replicas) < 2:
            return self._label_answers(step)
        if "tag" in to_replicas[0].message:
            return [self._update_phase_caption(step.node, to_replicas)]
        return [self._query_phase_caption(step.node, to_replicas)]

    def _query_phase_caption(self, node: str, queries: list[SendRecord]) -> Caption:
        labels = {flight.id: "your value?" for flight in queries}
        words = ("{} queries the other replicas.", node)
        replica_count = len(self.members)
        why = ("{} of {} form a quorum: any two majorities overlap.", self.majority, replica_count)
        return Caption(words, why, nodes=[node], labels=labels)

    def _update_phase_caption(self, node: str, updates: list[SendRecord]) -> Caption:
        assignment = _describe_write(updates[0].message)
        labels = {flight.id: f"{assignment}!" for flight in updates}
        words = ("{} sends {} to the other replicas.", node, assignment)
        is_reading = self._is_reading.get(node)
        if is_reading:
            why = ("A read writes its value back, so that no later read returns an older one.",)
        else:
            why = ("Once a majority stores it, no later read can miss it.",)
        return Caption(words, why, nodes=[node], labels=labels, key=f"tell {is_reading}")

    def _tell_client_request(self, step: NarratedStep) -> Iterable[Caption] | None:
        if not step.sent:
            return None
        server = step.data[0]
        request = step.sent[0].message
        self._is_reading[server] = "value" not in request

        if self._is_reading[server]:
            register = short(request["key"], 10) if "key" in request else "the value"
            label = f"{register}?"
            words = ("{} asks {} to read {}.", step.node, server, register)
        else:
            label = _describe_write(request)
            words = ("{} asks {} to write {}.", step.node, server, label)
        labels = {flight.id: label for flight in step.sent}
        return [Caption(words, nodes=[step.node, server], labels=labels, chapter=words)]

    def _tell_client_reply(self, step: NarratedStep) -> Iterable[Caption]:
        assert step.flight is not None
        client = step.node
        if "value" in step.message:
            label = short(step.message["value"])
            words: Phrase = ("{} reads {}.", client, label)
        else:
            label = "written"
            words = ("{}'s write is acknowledged.", client)
        return [Caption(words, nodes=[client], labels={step.flight.id: label})]

    def _label_answers(self, step: NarratedStep) -> Iterable[Caption]:
        """Label a replica's answer, to another replica or to a client."""
        labels = {}
        for flight in step.sent:
            message = flight.message
            labels[flight.id] = short(message["value"], 12) if "value" in message else "got it"
        return labels_only(labels)


def _describe_write(message: Mapping[str, Any]) -> str:
    """Return "x = 7" for a message with a key, or else just its value."""
    value = short(message.get("value"), 12)
    if "key" in message:
        return f"{short(message['key'], 10)} = {value}"
    return value


class QuorumClientNarrator(Narrator):
    """Clients that query servers for their versions of a key, and send them newer ones."""

    def wants(self, message: Mapping[str, Any]) -> bool:
        return self._is_copy(message) or self._is_query(message)

    def _is_copy(self, message: Mapping[str, Any]) -> bool:
        return message["$"] in ("Update", "Copy") and "key" in message and "version" in message

    def _is_query(self, message: Mapping[str, Any]) -> bool:
        return message["$"] == "Query" and set(message) == {"$", "key", "number"}

    def tell(self, step: NarratedStep) -> Iterable[Caption] | None:
        flights = [flight for flight in step.sent if self.wants(flight.message)]
        if not flights:
            return None
        servers = [flight.receiver for flight in flights]
        message = flights[0].message
        subject = short(message["key"], 10)
        if "value" in message:
            subject += f" = {short(message['value'], 12) or 'nothing'}"

        if self._is_query(message):
            label = f"{subject}?"
            words = ("{} asks {} for {}.", step.node, servers, subject)
        else:
            label = subject
            words = ("{} sends {} the update {}.", step.node, servers, subject)
        labels = {flight.id: label for flight in flights}

        # A server's answer and a retransmission need no sentence of their own.
        if message["$"] == "Copy" or step.kind == "timer":
            return labels_only(labels)
        return [Caption(words, nodes=[step.node, *servers], labels=labels)]
