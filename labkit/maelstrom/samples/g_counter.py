"""A grow-only counter on top of the seq-kv service.

Each node stores the sum of its own additions under its own key. Nobody else writes that key, so
no addition is lost, and the counter is the sum of all keys.

seq-kv may answer a read from an old state. But it applies the write of a new value to the newest
state, and never shows a client an older state than it has seen. So a node writes a new value
before it reads, which makes its reads current.
"""

import asyncio
from typing import Any

from labkit import Message, Node, RemoteError, on

KEY_DOES_NOT_EXIST = 20


class Add(Message):
    """A client's request to increase the counter."""

    delta: int


class AddOk(Message):
    """The reply to `Add`."""


class Read(Message):
    """A client's request for the counter, or a node's request for one key of seq-kv."""

    key: str | None = None


class ReadOk(Message):
    """The reply to `Read`."""

    value: int


class Write(Message):
    """A node's request to set one key of seq-kv."""

    key: str
    value: Any


class GCounter(Node):
    """A node of the counter."""

    def start(self):
        self.mine = 0  # The sum of the additions at this node.
        self.reads = 0
        self._writing = asyncio.Lock()  # The network could reorder two concurrent writes.

    @on(Add)
    async def add(self, msg, sender):
        self.mine += msg.delta
        async with self._writing:
            await self.call("seq-kv", Write(key=self.id, value=self.mine), timeout=None)
        return AddOk()

    @on(Read)
    async def read(self, msg, sender):
        self.reads += 1
        await self.call("seq-kv", Write(key=f"{self.id} reads", value=self.reads), timeout=None)
        shares = await asyncio.gather(*(self.share(node) for node in (self.id, *self.peers)))
        return ReadOk(value=sum(shares))

    async def share(self, node):
        try:
            return (await self.call("seq-kv", Read(key=node), timeout=None)).value
        except RemoteError as error:
            if error.code != KEY_DOES_NOT_EXIST:
                raise
            return 0
