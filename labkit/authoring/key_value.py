"""Customers of a store that lives on several servers: what they ask for, and whether one server that never fails could
have told them the same."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from dataclasses import replace
from itertools import count
from typing import Any

from labkit.authoring.workload import Program, client_random, request
from labkit.check.client_properties import answers_linearizable
from labkit.check.invariants import Violation
from labkit.check.models import Specification
from labkit.check.operation import UNKNOWN
from labkit.check.trace_reader import events
from labkit.cluster import Cluster
from labkit.engine.trace import Event, Trace


def key_value_client(cluster: Cluster, name: str, client: str, readers: Collection[str] = ("joe",)) -> Program:
    """Somebody who reads and writes, for ever; `readers` only read. Each word is written once, so that it is known who
    wrote it."""
    rng = client_random(cluster, name)
    for number in count(1):
        yield rng.uniform(0, 0.15)
        word = f"{name}{number} "
        wish = rng.choice(["get", "last"] if name in readers else ["append", "append", "get", "put", "last"])
        if wish == "append":
            message = request(cluster, "Append", key="list", value=word)
        elif wish == "put":
            message = request(cluster, "Put", key="last", value=word)
        else:
            message = request(cluster, "Get", key="list" if wish == "get" else "last")
        yield client, message, 60.0


class AnswersShowTheValue(Specification):
    """A store whose every answer is what the key holds afterwards."""

    name = "store"
    reads = frozenset({"get"})
    start = ""

    def step(self, state: Any, op: str, value: Any, result: Any) -> Any:
        state = value if op == "put" else state + value if op == "append" else state
        return state if result is UNKNOWN or result == state else None


def _meaning(request: Any, reply: Any) -> dict[str, Any] | None:
    name = type(request).__name__.lower()
    if name not in ("get", "put", "append"):
        return None
    said = {"f": name, "key": request.key, "value": getattr(request, "value", None)}
    return said if reply is None else said | {"result": getattr(reply, "answer", None)}


_linearizable = answers_linearizable(AnswersShowTheValue(), _meaning)


def unlike_one_store(trace: Trace, why: Callable[[Trace, Violation], str]) -> Violation | None:
    """Linearizability: customers can't tell the servers from a single one that never fails. `why` gives the cause: what
    happened, and after the first full stop what to do about it."""
    found = _linearizable(trace)
    if found is None:
        return None
    what, _, hint = why(trace, found).partition(". ")
    return replace(found, property="As if there were one server", message=what, hint=hint)


class Answers:
    """What customers asked and were told, and which server's reply brought each answer."""

    def __init__(self, trace: Trace, servers: Iterable[str]):
        self.seen, self.servers = list(events(trace)), frozenset(servers)
        self.asked = {(event.node, event.id): event for event in self.seen if event.kind == "invoke"}
        self.told = [event for event in self.seen if event.kind == "ok" and event.data.get("$") == "Reply"]
        self._ends = {(event.node, event.id): event.time for event in self.told}
        self._sent = {event.id: event for event in self.seen if event.kind in ("send", "duplicate")}
        self._replies = [
            event for event in self.seen
            if event.kind == "deliver" and event.data.get("$") == "Reply" and event.peer in self.servers
        ]  # fmt: skip

    def reply(self, told: Event) -> Event | None:
        """The server's message that brought this answer."""
        for event in reversed(self._replies):
            if event.seq < told.seq and event.node == told.peer and event.data == told.data:
                return self._sent[event.id]
        return None

    def overwritten(self, saved: Event, told: Event) -> bool:
        """Whether somebody else may have put another value there since."""
        written = self.asked[saved.node, saved.id]
        return any(
            other.data["$"] == "Put" and other.data["key"] == written.data["key"] and other is not written
            and other.time < told.time and self._ends.get(asked, told.time) > written.time
            for asked, other in self.asked.items()
        )  # fmt: skip

    def missing(self, told: Event, before: Iterable[Event]) -> Event | None:
        """An answer from before this one was asked for: it said that something is saved, and this one lacks it."""
        asked = self.asked[told.node, told.id]
        for saved in before:
            wish = self.asked[saved.node, saved.id].data
            if saved.time > asked.time or wish["$"] == "Get" or wish["key"] != asked.data["key"]:
                continue
            if wish["value"] not in str(told.data.get("answer")) and not self.overwritten(saved, told):
                return saved
        return None

    def starts(self, said: Event) -> list[float]:
        """When the server that says this was started."""
        return [event.time for event in self.seen if event.kind == "start" and event.node == said.node]


def said_twice(told: Event) -> str:
    """A word that was appended once, and stands twice in this answer; "" if there is none."""
    words = str(told.data.get("answer")).split()
    return next((word for word in words if words.count(word) > 1), "")
