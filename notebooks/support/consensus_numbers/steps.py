"""Checks for the tasks of the unit "Consensus in shared memory".

The tasks: consensus from fetch-and-add, and a wait-free log from consensus.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from inspect import getattr_static
from itertools import permutations
from random import Random
from typing import Any

from labkit import LabkitError
from labkit.authoring import Repair, Seeded, StepCheck
from labkit.shared_memory import (
    WAIT_FREEDOM,
    Consensus,
    FetchAndAdd,
    SearchResult,
    always,
    play,
    search,
)

from .challenges import describe_tracks

MAX_STATES = 5_000
STORY_TRAINS = ("Oslo", "Rome", "Bern")
CITIES = ("Basel", "Bonn", "Graz", "Lyon", "Milan", "Paris", "Prague", "Vienna", "Zagreb")


def _model_check(program: Any, n: int, **options: Any) -> SearchResult:
    """Model-check a program.

    Raises AssertionError, with the inputs and the steps, unless all its properties hold.
    """
    try:
        result = search(program, n, limit=MAX_STATES, **options)
    except LabkitError as error:
        raise AssertionError(str(error)) from None
    if result.counterexample is not None:
        run = result.counterexample.run
        problem = result.counterexample.violation.message
        if problem.startswith("they disagree"):
            problem = problem.replace("they", "The processes", 1)
        if "decides True" in problem or "decides False" in problem:
            problem += ". Return the number 0 or 1, not a bool"
        details = ", ".join(f"p{me} proposes {value!r}" for me, value in enumerate(run.inputs))
        if run.schedule:
            details += ", and the steps are by " + ", ".join(f"p{me}" for me in run.schedule)
        raise AssertionError(f"{problem}. In this run {details}")
    assert result.complete, (
        f"The search gave up after {MAX_STATES:,} states, because "
        f"{result.growth or 'there are too many variables'}. Can a process loop without ever "
        "finishing?"
    )
    return result


def check_consensus(find: Callable[[str], Any]) -> str:
    """Model-check wait-free consensus for two processes that share one counter."""
    result = _model_check(find("Adding"), 2, properties=Consensus.properties)
    assert set(find("Adding").inputs) >= set(Consensus.inputs), (
        "Each process may propose 0 or 1, so leave `inputs` as it is."
    )
    assert list(play(find("Adding"), 2, []).memory) == ["counter"], (
        "Use only `counter`, and no other shared object."
    )
    assert isinstance(getattr_static(find("Adding"), "counter"), FetchAndAdd), (
        "`counter` must be a `FetchAndAdd`, and no other kind of object."
    )
    return f"Agreement, validity and wait-freedom hold in all {result.states} states."


def _one_log(trains: Sequence[str], state: Any) -> str | None:
    """Say what is wrong with the logs that the processes have returned so far, if anything."""
    for me, log in state.results.items():
        result_text = f"p{me} returns {list(log)}"
        if not log or log[-1] != trains[me]:
            return f"{result_text}, which does not end with its own train"
        if len(set(log)) < len(log) or not set(log) <= set(trains):
            return f"{result_text}, but a log may contain only trains, and each only once"
        for other, other_log in state.results.items():
            if len(log) <= len(other_log) and other_log[: len(log)] != log:
                return (
                    f"{result_text} and p{other} returns {list(other_log)}, so they disagree about "
                    "the order"
                )
    return None


def _draw_trains(rng: Random) -> list[Sequence[str]]:
    """Return trios of trains: different cities in every order, and names that are much alike."""
    cities = rng.sample(CITIES, 3)
    trios: list[Sequence[str]] = list(permutations(cities))
    stations = [cities[0], f"{cities[0]} East", f"{cities[0]} West"]
    equal_endings = [f"New {cities[0]}", f"Old {cities[0]}", cities[0]]
    trios += [stations, stations[::-1], equal_endings]
    return trios


def check_log(find: Callable[[str], Any], rng: Random) -> str:
    """Model-check that three processes return prefixes of one log, and that none has to wait."""
    trios = [STORY_TRAINS, *_draw_trains(rng)]
    for trains in trios:
        one_log = always("One log", partial(_one_log, trains))
        _model_check(find("Log"), len(trains), inputs=trains, properties=[one_log, WAIT_FREEDOM])
    return (
        f"With {len(trios)} lists of trains, and in every schedule, the three processes agree on "
        "the order, and none waits for another."
    )


STEPS = (
    StepCheck(
        "who was first",
        ("Adding",),
        check_consensus,
        repairs=Repair("two tracks", replaces={"Smallest": "Adding"}, outcome=describe_tracks),
    ),
    StepCheck("a log without locks", ("Log",), Seeded(check_log)),
)
