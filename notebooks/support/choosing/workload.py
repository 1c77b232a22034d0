"""The clients, which append items to lists and read them, and the cluster in which they run."""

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
REQUEST_INTERVAL = 0.25  # seconds between two requests of a client
BACKOFF = 0.02  # seconds that a client waits after a refusal that names no leader


@dataclass(frozen=True)
class Workload:
    """The clients of a run.

    Attributes:
        clients: The regions that have a writer and a reader. The writers append at the same
            moments, four times a second.
        shared: Whether they all append to the same lists. Otherwise each list has one writer.
            Readers read any list.
    """

    clients: tuple[str, ...]
    shared: bool = False


@dataclass
class Operation:
    """A request with all its retries.

    Attributes:
        client: The id of the client.
        key: The key of the list.
        item: What a write appends, or None for a read.
        start: The time of the first attempt, in virtual seconds.
        end: The time of the reply. It is infinite until the reply arrives.
        seen: What a read returned.
        server: The last server that was asked.
        timeouts: The number of attempts that got no reply in time.
    """

    client: str
    key: str
    item: str | None
    start: float
    end: float = inf
    seen: list[str] = field(default_factory=list)
    server: str = ""
    timeouts: int = 0

    @property
    def is_write(self) -> bool:
        return bool(self.item)

    @property
    def has_ended(self) -> bool:
        return self.end < inf


class Client(Node):
    """Retries each request until it succeeds.

    It starts with the nearest replica, follows redirects to the leader, moves on to the next
    nearest replica after a timeout, and stays with the one that has answered.
    """

    choice: Choice
    workload: Workload
    history: list[Operation]  # of all clients of the run

    def start(self):
        # For each shard: its servers from nearest to farthest, and the one to ask next.
        self._servers = [sorted(group, key=self.distance) for group in self.choice.groups]
        self._current = [servers[0] for servers in self._servers]
        self.after(BEGIN, self.work)

    def distance(self, server):
        return round_trip(region_of(self.id), region_of(server))

    async def work(self):
        raise NotImplementedError

    async def perform(self, shard, key, item=None, serial=None):
        """Append `item` to the list under `key`, or read that list if there is no item."""
        request = Get(key=key) if item is None else Append(key=key, value=item, serial=serial)
        operation = Operation(self.id, key, item, self.now)
        servers = self._servers[shard]
        self.history.append(operation)
        while True:
            operation.server = self._current[shard]
            try:
                reply = await self.call(operation.server, request, timeout=self.choice.timeout)
            except TimeoutError:
                operation.timeouts += 1
                reply = Refused()
            if not isinstance(reply, Refused):
                operation.end = self.now
                operation.seen = getattr(reply, "value", None) or []
                return
            next_nearest = servers[(servers.index(operation.server) + 1) % len(servers)]
            self._current[shard] = reply.leader or next_nearest
            if reply.leader is None:
                await self.sleep(BACKOFF)

    def key(self, owner, shard):
        return f"{'shared' if self.workload.shared else owner}/{shard}"


class Writer(Client):
    async def work(self):
        self.confirmed = 0  # how many of its writes have been acknowledged
        for serial in count(1):
            region = region_of(self.id)
            shard = serial % self.choice.shards
            await self.perform(shard, self.key(region, shard), f"{region}-{serial}", serial)
            self.confirmed = serial
            await self.sleep(REQUEST_INTERVAL - self.now % REQUEST_INTERVAL)


class Reader(Client):
    async def work(self):
        while True:
            await self.sleep(self.random.uniform(0, 2 * REQUEST_INTERVAL))
            shard = self.random.randrange(self.choice.shards)
            owner = self.random.choice(self.workload.clients)
            await self.perform(shard, self.key(owner, shard))


def configured(program: type[Node], **attributes: Any) -> type[Node]:
    """Make a subclass with these class attributes. It keeps the name, which traces show."""
    return type(program.__name__, (program,), attributes)


def one_way_delay(sender: str, receiver: str) -> float:
    """Return the seconds that a message takes between two nodes."""
    return round_trip(region_of(sender), region_of(receiver)) / 2000


def deploy(choice: Choice, others: Mapping[str, type[Node]], **options: Any) -> Cluster:
    """Make a cluster of this choice's servers, followed by these other nodes.

    The options are those of `Cluster`.
    """
    nodes: dict[str, type[Node]] = {}
    for group in choice.groups:
        server = configured(DESIGNS[choice.design], choice=choice, group=group)
        nodes |= dict.fromkeys(group, server)
    return Cluster(nodes=nodes | dict(others), **options)


def across_regions(
    choice: Choice, workload: Workload, trace: bool = False
) -> tuple[Cluster, list[Operation]]:
    """Make a cluster whose links have the delays between the regions.

    Returns:
        The cluster, and the list in which its clients record their operations.
    """
    history: list[Operation] = []
    writer = configured(Writer, choice=choice, workload=workload, history=history)
    reader = configured(Reader, choice=choice, workload=workload, history=history)
    clients = {}
    for region in workload.clients:
        clients[f"{region}-writer"] = writer
        clients[f"{region}-reader"] = reader

    cluster = deploy(choice, clients, trace=trace)
    for group in choice.groups:
        for server, other in (*combinations(group, 2), *product(group, clients)):
            cluster.link(server, other, latency=one_way_delay(server, other))
    return cluster, history
