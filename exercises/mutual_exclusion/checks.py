"""Checks for the shared-memory lab.

It covers mutual exclusion (Dijkstra 1965) and consensus from stronger objects (Herlihy 1991).
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from labkit import LabkitError
from labkit.authoring import (
    Build,
    Exercise,
    ModelCheckedPart,
    ModelSetting,
    Violation,
    WrongAnswer,
    count_of,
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
                    f"self.{name} does not break the lock: after its "
                    f"{count_of(len(schedule), 'step')}, {_describe_positions(run)}"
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
    """Find a tempting mistake in the steps by which each process entered the critical section."""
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
        # Only processes that enter again and again can starve a third. The filter lock, a
        # tournament and Szymanski's lock stay below this limit, so the search proves them.
        ModelSetting(n=3, limit=20_000, may_be_incomplete=GROWING_NUMBERS),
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


exercise = Exercise(
    title="A lock that no interleaving breaks",
    nodes=("Schedules", "TwoLock", "ManyLock", "TwoAgree"),
    parts=(
        ModelCheckedPart("schedules", "Break two locks, step by step", 2, schedules),
        ModelCheckedPart("two", "A lock for two processes, using only registers", 3, two),
        ModelCheckedPart(
            "many", "A lock for any number of processes, using only registers", 3, many
        ),
        ModelCheckedPart("consensus", "Wait-free consensus for two processes", 2, two_agree),
    ),
)
