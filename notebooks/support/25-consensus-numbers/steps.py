"""The tasks of the unit "Consensus numbers": consensus from fetch-and-add, and a wait-free log from
consensus.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit import LabkitError
from labkit.authoring import StepCheck
from labkit.shared_memory import WAIT_FREEDOM, SearchResult, always, play, search

LIMIT = 5_000  # states
TRAINS = ("Paris", "Bern", "Vienna")


def _searched(program: Any, n: int, **options: Any) -> SearchResult:
    """Model-check a program.

    Raises AssertionError, with the inputs and the steps, unless all its properties hold.
    """
    try:
        result = search(program, n, limit=LIMIT, **options)
    except LabkitError as error:
        raise AssertionError(str(error)) from None
    if (found := result.finding) is not None:
        inputs = ", ".join(f"p{me} proposes {value!r}" for me, value in enumerate(found.run.inputs))
        order = ", ".join(f"p{me}" for me in found.run.schedule)
        said = found.message.replace("they disagree", "The processes disagree")
        if "decides True" in said or "decides False" in said:
            said += ". Return the number 0 or 1, not a bool"
        raise AssertionError(
            f"{said}. In this run {inputs}" + f", and the steps are by {order}" * bool(order)
        )
    assert result.complete, (
        f"The search gave up after {LIMIT:,} states. Can a process loop without ever finishing?"
    )
    return result


def who_was_first(find: Callable[[str], Any]) -> str:
    """Model-check wait-free consensus for two processes that share one counter."""
    result = _searched(find("Adding"), 2)
    assert list(play(find("Adding"), 2, []).memory) == ["counter"], (
        "Use only `counter`, and no other shared object."
    )
    return f"Agreement, validity and wait-freedom hold in all {result.states} states."


def _one_log(state: Any) -> str | None:
    """What is wrong with the logs that the processes have returned so far."""
    for me, log in state.results.items():
        returns = f"p{me} returns {list(log)}"
        if not log or log[-1] != TRAINS[me]:
            return f"{returns}, which does not end with its own train"
        if len(set(log)) < len(log) or not set(log) <= set(TRAINS):
            return f"{returns}, but a log may contain only trains, and each only once"
        for other, its in state.results.items():
            if len(log) <= len(its) and its[: len(log)] != log:
                return (
                    f"{returns} and p{other} returns {list(its)}, so they disagree about the order"
                )
    return None


def log_without_locks(find: Callable[[str], Any]) -> str:
    """Model-check that three processes return prefixes of one log, without waiting for each other."""
    result = _searched(
        find("Log"),
        len(TRAINS),
        inputs=TRAINS,
        properties=[always("One log", _one_log), WAIT_FREEDOM],
    )
    return (
        f"In all {result.schedules:,} schedules the three processes agree on the order, and none "
        "waits for another."
    )


STEPS = (
    StepCheck("who was first", ("Adding",), who_was_first),
    StepCheck("a log without locks", ("Log",), log_without_locks),
)
