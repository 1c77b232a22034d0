"""The orders of a run, as its messages tell.

A crowd of customers sends `Order(number, user)` to a balancer, which passes it on to a server; the server answers
`Done(number)` or `Failed(number)`, and the balancer tells the customer `Done` or `Busy`. What a balancer has passed on
and has no answer to is *open*.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass, field

from labkit import Event, Trace
from labkit.check import events

CROWD = "crowd"
ANSWERS = ("Done", "Failed", "Busy")
SETTLED = 3.0  # seconds after which a server that is well again counts as such
_LONG_AGO = ("", -math.inf)


@dataclass
class Try:
    """An order passed on to a server, and what came back: the server's answer, and when the balancer had it."""

    server: str
    time: float
    answer: str | None = None
    back: float | None = None  # when the answer reached the balancer
    over: bool = False  # it is not open any more: answered, lost in a crash, or given to another server since


@dataclass
class Asked:
    """A customer's order: who was asked, which servers tried it, and what the customer was told."""

    number: int
    user: str
    balancer: str
    time: float
    tries: list[Try] = field(default_factory=list)
    told: list[tuple[float, str]] = field(default_factory=list)  # when it reached the customer, and what
    said: list[str] = field(default_factory=list)  # what the balancer has sent

    def __str__(self) -> str:
        return f"order {self.number}" + (f" of {self.user}" if self.user else "")


class Orders:
    """The orders of a run, as its messages tell. `follow` gives each event after what it changed was taken in."""

    def __init__(self, trace: Trace):
        self.trace = trace
        self.servers = [id for id in trace.nodes if id.startswith("s")]
        self.balancers = [id for id in trace.nodes if id.startswith("b")]
        self.by_number: dict[int, Asked] = {}
        self.open = {(balancer, server): 0 for balancer in self.balancers for server in self.servers}
        self.trouble: dict[str, tuple[str, float]] = {}  # server -> what, since when
        self.repaired: dict[str, tuple[str, float]] = {}
        self.latest: Try | None = None  # what the last event passed on
        self.last: Asked | None = None  # the order that the last event is about
        self.now = 0.0
        self._on_way: dict[int, tuple[str, Asked, Try | None]] = {}

    def follow(self) -> Iterator[Event]:
        for event in events(self.trace):
            self.latest = self.last = None
            self.now = event.time
            if event.kind == "send":
                self._send(event)
            elif event.kind == "deliver":
                self._deliver(event)
            elif event.kind in ("crash", "start", "slow", "faulty"):
                self._trouble(event)
            yield event

    def read(self) -> list[Asked]:
        for _ in self.follow():
            pass
        return list(self.by_number.values())

    def _send(self, event: Event) -> None:
        message = event.data
        kind, number = message.get("$"), message.get("number")
        if type(number) is not int or event.id is None:
            return
        node, peer = str(event.node), str(event.peer)
        if node == CROWD and kind == "Order":
            self.by_number[number] = Asked(number, str(message.get("customer", "")), peer, event.time)
        order = self.last = self.by_number.get(number)
        if order is None:
            return
        if node in self.balancers and peer in self.servers and kind == "Order":
            for one in order.tries:
                self._settle(order, one)
            self.latest = Try(peer, event.time)
            order.tries.append(self.latest)
            self.open[node, peer] += 1
        elif node in self.servers and kind in ANSWERS:
            waiting = next((one for one in order.tries if one.server == node and one.answer is None), None)
            if waiting is not None:
                waiting.answer = str(kind)
                self._on_way[event.id] = (str(kind), order, waiting)
        elif node in self.balancers and peer == CROWD and kind in ANSWERS:
            order.said.append(str(kind))
            self._on_way[event.id] = (str(kind), order, None)

    def _deliver(self, event: Event) -> None:
        kind, order, waiting = self._on_way.pop(event.id or 0, ("", None, None))
        if order is None:
            return
        if waiting is None:
            order.told.append((event.time, kind))
        else:
            waiting.back = event.time
            self._settle(order, waiting)

    def _settle(self, order: Asked, one: Try) -> None:
        if not one.over:
            one.over = True
            self.open[order.balancer, one.server] -= 1

    def _trouble(self, event: Event) -> None:
        server = str(event.node)
        if server not in self.servers:
            return
        what = "full" if event.kind == "faulty" else event.kind
        begins = {
            "crash": True,
            "start": False,
            "slow": event.kind == "slow" and event.data.get("seconds") is not None,
            "full": event.kind == "faulty" and bool(event.data.get("full")),
        }[what]
        if begins:
            self.trouble[server] = (what, event.time)
            if what == "crash":
                for order in self.by_number.values():
                    for one in order.tries:
                        if one.server == server and one.back is None and one.answer is None:
                            one.answer, one.back = "crash", event.time
                            self._settle(order, one)
        elif server in self.trouble:
            self.repaired[server] = (self.trouble.pop(server)[0], event.time)

    def idle(self, balancer: str, below: int = 1) -> list[str]:
        """Servers that are well, and for some time, and of which the balancer waits for fewer orders than `below`."""
        well = [
            id
            for id in self.servers
            if id not in self.trouble and self.repaired.get(id, _LONG_AGO)[1] < self.now - SETTLED
        ]
        return [id for id in well if self.open[balancer, id] < below]
