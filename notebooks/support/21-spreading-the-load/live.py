"""A shop whose load can be changed while it runs."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from labkit import Cluster, Message, on
from labkit.protocols.load_balancing import Crowd, by, shop

CAPACITY = 8.0  # orders a second: four servers, and half a second for each order
LOWEST = 0.05
HIGHEST = 2.0


class Load(Message):
    load: float


class Adjustable(Crowd):
    RATE = CAPACITY / 2

    @on(Load)
    def adjust(self, msg, sender):
        self.RATE = CAPACITY * msg.load
        return msg


def live_shop(policy: Any) -> tuple[Cluster, Callable[[float], None]]:
    """A shop at 50% load, and its function `set_load`.

    The change is a message, so that a rewound run repeats it.
    """
    cluster = Cluster(nodes=shop(by(policy), crowd=Adjustable), seed=1, latency=0.001, title="Shop")
    you = cluster.client("you")
    loop = asyncio.get_running_loop()

    def set_load(load: float) -> None:
        # A kernel may call a widget's observers on another thread than the one that runs the
        # cluster.
        loop.call_soon_threadsafe(
            you.call, "crowd", Load(load=min(max(float(load), LOWEST), HIGHEST))
        )

    return cluster, set_load
