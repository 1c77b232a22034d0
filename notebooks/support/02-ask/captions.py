"""Captions for RPC: which requests are retried, and whether each is executed once."""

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


class RpcNarrator(Narrator):
    """Clients that ask until they have an answer, and a server that must not do the same thing
    twice.
    """

    names = {"data": ("store.data",)}
    needs = ("data",)
    fields = {"Request": ("number",)}
    minor = ("store.answers", "store.done", "number", "waiting")

    def __init__(self, run: RunState):
        super().__init__(run)
        self._asked: dict[tuple[str, Any], int] = {}  # by client and number, how often
        self._done: set[tuple[str, str, Any]] = set()  # by server, client and number

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        """A server by its store; and whoever runs beside one."""
        return super().knows(node, attributes) or any(
            super(RpcNarrator, self).knows(*each) for each in self.run.state.items()
        )

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "number" in message and message["$"] in ("Request", "Reply")

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "cells", of="data")

    def said(self, message: Mapping[str, Any]) -> str:
        command = message.get("command")
        if not isinstance(command, Mapping):
            return f"request {short(message.get('number'), 8)}"
        values = [short(value, 8) for name, value in command.items() if name != "$"]
        return f"{command.get('$', '')}({', '.join(values)})"

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.kind in ("start", "crash", "invoke", "ok"):
            return None
        node = step.node
        heard = step.flight
        if heard is not None and heard.name == "Request":
            return [self.serve(step)]
        asks = [flight for flight in step.sent if flight.name == "Request"]
        if not asks:
            return [] if heard is not None and heard.name == "Reply" else None
        request = asks[0]
        call = node, str(request.message["number"])
        self._asked[call] = self._asked.get(call, 0) + 1
        labels = {request.id: self.said(request.message)}
        if self._asked[call] == 1:
            words: Phrase = "{} asks {}: {}.", node, request.receiver, self.said(request.message)
            return [Caption(words, (), [node, request.receiver], labels=labels)]
        why: Phrase = ("It has no reply yet: the request or the reply was lost or delayed.",)
        return [Caption(("{} retries.", node), why, [node, request.receiver], labels=labels)]

    def serve(self, step: Step) -> Caption:
        """A request has arrived, maybe not for the first time."""
        node = step.node
        flight = step.flight
        assert flight is not None
        call = (node, flight.sender, str(flight.message["number"]))
        said = self.said(flight.message)
        labels = {flight.id: said} | {answer.id: "done" for answer in step.sent}
        before = call in self._done
        if step.sent or self.change(step, "data"):
            self._done.add(call)
        if self.change(step, "data"):
            if before:
                words: Phrase = "{} executes it again: {}!", node, said
                return Caption(
                    words,
                    ("It has already executed this request.",),
                    [node],
                    HEADLINE,
                    labels=labels,
                )
            return Caption(
                ("{} executes it: {}.", node, said), (), [node, flight.sender], labels=labels
            )
        if before:
            words = "{} doesn't execute it again.", node
            why: Phrase = ("It has seen this request before.",)
            if step.sent:
                why = ("It has seen this request before. It just resends the cached reply.",)
            return Caption(words, why, [node, flight.sender], labels=labels)
        return labels_only(labels)[0]


# Chinese translations of the templates above; {} stands for a value, in order or by number.
ZH = {
    "It has no reply yet: the request or the reply was lost or delayed.": (
        "它还没有得到回答：请求或回答丢失了，或只是迟到。"
    ),
    "{} asks {}: {}.": "{} 请求 {}：{}。",
    "{} doesn't execute it again.": "{} 不再重复执行。",
    "{} retries.": "{} 再次请求。",
    "{} executes it again: {}!": "{} 又执行了一次：{}！",
    "{} executes it: {}.": "{} 执行：{}。",
    "It has seen this request before.": "这个请求它已经见过。",
    "It has already executed this request.": "同一个请求它已经执行过。",
    "It has seen this request before. It just resends the cached reply.": "这个请求它已经见过，只重复回答。",
}
