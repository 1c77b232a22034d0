"""An open-loop load generator, as a node.

Each request is due at a fixed time, whether or not earlier ones have been answered. A closed-loop
generator sends few requests while a server is down, so its percentiles miss the outage. Gil Tene
calls that coordinated omission, in his talk "How NOT to Measure Latency".
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Any, ClassVar

from labkit.message import Message
from labkit.node import Node, on

Event = dict[str, Any]  # one entry of a history, in the format that `labkit.check.History` reads


class StartLoad(Message):
    """Start sending `rate` requests per second for `seconds` seconds."""

    rate: float
    seconds: float


class GetEvents(Message):
    """Ask for the history from event number `since` on."""

    since: int


class Events(Message):
    """The requested events, and whether all requests have completed or timed out."""

    events: list[Event]
    over: bool


class Load(Node):
    """The base class of `Workload` in a lab's `load.py`, which `load_test` runs.

    A subclass describes the service with the class attributes below, and its clients with `choose`
    and `ask`.

    Attributes:
        nodes: The service, as a mapping from node id to class name.
        servers: The ids of the nodes that may be killed.
        victims: The nodes that are killed by default, in order. Each is an id or "leader".
        role: The attribute whose value is "leader" on the leader, or "" if there is no leader.
        model: The specification for the linearizability check. None skips the check.
        request_timeout: The timeout of a request, in seconds.
    """

    nodes: ClassVar[Mapping[str, str]]
    servers: ClassVar[tuple[str, ...]]
    victims: ClassVar[tuple[str, ...]] = ("leader",)
    role: ClassVar[str] = ""
    model: ClassVar[Any] = None
    request_timeout: ClassVar[float] = 10.0

    def start(self) -> None:
        self.events: list[Event] = []
        self.asked = 0
        self.answered = 0
        self.over = False

    def choose(self, number: int) -> tuple[str, str, Any]:
        """Return (operation, key, value) for the request with this number, counted from 0."""
        raise NotImplementedError

    async def ask(self, f: str, key: str, value: Any) -> Any:
        """Send one request to the service, and return its result.

        The call is cancelled after `request_timeout` seconds.

        Args:
            f: The operation that `choose` returned, such as "get".
            key: The key that `choose` returned.
            value: The value that `choose` returned.
        """
        raise NotImplementedError

    @on(StartLoad)
    async def begin(self, msg: StartLoad, sender: str) -> None:
        """Issue requests at a fixed rate, without waiting for earlier ones to complete."""
        start_time = self.now
        request_number = 0
        requests: set[asyncio.Task[None]] = set()
        while request_number < msg.rate * msg.seconds:
            due_time = start_time + request_number / msg.rate
            await self.sleep(due_time - self.now)
            requests.add(asyncio.create_task(self.serve(request_number, start_time)))
            request_number += 1
        await asyncio.wait(requests)
        self.over = True

    async def serve(self, request_number: int, start_time: float) -> None:
        """Make one request, and record it in the history.

        Args:
            request_number: The request's number, counted from 0.
            start_time: When the load began, in seconds. The history's times are relative to it.
        """
        f, key, value = self.choose(request_number)

        def record(event_type: str, **fields: Any) -> None:
            request = {"process": request_number, "f": f, "key": key}
            self.events.append(
                {**request, "type": event_type, **fields, "time": self.now - start_time}
            )

        record("invoke", value=value)
        self.asked += 1
        try:
            async with asyncio.timeout(self.request_timeout):
                answer = await self.ask(f, key, value)
        except TimeoutError:
            record("info", value=value)  # the request may or may not have taken effect
            return

        self.answered += 1
        if f == "get":
            record("ok", value=answer)
        else:
            record("ok", value=value, result=answer)

    @on(GetEvents)
    def report_events(self, msg: GetEvents, sender: str) -> Events:
        """Reply with the events of the history from `msg.since` on."""
        return Events(self.events[msg.since :], self.over)
