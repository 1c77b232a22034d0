"""Checks for the lab on a lock with leases and fencing tokens.

For leases see Gray and Cheriton 1989, sections 2 and 5. For fencing tokens see Kleppmann 2016, and
the sequencers of Burrows 2006, section 2.4.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial

from labkit import Operation
from labkit.authoring import (
    REPEATED_ATTACKS,
    Activity,
    Adversary,
    Assumptions,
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
    Scenario,
    SystemModel,
    Until,
    attack_models,
)
from labkit.protocols.lease_lock.invariants import tokens_are_unique

from .given import DRIFT, SERVER, STORAGE
from .rules import (
    PROGRESS_DEADLINE,
    durability,
    fencing,
    mutual_exclusion,
    progress,
    shows_holding,
    shows_lines,
    under_the_lock,
)

MIN_LATENCY = 0.001
MAX_LATENCY = 0.025
LATENCY = (MIN_LATENCY, MAX_LATENCY)
MAX_JOB_SECONDS = 0.25  # a job and its messages fit into one lease
FAULTY_DRIFT = 0.3  # far more than the DRIFT that a design has to allow for
FOREVER = 1000.0  # a timeout that no run reaches
# The bounds of an outage, in seconds, that outlasts a worker that gives up, lets a backoff without
# a cap outgrow the deadline, and lets a node forget a token that it keeps only for a while.
LONG_OUTAGE = (20.0, 35.0)
CALM = 1.0  # seconds between two attacks, in which a lease expires and a few jobs finish


@dataclass(frozen=True, kw_only=True)
class Clocks(ClockSkew):
    """Varies the rates of good clocks.

    The offsets, and faulty clocks, are set by `set_clocks` before the boot.
    """

    def describe(self) -> str:
        return (
            "Clocks may be offset from each other, but never jump. A good clock runs up to "
            f"{self.drift:.0%} fast or slow, and a faulty one up to {FAULTY_DRIFT:.0%}."
        )


def cluster_of(workers: int) -> dict[str, str]:
    worker_roles = {f"n{3 + number}": "Worker" for number in range(workers)}
    return {SERVER: "LockServer", STORAGE: "Storage"} | worker_roles


def holder(s: Scenario) -> str | None:
    """Return a worker that believes that it holds the lock, if there is one."""
    for worker in s.nodes("Worker"):
        if s.state(worker)["holding"] is True:
            return worker
    return None


MODEL = SystemModel(
    clusters=(cluster_of(2), cluster_of(3)),
    faults=(
        Crashes(
            of=("LockServer", "Storage"),
            downtime=(0.0, 0.5),
            statement=(
                "Any node may crash, even in the middle of a handler, and restart with its disk "
                "intact. Any number of them may be down at once."
            ),
        ),
        Crashes(of=("Worker",), statement=""),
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
    assumptions=Assumptions(
        workload=(
            f"A job takes up to {MAX_JOB_SECONDS:g} s, and may take no time at all. A worker gets "
            "its next job once it has replied to the previous one or has restarted. No two jobs "
            "have the same text."
        ),
        requirements=(
            "The ledger must be safe whatever happens. Mutual exclusion is required only of "
            "workers that have not just been paused, and only if their clocks and the server's are "
            "good."
        ),
        adversary=(REPEATED_ATTACKS,),
    ),
)


def client(s: Scenario, worker: str, jobs: int, until: float = FOREVER) -> Activity:
    """Give a worker one job after another, but none after the time `until`."""

    def has_ended(job: Operation, requested_at: float) -> bool:
        return job.outcome == "ok" or s.last_crash(worker) >= requested_at

    rng = s.rng(worker)
    for number in range(jobs):
        yield rng.uniform(0, 0.05)
        yield Until(lambda: s.cluster.up(worker) or s.now > until, FOREVER)
        if s.now > until:
            return

        # The edge cases are one empty text, and the shortest and the longest duration.
        text = "" if worker == "n3" and number == 1 else f"{worker}.{number}"
        ordinary_durations = [rng.uniform(0.02, MAX_JOB_SECONDS) for _ in range(4)]
        seconds = round(rng.choice([0.0, MAX_JOB_SECONDS, *ordinary_durations]), 3)
        job = s.invoke(s.idle_client(), worker, "Job", text=text, seconds=seconds, timeout=FOREVER)
        requested_at = s.now
        yield Until(partial(has_ended, job, requested_at), FOREVER)
        if job.outcome != "ok" and s.now <= requested_at + MAX_LATENCY:
            return  # the job may still reach the restarted worker


def start_clients(s: Scenario, jobs: int, until: float = FOREVER) -> list[Activity]:
    return s.spawn(*(client(s, worker, jobs, until) for worker in s.nodes("Worker")))


def finish(s: Scenario, clients: list[Activity]) -> None:
    """End the faults, and run until all jobs are done or none finishes any more."""

    def jobs_done() -> int:
        return sum(operation.outcome == "ok" for operation in s.cluster.history)

    s.repair()
    while True:
        done_before = jobs_done()
        # The stable period begins only when the last delayed message has arrived, up to 1 s later.
        all_done = s.join(
            clients,
            timeout=PROGRESS_DEADLINE + 1.1,
            may_time_out="only one job must finish in that time; `progress` judges that",
        )
        if all_done or jobs_done() == done_before:
            break
    s.wait(0.05)


def set_clocks(s: Scenario, drift: float, worst: bool = False) -> None:
    """Give every clock its own offset and an extreme rate.

    In the `worst` case the server's clock is fast and all others are slow, so that a lease ends
    early at the server and late at its holder.
    """
    for node in s.nodes():
        is_fast = node == SERVER if worst else s.random.random() < 0.5
        offset = round(s.random.uniform(-5, 5), 3)
        s.cluster.clock(node, offset=offset, rate=1 + drift if is_fast else 1 - drift)


def stagger(s: Scenario) -> None:
    """Boot the workers at different times, so that their periodic timers are out of phase."""
    for worker in s.nodes("Worker"):
        s.wait(0.0, 0.05)
        s.restart(worker)


def choose_victim(s: Scenario) -> str:
    """Wait briefly for a worker to hold the lock, and return it; otherwise return any worker."""
    worker = s.wait_until(partial(holder, s), 0.5, may_time_out="all jobs may be done")
    return worker or s.random.choice(s.nodes("Worker"))


def late_duplicates(s: Scenario, kind: str) -> Activity:
    """Deliver a late copy of each message of one class."""
    rng = s.rng(kind)
    while True:
        message = yield Until(s.sends(kind), FOREVER)
        yield MIN_LATENCY / 2  # by then the message is in flight, unless it was lost
        if message:
            s.duplicate(message, rng.uniform(0.05, 0.6))  # some arrive after the lease has expired


def wait_for_send(s: Scenario, kind: str, timeout: float, sender: str | None = None) -> None:
    """Run until a message of this class is sent, to aim a fault at it."""
    s.wait_until(
        s.sends(kind, lambda message: sender in (None, message.sender)),
        timeout,
        may_time_out="while faults go on, no step has a deadline",
    )


def exclusion(s: Scenario) -> None:
    """Messages are lost, duplicated and late.

    The storage is often unreachable, so that leases expire.
    """
    set_clocks(s, DRIFT, worst=True)
    stagger(s)
    clients = start_clients(s, jobs=12, until=13.0)
    duplicates = s.spawn(late_duplicates(s, s.draw(duplicated=("Granted", "Release"))))
    s.wait(2.5)
    s.stop(duplicates)

    s.cluster.link(loss=0.1, duplicate=0.5, clients=False)
    for latency in [(0.001, 0.003), (0.01, 0.05), (0.01, 0.3)] * 2:
        s.wait(0.3, 0.6)
        s.cluster.link(latency=latency, clients=False)
        s.isolate(STORAGE)
        s.wait(1.2)  # three leases
        s.cluster.heal()
    finish(s, clients)


def stale_grant(s: Scenario) -> list[Activity]:
    """Hold back a grant until its worker has restarted and asked again.

    By then, another worker holds the lock.
    """
    s.cluster.link(SERVER, "n3", one_way=True, clog=True)
    s.isolate(STORAGE)
    clients = s.spawn(client(s, "n3", jobs=2))
    wait_for_send(s, "Granted", 1.0)
    s.wait(0.03)
    s.crash("n3")
    clients += s.spawn(client(s, "n4", jobs=1))
    s.wait_until(partial(holder, s), 2.0, may_time_out="while faults go on, no step has a deadline")
    s.restart("n3")
    wait_for_send(s, "Acquire", 0.2, sender="n3")
    return clients


def crashed_holder(s: Scenario) -> None:
    """Four holders crash, and the last one never restarts.

    One run in four delivers a stale grant instead.
    """
    set_clocks(s, DRIFT)
    if s.draw(has_stale_grant=(False, False, False, True)):
        finish(s, stale_grant(s))
        return

    clients = start_clients(s, jobs=12, until=6.0)
    for is_last in (False, False, False, True):
        s.wait(0.2, 0.5)
        victim = choose_victim(s)
        s.crash(victim)
        if is_last:
            s.lost.add(victim)
        else:
            s.wait(0.3, 0.8)
            s.restart(victim)
    finish(s, clients)


def pauses(s: Scenario) -> None:
    """The holder is paused for longer than its lease. Writes may be slow, and clocks faulty."""
    set_clocks(s, s.random.choice([0.0, FAULTY_DRIFT]))
    clients = start_clients(s, jobs=8)
    s.cluster.link("n3", STORAGE, one_way=True, latency=s.random.choice([LATENCY, (0.1, 1.0)]))
    for _ in range(4):
        s.wait(0.2, 0.5)
        victim = choose_victim(s)
        s.cluster.pause(victim)
        s.wait(0.7, 1.2)  # long enough for another worker to get the lock and write
        s.cluster.resume(victim)
    finish(s, clients)


def stale_write(s: Scenario, is_long: bool = False) -> list[Activity]:
    """Hold back a Write while another worker writes, for a while or for long.

    Either the storage restarts before it arrives, or the ledger has long been idle.
    """
    s.cluster.link("n3", STORAGE, one_way=True, clog=True)
    clients = s.spawn(client(s, "n3", jobs=2))
    wait_for_send(s, "Write", 2.0)
    s.cluster.link("n3", SERVER, cut=True)
    clients += s.spawn(client(s, "n4", jobs=2))
    s.wait(2.5)
    if is_long:
        s.wait(*LONG_OUTAGE)
    else:
        s.restart(STORAGE)
    return clients


def fresh_leases(s: Scenario) -> list[Activity]:
    """Restart the server right after each grant, while the holder uses its whole lease."""
    stagger(s)
    s.cluster.link(latency=MIN_LATENCY, clients=False)
    s.isolate(STORAGE)
    clients = start_clients(s, jobs=1)
    for _ in range(8):
        wait_for_send(s, "Granted", 1.0)
        s.wait(2 * MIN_LATENCY)
        s.restart(SERVER)
    return clients


def long_outage(s: Scenario) -> list[Activity]:
    """Keep the server or the storage down for a long time, while every worker has a job."""
    clients = start_clients(s, jobs=4)
    s.wait(0.2, 0.5)
    s.crash(s.draw(victim=(STORAGE, SERVER, SERVER)))
    s.wait(*LONG_OUTAGE)
    return clients


def wait_for_crash(s: Scenario, node: str, timeout: float) -> None:
    s.wait_until(
        lambda: not s.cluster.up(node), timeout, may_time_out="it may have nothing to write or send"
    )


def restarts(s: Scenario) -> None:
    """The server and the storage crash, also in the middle of a handler.

    Most runs script a case that random crashes rarely produce.
    """
    scripts = [
        *(None, fresh_leases, long_outage, stale_write),
        *(None, fresh_leases, None, partial(stale_write, is_long=True)),
    ]
    script = s.draw(script=scripts)
    set_clocks(s, DRIFT, worst=script is not None)
    if script:
        finish(s, script(s))
        return

    clients = start_clients(s, jobs=12, until=5.0)
    for _ in range(5):
        s.wait(0.4, 0.8)
        victim = s.random.choice([SERVER, STORAGE])
        if s.random.random() < 0.5:
            s.crash_at(victim, s.random.choice(["write", "send"]), within=0.8)
            wait_for_crash(s, victim, timeout=0.81)
        s.crash(victim)
        s.wait(0.0, s.random.choice([0.05, 0.5]))  # much less than a lease, or about one
        s.restart(victim)
    finish(s, clients)


def storage_outages(s: Scenario) -> Activity:
    """Cut off the storage again and again, so that a holder uses its whole lease."""
    rng = s.rng("outages")
    while True:
        yield rng.uniform(0.0, 0.5)
        s.cluster.link(STORAGE, cut=True)
        yield rng.uniform(0.4, 1.2)
        s.cluster.link(STORAGE, cut=False)


def adversary(s: Scenario) -> None:
    # Faulty clocks are rare, because they exempt a run from the rule on mutual exclusion.
    drift = FAULTY_DRIFT if s.random.random() < 0.1 else DRIFT
    set_clocks(s, drift, worst=s.random.random() < 0.6)
    if s.random.random() < 0.3:  # slow messages would hide a small overlap of two leases
        s.cluster.link(latency=MIN_LATENCY, clients=False)
    stagger(s)

    seconds = s.random.choice([1.5, 3.0])
    models = attack_models(s, MODEL)
    duration = seconds * len(models) + CALM * (len(models) - 1)
    clients = start_clients(s, jobs=12 * len(models), until=s.now + duration + 0.1)
    for number, model in enumerate(models):
        if number > 0:
            s.wait(CALM)
        outages = s.spawn(storage_outages(s)) if s.random.random() < 0.5 else []
        s.attack(model, seconds)
        s.stop(outages)
    finish(s, clients)
    s.restart(STORAGE)  # exposes lines that are not on the disk
    s.wait(0.01)


LOCK_RULES = (shows_holding, shows_lines, mutual_exclusion, under_the_lock, durability, progress)
FENCING_RULES = (*LOCK_RULES, tokens_are_unique, fencing)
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
            LOCK_RULES,
            runs=12,
        ),
        part(
            "crash",
            "A holder that crashes does not keep the lock",
            1.5,
            crashed_holder,
            LOCK_RULES,
            runs=8,
        ),
        part("fence", "A worker that wakes up late does no harm", 2, pauses, FENCING_RULES, runs=8),
        part(
            "restart",
            "Tokens never decrease, whichever node restarts",
            2,
            restarts,
            FENCING_RULES,
            runs=20,
        ),
        Adversary(2.5, MODEL, adversary, FENCING_RULES, runs=574, strict_runs=21),
    ),
    protocol="lease_lock",
)
