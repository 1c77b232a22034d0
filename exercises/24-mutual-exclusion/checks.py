"""Checks for the shared-memory lab: mutual exclusion (Dijkstra 1965), consensus from stronger objects (Herlihy 1991),
and a register built from messages (Attiya, Bar-Noy and Dolev 1995)."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence

from labkit import Cluster, LabkitError, Message
from labkit.authoring import (
    Exercise,
    ModelCheckedPart,
    ModelSetting,
    Part,
    Program,
    SearchVerdict,
    WrongAnswer,
    drive,
    initial_state,
    model_check,
    request,
)
from labkit.check import no_errors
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

from .rules import atomic_register, register_answers

Build = Callable[..., Cluster]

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
        me, other = self.me, 1 - self.me
        await self.flag[me].write(True)
        while await self.turn.read() != me:
            while await self.flag[other].read():
                pass
            await self.turn.write(me)

    async def release(self) -> None:
        await self.flag[self.me].write(False)


LOCKS: dict[str, type[Lock]] = {"careless": Careless, "hyman": Hyman}


def schedules(build: Build, seeds: Sequence[int]) -> SearchVerdict:
    """The student's class shows a schedule for each lock; each is carried out here."""
    try:
        found = initial_state(build, "Schedules")
    except WrongAnswer as error:
        return SearchVerdict(False, str(error))
    for name, lock in LOCKS.items():
        schedule = found.get(name)
        if not isinstance(schedule, list):
            return SearchVerdict(
                False, f"self.{name} is {schedule!r}: give a list such as [0, 1, 0], a process for each step"
            )
        if not schedule:
            return SearchVerdict(False, f"self.{name} is empty: who takes the first step?")
        try:
            run = play(lock, 2, schedule)
        except LabkitError as error:
            return SearchVerdict(False, f"self.{name}: {error}")
        if run.violation is None:
            where = ", ".join(
                f"p{me} is in its {phase} section"
                if phase in (CRITICAL, REMAINDER)
                else f"p{me} is {phase}, its next step is {run.locals[me].step}"
                for me, phase in enumerate(run.phases)
            )
            return SearchVerdict(False, f"self.{name} does not break the lock: after its {len(schedule)} steps {where}")
    return SearchVerdict(True, "both schedules bring both processes into the critical section")


# --- locks: what is to be learnt from a schedule that breaks one


def explain_lock(finding: Counterexample) -> tuple[str, str]:
    """The misconception that a finding shows, and the cure."""
    run = finding.run
    if finding.property == "Mutual exclusion":
        inside = [me for me, phase in enumerate(run.phases) if phase == CRITICAL]
        return _together({me: _acquire(run.steps[me]) for me in inside})
    if finding.property == "Deadlock freedom":
        waiting = [me for me, phase in enumerate(run.phases) if phase not in (REMAINDER, "done")]
        resting = [me for me in range(run.n) if me not in waiting]
        stuck = [me for me in waiting if run.phases[me] == EXITING]
        if stuck:
            return f"p{stuck[0]} is done, and waits to get out", "Release must not wait for anybody"
        if resting:
            rest = " and ".join(f"p{me}" for me in resting)
            return (
                f"{rest} does not want to enter now, and may never again, yet the lock waits for {rest}",
                "Let nobody wait for one who does not try. And does release take back all that acquire said?",
            )
        return (
            "each sees that the other wants to enter, and waits for it",
            "Something must say who goes first if all try at once",
        )
    if finding.property == "Starvation freedom":
        return "others pass it again and again", "Who has just been in must let one go first who was waiting"
    return "", ""


def _acquire(steps: Sequence[MemoryStep]) -> list[MemoryStep]:
    """What a process did to get in: its steps since it began to try, up to the critical section."""
    last = max(number for number, step in enumerate(steps) if step.op == REMAINDER)
    return [step for step in steps[last + 1 :] if step.op != CRITICAL]


def _together(ways: dict[int, list[MemoryStep]]) -> tuple[str, str]:
    """Why several are in, the first of the usual reasons; and the cure."""
    for me, steps in ways.items():
        if not any(step.op == "write" for step in steps):
            return (
                f"p{me} went in without having written anything, so nobody can know that it is there",
                "Before you go in, write that you want to",
            )
    shared = {step.place for step in next(iter(ways.values())) if step.op == "write"}
    for steps in ways.values():
        shared &= {step.place for step in steps if step.op == "write"}
    for me, steps in ways.items():
        if steps[0].op == "read":
            return (
                f"p{me} looked before it had written that it wants to enter. Between a look and a "
                "write another may look too, and see nothing",
                "Say first that you want to enter, then look",
            )
    for me, steps in ways.items():
        for step in steps:
            if step.op == "write" and step.place in shared and step.args == (me,):
                return (
                    f"p{me} wrote its own number where both write: so the one who comes last goes first, though the "
                    "other may be in already",
                    "Whoever comes last must be the one to wait",
                )
    for me, steps in ways.items():
        if steps[0].op == "write" and steps[0].place in shared:
            return (
                f"p{me} gave way before it said that it wants to enter: another came in between, saw nobody, and its "
                "own giving way undid the first",
                "Say that you want to enter, and then give way",
            )
    return (
        "",
        "Follow the steps from the top: what had each of them read when it went in, and what was written after that?",
    )


