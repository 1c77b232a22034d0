"""The workload: clients that append items to lists and read them, and the cluster in which they
run.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import combinations, count, product
from math import inf
from typing import Any

from labkit import Cluster, Node
from labkit.protocols.sessions import Append, Get, Refused

from .choice import Choice, region_of, round_trip
from .designs import DESIGNS

BEGIN = 0.5  # seconds that the servers have to choose a leader before the clients start
PACE = 0.25  # seconds between two requests of a client
BACKOFF = 0.02  # seconds that a client waits after a refusal that names no leader


@dataclass(frozen=True)
class Workload:
    """Each region in `clients` has a writer and a reader.

    The writers append at the same moments, four times a second.

    shared: whether they all append to the same lists; otherwise each list has one writer. Readers
    read any list.
    """

    clients: tuple[str, ...]
    shared: bool = False


@dataclass
class Operation:
    """A request with all its retries.

    Times are virtual seconds; `end` is infinite until the reply arrives.

    item: what a write appends; None for a read. seen: what a read returned. server: the last one
    asked. timeouts: the number of attempts that got no reply in time.
    """

    client: str
    key: str
    item: str | None
    start: float
    end: float = inf
    seen: list[str] = field(default_factory=list)
    server: str = ""
    timeouts: int = 0


class Client(Node):
    """Retries each request until it succeeds.

    It starts with the nearest replica, follows redirects to the leader, moves on to the next
    nearest replica after a timeout, and stays with the one that has answered.
    """

    choice: Choice
    workload: Workload
    history: list[Operation]  # of all clients of the run

    def start(self):
        self._servers = [sorted(group, key=self.distance) for group in self.choice.groups]
        self._current = [servers[0] for servers in self._servers]
        self.after(BEGIN, self.work)

    def distance(self, server):
        return round_trip(region_of(self.id), region_of(server))

    async def work(self):
        raise NotImplementedError

    async def perform(self, shard, key, item=None, serial=None):
        request = Get(key=key) if item is None else Append(key=key, value=item, serial=serial)
        operation = Operation(self.id, key, item, self.now)
        servers = self._servers[shard]
        self.history.append(operation)
        while True:
            operation.server = self._current[shard]
            try:
                reply = await self.call(operation.server, request, timeout=self.choice.timeout)
            except TimeoutError:
                operation.timeouts = operation.timeouts + 1
                reply = Refused()
            if not isinstance(reply, Refused):
                operation.end = self.now
                operation.seen = getattr(reply, "value", None) or []
                return
            self._current[shard] = (
                reply.leader or servers[(servers.index(operation.server) + 1) % len(servers)]
            )
            if reply.leader is None:
                await self.sleep(BACKOFF)

    def key(self, owner, shard):
        return f"{'shared' if self.workload.shared else owner}/{shard}"


class Writer(Client):
    async def work(self):
        for serial in count(1):
            region = region_of(self.id)
            shard = serial % self.choice.shards
            await self.perform(shard, self.key(region, shard), f"{region}-{serial}", serial)
            await self.sleep(PACE - self.now % PACE)


class Reader(Client):
    async def work(self):
        while True:
            await self.sleep(self.random.uniform(0, 2 * PACE))
            shard = self.random.randrange(self.choice.shards)
            await self.perform(shard, self.key(self.random.choice(self.workload.clients), shard))


def deploy(choice: Choice, others: Mapping[str, type[Node]], **options: Any) -> Cluster:
    """A cluster of this choice's servers and these other nodes.

    The options are those of `Cluster`.
    """
    design = DESIGNS[choice.design]
    nodes: dict[str, type[Node]] = {}
    for group in choice.groups:
        nodes |= dict.fromkeys(
            group, type(design.__name__, (design,), {"choice": choice, "group": group})
        )
    return Cluster(nodes=nodes | dict(others), **options)


def across_regions(
    choice: Choice, workload: Workload, trace: bool = False
) -> tuple[Cluster, list[Operation]]:
    """A cluster whose links have the regions' delays, and the list in which its clients record
    their operations.
    """
    history: list[Operation] = []
    given = {"choice": choice, "workload": workload, "history": history}
    kinds = {"writer": type("Writer", (Writer,), given), "reader": type("Reader", (Reader,), given)}
    clients = {
        f"{region}-{name}": kind for region in workload.clients for name, kind in kinds.items()
    }
    cluster = deploy(choice, clients, trace=trace)
    for group in choice.groups:
        for one, other in (*combinations(group, 2), *product(group, clients)):
            cluster.link(one, other, latency=round_trip(region_of(one), region_of(other)) / 2000)
    return cluster, history
