"""The experiments: latency and faults across regions, throughput under a cost model, attacks under
a threat model.

Each runs the servers in simulation, always with the same seed, so a choice always gets the same
numbers.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from functools import lru_cache
from itertools import count, product
from math import inf
from statistics import mean, median
from typing import Any

from labkit import Cluster, LabkitError, Node

from .choice import Choice, region_of, round_trip
from .workload import BEGIN, Client, Operation, Workload, across_regions, deploy

CALM = 3.0  # seconds of a run without faults
STRIKE = 1.5  # the fault comes after this many seconds
DURATION = 4.0  # seconds for which it is observed
SETTLE = 1.5  # seconds that the replicas then have to agree
FAULTS = {
    "crash": "a server in {} is destroyed",
    "disaster": "all servers in {} are destroyed",
    "partition": "{} is cut off",
}

LAG = 0.03  # seconds that a message takes to or from the replicas that lag behind

SERVICE = 0.001  # seconds that a server spends on each message that it receives, and on each timer
TLS_FACTOR = 1.25  # on that time
BANDWIDTH = 1_000_000  # bytes per second of each link
CLIENTS = 24  # per shard, each of which sends its next request as soon as it has a reply
# seconds
WARM_UP = 0.15
WINDOW = 0.3


@dataclass(frozen=True)
class Outcome:
    """What the clients saw in one run across regions.

    history: their operations. lost: the acknowledged writes that no surviving replica has in the
    end. fault: a key of `FAULTS`, "lag" or "". region: where it struck; for "lag", the first
    replica that lags. struck, until: the period that is observed, in virtual seconds.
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
        return (
            f"when {FAULTS[self.fault].format(self.region)}" if self.fault else "without any fault"
        )

    @property
    def writes(self) -> list[Operation]:
        """The acknowledged writes."""
        return [one for one in self.history if one.item and one.end < inf]

    @property
    def stale(self) -> list[Operation]:
        """The reads that miss a write which was acknowledged before they began."""
        writes = self.writes
        reads = [one for one in self.history if not one.item and one.end < inf]
        return [
            read
            for read in reads
            if any(
                one.key == read.key and one.end < read.start and one.item not in read.seen
                for one in writes
            )
        ]

    def latency(self, kind: str, region: str) -> float:
        """The median milliseconds that a "writer" or "reader" in this region waits; infinite if it
        gets no replies.
        """
        waits = [one.end - one.start for one in self.history if one.client == f"{region}-{kind}"]
        return round(1000 * median([wait for wait in waits if wait < inf] or [inf]), 1)

    def waited(self, operation: Operation) -> float:
        """The seconds that an operation took, within the observed period."""
        return round(min(operation.end, self.until) - max(operation.start, self.struck), 2)

    def longest(self, everywhere: bool = True) -> Operation:
        """The operation that waited longest.

        everywhere: whether clients in a region that is cut off count too.
        """
        excused = self.region if self.fault == "partition" and not everywhere else ""
        return max(
            self.history, key=lambda one: (region_of(one.client) != excused) * self.waited(one)
        )


def simulate(
    choice: Choice, workload: Workload, fault: str = "", region: str = "", trace: bool = False
) -> tuple[Cluster, Outcome]:
    """Run the workload, and inject a fault, a key of `FAULTS`, in this region.

    Raises LabkitError for another fault.
    """
    if fault and (fault not in FAULTS or region not in (*choice.replicas, *workload.clients)):
        raise LabkitError(
            f"the fault must be one of {', '.join(FAULTS)}, in a region that has a replica or "
            "clients"
        )
    cluster, history = across_regions(choice, workload, trace)
    struck = _inject(cluster, choice, workload, fault, region) if fault else BEGIN
    until = struck + DURATION if fault else CALM
    cluster.run(until - cluster.now)
    for client in cluster.ids[choice.servers :]:
        cluster.crash(client)
    if fault == "partition":
        cluster.heal()
    cluster.run(SETTLE * bool(fault))
    survivors: list[Any] = [cluster.nodes[id] for id in cluster.ids if cluster.up(id)]
    keys = dict.fromkeys(one.key for one in history)
    kept = {item for server, key in product(survivors, keys) for item in server.items(key)}
    lost = [one for one in history if one.item and one.end < inf and one.item not in kept]
    return cluster, Outcome(history, lost, fault, region, struck, until)


