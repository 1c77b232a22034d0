"""Checks for the tasks of the unit "Mutual exclusion in shared memory".

The tasks: the worst schedule of a race, and a lock from two flags.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from labkit import LabkitError
from labkit.authoring import Repair, StepCheck
from labkit.explore import Counterexample
from labkit.shared_memory import (
    MUTUAL_EXCLUSION,
    NO_DEADLOCK,
    REMAINDER,
    Lock,
    Register,
    play,
    search,
)

from .challenges import describe_door

COINS = 3  # for each till
MAX_STATES = 20_000


def check_worst_schedule(find: Callable[[str], Any]) -> str:
    """Check that the learner's schedule loses as many updates as any schedule can."""
    till = find("Till")
    schedule = find("worst_luck")()
    is_schedule = isinstance(schedule, list | tuple) and all(
        type(process) is int and process in (0, 1) for process in schedule
    )
    assert is_schedule, (
        f"`worst_luck` returns {schedule!r}. It must return a list of the numbers 0 and 1."
    )
    for process in (0, 1):
        steps = schedule.count(process)
        assert steps == 2 * COINS, (
            f"p{process} needs exactly {2 * COINS} steps, but your schedule gives it {steps}."
        )
    coins_left = play(till, 2, schedule, rounds=COINS).memory["x"]
    fewest_coins = min(search(till, 2, rounds=COINS).outcomes("x"))
    assert coins_left == fewest_coins, (
        f"Your schedule leaves {coins_left} of the {2 * COINS} coins. It can be worse."
    )
    return (
        f"Only {coins_left} coins are left, and no schedule leaves fewer. "
        "The same trick works with a "
        "million coins each."
    )


def _hint(counterexample: Counterexample) -> str:
    """Name the likely cause of a violation of mutual exclusion or of deadlock freedom."""
    if counterexample.violation.property == MUTUAL_EXCLUSION.name:
        for steps in counterexample.run.steps:
            if not any(step.op == "write" for step in steps):
                return (
                    "A process entered without writing its flag. Does every `write` have its "
                    "`await`?"
                )
        return (
            "Before it enters, a process must raise its flag and then see that the other's is down."
        )
    if counterexample.violation.property == NO_DEADLOCK.name:
        if REMAINDER in counterexample.run.phases:
            return "The other process does not even want the lock."
        return "Exactly one of them must give way, and keep its flag down while the other's is up."
    return ""


def check_lock(find: Callable[[str], Any]) -> str:
    """Model-check the learner's lock for mutual exclusion and deadlock freedom."""
    lock = find("Yielding")
    assert getattr(lock, "run", None) is Lock.run, (
        "`Yielding` must be a lock that keeps the given `run`, which calls `acquire` and `release` "
        "again and again."
    )
    try:
        result = search(
            lock,
            2,
            rounds=None,
            properties=[MUTUAL_EXCLUSION, NO_DEADLOCK],
            limit=MAX_STATES,
        )
    except LabkitError as error:
        raise AssertionError(str(error)) from None
    objects = play(lock, 2, []).memory
    assert list(objects) == ["flag[0]", "flag[1]"], (
        "Use only the two flags, and declare no other shared object."
    )
    assert isinstance(lock.flag.of, Register), (
        "Each flag must be a `Register`, and no other kind of object."
    )
    if (counterexample := result.counterexample) is not None:
        violation = replace(counterexample.violation, hint=_hint(counterexample))
        raise AssertionError(replace(counterexample, violation=violation))
    assert result.complete, (
        f"Your lock has more than {MAX_STATES:,} states, so the search cannot tell whether it is "
        f"correct: {result.growth or 'it has too many variables'}."
    )
    return (
        f"Mutual exclusion and deadlock freedom hold in all {result.states} states, for any "
        "number of rounds."
    )


STEPS = (
    StepCheck("worst luck", ("worst_luck",), check_worst_schedule),
    StepCheck(
        "after you",
        ("Yielding",),
        check_lock,
        repairs=Repair("past the sign", replaces={"Sign": "Yielding"}, outcome=describe_door),
    ),
)
