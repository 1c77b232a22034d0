"""The clients for `labkit load-test sharded-store`, which runs the nodes as real processes."""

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
MAX_BATCH = 20  # requests in one transaction


class Workload(Load):
    """Three groups of three servers, and the controller.

    A client of this store has one transaction open at a time, so the requests that arrive meanwhile
    go into the next one together.
    """

    nodes = dict.fromkeys(SERVERS, "Server") | {CONTROLLER: "Controller"}
    servers = (*SERVERS, CONTROLLER)
    victims = ("leader", CONTROLLER)
    role = "raft.role"
    model = KeyValueSpec()

    async def start(self):
        super().start()
        self._queue = asyncio.Queue()  # pairs of a command and the future for its answer
        for group in GROUPS:
            await self.call_until_answered([CONTROLLER], Join(server=group))
        for serial in count(1):
            batch = [await self._queue.get()]
            while len(batch) < MAX_BATCH and not self._queue.empty():
                batch.append(self._queue.get_nowait())
            transaction = Transact(serial=serial, commands=[command for command, _ in batch])
            outcome = await self.call_until_answered(SERVERS, transaction)
            for (_, future), answer in zip(batch, outcome.answers, strict=False):
                if not future.done():
                    future.set_result(answer)

    async def call_until_answered(self, servers, msg):
        while True:
            with suppress(TimeoutError):
                return await self.call(self.random.choice(servers), msg, timeout=1.0)

    def choose(self, number):
        key = self.random.choice(KEYS)
        return ("get", key, None) if self.random.random() < 0.5 else ("append", key, f"{number} ")

    async def ask(self, f, key, value):
        command = Get(key=key) if f == "get" else Append(key=key, value=value)
        future = asyncio.get_running_loop().create_future()
        self._queue.put_nowait((command, future))
        return await future
