"""Checks for the shared-memory lab.

It covers mutual exclusion (Dijkstra 1965), consensus from stronger objects (Herlihy 1991), and a
register built from messages (Attiya, Bar-Noy and Dolev 1995).
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import count
from typing import Any

from labkit import LabkitError
from labkit.authoring import (
    Activity,
    Build,
    Exercise,
    ModelCheckedPart,
    ModelSetting,
    Part,
    Scenario,
    Violation,
    WrongAnswer,
    initial_state,
    model_check,
)
from labkit.explore import Counterexample
from labkit.shared_memory import (
    CRITICAL,
    EXITING,
    REMAINDER,
    Array,
    Consensus,
    Lock,
    MemoryStep,
    Register,
    play,
)

from .rules import REPLY_DEADLINE, linearizability, progress

# --- schedules. These are copies of the locks in the given cell, so a learner cannot alter them.


class Careless(Lock):
    """Wait until the other's flag is down, then raise your own."""

    flag = Array(Register(False))

    async def acquire(self) -> None:
        while await self.flag[1 - self.me].read():
            pass
        await self.flag[self.me].write(True)

    async def release(self) -> None:
        await self.flag[self.me].write(False)


class Hyman(Lock):
    """Harris Hyman, "Comments on a Problem in Concurrent Programming Control", CACM 9(1), 1966."""

    flag = Array(Register(False))
    turn = Register(0)

    async def acquire(self) -> None:
        me = self.me
        other = 1 - self.me
        await self.flag[me].write(True)
        while await self.turn.read() != me:
            while await self.flag[other].read():
                pass
            await self.turn.write(me)

    async def release(self) -> None:
        await self.flag[self.me].write(False)


LOCKS: dict[str, type[Lock]] = {"careless": Careless, "hyman": Hyman}


def schedules(build: Build, seeds: Sequence[int]) -> str | Violation:
    """Run the learner's schedule for each lock."""
    try:
        answers = initial_state(build, "Schedules")
        for name, lock in LOCKS.items():
            schedule = answers.get(name)
            if not isinstance(schedule, list) or not schedule:
                raise WrongAnswer(
                    f"self.{name} is {schedule!r}: use a list such as [0, 1, 0], with one process "
                    "per step"
                )
            run = play(lock, 2, schedule)
            if run.violation is None:
                text = (
                    f"self.{name} does not break the lock: after its {len(schedule)} steps, "
                    f"{_describe_positions(run)}"
                )
                return Violation(text, property="Counterexample", diagnosis="no-violation")
    except (LabkitError, WrongAnswer) as error:
        return Violation(str(error), property="Valid schedule", diagnosis="invalid")
    return "both schedules bring both processes into the critical section"


def _describe_positions(run: Any) -> str:
    """Say where each process is at the end of a run."""
    positions = []
    for process, phase in enumerate(run.phases):
        if phase in (CRITICAL, REMAINDER):
            positions.append(f"p{process} is in its {phase} section")
        else:
            next_step = run.locals[process].step
            positions.append(f"p{process} is {phase}, and its next step is {next_step}")
    return ", ".join(positions)


# --- locks

Explanation = tuple[str, str, str]  # a diagnosis, what the counterexample shows, and a hint


def explain_lock(counterexample: Counterexample) -> Explanation:
    """Explain what a counterexample shows about a lock."""
    run = counterexample.run
    if counterexample.violation.property == "Mutual exclusion":
        critical_processes = [
            process for process, phase in enumerate(run.phases) if phase == CRITICAL
        ]
        return _why_both_entered(
            {process: _last_acquire(run.steps[process]) for process in critical_processes}
        )
    if counterexample.violation.property == "Deadlock freedom":
        return _why_deadlocked(run.phases)
    if counterexample.violation.property == "Starvation freedom":
        hint = "What makes a process yield to one that is waiting?"
        return "overtaken", "other processes keep overtaking it", hint
    return "", "", ""


def _why_deadlocked(phases: Sequence[str]) -> Explanation:
    if EXITING in phases:
        fact = f"p{phases.index(EXITING)} waits in release"
        return "release-waits", fact, "Does release need to wait?"
    for process, phase in enumerate(phases):
        if phase in (REMAINDER, "done"):
            fact = f"p{process} is not trying to enter, and may never try again"
            return "idle-process", fact, ""
    hint = "What decides who goes first if all try at once?"
    return "all-wait", "all processes are waiting in acquire", hint


