"""Customers of the sharded store, when it runs for real: `labkit load-test sharded-store`."""

import asyncio
from contextlib import suppress
from itertools import count

from labkit.authoring import Load
from labkit.check import KeyValueSpec

from ..shards.rules import CONTROLLER, KEYS
from .given import Append, Get, Join, Transact

# Not imported from `rules`: that loads the reference Raft, whose messages have the same names as
# the learner's.
GROUPS = "abc"
SERVERS = tuple(f"{group}{number}" for group in GROUPS for number in (1, 2, 3))
MOST = 20  # requests in one transaction


class Workload(Load):
    """Three groups of three servers, and the controller.

    A client of this store has one transaction open at a time, so the requests that come meanwhile
    go into the next one together.
    """

    nodes = dict.fromkeys(SERVERS, "Server") | {CONTROLLER: "Controller"}
    servers = (*SERVERS, CONTROLLER)
    victims = ("leader", CONTROLLER)
    role = "raft.role"
    model = KeyValueSpec()

    async def start(self):
        super().start()
        self._queue = queue = asyncio.Queue()
        for group in GROUPS:
            await self.insist([CONTROLLER], Join(server=group))
        for serial in count(1):
            batch = [await queue.get()]
            batch += [queue.get_nowait() for _ in range(min(queue.qsize(), MOST - 1))]
            outcome = await self.insist(
                SERVERS, Transact(serial=serial, commands=[command for command, _ in batch])
            )
            for (_, waiting), answer in zip(batch, outcome.answers, strict=False):
                if not waiting.done():
                    waiting.set_result(answer)

    async def insist(self, servers, msg):
        while True:
            with suppress(TimeoutError):
                return await self.call(self.random.choice(servers), msg, timeout=1.0)

    def choose(self, number):
        key = self.random.choice(KEYS)
        return ("get", key, None) if self.random.random() < 0.5 else ("append", key, f"{number} ")

    async def ask(self, f, key, value):
        waiting = asyncio.get_running_loop().create_future()
        self._queue.put_nowait(
            (Get(key=key) if f == "get" else Append(key=key, value=value), waiting)
        )
        return await waiting
