"""A shop whose load can be changed while it runs."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from labkit import Cluster, Message, on
from labkit.protocols.load_balancing import Crowd, by, shop

CAPACITY = 8.0  # orders a second: four servers, and half a second for each order
MIN_LOAD = 0.05
MAX_LOAD = 2.0


class Load(Message):
    load: float


class Adjustable(Crowd):
    """A crowd whose rate of orders is set by a message."""

    RATE = CAPACITY / 2

    @on(Load)
    def adjust(self, msg, sender):
        self.RATE = CAPACITY * msg.load
        return msg


def live_shop(policy: Any) -> tuple[Cluster, Callable[[float], None]]:
    """Return a shop at 50% load, and a function that sets its load.

    The change is a message, so that a rewound run repeats it.
    """
    cluster = Cluster(nodes=shop(by(policy), crowd=Adjustable), seed=1, latency=0.001, title="Shop")
    client = cluster.client("you")
    loop = asyncio.get_running_loop()

    def set_load(load: float) -> None:
        message = Load(load=min(max(float(load), MIN_LOAD), MAX_LOAD))
        # A kernel may call a widget's observers on another thread than the cluster's.
        loop.call_soon_threadsafe(client.call, "crowd", message)

    return cluster, set_load
