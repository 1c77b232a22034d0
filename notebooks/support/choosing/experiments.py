"""The experiments of the unit "Design trade-offs".

They measure latency and faults across regions, throughput under a cost model, and attacks under a
threat model. Each runs the servers in simulation, always with the same seed, so a choice always
gets the same numbers.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import lru_cache
from itertools import count, product
from math import inf
from statistics import mean, median
from typing import Any

from labkit import Cluster, LabkitError, Node

from .choice import Choice, region_of
from .workload import (
    BEGIN,
    Client,
    Operation,
    Workload,
    across_regions,
    configured,
    deploy,
    one_way_delay,
)

FAULT_FREE_DURATION = 3.0  # seconds of a run without faults
FAULT_TIME = 1.5  # the fault comes after this many seconds
DURATION = 4.0  # seconds for which it is observed
SETTLE_TIME = 1.5  # seconds that the replicas then have to agree
FAULTS = {
    "crash": "a server in {} is destroyed",
    "disaster": "all servers in {} are destroyed",
    "partition": "{} is cut off",
}

LAG = 0.03  # seconds that a message takes to or from the replicas that lag behind

# The cost model for throughput.
SERVICE = 0.001  # seconds that a server spends on each message that it receives, and on each timer
TLS_FACTOR = 1.25  # by which TLS multiplies that time
BANDWIDTH = 1_000_000  # bytes per second of each link
CLIENTS = 24  # per shard, each of which sends its next request as soon as it has a reply
WARM_UP = 0.15  # seconds before the measurement begins
WINDOW = 0.3  # seconds that it lasts


@dataclass(frozen=True)
class Outcome:
    """What the clients saw in one run across regions.

    Attributes:
        history: The clients' operations.
        lost: The acknowledged writes that no surviving replica has in the end.
        fault: A key of `FAULTS`, or "lag", or "" for none.
        region: Where the fault struck. For "lag", the first replica that lags.
        struck: The start of the period that is observed, in virtual seconds.
        until: The end of that period.
    """

    history: list[Operation]
    lost: list[Operation]
    fault: str
    region: str
    struck: float
    until: float

    @property
    def situation(self) -> str:
        """The run in a few words."""
        if self.fault == "lag":
            return f"when replication to {self.region} and any later replicas is slow"
        if self.fault:
            return f"when {FAULTS[self.fault].format(self.region)}"
        return "without any fault"

    @property
    def writes(self) -> list[Operation]:
        """The acknowledged writes."""
        return [op for op in self.history if op.is_write and op.has_ended]

    @property
    def stale(self) -> list[Operation]:
        """The reads that miss a write which was acknowledged before they began."""
        writes = self.writes
        reads = [op for op in self.history if not op.is_write and op.has_ended]
        return [read for read in reads if any(_misses(read, write) for write in writes)]

    def latency(self, kind: str, region: str) -> float:
        """Return the median milliseconds that the "writer" or "reader" in a region waits.

        The result is infinite if that client gets no replies.
        """
        client = f"{region}-{kind}"
        waits = [op.end - op.start for op in self.history if op.client == client and op.has_ended]
        return round(1000 * median(waits), 1) if waits else inf

    def waited(self, operation: Operation) -> float:
        """Return the seconds that an operation took, within the observed period."""
        return round(min(operation.end, self.until) - max(operation.start, self.struck), 2)

    def longest(self, everywhere: bool = True) -> Operation:
        """Return the operation that waited longest.

        Args:
            everywhere: Whether the clients in a region that is cut off count too.
        """

        def counted_wait(operation: Operation) -> float:
            is_cut_off = self.fault == "partition" and region_of(operation.client) == self.region
            if is_cut_off and not everywhere:
                return 0.0
            return self.waited(operation)

        return max(self.history, key=counted_wait)


def _misses(read: Operation, write: Operation) -> bool:
    return write.key == read.key and write.end < read.start and write.item not in read.seen


def simulate(
    choice: Choice, workload: Workload, fault: str = "", region: str = "", trace: bool = False
) -> tuple[Cluster, Outcome]:
    """Run the workload, and inject a fault, a key of `FAULTS`, in this region.

    Raises:
        LabkitError: The fault is unknown, or the region has neither replicas nor clients.
    """
    if fault and (fault not in FAULTS or region not in (*choice.replicas, *workload.clients)):
        raise LabkitError(
            f"the fault must be one of {', '.join(FAULTS)}, in a region that has a replica or "
            "clients"
        )
    cluster, history = across_regions(choice, workload, trace)
    struck = _inject_fault(cluster, choice, workload, fault, region) if fault else BEGIN
    until = struck + DURATION if fault else FAULT_FREE_DURATION
    cluster.run(until - cluster.now)

    # Stop the clients, and let the replicas settle before looking at what they have kept.
    for client in cluster.ids[choice.servers :]:
        cluster.crash(client)
    if fault == "partition":
        cluster.heal()
    cluster.run(SETTLE_TIME if fault else 0.0)

    lost = _lost_writes(cluster, history)
    return cluster, Outcome(history, lost, fault=fault, region=region, struck=struck, until=until)


def _lost_writes(cluster: Cluster, history: list[Operation]) -> list[Operation]:
    """Return the acknowledged writes that no running server has."""
    survivors: list[Any] = [cluster.nodes[id] for id in cluster.ids if cluster.up(id)]
    keys = {op.key for op in history}
    surviving_items = {
        item for server, key in product(survivors, keys) for item in server.items(key)
    }
    return [op for op in history if op.is_write and op.has_ended and op.item not in surviving_items]


def _inject_fault(
    cluster: Cluster, choice: Choice, workload: Workload, fault: str, region: str
) -> float:
    """Run until the fault, inject it, and return the time.

    Servers are destroyed at a bad moment: just after one of them has acknowledged a write. The run
    without faults, which is the same up to then, tells when that is.
    """
    if fault == "partition":
        cluster.run(FAULT_TIME)
        cluster.partition([id for id in cluster.ids if region_of(id) == region])
        return FAULT_TIME

    servers = cluster.ids[: choice.servers]
    victims = [id for id in servers if region_of(id) == region]
    if fault == "crash":
        victims = victims[:1]

    writes = [write for write in run(choice, workload).writes if write.server in victims]
    acknowledged_at = [write.end - one_way_delay(write.server, write.client) for write in writes]
    bad_moment = min((time for time in acknowledged_at if time > FAULT_TIME), default=FAULT_TIME)
    cluster.run(bad_moment + 1e-4)

    for victim in victims:
        cluster.crash(victim)
        for other in servers:
            if other not in victims:
                cluster.link(victim, other, cut=True)  # what it was sending to them is lost with it
    return cluster.now


@lru_cache(maxsize=256)
def run(choice: Choice, workload: Workload, fault: str = "", region: str = "") -> Outcome:
    """Return the outcome of `simulate`, from a cache if possible."""
    _, outcome = simulate(choice, workload, fault, region)
    return outcome


class Prober(Client):
    """Writes an item at the first replica, and then reads it at the last."""

    async def work(self):
        replicas = self.choice.groups[0]
        self._current[0] = replicas[0]
        await self.perform(shard=0, key="list", item="item", serial=1)
        await self.sleep(0.001)
        self._current[0] = replicas[-1]
        await self.perform(shard=0, key="list")


def lagging(choice: Choice, behind: str, trace: bool = False) -> tuple[Cluster, Outcome]:
    """Run a `Prober` while the first shard's replicas from `behind` on lag behind the others.

    Their links to the earlier replicas are slow. Distances are left out and nothing times out, so a
    stale read does not depend on luck.
    """
    history: list[Operation] = []
    choice = replace(choice, timeout=1.0)
    prober = configured(Prober, choice=choice, history=history)
    cluster = deploy(choice, {f"{choice.replicas[0]}-client": prober}, latency=0.001, trace=trace)

    group = choice.groups[0]
    first_lagging_index = group.index(behind)
    for prompt_replica, lagging_replica in product(
        group[:first_lagging_index], group[first_lagging_index:]
    ):
        cluster.link(prompt_replica, lagging_replica, latency=LAG)
    cluster.run(BEGIN + 10 * LAG)
    return cluster, Outcome(
        history, lost=[], fault="lag", region=behind, struck=BEGIN, until=cluster.now
    )


class Hammer(Client):
    """Writes an item of `size` bytes under a new key and reads it, over and over."""

    size: int

    async def work(self):
        # The number in its id spreads the clients evenly over the shards and their replicas.
        number = int(self.id.partition("-")[2])
        turn, shard = divmod(number, self.choice.shards)
        self._current[shard] = self._servers[shard][turn % len(self.choice.replicas)]
        for serial in count(1):
            await self.perform(shard, f"{self.id}/{serial}", "x" * self.size, serial)
            await self.perform(shard, f"{self.id}/{serial}")


def throughput(choice: Choice, size: int = 100) -> int:
    """Return the operations a second of saturated servers, half of them writes of `size` bytes.

    This is a model: see `SERVICE`, `TLS_FACTOR` and `BANDWIDTH`. Distance does not limit throughput
    if there are enough clients, so all nodes are in one region.
    """
    return _saturated_throughput(
        replace(choice, replicas=["ohio"] * len(choice.replicas), timeout=1.0), size
    )


@lru_cache(maxsize=256)
def _saturated_throughput(choice: Choice, size: int) -> int:
    history: list[Operation] = []
    hammer = configured(Hammer, choice=choice, history=history, size=size)
    clients = {f"ohio-{100 + number}": hammer for number in range(CLIENTS * choice.shards)}
    cluster = deploy(choice, clients, latency=0.0005, bandwidth=BANDWIDTH, trace=False)
    for server in cluster.ids[: choice.servers]:
        cluster.slow(server, SERVICE * (TLS_FACTOR if choice.tls else 1))
    cluster.run(BEGIN + WARM_UP + WINDOW)

    waits = [op.end - op.start for op in history if op.has_ended and op.end > BEGIN + WARM_UP]
    if not waits:
        return 0
    # Little's law gives the rate. Counting replies would be noisier, because they come in batches.
    return int(round(len(clients) / mean(waits), -1))


def forged(choice: Choice, insider: bool) -> float:
    """Return the share of the shards in which an attacker can make a server store a forged item.

    This is a model. The attacker sends each server a replication message of its design. With `tls`,
    a server accepts those only from the replicas of its own shard. An attacker on the network has
    no certificate; an insider has that of one server in the first shard.
    """
    groups = choice.groups

    class Attacker(Node):
        def start(self):
            for group in groups:
                for server in group:
                    self.send(server, cluster.programs[server].forgery("key", "forged"))

    cluster: Any = deploy(choice, {"attacker": Attacker}, latency=0.001, trace=False)
    if choice.tls:
        protected_groups = groups[1:] if insider else groups
        for group in protected_groups:
            for server in group:
                cluster.link("attacker", server, cut=True)
    cluster.run(0.01)

    corrupted_groups = [
        group for group in groups if any("forged" in cluster.nodes[id].items("key") for id in group)
    ]
    return len(corrupted_groups) / len(groups)
