"""Checks for the lab on a lock with leases (Gray and Cheriton 1989, sections 2 and 5) and fencing
tokens (Kleppmann 2016; the sequencers of Burrows 2006, section 2.4).
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial

from labkit.authoring import (
    Adversary,
    ClockSkew,
    Crashes,
    Delays,
    Duplicates,
    Exercise,
    MessageLoss,
    NodeLoss,
    Part,
    Partitions,
    Pauses,
    Process,
    Scenario,
    SystemModel,
    Until,
    in_flight,
    scenario,
)
from labkit.protocols.lease_lock.invariants import tokens_are_unique

from .given import DRIFT, SERVER, STORAGE
from .rules import (
    PATIENCE,
    durability,
    fencing,
    mutual_exclusion,
    progress,
    shows_holding,
    shows_lines,
    under_the_lock,
)

LATENCY = (0.001, 0.025)
WORK = 0.25  # seconds that a job takes at most
FAULTY = 0.3  # the drift of a faulty clock
FOREVER = 1000.0


@dataclass(frozen=True, kw_only=True)
class Clocks(ClockSkew):
    """Varies the rates of good clocks.

    The offsets, and faulty clocks, are set by `set_clocks` before the boot.
    """

    def describe(self) -> str:
        return (
            "Clocks may be offset from each other, but never jump. A good clock runs up to "
            f"{self.drift:.0%} fast or slow, and a faulty one up to {FAULTY:.0%}."
        )


def cluster_of(workers: int) -> dict[str, str]:
    return {SERVER: "LockServer", STORAGE: "Storage"} | {
        f"n{3 + number}": "Worker" for number in range(workers)
    }


def holder(s: Scenario) -> str | None:
    return next((id for id in s.nodes("Worker") if s.state(id)["holding"] is True), None)


MODEL = SystemModel(
    clusters=(cluster_of(2), cluster_of(3)),
    faults=(
        Crashes(of=("LockServer", "Storage"), downtime=(0.0, 0.5)),
        Crashes(of=("Worker",)),
        NodeLoss(of=("Worker",)),
        Partitions(),
        MessageLoss(),
        Duplicates(),
        Delays(),
        Pauses(up_to=1.2),
        Clocks(drift=DRIFT),
    ),
    latency=LATENCY,
    epoch=("holding",),
    leader=holder,
    assumptions=(
        f"A job takes 0 to {WORK:g} s. "
        "A worker gets its next job once it has replied to the previous one or has restarted.",
        "Mutual exclusion is required of workers that have not just been paused, if their clocks "
        "and the server's are good. The ledger must be safe in all cases.",
        f"When the faults end, one of the pending jobs must finish at least every {PATIENCE:g} s.",
    ),
)


def client(s: Scenario, worker: str, jobs: int, until: float) -> Process:
    """Give a worker one job after another, but none after the time `until`."""
    rng = s.rng(worker)
    for number in range(jobs):
        yield rng.uniform(0, 0.05)
        yield Until(lambda: s.cluster.up(worker) or s.now > until, FOREVER)
        if s.now > until:
            return
        text = "" if (worker, number) == ("n3", 1) else f"{worker}.{number}"
        seconds = round(rng.choice([0.0, WORK, *(rng.uniform(0.02, WORK) for _ in range(4))]), 3)
        job = s.invoke(s.idle_client(), worker, "Job", text=text, seconds=seconds, timeout=FOREVER)
        asked = s.now
        yield Until(
            lambda job=job, asked=asked: job.outcome == "ok" or s.last_crash(worker) >= asked,
            FOREVER,
        )  # type: ignore[misc]
        if job.outcome != "ok" and s.now <= asked + LATENCY[1]:
            return  # the job may still reach the restarted worker


def start_clients(s: Scenario, jobs: int, until: float = FOREVER) -> list[Process]:
    return s.spawn(*(client(s, worker, jobs, until) for worker in s.nodes("Worker")))


def finish(s: Scenario, clients: list[Process]) -> None:
    """End the faults, and run until all jobs are done or none finishes any more."""
    s.repair()
    done = -1
    while done < (done := sum(operation.outcome == "ok" for operation in s.cluster.history)):
        # the stable period begins when the last delayed message has arrived
        if s.join(clients, PATIENCE + 1.1):
            break
    s.wait(0.05)


def set_clocks(s: Scenario, drift: float, worst: bool = False) -> None:
    """Give every clock its own offset and an extreme rate.

    worst: the server's is fast, and all others are slow.
    """
    for id in s.nodes():
        fast = id == SERVER if worst else s.random.random() < 0.5
        s.cluster.clock(
            id, offset=round(s.random.uniform(-5, 5), 3), rate=1 + drift if fast else 1 - drift
        )


def stagger(s: Scenario) -> None:
    """Boot the workers at different times, so that their periodic timers are out of phase."""
    for worker in s.nodes("Worker"):
        s.wait(0.0, 0.05)
        s.restart(worker)


def echoes(s: Scenario, kind: str) -> Process:
    """Deliver a late copy of each message of one class."""
    rng = s.rng(kind)
    while True:
        message = yield Until(s.sends(kind), FOREVER)
        yield LATENCY[0] / 2
        if message and any(
            one[:3] == (message.sender, message.receiver, kind)
            for one in in_flight(s.cluster.network)
        ):
            s.cluster.duplicate(
                message.sender, message.receiver, kind, seconds=rng.uniform(0.05, 0.6)
            )


@scenario
def exclusion(s: Scenario) -> None:
    """Messages are lost, duplicated and late.

    The storage is often unreachable, so that leases expire.
    """
    set_clocks(s, DRIFT, worst=True)
    stagger(s)
    clients = start_clients(s, 12, until=13.0)
    copies = s.spawn(echoes(s, "Release" if s.cluster.seed % 2 else "Granted"))
    s.wait(2.5)
    s.stop(copies)
    s.cluster.link(loss=0.1, duplicate=0.5, clients=False)
    for latency in [(0.001, 0.003), (0.01, 0.05), (0.01, 0.3)] * 2:
        s.wait(0.3, 0.6)
        s.cluster.link(latency=latency, clients=False)
        s.isolate(STORAGE)
        s.wait(1.2)
        s.cluster.heal()
    finish(s, clients)


def stale_grant(s: Scenario) -> list[Process]:
    """A grant is held back until its worker has restarted and asked again, and another worker holds
    the lock.
    """
    s.cluster.link(SERVER, "n3", one_way=True, clog=True)
    s.isolate(STORAGE)
    clients = s.spawn(client(s, "n3", 2, FOREVER))
    s.wait_until(s.sends("Granted"), 1.0)
    s.wait(0.03)
    s.crash("n3")
    clients += s.spawn(client(s, "n4", 1, FOREVER))
    s.wait_until(partial(holder, s), 2.0)
    s.restart("n3")
    s.wait_until(s.sends("Acquire", lambda message: message.sender == "n3"), 0.2)
    return clients


@scenario
def crashed_holder(s: Scenario) -> None:
    """The holder crashes, four times.

    The last one never restarts. One run in four is aimed instead.
    """
    set_clocks(s, DRIFT)
    if s.cluster.seed % 4 == 3:
        return finish(s, stale_grant(s))
    clients = start_clients(s, 12, until=6.0)
    for last in (False, False, False, True):
        s.wait(0.2, 0.5)
        victim = s.wait_until(partial(holder, s), 0.5) or s.random.choice(s.nodes("Worker"))
        s.crash(victim)
        if last:
            s.lost.add(victim)
        else:
            s.wait(0.3, 0.8)
            s.restart(victim)
    return finish(s, clients)


@scenario
def pauses(s: Scenario) -> None:
    """The holder is paused for longer than its lease. Writes may be slow, and clocks faulty."""
    set_clocks(s, s.random.choice([0.0, FAULTY]))
    clients = start_clients(s, 8)
    s.cluster.link("n3", STORAGE, one_way=True, latency=s.random.choice([LATENCY, (0.1, 1.0)]))
    for _ in range(4):
        s.wait(0.2, 0.5)
        victim = s.wait_until(partial(holder, s), 0.5) or s.random.choice(s.nodes("Worker"))
        s.cluster.pause(victim)
        s.wait(0.7, 1.2)
        s.cluster.resume(victim)
    finish(s, clients)


def stale_write(s: Scenario) -> list[Process]:
    """A Write is held back while another worker writes, and is the first message to reach the
    restarted storage.
    """
    s.cluster.link("n3", STORAGE, one_way=True, clog=True)
    clients = s.spawn(client(s, "n3", 2, FOREVER))
    s.wait_until(s.sends("Write"), 2.0)
    s.cluster.link("n3", SERVER, cut=True)
    clients += s.spawn(client(s, "n4", 2, FOREVER))
    s.wait(2.5)
    s.restart(STORAGE)
    return clients


def fresh_leases(s: Scenario) -> list[Process]:
    """The server restarts right after each grant, and the holder uses its whole lease."""
    stagger(s)
    s.cluster.link(latency=LATENCY[0], clients=False)
    s.isolate(STORAGE)
    clients = start_clients(s, 1)
    for _ in range(8):
        s.wait_until(s.sends("Granted"), 1.0)
        s.wait(2 * LATENCY[0])
        s.restart(SERVER)
    return clients


@scenario
def restarts(s: Scenario) -> None:
    """The server and the storage crash, also in the middle of a handler.

    Half of the runs are aimed.
    """
    aimed = {1: fresh_leases, 3: stale_write}.get(s.cluster.seed % 4)
    set_clocks(s, DRIFT, worst=aimed is not None)
    if aimed:
        return finish(s, aimed(s))
    clients = start_clients(s, 12, until=5.0)
    for _ in range(5):
        s.wait(0.4, 0.8)
        victim = s.random.choice([SERVER, STORAGE])
        if s.random.random() < 0.5:
            s.crash_at(victim, s.random.choice(["write", "send"]), within=0.8)
            s.wait_until(lambda victim=victim: not s.cluster.up(victim), 0.81)  # type: ignore[misc]
        s.crash(victim)
        s.wait(0.0, s.random.choice([0.05, 0.5]))
        s.restart(victim)
    return finish(s, clients)


def outages(s: Scenario) -> Process:
    """Keep the holder from the storage, so that it uses its whole lease."""
    rng = s.rng("outages")
    while True:
        yield rng.uniform(0.0, 0.5)
        s.cluster.link(STORAGE, cut=True)
        yield rng.uniform(0.4, 1.2)
        s.cluster.link(STORAGE, cut=False)


@scenario
def adversary(s: Scenario) -> None:
    set_clocks(s, FAULTY if s.random.random() < 0.1 else DRIFT, worst=s.random.random() < 0.6)
    if s.random.random() < 0.3:
        s.cluster.link(latency=LATENCY[0], clients=False)
    stagger(s)
    seconds = s.random.choice([1.5, 3.0])
    clients = start_clients(s, 12, until=s.now + seconds + 0.1)
    cuts = s.spawn(outages(s)) if s.random.random() < 0.5 else []
    s.attack(MODEL, seconds)
    s.stop(cuts)
    finish(s, clients)
    s.restart(STORAGE)
    s.wait(0.01)


LOCK = (shows_holding, shows_lines, mutual_exclusion, under_the_lock, durability, progress)
FENCED = (*LOCK, tokens_are_unique, fencing)
part = partial(Part, roles=cluster_of(3), latency=LATENCY)

exercise = Exercise(
    "A fenced lock",
    ("LockServer", "Storage", "Worker"),
    (
        part(
            "exclusion",
            "One lock holder at a time, as long as clocks are good",
            2,
            exclusion,
            LOCK,
            runs=12,
        ),
        part(
            "crash",
            "A holder that crashes does not keep the lock",
            1.5,
            crashed_holder,
            LOCK,
            runs=8,
        ),
        part("fence", "A worker that wakes up late does no harm", 2, pauses, FENCED),
        part(
            "restart",
            "Tokens never decrease, whichever node restarts",
            2,
            restarts,
            FENCED,
            runs=20,
        ),
        Adversary(2.5, MODEL, adversary, FENCED, runs=900, strict_runs=30),
    ),
)
