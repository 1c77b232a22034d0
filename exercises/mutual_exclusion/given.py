"""The given cells of mutual-exclusion.ipynb. `labkit release` generates this file."""

import asyncio

from labkit import Cluster, Message, Node, on
from labkit.shared_memory import (
    Array,
    Consensus,
    Lock,
    Register,
    TestAndSet,
    play,
    run_together,
    search,
)


class Careless(Lock):
    """Wait until the other's flag is down, then raise your own."""

    flag = Array(Register(False))

    async def acquire(self):
        while await self.flag[1 - self.me].read():
            pass
        await self.flag[self.me].write(True)

    async def release(self):
        await self.flag[self.me].write(False)


class Hyman(Lock):
    """From a letter that was printed in the Communications of the ACM in January 1966."""

    flag = Array(Register(False))
    turn = Register(0)

    async def acquire(self):
        me = self.me
        other = 1 - self.me
        await self.flag[me].write(True)
        while await self.turn.read() != me:
            while await self.flag[other].read():
                pass
            await self.turn.write(me)

    async def release(self):
        await self.flag[self.me].write(False)


class Read(Message):  # a client reads the register
    pass


class Value(Message):  # the reply to Read
    value: str | None


class Write(Message):  # a client writes the register
    value: str


class Written(Message):  # the reply to Write
    pass


class Query(Message):  # a replica asks another for its tag and value
    pass


class Have(Message):
    tag: tuple[int, str]
    value: str | None


class Update(Message):  # asks a replica to store this value, unless it has a higher tag
    tag: tuple[int, str]
    value: str | None


class Updated(Message):
    pass


class Server(Node):
    """A replica that can query a majority quorum."""

    async def ask_majority(self, msg):
        """Send a message to all other replicas.

        Returns enough replies to form a majority with this replica.
        """
        answers = []
        needed = (len(self.peers) + 1) // 2
        enough = asyncio.Event()

        async def ask(peer):
            answers.append(await self.call(peer, msg, timeout=None))
            if len(answers) >= needed:
                enough.set()

        tasks = [asyncio.ensure_future(ask(peer)) for peer in self.peers]
        await enough.wait()
        for task in tasks:
            task.cancel()
        return answers
