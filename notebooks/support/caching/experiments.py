"""The measurements behind the predictions of the unit "Caching and leases"."""

from __future__ import annotations

import asyncio
from random import Random
from typing import NamedTuple

from labkit import Cluster, Node, on
from notebooks.support.caching.leases import (
    CITIES,
    LEASE,
    LeaseCache,
    LeaseStore,
    Price,
    Raise,
    Read,
)

READS = 50_000  # enough for a hit rate that is accurate to a few tenths of a percent
RUSH_RATE = 40  # reads a second
# A round trip takes just under half a second, so that no read ties with the first reply.
RUSH_LATENCY = 0.249


class Expiry(NamedTuple):
    """A cache's hit rate, and the mean time for which its copy outlives a write."""

    hit_rate: float
    stale_seconds: float


def expiry(rate: float, ttl: float) -> Expiry:
    """Simulate reads at random times, of a cache whose fills take no time."""
    rng = Random(1)
    now = 0.0
    expires_at = 0.0
    hits = 0
    total_life_left = 0.0
    for _ in range(READS):
        now += rng.expovariate(rate)
        if now < expires_at:
            hits += 1
            # A write at a random time finds the copy as old as a read at a random time does.
            total_life_left += expires_at - now
        else:
            expires_at = now + ttl
    return Expiry(hit_rate=hits / READS, stale_seconds=total_life_left / READS)


def write_while_cut_off() -> tuple[Cluster, float]:
    """Write two seconds into the leases, without Tokyo. Return the run and the store's wait."""
    latency = 0.2
    nodes = {"paris": LeaseCache, "tokyo": LeaseCache, "store": LeaseStore}
    shop = Cluster(nodes=nodes, latency=latency)
    for customer, city in CITIES.items():
        shop.client(customer).invoke(city, Read())
    shop.run(1.0)
    shop.partition({"tokyo"})
    shop.run(1.0 + latency)

    sent_at = shop.now
    shop.client("Dora").call("store", Raise(), timeout=2 * LEASE)
    return shop, shop.now - sent_at - 2 * latency


def overlap(drift: float, wait: float) -> float:
    """Return by how many seconds a slow cache's copy outlives a write at a fast store."""

    class FastStore(LeaseStore):
        WAIT = wait

    shop = Cluster(nodes={"tokyo": LeaseCache, "store": FastStore}, latency=0.001)
    shop.clock("tokyo", rate=1 - drift)
    shop.clock("store", rate=1 + drift)
    shop.client("Bob").call("tokyo", Read())
    shop.link("tokyo", "store", cut=True)
    shop.client("Dora").invoke("store", Raise(), timeout=None)
    shop.run(2 * wait)

    changes = [event for event in shop.trace.select("state") if "price" in event.data]
    last_change = {event.node: event.time for event in changes}
    return last_change["tokyo"] - last_change["store"]


class Visitors(Node):
    """Reads in Paris at a steady rate."""

    def start(self) -> None:
        self.every(1 / RUSH_RATE, self.visit)

    def visit(self) -> None:
        self.send("paris", Read())

    @on(Price)
    def ignore(self, msg: Price, sender: str) -> None:
        pass


class BusyCache(LeaseCache):
    """Counts the reads that wait for the store, for the picture."""

    def start(self) -> None:
        super().start()
        self.misses = 0

    @on(Read)
    async def read(self, msg: Read, sender: str) -> Price:
        self.misses += 1
        reply: Price = await super().read(msg, sender)
        self.misses -= 1
        return reply


class CoalescingCache(LeaseCache):
    """Serves one read at a time, so that those behind a miss find its copy."""

    def start(self) -> None:
        super().start()
        self._turn = asyncio.Lock()

    @on(Read)
    async def read(self, msg: Read, sender: str) -> Price:
        async with self._turn:
            reply: Price = await super().read(msg, sender)
        return reply


def rush(*, coalescing: bool) -> Cluster:
    """Return a run in which many visitors find the cache empty."""
    cache = CoalescingCache if coalescing else BusyCache
    shop = Cluster(nodes={"crowd": Visitors, "paris": cache, "store": LeaseStore}, latency=0.02)
    shop.link("paris", "store", latency=RUSH_LATENCY)
    shop.run(0.6)
    return shop


def count_fetches(shop: Cluster) -> int:
    """Return how many requests Paris has sent to the store."""
    return sum(event.peer == "store" for event in shop.trace.select("send", node="paris"))
