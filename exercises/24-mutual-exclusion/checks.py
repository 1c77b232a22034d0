"""Checks for the shared-memory lab: mutual exclusion (Dijkstra 1965), consensus from stronger
objects (Herlihy 1991), and a register built from messages (Attiya, Bar-Noy and Dolev 1995).
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import count
from typing import Any

from labkit import LabkitError
from labkit.authoring import (
    Build,
    Exercise,
    ModelCheckedPart,
    ModelSetting,
    Part,
    Process,
    Scenario,
    SearchVerdict,
    WrongAnswer,
    initial_state,
    model_check,
    scenario,
)
from labkit.shared_memory import (
    CRITICAL,
    EXITING,
    REMAINDER,
    Array,
    Consensus,
    Counterexample,
    Lock,
    MemoryStep,
    Register,
    play,
)

from .rules import ANSWER, linearizability, progress

# --- schedules: the locks of the exercise's given cell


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


def schedules(build: Build, seeds: Sequence[int]) -> SearchVerdict:
    """Run the learner's schedule for each lock."""
    try:
        found = initial_state(build, "Schedules")
        for name, lock in LOCKS.items():
            if not isinstance(schedule := found.get(name), list) or not schedule:
                raise WrongAnswer(
                    f"self.{name} is {schedule!r}: use a list such as [0, 1, 0], with one process "
                    "per step"
                )
            if (run := play(lock, 2, schedule)).violation is None:
                where = ", ".join(
                    f"p{me} is in its {phase} section"
                    if phase in (CRITICAL, REMAINDER)
                    else f"p{me} is {phase}, and its next step is {run.locals[me].step}"
                    for me, phase in enumerate(run.phases)
                )
                text = (
                    f"self.{name} does not break the lock: after its {len(schedule)} steps, {where}"
                )
                return SearchVerdict(False, text, "Counterexample", diagnosis="no-violation")
    except (LabkitError, WrongAnswer) as error:
        return SearchVerdict(False, str(error), "Valid schedule", diagnosis="invalid")
    return SearchVerdict(True, "both schedules bring both processes into the critical section")


# --- locks

Explanation = tuple[str, str, str]  # a diagnosis, what the counterexample shows, and a hint


def explain_lock(finding: Counterexample) -> Explanation:
    """What a counterexample shows about a lock."""
    run = finding.run
    if finding.property == "Mutual exclusion":
        return _together(
            {
                me: _acquire(run.steps[me])
                for me, phase in enumerate(run.phases)
                if phase == CRITICAL
            }
        )
    if finding.property == "Deadlock freedom":
        if EXITING in run.phases:
            return (
                "release-waits",
                f"p{run.phases.index(EXITING)} waits in release",
                "Does release need to wait?",
            )
        if idle := [
            f"p{me}" for me, phase in enumerate(run.phases) if phase in (REMAINDER, "done")
        ]:
            hint = (
                "Does acquire wait for a process that is not trying? Does release undo all that "
                "acquire wrote?"
            )
            return (
                "idle-process",
                f"{idle[0]} is not trying to enter, and may never try again",
                hint,
            )
        return (
            "all-wait",
            "all processes are waiting in acquire",
            "What decides who goes first if all try at once?",
        )
    if finding.property == "Starvation freedom":
        return (
            "overtaken",
            "other processes keep overtaking it",
            "What makes a process yield to one that is waiting?",
        )
    return "", "", ""


def _acquire(steps: Sequence[MemoryStep]) -> list[MemoryStep]:
    """The steps of a process's last acquire."""
    last = max(number for number, step in enumerate(steps) if step.op == REMAINDER)
    return [step for step in steps[last + 1 :] if step.op != CRITICAL]


def _together(acquires: dict[int, list[MemoryStep]]) -> Explanation:
    """What the processes in the critical section did to enter it."""
    writes = {me: [step for step in steps if step.op == "write"] for me, steps in acquires.items()}
    shared = set.intersection(*({step.place for step in steps} for steps in writes.values()))
    for me in (me for me in acquires if not writes[me]):
        return (
            "no-write",
            f"p{me} entered without having written anything",
            "How can the others know that it wants to enter?",
        )
    for me in (me for me, steps in acquires.items() if steps[0].op == "read"):
        hint = "What can another process do between that read and the write?"
        return "reads-first", f"p{me} read before it announced that it wants to enter", hint
    for me in (me for me, steps in writes.items() if steps[0].place in shared):
        hint = "What can another process do before this one has announced that it wants to enter?"
        return (
            "shared-register-first",
            f"p{me} first wrote a register that the other writes too",
            hint,
        )
    if shared:
        hint = "Which of them wrote it last, and what made that one stop waiting?"
        return (
            "last-writer-enters",
            "both wrote the same register, and the last to write it entered too",
            hint,
        )
    return (
        "both-enter",
        "",
        "What had each process read when it entered, and what was written after that?",
    )


