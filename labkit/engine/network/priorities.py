"""Lets random priorities decide which message arrives next. See `Cluster.prioritize`."""

from __future__ import annotations

import random
from collections.abc import Collection
from heapq import heappop, heappush
from typing import TYPE_CHECKING

from labkit.engine.data.envelope import Envelope

if TYPE_CHECKING:
    from labkit.engine.network.network import Network


class PriorityScheduler:
    """Collects the messages that are due in a pool, and lets them leave it one at a time.

    A channel is a sender and a receiver. The arguments are those of `Cluster.prioritize`.
    """

    def __init__(
        self,
        network: Network,
        ids: Collection[str],
        *,
        seed: int = 0,
        changes: Collection[int] = (),
        step: float = 0.001,
        clients: bool = False,
    ):
        self._network = network
        self._ids = frozenset(ids)
        self._includes_clients = clients
        self._delivery_interval = step
        self._seed = seed
        self._change_points = frozenset(changes)
        # The channel with the lowest rank delivers first. Initial ranks are in [0, 1), and demoted
        # channels get the ranks 1, 2, 3, ...
        self._ranks: dict[tuple[str, str], float] = {}
        self._pool: list[tuple[float, int, Envelope]] = []  # a heap of (rank, message id, envelope)
        self._delivery_count = 0
        self._demotion_count = 0
        self._next_delivery_time = 0.0
        self._is_delivery_scheduled = False
        self._released_message_id: int | None = None  # the message that is being delivered

    def sends(self, envelope: Envelope) -> bool:
        return False

    def holds(self, envelope: Envelope) -> bool:
        if envelope.id == self._released_message_id or envelope.sender == envelope.receiver:
            return False
        if not (self._covers(envelope.sender) and self._covers(envelope.receiver)):
            return False

        heappush(self._pool, self._pool_entry(envelope))
        if not self._is_delivery_scheduled:
            self._is_delivery_scheduled = True
            loop = self._network.loop
            loop.push(max(loop.now, self._next_delivery_time), self._deliver_next, None)
        return True

    def release_all(self) -> None:
        """Let all waiting messages arrive now, in the order of their priorities."""
        network = self._network
        while self._pool:
            _, _, envelope = heappop(self._pool)
            network.loop.push(network.now, network.arrive, envelope)

    def _covers(self, id: str) -> bool:
        return id in self._ids or (self._includes_clients and self._network.machines[id].is_client)

    def _pool_entry(self, envelope: Envelope) -> tuple[float, int, Envelope]:
        channel = (envelope.sender, envelope.receiver)
        if channel not in self._ranks:
            rng = random.Random(f"{self._seed}/priority/{envelope.sender}/{envelope.receiver}")
            self._ranks[channel] = rng.random()
        return self._ranks[channel], envelope.id, envelope

    def _deliver_next(self, argument: None) -> None:
        if not self._pool:
            return  # `release_all` has emptied it
        self._delivery_count += 1
        if self._delivery_count in self._change_points:
            self._demote_first_channel()
        _, _, envelope = heappop(self._pool)

        loop = self._network.loop
        self._next_delivery_time = loop.now + self._delivery_interval
        if self._pool:
            loop.push(self._next_delivery_time, self._deliver_next, None)
        else:
            self._is_delivery_scheduled = False

        self._released_message_id = envelope.id
        self._network.arrive(envelope)
        self._released_message_id = None

    def _demote_first_channel(self) -> None:
        _, _, first_envelope = self._pool[0]
        self._demotion_count += 1
        self._ranks[first_envelope.sender, first_envelope.receiver] = float(self._demotion_count)
        self._pool = sorted(self._pool_entry(envelope) for _, _, envelope in self._pool)
