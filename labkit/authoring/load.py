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

Event = dict[str, Any]  # of a history, as `labkit.check.History` reads it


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
    """The base class of `Workload` in a lab's `load.py`, which describes a service and its clients
    for `load_test`.

    A subclass sets the class attributes below, and implements `choose` and `ask`.
    """

    nodes: ClassVar[Mapping[str, str]]  # the service: node id -> class name
    servers: ClassVar[tuple[str, ...]]  # the ids of the nodes that may be killed
    # killed in this order by default: ids, or "leader"
    victims: ClassVar[tuple[str, ...]] = ("leader",)
    # the attribute whose value is "leader" on the leader; "" if there is no leader
    role: ClassVar[str] = ""
    # the specification for the linearizability check; None skips the check
    model: ClassVar[Any] = None
    patience: ClassVar[float] = 10.0  # the timeout of a request, in seconds

    def start(self) -> None:
        self.events: list[Event] = []
        self.asked = self.answered = 0
        self.over = False

    def choose(self, number: int) -> tuple[str, str, Any]:
        """Return (operation, key, value) for the request with this number, counted from 0."""
        raise NotImplementedError

    async def ask(self, f: str, key: str, value: Any) -> Any:
        """Ask the service to do `f` with `key` and `value`, and return the result.

        Cancelled after `patience` s.
        """
        raise NotImplementedError

    @on(StartLoad)
    async def begin(self, msg: StartLoad, sender: str) -> None:
        """Issue requests at a fixed rate, without waiting for earlier ones to complete (an open
        loop).
        """
        zero = self.now
        number = 0
        waiting: set[asyncio.Task[None]] = set()
        while number < msg.rate * msg.seconds:
            await self.sleep(zero + number / msg.rate - self.now)
            waiting.add(asyncio.create_task(self.serve(number, zero)))
            number += 1
        await asyncio.wait(waiting)
        self.over = True

    async def serve(self, number: int, zero: float) -> None:
        """Make request `number` and record it in the history.

        zero: the time at which the load began, in seconds.
        """
        f, key, value = self.choose(number)
        said: Event = {"process": number, "f": f, "key": key}
        self.events.append(said | {"type": "invoke", "value": value, "time": self.now - zero})
        self.asked += 1
        try:
            async with asyncio.timeout(self.patience):
                answer = await self.ask(f, key, value)
        except TimeoutError:
            self.events.append(said | {"type": "info", "value": value, "time": self.now - zero})
            return
        self.answered += 1
        end = {"value": answer} if f == "get" else {"value": value, "result": answer}
        self.events.append(said | end | {"type": "ok", "time": self.now - zero})

    @on(GetEvents)
    def look(self, msg: GetEvents, sender: str) -> Events:
        """Reply with the events of the history from `msg.since` on."""
        return Events(self.events[msg.since :], self.over)
