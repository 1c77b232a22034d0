"""Scripts: client requests as data, so that a search can remove or reorder them."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from labkit.client import Operation
from labkit.cluster import Cluster
from labkit.engine.trace import Trace
from labkit.engine.values import plain
from labkit.errors import LabkitError
from labkit.message import Message

# for each client its requests: to which node, and the message
Clients = Mapping[str, Sequence[tuple[str, Message]]]


class Request(NamedTuple):
    """At `time` (virtual seconds) a client sends a message to a node, and waits `timeout` seconds
    for the answer.
    """

    time: float
    client: str
    to: str
    message: Message
    timeout: float

    def __repr__(self) -> str:
        return repr(tuple(self))


class Script:
    """A scenario as data.

    Each of the `clients` sends its requests in order, each as soon as it can::

        Script(
            c1=[("n1", Write(key="x", value="1"))],
            c2=[("n1", Read(key="x")), ("n2", Read(key="x"))],
        )

    Requests may also have times: `Script([(0.5, "c1", "n2", Read(key="x"), 1.0)])` is sent at 0.5 s
    with a timeout of 1 s, or later if its client is still waiting for a reply. seconds: the virtual
    duration of the run; by default it ends with the last reply. Raises LabkitError for a malformed
    request.
    """

    def __init__(
        self,
        requests: Mapping[str, Iterable[Any]] | Iterable[Any] = (),
        seconds: float = math.inf,
        **clients: Iterable[Any],
    ):
        asked = {**requests, **clients} if isinstance(requests, Mapping) else clients
        timed = () if isinstance(requests, Mapping) else requests
        untimed = [
            (0.0, client, *_pair(request), 1.0) for client in asked for request in asked[client]
        ]
        found = [_request(request) for request in (*timed, *untimed)]
        self.requests = tuple(sorted(found, key=lambda request: request.time))
        self.seconds = seconds

    @property
    def __name__(self) -> str:
        return "script"

    def __call__(self, cluster: Cluster) -> None:
        """Drive a cluster."""
        left = list(self.requests)
        asked: dict[str, Operation] = {}
        while cluster.now < self.seconds:
            busy = {
                client: operation
                for client, operation in asked.items()
                if operation.outcome == "pending"
            }
            place = next((n for n, request in enumerate(left) if request.client not in busy), None)
            if place is not None and left[place].time <= cluster.now:
                _, client, to, message, timeout = left.pop(place)
                asked[client] = cluster.client(client).invoke(to, message, timeout=timeout)
                continue
            if self.seconds == math.inf and not busy and not left:
                return
            until = self.seconds if place is None else min(self.seconds, left[place].time)
            more = {request.client for request in left if request.time < until}
            awaited = [busy[client] for client in busy if client in more or until == math.inf]
            cluster.advance(until, _any_over(awaited) if awaited else None)

    @property
    def clients(self) -> dict[str, tuple[tuple[str, Message], ...]]:
        """Each client's requests, without their times."""
        found: dict[str, tuple[tuple[str, Message], ...]] = {}
        for _, client, to, message, _ in self.requests:
            found[client] = (*found.get(client, ()), (to, message))
        return found

    @classmethod
    def of(cls, trace: Trace, seconds: float = math.inf) -> Script:
        """Extract the clients' requests from a trace, or from its first `seconds`.

        The trace does not record timeouts that did not expire, so those are estimated from the ones
        that did.
        """
        ends = {(event.node, event.id): event for event in trace.select("ok", "info")}
        asked = [event for event in trace.select("invoke") if event.time < seconds]
        patience: dict[str | None, float] = {}
        for event in asked:
            end = ends.get((event.node, event.id))
            if end is not None and end.kind == "info":
                patience[event.node] = max(patience.get(event.node, 0.0), end.time - event.time)
            elif end is None:
                patience[event.node] = max(
                    patience.get(event.node, 1.0), 2 * (trace.now - event.time)
                )
        return cls(_timed(asked, ends, patience), seconds)

    def check(self, nodes: Sequence[str]) -> None:
        """Raises LabkitError if a request's receiver is not among `nodes`, or a client's name is."""
        for _, client, to, message, _ in self.requests:
            if client in nodes:
                raise LabkitError(
                    f"{client} is a node: give the client a different name, such as 'c1'"
                )
            if to not in nodes:
                raise LabkitError(
                    f"{client} asks {to!r} ({message!r}), but the nodes are {', '.join(nodes)}"
                )

    def __repr__(self) -> str:
        ends = [f"seconds={self.seconds!r}"] if self.seconds < math.inf else []
        if all((request.time, request.timeout) == (0.0, 1.0) for request in self.requests):
            clients = {client: list(requests) for client, requests in self.clients.items()}
            return f"Script({', '.join([repr(clients)] * bool(clients) + ends)})"
        lines = "".join(f"    {request!r},\n" for request in self.requests)
        return f"Script({', '.join([f'[{chr(10)}{lines}]', *ends])})"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Script) and (self.requests, self.seconds) == (
            other.requests,
            other.seconds,
        )

    def __hash__(self) -> int:
        return hash(repr(self))

    def document(self) -> dict[str, Any]:
        """The script as JSON data."""
        seconds = self.seconds if self.seconds < math.inf else None
        return {
            "requests": [[*r[:3], plain(r.message), r.timeout] for r in self.requests],
            "seconds": seconds,
        }


def _any_over(operations: list[Operation]) -> Callable[[], bool]:
    return lambda: any(operation.outcome != "pending" for operation in operations)


def _pair(entry: Any) -> tuple[Any, ...]:
    """Whom to ask, and what."""
    return entry if isinstance(entry, tuple) and len(entry) == 2 else (entry, None)


def _request(entry: Any) -> Request:
    try:
        request = Request(*entry)
        numbers = all(
            isinstance(n, int | float) and n >= 0 for n in (request.time, request.timeout)
        )
        if not (numbers and isinstance(request.client, str) and isinstance(request.to, str)):
            raise TypeError
        if not isinstance(request.message, Message):
            raise TypeError
    except TypeError:
        raise LabkitError(
            f'{entry!r} is not a request: write Script(c1=[("n1", Read(key="x"))]), or '
            'Script([(0.5, "c1", "n1", Read(key="x"), 1.0)]) with the time, the client, the node, the message and the '
            "timeout"
        ) from None
    return request


def _timed(asked: list[Any], ends: dict[Any, Any], patience: dict[Any, float]) -> Iterator[Request]:
    for event in asked:
        end = ends.get((event.node, event.id))
        if end is not None and end.kind == "info":
            timeout = end.time - event.time
        else:
            timeout = patience.get(event.node, max(patience.values(), default=1.0))
            if end is not None:
                timeout = max(timeout, 2 * (end.time - event.time))
        yield Request(event.time, str(event.node), str(event.peer), event.data, round(timeout, 6))
