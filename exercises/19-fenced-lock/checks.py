"""Checks for the lab on a lock with leases (Gray and Cheriton 1989, sections 2 and 5) and fencing tokens (Kleppmann
2016; the sequencers of Burrows 2006, section 2.4)."""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any

from labkit import Cluster, Fault
from labkit.authoring import Exercise, Part, request, until_sent
from labkit.check import no_errors

from .rules import (
    DRIFT,
    PATIENCE,
    SERVER,
    STORAGE,
    fenced,
    finished,
    jobs_were_done,
    one_holder,
    one_lease,
    tokens_grow,
    told_the_truth,
    under_the_lock,
)

ROLES = {SERVER: "LockServer", STORAGE: "Storage", "n3": "Worker", "n4": "Worker", "n5": "Worker"}
WORKERS = ("n3", "n4", "n5")
TICK = 0.05  # seconds: how often a customer looks whether to come again
FOREVER = 60.0
DELAYS = [(0.001, 0.01), (0.01, 0.05), (0.01, 0.3)]  # seconds that messages take, at least and at most

Injection = Callable[[], None]


class Shift:
    """A shift: each worker's customer brings a job, and the next when it is done, while faults strike."""

    def __init__(self, cluster: Cluster, part: str, jobs: int, patience: float = FOREVER):
        self.cluster, self.patience = cluster, patience
        self.rng = random.Random(f"{part}/{cluster.seed}")
        self.left = dict.fromkeys(WORKERS, jobs)
        self.number = 0
        self.crashed: dict[str, float] = {}  # when each worker crashed last

    def run(self, limit: float, injections: list[tuple[float, Injection]] | None = None) -> None:
        """Bring jobs until all are done, for so many seconds at most."""
        coming = sorted(injections or [], key=lambda strike: strike[0])
        while self.cluster.now < limit and (coming or any(self.left.values()) or not all(map(self.idle, WORKERS))):
            self.cluster.advance(round(self.cluster.now + TICK, 3))
            while coming and coming[0][0] <= self.cluster.now:
                coming.pop(0)[1]()
            for worker in WORKERS:
                if self.left[worker] and self.idle(worker) and self.cluster.up(worker):
                    self.bring(worker)

    def idle(self, worker: str) -> bool:
        """Whether it has no job: the last one is done, or was lost in a crash and its customer has given up."""
        operations = self.cluster.client(f"c{worker[1:]}").operations
        if not operations or operations[-1].outcome == "ok":
            return True
        return operations[-1].outcome == "info" and operations[-1].invoked < self.crashed.get(worker, 0.0)

    def bring(self, worker: str) -> None:
        self.left[worker] -= 1
        self.number += 1
        seconds = round(self.rng.choice([self.rng.uniform(0.02, 0.1), self.rng.uniform(0.1, 0.25)]), 3)
        job = request(self.cluster, "Job", text=f"line {self.number}", seconds=seconds)
        self.cluster.client(f"c{worker[1:]}").invoke(worker, job, timeout=self.patience)

    def links(self, **settings: Any) -> None:
        """Change the links to the lock service and to the storage."""
        for one in (SERVER, STORAGE):
            self.cluster.link(one, **settings)

    def close(self) -> None:
        """The faults are over. All that is still to be done is done."""
        self.links(latency=None, loss=0.0, duplicate=0.0, reorder=0.0, cut=False)
        for id in self.cluster.ids:
            self.cluster.resume(id)
            if not self.cluster.up(id):
                self.cluster.restart(id)
        self.cluster.advance(self.cluster.now + PATIENCE + 0.2)


def holder(cluster: Cluster) -> str | None:
    """Who holds the lock, as the workers themselves say. Read from the trace, as everything is."""
    holding: dict[str, object] = {}
    for event in cluster.trace.select("state", "crash"):
        node = str(event.node)
        holding[node] = event.data.get("holding", holding.get(node)) if event.kind == "state" else None
    return next((node for node, value in holding.items() if value is True), None)


def drifting(cluster: Cluster, rng: random.Random, most: float) -> None:
    """Every clock shows another time, and gains or loses as much as it may."""
    for id in cluster.ids:
        cluster.clock(id, offset=round(rng.uniform(-5, 5), 3), rate=1 + rng.choice([-most, most]))


def exclusion(cluster: Cluster) -> None:
    """Messages are lost and doubled, and late now and then. Nobody reaches the storage for a while, so that leases run
    out. The server's clock gains and the workers' lose as much as good clocks may."""
    shift = Shift(cluster, "exclusion", jobs=9)
    rng = shift.rng
    for id in cluster.ids:
        cluster.clock(id, offset=round(rng.uniform(-5, 5), 3), rate=1 + DRIFT if id == SERVER else 1 - DRIFT)
    for worker in WORKERS:  # they begin at different moments, so that they don't all ask at once
        cluster.advance(cluster.now + rng.uniform(0, 0.05))
        cluster.restart(worker)
    shift.links(latency=DELAYS[0], loss=0.1, duplicate=0.5)
    injections: list[tuple[float, Injection]] = []
    for number, latency in enumerate(DELAYS * 2):
        start = 0.3 + 1.7 * number + rng.uniform(0, 0.2)
        injections.append((start, lambda latency=latency: shift.links(latency=latency)))  # type: ignore[misc]
        injections.append((start, lambda: cluster.link(STORAGE, cut=True)))
        injections.append((start + 1.2, lambda: cluster.link(STORAGE, cut=False)))
    shift.run(12.0, injections)
    shift.close()


