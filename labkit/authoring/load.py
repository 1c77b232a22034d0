"""Customers who don't wait for each other: an open-loop load, as a node.

Each request is due at a time that was fixed before, whatever became of the earlier ones, and its latency counts from
that time. Many load generators wait for an answer before they ask again. So while a server is down they hardly ask, and
the time in which it served nobody is missing from their percentiles. Gil Tene calls that coordinated omission, in his
talk "How NOT to Measure Latency".
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Any, ClassVar

from labkit.message import Message
from labkit.node import Node, on

Event = dict[str, Any]  # of a history, as `labkit.check.History` reads it


class Begin(Message):
    """So many requests a second from now on, for so many seconds."""

    rate: float
    seconds: float


class Look(Message):
    """What has happened since this number of events?"""

    since: int


class Seen(Message):
    """The history of the requests from there on; and whether that's all."""

    events: list[Event]
    over: bool


class Load(Node):
    """What a concept's folder says in its `load.py` about the service and its customers.

    A subclass chooses what each request asks for (`choose`), and asks the service for it (`ask`).
    """

    nodes: ClassVar[Mapping[str, str]]  # the service: what each node runs, by the name of its class
    servers: ClassVar[tuple[str, ...]]  # those that may be killed
    victims: ClassVar[tuple[str, ...]] = ("leader",)  # who is killed, one after the other, if nobody says otherwise
    role: ClassVar[str] = ""  # the attribute that is "leader" at the leader
    model: ClassVar[Any] = None  # what one server that never fails would answer: a model of `labkit.check`
    patience: ClassVar[float] = 10.0  # seconds that a customer waits for an answer

    def start(self) -> None:
        self.events: list[Event] = []
        self.asked = self.answered = 0
        self.over = False

    def choose(self, number: int) -> tuple[str, str, Any]:
        """What the next customer wants: the operation, the key and a value, as in a history."""
        raise NotImplementedError

    async def ask(self, f: str, key: str, value: Any) -> Any:
        """Ask the service for it, and return its answer."""
        raise NotImplementedError

    @on(Begin)
    async def begin(self, msg: Begin, sender: str) -> None:
        zero, number, waiting = self.now, 0, set[asyncio.Task[None]]()
        while number < msg.rate * msg.seconds:
            await self.sleep(zero + number / msg.rate - self.now)
            waiting.add(asyncio.create_task(self.serve(number, zero)))
            number += 1
        await asyncio.wait(waiting)
        self.over = True

    async def serve(self, number: int, zero: float) -> None:
        """One request, from the time when it's due."""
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

    @on(Look)
    def look(self, msg: Look, sender: str) -> Seen:
        return Seen(self.events[msg.since :], self.over)
