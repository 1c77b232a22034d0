"""Observers: history variables for properties that depend on the path to a state.

An observer is an auxiliary variable (Owicki and Gries 1976): it sees some of the messages and never
affects the nodes. Its value is part of the state, so paths that it distinguishes are not merged.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from labkit.engine.envelope import Envelope
from labkit.engine.freezing import freeze
from labkit.engine.trace import Trace
from labkit.explore.script import Clients

STEP = 0.001  # virtual seconds between two events of a history whose times are made up


class Observer:
    """Base class of observers.

    The value is hashable and starts as `start`; `judge` returns True for a violation.
    """

    start: Any = None

    def sees(self, what: str, envelope: Envelope) -> bool:
        """Whether it looks at a message that is "sent" or "delivered"."""
        return True

    def sent(self, value: Any, envelope: Envelope) -> Any:
        """What it remembers after a message was sent."""
        return value

    def delivered(self, value: Any, envelope: Envelope) -> Any:
        """What it remembers after a message was delivered."""
        return value

    def judge(self, value: Any) -> bool:
        return False


class ClientCall(NamedTuple):
    """An operation of a client.

    `seen`: how many operations of each client had completed when it began, which is all that a
    history tells about the order of operations. `answer` is empty while it is pending.
    """

    request: Any
    seen: tuple[int, ...]
    answer: tuple[Any, ...] = ()


class ClientHistory(Observer):
    """Remembers what clients asked and were told: a tuple of calls for each."""

    def __init__(self, clients: Iterable[str]):
        self.clients = tuple(clients)
        self.start = ((),) * len(self.clients)

    def sees(self, what: str, envelope: Envelope) -> bool:
        return (envelope.sender if what == "sent" else envelope.receiver) in self.clients

    def sent(self, value: Any, envelope: Envelope) -> Any:
        seen = tuple(sum(bool(call.answer) for call in calls) for calls in value)
        return self._with(
            value, envelope.sender, lambda calls: (*calls, ClientCall(self.request(envelope), seen))
        )

    def delivered(self, value: Any, envelope: Envelope) -> Any:
        answer = (self.answer(envelope),)
        return self._with(
            value, envelope.receiver, lambda calls: (*calls[:-1], calls[-1]._replace(answer=answer))
        )

    def request(self, envelope: Envelope) -> Any:
        """What to remember of a request."""
        return None

    def answer(self, envelope: Envelope) -> Any:
        """What to remember of an answer."""
        return envelope.message

    def _with(self, value: Any, client: str, change: Callable[[Any], Any]) -> Any:
        place = self.clients.index(client)
        return (*value[:place], change(value[place]), *value[place + 1 :])


class CheckedHistory(ClientHistory):
    """The history of a script's clients.

    `check(trace)` judges a trace that contains only their operations.
    """

    def __init__(self, asked: Clients, check: Callable[[Trace], bool]):
        super().__init__(asked)
        self.asked = asked
        self.check = check
        self._answers: dict[Any, Any] = {}

    def answer(self, envelope: Envelope) -> Any:
        key = freeze(envelope.message)
        self._answers[key] = envelope.message
        return key

    def judge(self, value: Any) -> bool:
        if not any(call.answer for calls in value for call in calls):
            return False
        trace = Trace(nodes=())
        for kind, client, number in in_order(value):
            id = self.clients[client]
            to, request = self.asked[id][number]
            told = request if kind == "invoke" else self._answers[value[client][number].answer[0]]
            trace.now += STEP
            trace.record((trace.now, kind, id, to, number + 1, None, told))
        return self.check(trace)


def in_order(value: Any) -> Iterator[tuple[str, int, int]]:
    """The calls of clients, a tuple for each, in an order that fits what they had `seen`: as
    ("invoke" or "ok", the number of the client, the number of its call).

    A call completes as soon as no other has to begin before.
    """
    begun = [0] * len(value)
    done = [0] * len(value)

    def later(client: int, number: int) -> bool:
        """Whether there are calls not yet begun that had not seen this one."""
        return any(
            call.seen[client] <= number
            for k, calls in enumerate(value)
            for call in calls[begun[k] :]
        )

    def may_begin(client: int) -> bool:
        calls = value[client]
        return begun[client] == done[client] < len(calls) and all(
            done[k] >= seen for k, seen in enumerate(calls[begun[client]].seen)
        )

    moved = True
    while moved:
        moved = False
        for k in range(len(value)):
            if may_begin(k):
                yield "invoke", k, begun[k]
                begun[k] += 1
                moved = True
        for k, calls in enumerate(value):
            if not moved and begun[k] > done[k] and calls[done[k]].answer and not later(k, done[k]):
                yield "ok", k, done[k]
                done[k] += 1
                moved = True
