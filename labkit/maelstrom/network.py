"""The simulated network between the programs: latency, partitions, and a journal of every message.

As in Maelstrom, a message to or from a client takes no time (a client stands beside its node), and
a partition is between nodes only: clients and services reach everybody. Delays are drawn from the
seed, but the run is in real time, so no two runs are alike.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable, Iterable
from typing import Any

from labkit import latency
from labkit.maelstrom.protocol import Body, Message

DISTRIBUTIONS: dict[str, Callable[[float], Any]] = {  # of latencies, by their mean in seconds
    "constant": lambda mean: mean,
    "uniform": lambda mean: (0.0, 2 * mean),
    "exponential": latency.Exponential,
}


def is_client(id: str) -> bool:
    return id.startswith("c")


class Network:
    """Routes messages between ids.

    `delay()` gives the latency of a message between servers, `clock()` the seconds since the start,
    and `journal` takes what happens to each message.
    """

    def __init__(
        self,
        delay: Callable[[], float],
        clock: Callable[[], float],
        journal: Callable[[dict[str, Any]], None],
    ):
        self.sent = self.sent_between_servers = self.dropped = 0
        self.blocked: dict[str, frozenset[str]] = {}  # receiver -> from whom it hears nothing
        self._delay = delay
        self._clock = clock
        self._journal = journal
        self._receivers: dict[str, Callable[[Message], None]] = {}
        self._gone: set[str] = set()
        self._closed = False

    def join(self, id: str, receiver: Callable[[Message], None]) -> None:
        self._receivers[id] = receiver

    def leave(self, id: str) -> None:
        """Messages to it are lost from now on, without a word."""
        self._receivers.pop(id, None)
        self._gone.add(id)

    def knows(self, id: str) -> bool:
        return id in self._receivers or id in self._gone

    def send(self, src: str, dest: str, body: Body) -> None:
        """Put a message on its way. `dest` must be known."""
        message = Message(self.sent, src, dest, body)
        self.sent += 1
        self._note("send", message)
        loop = asyncio.get_running_loop()
        if is_client(src) or is_client(dest):
            loop.call_soon(self._deliver, message)
        else:
            self.sent_between_servers += 1
            loop.call_later(self._delay(), self._deliver, message)

    def close(self) -> None:
        """Deliver nothing any more."""
        self._closed = True

    def partition(self, groups: Iterable[Iterable[str]]) -> None:
        """Only nodes that share a group reach each other."""
        groups = [frozenset(group) for group in groups]
        nodes = frozenset().union(*groups)
        self.blocked = {
            node: nodes.difference(*(group for group in groups if node in group)) for node in nodes
        }

    def heal(self) -> None:
        self.blocked = {}

    def _deliver(self, message: Message) -> None:
        if self._closed:
            return
        receiver = self._receivers.get(message.dest)
        if receiver is None or message.src in self.blocked.get(message.dest, ()):
            self.dropped += 1
            self._note("drop", message, why="gone" if receiver is None else "partition")
        else:
            self._note("receive", message)
            receiver(message)

    def _note(self, event: str, message: Message, **more: str) -> None:
        self._journal(
            {"time": round(self._clock(), 6), "event": event, **message._asdict(), **more}
        )


def latencies(distribution: str, mean: float, stream: random.Random) -> Callable[[], float]:
    """A function that gives the latency of one message after the other."""
    return latency.sampler(DISTRIBUTIONS[distribution](mean), stream)