def _inject(cluster: Cluster, choice: Choice, workload: Workload, fault: str, region: str) -> float:
    """Run until the fault, inject it, and return the time.

    Servers are destroyed at a bad moment: just after one of them has acknowledged a write. The run
    without faults, which is the same up to then, tells when that is.
    """
    if fault == "partition":
        cluster.run(STRIKE)
        cluster.partition([id for id in cluster.ids if region_of(id) == region])
        return STRIKE
    servers = cluster.ids[: choice.servers]
    victims = [id for id in servers if region_of(id) == region][: 1 if fault == "crash" else None]
    writes = [one for one in run(choice, workload).writes if one.server in victims]
    replies = [one.end - round_trip(region_of(one.client), region) / 2000 for one in writes]
    cluster.run(min((time for time in replies if time > STRIKE), default=STRIKE) + 1e-4)
    for victim in victims:
        cluster.crash(victim)
        for other in servers:
            if other not in victims:
                cluster.link(victim, other, cut=True)  # what it was sending to them is lost with it
    return cluster.now


@lru_cache(maxsize=256)
def run(choice: Choice, workload: Workload, fault: str = "", region: str = "") -> Outcome:
    """The outcome of `simulate`."""
    return simulate(choice, workload, fault, region)[1]


class Prober(Client):
    """Writes an item at the first replica, and then reads it at the last."""

    async def work(self):
        self._current[0] = self.choice.groups[0][0]
        await self.perform(0, "list", "item", 1)
        await self.sleep(0.001)
        self._current[0] = self.choice.groups[0][-1]
        await self.perform(0, "list")


def lagging(choice: Choice, behind: str, trace: bool = False) -> tuple[Cluster, Outcome]:
    """A run of a `Prober` in which the first shard's replicas from `behind` on have slow links to
    those before them.

    Distances are left out and nothing times out, so a stale read does not depend on luck.
    """
    history: list[Operation] = []
    choice, group = replace(choice, timeout=1.0), choice.groups[0]
    prober = type("Prober", (Prober,), {"choice": choice, "history": history})
    cluster = deploy(choice, {f"{choice.replicas[0]}-client": prober}, latency=0.001, trace=trace)
    for one, other in product(group[: group.index(behind)], group[group.index(behind) :]):
        cluster.link(one, other, latency=LAG)
    cluster.run(BEGIN + 10 * LAG)
    return cluster, Outcome(history, [], "lag", behind, BEGIN, cluster.now)


class Hammer(Client):
    """Writes an item of `size` bytes under a new key and reads it, again and again, without a
    pause.
    """

    size: int

    async def work(self):
        turn, shard = divmod(int(self.id.partition("-")[2]), self.choice.shards)
        self._current[shard] = self._servers[shard][turn % len(self.choice.replicas)]
        for serial in count(1):
            await self.perform(shard, f"{self.id}/{serial}", "x" * self.size, serial)
            await self.perform(shard, f"{self.id}/{serial}")


def throughput(choice: Choice, size: int = 100) -> int:
    """The operations per second of saturated servers, half of them writes of `size` bytes.

    This is a model: see `SERVICE`, `TLS_FACTOR` and `BANDWIDTH`. Distance does not limit throughput
    if there are enough clients, so all nodes are in one region.
    """
    return _saturated(replace(choice, replicas=["ohio"] * len(choice.replicas), timeout=1.0), size)


@lru_cache(maxsize=256)
def _saturated(choice: Choice, size: int) -> int:
    history: list[Operation] = []
    hammer = type("Hammer", (Hammer,), {"choice": choice, "history": history, "size": size})
    clients = {f"ohio-{100 + number}": hammer for number in range(CLIENTS * choice.shards)}
    cluster = deploy(choice, clients, latency=0.0005, bandwidth=BANDWIDTH, trace=False)
    for server in cluster.ids[: choice.servers]:
        cluster.slow(server, SERVICE * (TLS_FACTOR if choice.tls else 1))
    cluster.run(BEGIN + WARM_UP + WINDOW)
    waits = [one.end - one.start for one in history if BEGIN + WARM_UP < one.end < inf]
    # Little's law: batches would make a count uneven
    return int(round(len(clients) / mean(waits or [inf]), -1))


def forged(choice: Choice, insider: bool) -> float:
    """The share of the shards in which an attacker can make a server store a forged item.

    This is a model.

    The attacker sends each server a replication message of its design. With `tls`, a server accepts
    those only from the replicas of its own shard. An attacker on the network has no certificate; an
    insider has that of one server.
    """

    class Attacker(Node):
        def start(self):
            for group in groups:
                for server in group:
                    self.send(server, cluster.programs[server].forgery("key", "forged"))

    groups = choice.groups
    cluster: Any = deploy(choice, {"attacker": Attacker}, latency=0.001, trace=False)
    for group in groups[insider:] if choice.tls else ():
        for server in group:
            cluster.link("attacker", server, cut=True)
    cluster.run(0.01)
    return sum(
        any("forged" in cluster.nodes[id].items("key") for id in group) for group in groups
    ) / len(groups)
