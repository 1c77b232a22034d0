"""What customers of a leaderless store asked in a run, and what became of it: who told which server what, and when."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from math import inf
from typing import Any, NamedTuple

from labkit import Event, Trace
from labkit.authoring import plain
from labkit.check import events

SERVERS = ("n1", "n2", "n3")
MAJORITY = 2
Version = tuple[Any, ...]


class Said(NamedTuple):
    """An Update that reached a server, or a Copy that reached a client."""

    seq: int  # when it arrived
    question: Event | None  # of a Copy: the sending of what it answers
    server: str
    client: str
    key: Any
    value: Any
    version: Version


@dataclass
class Call:
    """What a customer asked of a client. Times are the numbers of events."""

    user: str
    client: str
    key: Any
    value: Any  # what is written; what was read, once it was
    reads: bool
    asked: Event
    start: int
    told: float = inf  # when the client answered
    end: float = inf  # when the customer had the answer

    def __str__(self) -> str:
        return f"“{self.value}”"


class Calls:
    """The calls of a run up to an event, and what clients and servers told each other."""

    def __init__(self, trace: Trace, until: float = inf):
        self.all: list[Call] = []
        self.updates: list[Said] = []  # that reached a server
        self.copies: list[Said] = []  # that reached a client
        self.asked: list[Event] = []  # every Query and Update that a client sent
        self.starts: dict[str, list[int]] = {}  # node: when it was started
        self.broken: set[str] = set()  # servers whose disks keep nothing
        self._open: dict[tuple[str | None, int | None], Call] = {}
        self._sent: dict[int | None, Event] = {}
        self._questions: dict[tuple[str, str], Event] = {}  # server, client: what the server was asked last
        self._answers: dict[int | None, Event] = {}  # Copy: what it answers
        for event in events(trace):
            if event.seq > until:
                break
            self._take(event)

    def _take(self, event: Event) -> None:
        node, kind = str(event.node), event.kind
        if kind == "invoke":
            asked = plain(event.data)
            call = Call(node, str(event.peer), asked.get("key"), asked.get("value"), asked["$"] == "Read", event,
                        event.seq)  # fmt: skip
            self.all.append(call)
            self._open[event.node, event.id] = call
        elif kind == "ok":
            call, said = self._open[event.node, event.id], plain(event.data)
            call.end = event.seq
            if call.reads:
                call.value = said.get("value") if isinstance(said, dict) else said
        elif kind == "start":
            self.starts.setdefault(node, []).append(event.seq)
        elif kind == "faulty" and event.data.get("lost"):
            self.broken.add(node)
        elif kind in ("send", "duplicate"):
            self._sent[event.id] = event
            if node in SERVERS and (question := self._questions.get((node, str(event.peer)))):
                self._answers[event.id] = question
            elif kind == "send":
                self._said(event)
        elif kind == "deliver":
            self._deliver(event, self._sent.get(event.id))

    def _said(self, event: Event) -> None:
        """A client asks a server, or answers a customer."""
        if event.peer in SERVERS:
            self.asked.append(event)
        for call in self.all[::-1]:
            if (call.user, call.client) == (event.peer, event.node):
                call.told = min(call.told, event.seq)
                break

    def _deliver(self, event: Event, sent: Event | None) -> None:
        said, node, peer = event.data, str(event.node), str(event.peer)
        if node in SERVERS and sent is not None:
            self._questions[node, peer] = sent
        if said.get("$") not in ("Update", "Copy") or "version" not in said:
            return
        version = tuple(said["version"]) if isinstance(said["version"], list | tuple) else (said["version"],)
        content = said.get("key"), said.get("value"), version
        if said["$"] == "Update":
            self.updates.append(Said(event.seq, None, node, peer, *content))
        else:
            self.copies.append(Said(event.seq, self._answers.get(event.id), peer, node, *content))

    def finished(self, before: float = inf) -> Iterator[Call]:
        """The calls that were answered by then, in the order of their answers."""
        return iter(sorted((call for call in self.all if call.end < before), key=lambda call: call.end))

    def write(self, key: Any, value: Any) -> Call | None:
        """The customer who wrote this value. Each is written once."""
        return next((call for call in self.all if not call.reads and (call.key, call.value) == (key, value)), None)

    def answers(self, call: Call, kind: str = "") -> list[Said]:
        """The answers to what a client asked for this call, or to its messages of this kind, up to its own answer."""
        return [
            said for said in self.copies
            if (said.client, said.key) == (call.client, call.key) and said.seq < call.told
            and said.question is not None and said.question.seq > call.start and kind in ("", said.question.data["$"])
        ]  # fmt: skip

    def version(self, key: Any, value: Any) -> Version | None:
        """The version that a value was given, as far as any server was told."""
        return next((said.version for said in self.updates if (said.key, said.value) == (key, value)), None)

    def holders(self, key: Any, value: Any, by: float) -> list[str]:
        """The servers that had been told of a value by then."""
        told = {said.server for said in self.updates if (said.key, said.value) == (key, value) and said.seq < by}
        return sorted(told)

    def restarted(self, node: str, after: float, before: float) -> bool:
        """Whether a node was started between two events."""
        return any(after < start < before for start in self.starts.get(node, ()))


def less(one: Version | None, other: Version | None) -> bool:
    """Whether a version is lower than another; False if they can't be compared."""
    try:
        return one is not None and other is not None and one < other
    except TypeError:
        return False
