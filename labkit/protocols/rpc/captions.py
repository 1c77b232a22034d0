"""Captions for RPC: which requests are retried, and whether each is executed once."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import (
    HEADLINE,
    Caption,
    NarratedStep,
    Narrator,
    Phrase,
    RunState,
    SendRecord,
    labels_only,
    short,
)


class RpcNarrator(Narrator):
    """Clients that retry until they get a reply, and a server that must not execute twice."""

    names = {"data": ("store.data",), "number": ("number",)}
    needs = ("data",)
    minor = ("store.answers", "store.done", "number", "waiting")
    holds = "data"
    watch = "number"

    def __init__(self, run: RunState):
        super().__init__(run)
        self._attempts: Counter[tuple[str, str]] = Counter()  # by client and request number
        self._handled_calls: set[tuple[str, str, str]] = set()  # (server, client, request number)

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        """Recognize a server by its store, and any node of the same cluster as a client."""
        is_server = super().knows
        if is_server(node, attributes):
            return True
        return any(is_server(other, state) for other, state in self.run.state.items())

    def status(self, node: str, state: Mapping[str, Any]) -> tuple[str, str | None] | None:
        is_server = "role" in state or self.name(node, "data", state)
        return None if is_server else super().status(node, state)

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "number" in message and message["$"] in ("Request", "Reply")

    def tell(self, step: NarratedStep) -> Iterable[Caption] | None:
        if step.kind in ("start", "crash"):
            return None
        if _is_request(step.message):
            return [self._caption_received_request(step)]
        for flight in step.sent:
            if _is_request(flight.message):
                return [self._caption_sent_request(step, flight)]
        return [] if step.message.get("$") == "Reply" else None

    def _caption_sent_request(self, step: NarratedStep, request: SendRecord) -> Caption:
        """Caption a client's first attempt, or a retry."""
        call = (step.node, str(request.message["number"]))
        self._attempts[call] += 1

        command = _describe_request(request.message)
        nodes = [step.node, request.receiver]
        labels = {request.id: command}
        if self._attempts[call] == 1:
            words = ("{} asks {}: {}.", step.node, request.receiver, command)
            return Caption(words, nodes=nodes, labels=labels)
        why = ("It has no reply yet: the request or the reply was lost or delayed.",)
        return Caption(("{} retries.", step.node), why, nodes, labels=labels)

    def _caption_received_request(self, step: NarratedStep) -> Caption:
        """Caption what the server does with a request, which may be a duplicate."""
        server = step.node
        request = step.flight
        assert request is not None
        command = _describe_request(request.message)
        labels = {request.id: command} | {reply.id: "done" for reply in step.sent}

        call = (server, request.sender, str(request.message["number"]))
        is_duplicate = call in self._handled_calls
        executed = self.change(step, "data") is not None
        if step.sent or executed:
            self._handled_calls.add(call)

        nodes = [server, request.sender]
        if executed and is_duplicate:
            return Caption(
                ("{} executes it again: {}!", server, command),
                why=("It has already executed this request.",),
                nodes=[server],
                weight=HEADLINE,
                labels=labels,
            )
        if executed:
            return Caption(("{} executes it: {}.", server, command), nodes=nodes, labels=labels)
        if is_duplicate:
            why: Phrase = ("It has seen this request before.",)
            if step.sent:
                why = ("It has seen this request before. It just resends the cached reply.",)
            return Caption(("{} doesn't execute it again.", server), why, nodes, labels=labels)
        return labels_only(labels)[0]


def _is_request(message: Mapping[str, Any]) -> bool:
    return message.get("$") == "Request" and "number" in message


def _describe_request(message: Mapping[str, Any]) -> str:
    """Return a request's command as a short call, such as "Put(x, 1)"."""
    command = message.get("command")
    if not isinstance(command, Mapping):
        return f"request {short(message.get('number'), 8)}"
    values = [short(value, 8) for name, value in command.items() if name != "$"]
    return f"{command.get('$', '')}({', '.join(values)})"
