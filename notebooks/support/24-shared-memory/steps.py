"""The tasks of the unit "Locks from reads and writes": the worst schedule of a race, and a lock
from two flags.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit import LabkitError
from labkit.authoring import StepCheck
from labkit.shared_memory import MUTUAL_EXCLUSION, NO_DEADLOCK, REMAINDER, play, search

COINS = 3  # for each till
LIMIT = 20_000  # states


def worst_luck(find: Callable[[str], Any]) -> str:
    """Check that the learner's schedule loses as many updates as any schedule can."""
    till = find("Till")
    schedule = find("worst_luck")()
    is_schedule = isinstance(schedule, list | tuple) and all(
        type(me) is int and me in (0, 1) for me in schedule
    )
    assert is_schedule, (
        f"`worst_luck` returns {schedule!r}. It must return a list of the numbers 0 and 1."
    )
    for me in (0, 1):
        steps = schedule.count(me)
        assert steps == 2 * COINS, (
            f"p{me} needs exactly {2 * COINS} steps, but your schedule gives it {steps}."
        )
    left = play(till, 2, schedule, rounds=COINS).memory["x"]
    every = search(till, 2, rounds=COINS)
    assert left == min(every.outcomes("x")), (
        f"Your schedule leaves {left} of the {2 * COINS} coins. It can be worse."
    )
    return (
        f"Only {left} coins are left, and no schedule leaves fewer. The same trick works with a "
        "million coins each."
    )


def after_you(find: Callable[[str], Any]) -> str:
    """Model-check the learner's lock for mutual exclusion and deadlock freedom."""
    try:
        result = search(
            find("Yielding"), 2, properties=[MUTUAL_EXCLUSION, NO_DEADLOCK], limit=LIMIT
        )
    except LabkitError as error:
        raise AssertionError(str(error)) from None
    objects = play(find("Yielding"), 2, []).memory
    assert list(objects) == ["flag[0]", "flag[1]"], (
        "Use only the two flags, and declare no other shared object."
    )
    if (found := result.finding) is not None:
        why = ""
        if found.property == MUTUAL_EXCLUSION.name:
            why = (
                " Before it enters, a process must raise its flag and then see that the other's "
                "is down."
            )
            if not all(any(step.op == "write" for step in steps) for steps in found.run.steps):
                why = (
                    " A process entered without writing its flag. Does every `write` have its "
                    "`await`?"
                )
        elif found.property == NO_DEADLOCK.name:
            why = (
                " Exactly one of them must give way, and keep its flag down while the other's is "
                "up."
            )
            if REMAINDER in found.run.phases:
                why = " The other process does not even want the lock."
        # After a failed check, `Yielding` is the reference code until the learner's cell is run
        # again.
        how = "To see the schedule, add `search(Yielding, 2)` at the end of your cell, and run it."
        raise AssertionError(f"{found.message}.{why} {how}")
    assert result.complete, (
        f"Your lock has more than {LIMIT:,} states. Does a variable or a flag keep growing?"
    )
    return (
        f"Mutual exclusion and deadlock freedom hold in all {result.states} states, for any "
        "number of rounds."
    )


STEPS = (
    StepCheck("worst luck", ("worst_luck",), worst_luck),
    StepCheck("after you", ("Yielding",), after_you),
)