def _last_acquire(steps: Sequence[MemoryStep]) -> list[MemoryStep]:
    """Return the steps that a process has taken since it last left its remainder section."""
    start = max(index for index, step in enumerate(steps) if step.op == REMAINDER)
    return [step for step in steps[start + 1 :] if step.op != CRITICAL]


def _why_both_entered(acquires: dict[int, list[MemoryStep]]) -> Explanation:
    """Find a common mistake in the steps by which each process entered the critical section."""
    written_registers = {
        process: [step.place for step in steps if step.op == "write"]
        for process, steps in acquires.items()
    }
    for process, registers in written_registers.items():
        if not registers:
            fact = f"p{process} entered without having written anything"
            return "no-write", fact, "How can the others know that it wants to enter?"
    for process, steps in acquires.items():
        if steps[0].op == "read":
            fact = f"p{process} read before it announced that it wants to enter"
            hint = "What can another process do between that read and the write?"
            return "reads-first", fact, hint

    written_by_all = set.intersection(*(set(registers) for registers in written_registers.values()))
    for process, registers in written_registers.items():
        if registers[0] in written_by_all:
            fact = f"p{process} first wrote a register that the other writes too"
            hint = (
                "What can another process do before this one has announced that it wants to enter?"
            )
            return "shared-register-first", fact, hint
    if written_by_all:
        fact = "both wrote the same register, and the last to write it entered too"
        hint = "Which of them wrote it last, and what made that one stop waiting?"
        return "last-writer-enters", fact, hint
    return "both-enter", "", ""


REGISTERS = ("Register",)
GROWING_NUMBERS = "the numbers in a correct lock, such as the bakery, may grow from round to round"
# The limit of the searches that must finish. With three processes, variants of the bakery, the
# filter lock, a tournament and Szymanski's lock have up to a tenth as many states.
MAX_STATES = 250_000

two = model_check(
    "TwoLock",
    Lock,
    REGISTERS,
    (
        ModelSetting(n=2, limit=20_000, may_be_incomplete=GROWING_NUMBERS),
        ModelSetting(n=2, rounds=3, limit=MAX_STATES),
    ),
    explain_lock,
)
many = model_check(
    "ManyLock",
    Lock,
    REGISTERS,
    (
        ModelSetting(n=2, limit=5_000, may_be_incomplete=GROWING_NUMBERS),
        ModelSetting(n=2, rounds=2, limit=MAX_STATES),
        ModelSetting(n=3, rounds=1, limit=MAX_STATES),
        ModelSetting(
            n=4,
            rounds=1,
            limit=4_000,
            random_walks=20,
            may_be_incomplete="four processes have millions of states in most locks",
        ),
    ),
    explain_lock,
)


# --- consensus


def explain_consensus(counterexample: Counterexample) -> Explanation:
    """Explain what a counterexample shows about a consensus protocol."""
    run = counterexample.run
    if counterexample.violation.property == "Agreement":
        if all(value == run.inputs[process] for process, value in run.results.items()):
            hint = "Only one can be first. What must the other decide?"
            return "own-value", "each decides its own proposal", hint
        hint = "Which process must keep its own value?"
        return "swapped", "each decides the other's proposal", hint
    if counterexample.violation.property == "Validity":
        hint = ""
        if None in run.results.values():
            hint = "Is the winner's proposal in a register by the time the other reads it?"
        return "not-proposed", "", hint
    if counterexample.violation.property == "Wait-freedom":
        return "waits", "", "The other process may never take another step"
    return "", "", ""


two_agree = model_check(
    "TwoAgree",
    Consensus,
    ("Register", "TestAndSet"),
    (ModelSetting(n=2, rounds=1),),
    explain_consensus,
)


# --- a register made of messages

SLOW_LATENCY = 1.0  # seconds; an operation that avoids the slow links ends long before that
REQUEST_TIMEOUT = 60.0  # so long that a client never gives up
# The write with this number stores "", which exposes code that mistakes it for a missing value.
EMPTY_WRITE = 5
JUDGED_BY_RULE = "the rules report a request that is not answered"