REGISTERS = ("Register",)
two = model_check("TwoLock", Lock, REGISTERS, (ModelSetting(2),), explain_lock)
many = model_check(
    "ManyLock", Lock, REGISTERS,
    (ModelSetting(2, None, 5_000), ModelSetting(2, 2, 40_000, 10), ModelSetting(3, 1, 60_000, 10),
     ModelSetting(4, 1, 4_000, 20)),
    explain_lock,
)  # fmt: skip


# --- consensus


def explain_consensus(finding: Counterexample) -> tuple[str, str]:
    """The misconception that a finding shows, and the cure."""
    results = finding.run.results
    if finding.property == "Agreement":
        if all(value == finding.run.inputs[me] for me, value in results.items()):
            return (
                "each decides what it proposed itself, whether or not it came first",
                "Only one can be first: who is not must take the other's value",
            )
        return "each takes the other's value", "Exactly one must keep its own: who found the bit clear"
    if finding.property == "Validity":
        return (
            "it looked for the winner's proposal before that was written down",
            "Write what you propose, then compete",
        )
    if finding.property == "Wait-freedom":
        return (
            "it waits for the other, which may never take another step",
            "Do not wait for the other: what you need from it must be there before it competes",
        )
    return "", ""


two_agree = model_check("TwoAgree", Consensus, ("Register", "TestAndSet"), (ModelSetting(2, 1),), explain_consensus)


# --- a register made of messages


def _user(cluster: Cluster, name: str, at: Sequence[str], writes: float) -> Program:
    """A client that writes (so often) or reads, at any of these replicas."""
    rng, number = random.Random(f"{cluster.seed}/{name}"), 0
    while True:
        yield rng.uniform(0, 0.1)
        number += 1
        if rng.random() < writes:
            yield rng.choice(at), request(cluster, "Write", value=f"{name}.{number}"), 60.0
        else:
            yield rng.choice(at), request(cluster, "Read"), 60.0


def tie(cluster: Cluster) -> None:
    """Again and again, two clients write at the same moment, at two replicas or at one. Then a third client reads at
    one replica after the other."""
    rng = random.Random(f"tie/{cluster.seed}")

    def ask(**wishes: tuple[str, Message]) -> bool:
        asked = [cluster.client(name).invoke(*wish, timeout=60.0) for name, wish in wishes.items()]
        cluster.advance(cluster.now + 3.5, lambda: all(one.outcome != "pending" for one in asked))
        return all(one.outcome == "ok" for one in asked)

    for number in range(1, 9):
        one, other = rng.sample(cluster.ids, 2)
        writers = ("c1", one), ("c2", other if number % 2 else one)
        writes = {name: (at, request(cluster, "Write", value=f"{name}.{number}")) for name, at in writers}
        if not (ask(**writes) and all(ask(c3=(at, request(cluster, "Read"))) for at in cluster.ids)):
            return


def storm(cluster: Cluster) -> None:
    """Clients and a slow network, or one in which one replica's messages to all but one are slow; two replicas of
    five crash meanwhile. Every fourth run is a `tie` instead."""
    if cluster.seed % 4 == 2:
        return tie(cluster)
    rng = random.Random(f"storm/{cluster.seed}")
    lost = [cluster.ids[place % len(cluster.ids)] for place in (cluster.seed, cluster.seed + 2)]  # each in turn
    lasting = [id for id in cluster.ids if id not in lost]
    crashes = sorted((rng.uniform(0.5, 2.0), id) for id in lost)
    at = dict.fromkeys(("c1", "c2", "c3", "c4", "c5", "c6"), lasting)
    if cluster.seed % 2:
        writer, quick, last = lasting
        at |= {"c1": [writer], "c3": [quick], "c4": [last], "c5": [quick, last]}
        crashes = [(time + 1.5, id) for time, id in crashes]
        cluster.link(latency=(0.005, 0.02))
        cluster.link(quick, last, latency=0.06)
        for other in (last, *lost):
            cluster.link(writer, other, one_way=True, latency=0.3)
    else:
        cluster.link(latency=(0.005, rng.choice([0.03, 0.3])))
    writes = {"c1": 0.8} if cluster.seed % 2 else {"c1": 0.4, "c2": 0.4}

    def inject() -> None:
        while crashes and crashes[0][0] <= cluster.now:
            cluster.crash(crashes.pop(0)[1])

    drive(cluster, {name: _user(cluster, name, at[name], writes.get(name, 0.0)) for name in at}, 4.0, inject)
    cluster.advance(cluster.now + 3.5)


REPLICAS = {f"n{number}": "Replica" for number in range(1, 6)}

exercise = Exercise(
    title="A lock that no interleaving breaks",
    nodes=("Schedules", "TwoLock", "ManyLock", "TwoAgree", "Replica"),
    parts=(
        ModelCheckedPart("schedules", "Break two locks, step by step", 2, schedules),
        ModelCheckedPart("two", "A lock for two, made of registers alone", 2, two),
        ModelCheckedPart("many", "A lock for any number, made of registers alone", 2, many),
        ModelCheckedPart("consensus", "Two processes agree, and neither of them waits", 2, two_agree),
        Part("register", "A register made of messages, which survives two crashes", 2, storm,
             (no_errors, atomic_register), (register_answers,), roles=REPLICAS, runs=12),
    ),
)  # fmt: skip
