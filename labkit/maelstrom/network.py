"""The simulated network between the programs, with latency, partitions and a journal of messages.

As in Maelstrom, a message to or from a client takes no time, and a partition separates only nodes:
clients and services reach everybody. Delays are drawn from the seed, but the programs run in real
time, so no two runs are alike.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable, Iterable
from typing import Any

from labkit import latency
from labkit.maelstrom.protocol import Body, Message

# Each function takes the mean latency in seconds, and returns a distribution for `latency.sampler`.
DISTRIBUTIONS: dict[str, Callable[[float], Any]] = {
    "constant": lambda mean: mean,
    "uniform": lambda mean: (0.0, 2 * mean),
    "exponential": latency.Exponential,
}


def is_client(id: str) -> bool:
    """Return whether an id belongs to a client. In Maelstrom, those begin with "c"."""
    return id.startswith("c")


class Network:
    """Routes messages between nodes, clients and services.

    Args:
        delay: Returns the latency of the next message between servers, in seconds.
        clock: Returns the seconds since the start of the test.
        journal: Is called whenever a message is sent, received or dropped.
    """

    def __init__(
        self,
        delay: Callable[[], float],
        clock: Callable[[], float],
        journal: Callable[[dict[str, Any]], None],
    ):
        self.sent = 0
        self.sent_between_servers = 0
        self.dropped = 0
        self.blocked: dict[str, frozenset[str]] = {}  # The senders that each node cannot hear.
        self._delay = delay
        self._clock = clock
        self._journal = journal
        self._receivers: dict[str, Callable[[Message], None]] = {}
        self._departed_ids: set[str] = set()
        self._closed = False

    def join(self, id: str, receiver: Callable[[Message], None]) -> None:
        self._receivers[id] = receiver

    def leave(self, id: str) -> None:
        """Remove a receiver. Messages to it are dropped silently from now on."""
        self._receivers.pop(id, None)
        self._departed_ids.add(id)

    def knows(self, id: str) -> bool:
        return id in self._receivers or id in self._departed_ids

    def send(self, src: str, dest: str, body: Body) -> None:
        """Schedule the delivery of a message. The network must know `dest`."""
        message = Message(self.sent, src, dest, body)
        self.sent += 1
        self._record("send", message)
        loop = asyncio.get_running_loop()
        if is_client(src) or is_client(dest):
            loop.call_soon(self._deliver, message)
        else:
            self.sent_between_servers += 1
            loop.call_later(self._delay(), self._deliver, message)

    def close(self) -> None:
        """Stop delivering messages."""
        self._closed = True

    def partition(self, groups: Iterable[Iterable[str]]) -> None:
        """Let two nodes reach each other only if they share a group."""
        member_sets = [frozenset(group) for group in groups]
        nodes = frozenset().union(*member_sets)
        self.blocked = {}
        for node in nodes:
            own_groups = [members for members in member_sets if node in members]
            self.blocked[node] = nodes.difference(*own_groups)

    def heal(self) -> None:
        self.blocked = {}

    def _deliver(self, message: Message) -> None:
        if self._closed:
            return
        receiver = self._receivers.get(message.dest)
        if receiver is None or message.src in self.blocked.get(message.dest, ()):
            self.dropped += 1
            self._record("drop", message, why="gone" if receiver is None else "partition")
        else:
            self._record("receive", message)
            receiver(message)

    def _record(self, event: str, message: Message, **details: str) -> None:
        time = round(self._clock(), 6)
        self._journal({"time": time, "event": event, **message._asdict(), **details})


def latencies(distribution: str, mean: float, stream: random.Random) -> Callable[[], float]:
    """Return a function that draws the latency of the next message."""
    return latency.sampler(DISTRIBUTIONS[distribution](mean), stream)
