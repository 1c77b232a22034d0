"""What customers asked in a run, and what became of it: who sent which Request, and what the server replied."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from math import inf
from typing import Any, NamedTuple

from labkit import Event, Trace
from labkit.authoring import plain
from labkit.check import events

SERVER = "server"


class Arrival(NamedTuple):
    """A Request that reached the server, which had been told by then that the client's requests up to `done` are
    over."""

    number: int
    time: float
    done: int


@dataclass
class Call:
    """What a customer asked of a client, and how it went."""

    user: str
    client: str
    command: dict[str, Any]
    invoked: float
    sent: list[tuple[int, float]] = field(default_factory=list)  # Requests: number, when
    arrived: list[Arrival] = field(default_factory=list)
    replies: list[tuple[float, Any]] = field(default_factory=list)  # that the server sent: when, and the answer
    heard: list[float] = field(default_factory=list)  # that reached the client
    answer: Any = None
    ended: float | None = None  # when the customer had the answer, or gave up
    abandoned: bool = False  # its client has crashed

    @property
    def end(self) -> float:
        """When it was over; for ever later if it never was."""
        return inf if self.ended is None else self.ended

    @property
    def waits(self) -> bool:
        return self.ended is None and not self.abandoned

    @property
    def numbers(self) -> list[int]:
        """The numbers under which the server was asked."""
        return list(dict.fromkeys(number for number, _ in self.sent))

    @property
    def key(self) -> Any:
        return self.command.get("key")

    @property
    def value(self) -> Any:
        """What is written; None if it is a Get."""
        return self.command.get("value")

    def __str__(self) -> str:
        fields = ", ".join(str(value) for name, value in self.command.items() if name != "$")
        return f"{self.user}'s {self.command['$']}({fields})"


def is_request(message: Any) -> bool:
    """Whether this is a Request, with its fields as they are declared."""
    whole = isinstance(message, dict) and all(type(message.get(name)) is int for name in ("number", "done"))
    return whole and message["$"] == "Request" and type(message.get("client")) is str


class Calls:
    """The calls of a run. `follow` gives each event after it was taken in."""

    def __init__(self, trace: Trace):
        self.trace = trace
        self.all: list[Call] = []
        self.crashes: list[float] = []  # of the server
        self.done: dict[str, int] = {}  # client: what the server has been told
        self._open: list[Call] = []  # those that may still have to be answered
        self._asking: dict[str | None, Call] = {}  # customer: the last call
        self._flights: dict[int | None, tuple[Call, int]] = {}  # message: what it is for

    def follow(self) -> Iterator[Event]:
        take = {
            "invoke": self._invoke, "ok": self._end, "info": self._end, "send": self._send, "duplicate": self._send,
            "deliver": self._deliver, "crash": self._crash,
        }  # fmt: skip
        for event in events(self.trace):
            if event.kind in take:
                take[event.kind](event)
            yield event

    def waiting(self) -> list[Call]:
        """The calls that still have to be answered."""
        self._open = [call for call in self._open if call.waits]
        return self._open

    def _invoke(self, event: Event) -> None:
        call = Call(str(event.node), str(event.peer), plain(event.data), event.time)
        self.all.append(call)
        self._open.append(call)
        self._asking[event.node] = call

    def _end(self, event: Event) -> None:
        call = self._asking[event.node]
        call.ended = event.time
        if event.kind == "ok":
            reply = plain(event.data)
            call.answer = reply.get("answer") if isinstance(reply, dict) else None

    def _crash(self, event: Event) -> None:
        if event.node == SERVER:
            self.crashes.append(event.time)
        for call in self.all:
            if call.client == event.node and call.ended is None:
                call.abandoned = True

    def _send(self, event: Event) -> None:
        message = event.data
        if event.peer == SERVER and is_request(message):
            call = self._asked_by(str(event.node), message["number"], plain(message["command"]))
            if call is not None:
                self._flights[event.id] = call, message["number"]
                if event.kind == "send":
                    call.sent.append((message["number"], event.time))
        elif event.node == SERVER and message.get("$") == "Reply":
            number = message.get("number")
            call = next((c for c in reversed(self.all) if c.client == event.peer and number in c.numbers), None)
            if call is not None:
                self._flights[event.id] = call, number
                if event.kind == "send":
                    call.replies.append((event.time, message.get("answer")))

    def _asked_by(self, client: str, number: int, command: Any) -> Call | None:
        """The call that a Request of this client is for."""
        calls = [call for call in self.all if call.client == client and call.command == command]
        named = [call for call in calls if number in call.numbers]
        if named and named[-1].waits:
            return named[-1]
        fresh = [call for call in calls if call.waits and not call.sent]
        waiting = [call for call in calls if call.waits]
        return next(iter([*fresh, *named[-1:], *waiting, *calls[-1:]]), None)

    def _deliver(self, event: Event) -> None:
        call, number = self._flights.get(event.id, (None, 0))
        if event.node != SERVER:
            if call is not None:
                call.heard.append(event.time)
            return
        if call is not None:
            call.arrived.append(Arrival(number, event.time, self.done.get(call.client, 0)))
        if is_request(event.data):
            self.done[str(event.peer)] = max(event.data["done"], self.done.get(str(event.peer), 0))