def crashed_holder(cluster: Cluster) -> None:
    """Who holds the lock crashes, again and again."""
    shift = Shift(cluster, "crash", jobs=6, patience=4.0)
    drifting(cluster, shift.rng, DRIFT)

    def strike() -> None:
        victim = holder(cluster) or shift.rng.choice(WORKERS)
        shift.crashed[victim] = cluster.now
        cluster.crash(victim)

    def repair() -> None:
        for worker in WORKERS:
            if not cluster.up(worker):
                cluster.restart(worker)

    times = [0.4 + 1.5 * number + shift.rng.uniform(0, 0.4) for number in range(4)]
    injections: list[tuple[float, Injection]] = [(time, strike) for time in times]
    injections += [(time + shift.rng.uniform(0.3, 1.0), repair) for time in times]
    shift.run(9.0, injections)
    cluster.advance(cluster.now + PATIENCE + 0.2)


def pauses(cluster: Cluster) -> None:
    """Who holds the lock is paused for longer than its lease; messages to the storage are slow; clocks are bad."""
    shift = Shift(cluster, "fence", jobs=6)
    rng = shift.rng
    drifting(cluster, rng, rng.choice([0.0, 0.3]))
    injections: list[tuple[float, Injection]] = []

    def pause() -> None:
        cluster.pause(holder(cluster) or rng.choice(WORKERS))

    def resume() -> None:
        for worker in WORKERS:
            cluster.resume(worker)

    for number in range(4):
        time = 0.3 + 1.6 * number + rng.uniform(0, 0.3)
        injections.append((time, pause))
        injections.append((time + rng.uniform(0.7, 1.2), resume))
    slow = rng.choice(WORKERS)
    cluster.link(slow, STORAGE, one_way=True, latency=rng.choice([(0.005, 0.025), (0.1, 1.0)]))
    shift.run(9.0, injections)
    shift.close()


def restarts(cluster: Cluster) -> None:
    """Lock service and storage crash, also in the middle of a write, and come back."""
    if cluster.seed % 4 == 3:
        return old_write(cluster)
    shift = Shift(cluster, "restart", jobs=12)
    rng = shift.rng
    drifting(cluster, rng, DRIFT)
    injections: list[tuple[float, Injection]] = []
    slow = rng.choice(WORKERS)
    cluster.link(slow, STORAGE, one_way=True, latency=rng.choice([(0.005, 0.025), (0.3, 0.9)]))

    def repair() -> None:
        for node in (SERVER, STORAGE):
            if not cluster.up(node):
                cluster.restart(node)

    for number in range(5):
        victim, time = rng.choice([SERVER, STORAGE]), 0.4 + 1.1 * number + rng.uniform(0, 0.3)
        if rng.random() < 0.5:  # between a write and what should follow it; and up again soon
            fault = Fault(time + TICK, "crash", victim, when=(rng.choice(["write", "send"]), victim, 1))
            injections.append((time - TICK, lambda fault=fault: plan(cluster, fault)))  # type: ignore[misc]
            injections += [(time + TICK * tick, repair) for tick in range(1, 18)]
        else:
            injections.append((time, lambda victim=victim: cluster.crash(victim)))  # type: ignore[misc]
            injections.append((time + rng.uniform(0.01, 0.5), repair))
    shift.run(10.0, injections)
    shift.close()


def old_write(cluster: Cluster) -> None:
    """A Write is held up while others take the lock and write. It is the first thing that the storage hears after a
    restart."""
    shift = Shift(cluster, "old write", jobs=3)
    slow = shift.rng.choice(WORKERS)
    cluster.link(slow, STORAGE, one_way=True, clog=True)
    cluster.advance(TICK)
    shift.bring(slow)
    until_sent(cluster, "Write", 2.0)
    cluster.link(slow, SERVER, cut=True)
    shift.run(cluster.now + 2.5)
    cluster.restart(STORAGE)
    cluster.heal()
    shift.run(10.0)
    shift.close()


def plan(cluster: Cluster, fault: Fault) -> None:
    """Timetable a fault; in a run whose faults are all given, it is among them."""
    if not cluster.scripted:
        cluster.inject([Fault(max(fault.time, cluster.now + 0.001), fault.action, *fault.args, when=fault.when)])


HONEST = (no_errors, under_the_lock, told_the_truth)
GUARDS = (jobs_were_done, one_lease)

exercise = Exercise(
    title="A fenced lock",
    nodes=("LockServer", "Storage", "Worker"),
    parts=(
        Part("exclusion", "One worker at a time, as long as clocks are good", 3, exclusion,
             (*HONEST, one_holder, finished), GUARDS, roles=ROLES, runs=12),
        Part("crash", "A holder that crashes does not keep the lock", 2, crashed_holder,
             (*HONEST, one_holder, finished), GUARDS, roles=ROLES, runs=8),
        Part("fence", "Who wakes up late does no harm", 3, pauses,
             (*HONEST, tokens_grow, fenced, finished), GUARDS, roles=ROLES),
        Part("restart", "Tokens never go back, whoever is restarted", 2, restarts,
             (*HONEST, one_holder, tokens_grow, fenced, finished), GUARDS, roles=ROLES, runs=20),
    ),
)  # fmt: skip
