"""Leases on one price, for the unit on caching. Nothing is retried: a lost request times out."""

from __future__ import annotations

import asyncio
from contextlib import suppress

from labkit import Message, Node, on

FIRST_PRICE = 10
LEASE = 6.0  # seconds, by the cache's clock
DRIFT = 0.01  # the largest error in the rate of a clock
CITIES = {"Ann": "paris", "Bob": "tokyo"}  # where each customer reads


class Read(Message):
    """A customer asks a cache for the price."""


class Raise(Message):
    """Dora adds one to the price, so that the higher of two prices is the newer."""


class Price(Message):
    """The reply to `Read` and to `Raise`."""

    price: int


class Fetch(Message):
    """A cache asks the store for the price."""


class Fetched(Message):
    """The reply to `Fetch`. Without a lease, it is good only for the read that caused it."""

    price: int
    has_lease: bool


class Invalidate(Message):
    """The store asks a cache to give up its lease."""


class Invalidated(Message):
    """The acknowledgement of `Invalidate`."""


class LeaseStore(Node):
    """Changes the price only when no cache can be serving a copy."""

    WAIT = LEASE * (1 + DRIFT) / (1 - DRIFT)  # for how long it honours a lease

    def start(self) -> None:
        self.price: int = self.disk.get("price", FIRST_PRICE)
        self.holders: dict[str, float] = {}  # cache -> when its lease is certainly over
        self.waiting_writes = 0
        if "price" in self.disk:
            self.recover()
        self.disk["price"] = self.price

    def recover(self) -> None:
        """Assume the worst: every cache got a lease just before the crash."""
        for cache in self.peers:
            self.grant(cache)

    def grant(self, cache: str) -> None:
        self.holders[cache] = self.now + self.WAIT
        self.after(self.WAIT, self.expire, cache, self.holders[cache])

    def expire(self, cache: str, end: float) -> None:
        if self.holders.get(cache) == end:  # Otherwise it was renewed or given up.
            del self.holders[cache]

    @on(Fetch)
    def fetch(self, msg: Fetch, sender: str) -> Fetched:
        if self.waiting_writes:
            return Fetched(self.price, has_lease=False)
        self.grant(sender)
        return Fetched(self.price, has_lease=True)

    @on(Raise)
    async def write(self, msg: Raise, sender: str) -> Price:
        self.waiting_writes += 1
        recalls = [self.recall(cache, self.ack_timeout(cache)) for cache in self.holders]
        await asyncio.gather(*recalls)
        self.waiting_writes -= 1

        self.price += 1
        self.disk["price"] = self.price
        return Price(self.price)

    def ack_timeout(self, cache: str) -> float:
        """Return for how many seconds a write waits for this holder."""
        return self.holders[cache] - self.now

    async def recall(self, cache: str, timeout: float) -> None:
        if timeout > 0:
            with suppress(TimeoutError):
                await self.call(cache, Invalidate(), timeout=timeout)
        self.holders.pop(cache, None)


class LeaseCache(Node):
    """Serves its copy while its lease lasts."""

    def start(self) -> None:
        self.price: int | None = None
        self.lease_end = 0.0
        self.invalidations = 0

    @on(Read)
    async def read(self, msg: Read, sender: str) -> Price:
        if self.price is not None and self.now < self.lease_end:
            return Price(self.price)

        asked_at = self.now
        invalidations_before = self.invalidations
        reply = await self.call("store", Fetch(), timeout=None)
        if reply.has_lease and self.invalidations == invalidations_before:
            self.keep(reply.price, asked_at)
        return Price(reply.price)

    def keep(self, price: int, asked_at: float) -> None:
        end = asked_at + LEASE
        if self.now < end:
            self.price = price
            self.lease_end = end
            self.after(end - self.now, self.expire, end)

    def expire(self, end: float) -> None:
        """Take an expired copy out of the picture. `read` does not rely on this timer."""
        if self.lease_end == end:
            self.price = None

    @on(Invalidate)
    def invalidate(self, msg: Invalidate, sender: str) -> Invalidated:
        self.price = None
        self.invalidations += 1
        return Invalidated()
