"""Recorded runs of small programs for the views `ring` and `history`."""

import zlib
from functools import cache

from labkit import Cluster, Message, Node, on
from labkit.protocols.raft.nodes import log as raft_log
from labkit.protocols.sessions import Put as RaftPut
from tests.view.protocol_runs import leader

SIZE = 1000  # positions on the ring


def position(name: str) -> int:
    """Where a name lies on the ring."""
    return zlib.crc32(name.encode()) % SIZE


class Store(Message):
    key: str


class Joined(Message):
    tokens: list[int]


class Handover(Message):
    keys: dict[str, int]


class Storage(Node):
    """A node of a hash ring with virtual nodes: it stores the keys that lie in its arcs, and hands
    them over.
    """

    VNODES = 4
    LATE = {}

    def start(self):
        self.ring_size = SIZE
        self.tokens = []
        self.keys = {}
        self._ring = {}
        self.after(self.LATE.get(self.id, 0.0), self.join)

    def join(self):
        self.tokens = sorted(position(f"{self.id}/{n}") for n in range(self.VNODES))
        self._ring |= dict.fromkeys(self.tokens, self.id)
        self.broadcast(Joined(tokens=self.tokens))

    def owner(self, at):
        return self._ring[
            min((token for token in self._ring if token >= at), default=min(self._ring))
        ]

    @on(Joined)
    def joined(self, msg, sender):
        if not self.tokens:
            self._ring |= dict.fromkeys(msg.tokens, sender)
            return
        known = sender in self._ring.values()
        self._ring |= dict.fromkeys(msg.tokens, sender)
        if not known:
            self.send(sender, Joined(tokens=self.tokens))
        going = {key: at for key, at in self.keys.items() if self.owner(at) == sender}
        self.keys = {key: at for key, at in self.keys.items() if key not in going}
        if going:
            self.send(sender, Handover(keys=going))

    @on(Handover)
    def handover(self, msg, sender):
        self.keys = self.keys | msg.keys

    @on(Store)
    def store(self, msg, sender):
        at = position(msg.key)
        if self.owner(at) == self.id:
            self.keys = self.keys | {msg.key: at}
        else:
            self.send(self.owner(at), msg)


@cache
def ring_run(size: int = 5, keys: int = 16, vnodes: int = 4) -> dict:
    """A hash ring: keys are stored, a node joins and takes over its share, another one crashes."""
    last = f"n{size}"
    kind = type("Storage", (Storage,), {"LATE": {last: 1.0}, "VNODES": vnodes})
    cluster = Cluster(kind, size=size, seed=3, title="A hash ring")
    cluster.run(0.3)
    for n in range(keys):
        cluster.nodes["n1"].send(cluster.ids[n % (size - 1)], Store(key=f"key{n}"))
    cluster.run(1.0)
    cluster.crash("n2")
    cluster.run(0.5)
    return cluster.trace.document()


@cache
def lossy_run() -> dict:
    """Raft with a client, over links that lose and duplicate messages."""
    cluster = Cluster(raft_log.RaftLog, size=5, seed=4, title="Raft over bad links")
    cluster.run(0.6)
    cluster.link(loss=0.08, duplicate=0.06)
    for n in range(12):
        cluster.client("c1").invoke(
            leader(cluster), RaftPut(key="x", value=n, serial=n), timeout=0.3
        )
        cluster.run(until=lambda c: c.history[-1].outcome != "pending", limit=1.0)
    cluster.partition(list(cluster.ids[:2]), list(cluster.ids[2:]))
    cluster.run(0.3)
    return cluster.trace.document()
