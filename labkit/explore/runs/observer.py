"""Observers: history variables for properties that depend on the path to a state.

An observer is an auxiliary variable (Owicki and Gries 1976): it sees some of the messages and never
affects the nodes. Its value is part of the state, so paths that it distinguishes are not merged.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from labkit.engine.data.envelope import Envelope
from labkit.engine.data.freezing import freeze
from labkit.engine.trace.trace import Trace
from labkit.explore.scenarios.script import Clients

# The observer keeps only the order of operations. In the trace that is checked, consecutive events
# are this many virtual seconds apart.
HISTORY_SPACING = 0.001


class ClientCall(NamedTuple):
    """An operation of a client.

    Attributes:
        request: What the observer keeps of the request.
        completed_before: How many operations of each client had completed when this one began.
            That is all that a history says about the order of operations.
        answer: A tuple with what the observer keeps of the reply, or () while there is none.
    """

    request: Any
    completed_before: tuple[int, ...]
    answer: tuple[Any, ...] = ()


Calls = tuple[tuple[ClientCall, ...], ...]  # the operations of each client


class Observer:
    """The base class of observers, whose value is the operations of each client.

    The value must be hashable. The search stores it, and passes it to the methods.

    Attributes:
        start: The initial value.
    """

    def __init__(self, clients: Iterable[str]):
        self.clients = tuple(clients)
        self.start: Calls = ((),) * len(self.clients)

    def sees(self, event_kind: str, envelope: Envelope) -> bool:
        """Return whether a message that is "sent" or "delivered" can change the value."""
        actor = envelope.sender if event_kind == "sent" else envelope.receiver
        return actor in self.clients

    def sent(self, value: Calls, envelope: Envelope) -> Calls:
        """Return the value after a client has sent a request."""
        client_index = self.clients.index(envelope.sender)
        completed_counts = tuple(len([call for call in calls if call.answer]) for calls in value)
        new_call = ClientCall(self.request(envelope), completed_counts)
        return _replace_calls(value, client_index, (*value[client_index], new_call))

    def delivered(self, value: Calls, envelope: Envelope) -> Calls:
        """Return the value after a client has received a reply."""
        client_index = self.clients.index(envelope.receiver)
        *earlier_calls, pending_call = value[client_index]
        answered_call = pending_call._replace(answer=(self.answer(envelope),))
        return _replace_calls(value, client_index, (*earlier_calls, answered_call))

    def request(self, envelope: Envelope) -> Any:
        """Return what to keep of a request."""
        return None

    def answer(self, envelope: Envelope) -> Any:
        """Return what to keep of a reply."""
        return envelope.message

    def judge(self, value: Calls) -> bool:
        """Return whether the value is a violation."""
        raise NotImplementedError


def _replace_calls(history: Calls, client_index: int, calls: tuple[ClientCall, ...]) -> Calls:
    return (*history[:client_index], calls, *history[client_index + 1 :])


class CheckedHistory(Observer):
    """Judges the history of a script's clients.

    Args:
        requests: The requests of each client.
        is_violated: Judges a trace that contains only the clients' operations.
    """

    def __init__(self, requests: Clients, is_violated: Callable[[Trace], bool]):
        super().__init__(requests)
        self._requests = requests
        self._is_violated = is_violated
        # A reply may be unhashable, so the observer's value holds its key. This maps keys back.
        self._replies: dict[Any, Any] = {}

    def answer(self, envelope: Envelope) -> Any:
        key = freeze(envelope.message)
        self._replies[key] = envelope.message
        return key

    def judge(self, value: Calls) -> bool:
        if not any(call.answer for calls in value for call in calls):
            return False

        trace = Trace(nodes=())
        for kind, client, index in in_order(value):
            id = self.clients[client]
            to, message = self._requests[id][index]
            if kind == "ok":
                (reply_key,) = value[client][index].answer
                message = self._replies[reply_key]
            trace.now += HISTORY_SPACING
            trace.record((trace.now, kind, id, to, index + 1, None, message))
        return self._is_violated(trace)


def in_order(history: Calls) -> Iterator[tuple[str, int, int]]:
    """Arrange the beginnings and ends of operations in an order that fits their `completed_before`.

    Each operation begins as early as possible. It completes only when none can begin, and when all
    operations that overlap with it have begun.

    Yields:
        "invoke" or "ok", the index of the client, and the index of its operation.
    """
    clients = range(len(history))
    begun_counts = [0] * len(history)
    completed_counts = [0] * len(history)

    def may_begin(client: int) -> bool:
        is_idle = begun_counts[client] == completed_counts[client]
        if not is_idle or begun_counts[client] == len(history[client]):
            return False
        call = history[client][begun_counts[client]]
        return all(completed_counts[other] >= call.completed_before[other] for other in clients)

    def may_complete(client: int) -> bool:
        index = completed_counts[client]
        if begun_counts[client] == index or not history[client][index].answer:
            return False
        future_calls = (call for other in clients for call in history[other][begun_counts[other] :])
        return all(call.completed_before[client] > index for call in future_calls)

    while True:
        if beginning_clients := [client for client in clients if may_begin(client)]:
            for client in beginning_clients:
                yield "invoke", client, begun_counts[client]
                begun_counts[client] += 1
        elif completing_clients := [client for client in clients if may_complete(client)]:
            client = completing_clients[0]
            yield "ok", client, completed_counts[client]
            completed_counts[client] += 1
        else:
            return