REGISTERS = ("Register",)
two = model_check("TwoLock", Lock, REGISTERS, (ModelSetting(2),), explain_lock)
many = model_check(
    "ManyLock",
    Lock,
    REGISTERS,
    (
        ModelSetting(2, None, 5_000),
        ModelSetting(2, 2, 40_000, 10),
        ModelSetting(3, 1, 60_000, 10),
        ModelSetting(4, 1, 4_000, 20),
    ),
    explain_lock,
)


# --- consensus


def explain_consensus(finding: Counterexample) -> Explanation:
    """What a counterexample shows about a consensus protocol."""
    run = finding.run
    if finding.property == "Agreement":
        if all(value == run.inputs[me] for me, value in run.results.items()):
            return (
                "own-value",
                "each decides its own proposal",
                "Only one can be first. What must the other decide?",
            )
        return (
            "swapped",
            "each decides the other's proposal",
            "Which process must keep its own value?",
        )
    if finding.property == "Validity":
        return (
            "not-proposed",
            "",
            "Is the winner's proposal in a register by the time the other reads it?",
        )
    if finding.property == "Wait-freedom":
        return (
            "waits",
            "",
            "The other process may never take another step. Can it write its value before it "
            "competes?",
        )
    return "", "", ""


two_agree = model_check(
    "TwoAgree", Consensus, ("Register", "TestAndSet"), (ModelSetting(2, 1),), explain_consensus
)


# --- a register made of messages


SLOW = 1.0  # seconds that a message takes on a slow link


class Clients:
    """The clients of one run. Every write has a value of its own, and one of them is ""."""

    def __init__(self, s: Scenario):
        self.s = s
        self.numbers = count()

    def ask(self, replica: str, write: bool) -> Any:
        """Begin a write or a read."""
        value = (
            {"value": "" if (number := next(self.numbers)) == 5 else f"v{number}"} if write else {}
        )
        return self.s.invoke(
            self.s.idle_client(), replica, "Write" if write else "Read", timeout=60.0, **value
        )

    def wait(self, *operations: Any) -> bool:
        """Run until these operations have ended, or should have. Returns whether they have."""
        return bool(
            self.s.wait_until(
                lambda: all(one.outcome != "pending" for one in operations), ANSWER + 0.1
            )
        )

    def through(self, replica: str, write: bool, slow: Sequence[str]) -> bool:
        """Make one operation while the replica's messages to `slow` are late, which decides its
        majority.
        """
        for other in slow:
            self.s.cluster.link(replica, other, one_way=True, latency=SLOW)
        done = self.wait(self.ask(replica, write))
        self.s.cluster.link(replica, one_way=True, latency=None)
        return done


def _ties(s: Scenario, clients: Clients) -> bool:
    """Two writes begin at once, at two replicas or at one; then each replica is read."""
    return all(
        clients.wait(*(clients.ask(id, True) for id in s.others()[:size] * (2 // size)))
        and all(clients.wait(clients.ask(id, False)) for id in s.others())
        for size in (2, 1, 2, 1)
    )


def _majorities(s: Scenario, clients: Clients) -> bool:
    """One operation at a time, each with a majority of its own."""
    rounds = (s.others() for _ in range(30))
    return all(clients.through(id, s.random.random() < 0.5, rest[:2]) for id, *rest in rounds)


def _unfinished_write(s: Scenario, clients: Clients) -> bool:
    """A write reaches one other replica long before the rest, while different majorities are asked."""
    writer, near, *rest = s.others()
    for other in rest:
        s.cluster.link(writer, other, one_way=True, latency=SLOW)
    write = clients.ask(writer, True)
    s.wait(SLOW + 0.06)
    for id in (s.random.choice([near, *rest]), *s.others(among=rest)):
        if not clients.through(
            id, s.random.random() < 0.15, [writer, s.random.choice([near, near, *rest])]
        ):
            break
    s.repair()
    return clients.wait(write)


@scenario
def register(s: Scenario) -> None:
    """Slow links decide which majority each operation meets.

    Then clients work at once while two replicas crash.
    """
    clients = Clients(s)
    all(phase(s, clients) for phase in (_ties, _majorities, *[_unfinished_write] * 5))
    # each seed has other ones
    s.lost.update(lost := [s.nodes()[(s.cluster.seed + place) % 5] for place in (0, 2)])

    def client(writes: float) -> Process:
        for _ in range(6):
            yield s.random.uniform(0, 0.1)
            yield clients.ask(s.others(*lost)[0], s.random.random() < writes)

    s.cluster.link(latency=(0.005, s.random.choice([0.03, 0.2])), clients=False)
    processes = s.spawn(*map(client, (0.6, 0.6, 0.0, 0.0)))
    for replica in lost:
        s.wait(0.1, 0.5)
        s.crash(replica)
    s.repair()
    s.join(processes, 6 * ANSWER)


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