class Clients:
    """The clients of one run. Every write has a value of its own."""

    def __init__(self, s: Scenario):
        self.s = s
        self.write_numbers = count()

    def request(self, replica: str, *, write: bool) -> Any:
        """Begin a write or a read."""
        client = self.s.idle_client()
        if not write:
            return self.s.invoke(client, replica, "Read", timeout=REQUEST_TIMEOUT)
        number = next(self.write_numbers)
        value = "" if number == EMPTY_WRITE else f"v{number}"
        return self.s.invoke(client, replica, "Write", timeout=REQUEST_TIMEOUT, value=value)

    def wait(self, *operations: Any) -> bool:
        """Run until these operations have ended or are overdue. Return whether they have ended."""

        def all_ended() -> bool:
            return all(operation.outcome != "pending" for operation in operations)

        timeout = REPLY_DEADLINE + 0.1
        return bool(self.s.wait_until(all_ended, timeout, may_time_out=JUDGED_BY_RULE))

    def run_avoiding(self, replica: str, slow: Sequence[str], *, write: bool) -> bool:
        """Run one operation whose majority excludes the `slow` replicas. Return whether it ends."""
        for other in slow:
            self.s.cluster.link(replica, other, one_way=True, latency=SLOW_LATENCY)
        has_ended = self.wait(self.request(replica, write=write))
        self.s.cluster.link(replica, one_way=True, latency=None)
        return has_ended


# Each of the next three functions is a phase of the scenario `register`, and
# returns whether all of its operations have ended.


def _concurrent_writes(s: Scenario, clients: Clients) -> bool:
    """Begin two writes at once, at two replicas or at the same one, and then read each replica."""
    for same_replica in (False, True, False, True):
        first, second, *_ = s.others()
        writers = (first, first) if same_replica else (first, second)
        if not clients.wait(*(clients.request(replica, write=True) for replica in writers)):
            return False
        for replica in s.others():
            if not clients.wait(clients.request(replica, write=False)):
                return False
    return True


def _changing_majorities(s: Scenario, clients: Clients) -> bool:
    """Run one operation at a time, each with a random majority."""
    for _ in range(30):
        replica, *others = s.others()
        if not clients.run_avoiding(replica, slow=others[:2], write=s.random.random() < 0.5):
            return False
    return True


def _unfinished_write(s: Scenario, clients: Clients) -> bool:
    """Let a write reach one other replica long before the rest, and ask different majorities."""
    writer, near_replica, *far_replicas = s.others()
    for replica in far_replicas:
        s.cluster.link(writer, replica, one_way=True, latency=SLOW_LATENCY)
    slow_write = clients.request(writer, write=True)
    s.wait(SLOW_LATENCY + 0.06)  # until its first phase has ended, and `near` has the value

    # Mostly reads follow. Some of them see the new value at `near`, and the others avoid it.
    for replica in (s.random.choice([near_replica, *far_replicas]), *s.others(among=far_replicas)):
        is_write = s.random.random() < 0.15
        slow_replicas = [writer, s.random.choice([near_replica, near_replica, *far_replicas])]
        if not clients.run_avoiding(replica, slow_replicas, write=is_write):
            break
    s.repair()
    return clients.wait(slow_write)


def register(s: Scenario) -> None:
    """Slow links decide which majority each operation meets.

    Then clients work concurrently while two replicas crash.
    """
    clients = Clients(s)
    for phase in (_concurrent_writes, _changing_majorities, *[_unfinished_write] * 5):
        if not phase(s, clients):
            break

    # Two replicas are lost. They depend on the seed, so that five consecutive seeds cover all.
    lost = [s.nodes()[(s.cluster.seed + offset) % 5] for offset in (0, 2)]
    s.lost.update(lost)

    def client(write_share: float) -> Activity:
        for _ in range(6):
            yield s.random.uniform(0, 0.1)
            replica = s.others(*lost)[0]
            yield clients.request(replica, write=s.random.random() < write_share)

    s.cluster.link(latency=(0.005, s.random.choice([0.03, 0.2])), clients=False)
    processes = s.spawn(*(client(write_share) for write_share in (0.6, 0.6, 0.0, 0.0)))
    for replica in lost:
        s.wait(0.1, 0.5)
        s.crash(replica)
    s.repair()
    s.join(processes, timeout=6 * REPLY_DEADLINE, may_time_out=JUDGED_BY_RULE)


REPLICAS = {f"n{number}": "Replica" for number in range(1, 6)}

exercise = Exercise(
    title="A lock that no interleaving breaks",
    nodes=("Schedules", "TwoLock", "ManyLock", "TwoAgree", "Replica"),
    parts=(
        ModelCheckedPart("schedules", "Break two locks, step by step", 2, schedules),
        ModelCheckedPart("two", "A lock for two processes, using only registers", 2, two),
        ModelCheckedPart(
            "many", "A lock for any number of processes, using only registers", 2, many
        ),
        ModelCheckedPart("consensus", "Wait-free consensus for two processes", 2, two_agree),
        Part(
            "register",
            "A register built on message passing that tolerates two crashes",
            2,
            register,
            (linearizability, progress),
            roles=REPLICAS,
            runs=8,
        ),
    ),
)
