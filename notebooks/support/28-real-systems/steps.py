"""The tasks of the unit "Real systems on trial": a checker for lost writes, and a nemesis."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from types import SimpleNamespace
from typing import Any

from labkit.authoring import StepCheck
from labkit.check import History, lost_writes, stale_reads

from .experiments import register_test
from .simulated import LocalReads, Simulated
from .trials import EXPERIMENTS, recorded

VERBS = ("ids", "run", "partition", "heal", "crash", "restart", "pause", "resume")
SEEDS = (1, 2, 3)  # each has another first leader

# The outcome of each addition, the final read, and why a number is not lost if it is not.
ADDITIONS = {11: "ok", 12: "ok", 13: "info", 14: "fail", 15: "info", 16: "ok", 17: "ok"}
FINAL = [11, 15, 16]
INNOCENT = {
    "ok": "it is in the final read",
    "info": "its outcome was unknown: the store never promised to keep it",
    "fail": "it failed: the store said that it had not added it",
}


def _example() -> History:
    calls: list[tuple[str, Any, str, Any]] = [
        ("add", n, outcome, n) for n, outcome in ADDITIONS.items()
    ]
    events = []
    for f, asked, outcome, answered in [*calls, ("read", None, "ok", FINAL)]:
        event = {"process": "Ann", "f": f, "key": "numbers"}
        events += [
            event | {"type": "invoke", "value": asked},
            event | {"type": outcome, "value": answered},
        ]
    return History(events)


def _numbers(returned: Any) -> set[int]:
    numbers = list(returned) if isinstance(returned, Iterable) else None
    if numbers is None or not all(isinstance(number, int) for number in numbers):
        raise AssertionError(
            f"`lost` returned {repr(returned)[:80]}. Return the numbers themselves, in a set or a "
            "list."
        )
    return set(numbers)


def finds_lost_writes(find: Callable[[str], Any]) -> str:
    """Check `lost` on a history with every outcome, and then on the two recordings of Valkey."""
    lost = find("lost")
    example = _example()
    found = _numbers(lost(list(example)))
    missing = {op.value for op in lost_writes(example)}
    for number in sorted(found - missing):
        why = INNOCENT.get(ADDITIONS.get(number, ""), "nobody added it")
        raise AssertionError(f"In a small test history, you report {number} as lost, but {why}.")
    for number in sorted(missing - found):
        raise AssertionError(
            f"In a small test history, adding {number} was acknowledged and the final read "
            f"returned {FINAL}, but you do not report it as lost."
        )
    counts = []
    for experiment in EXPERIMENTS[:2]:
        history = recorded(experiment).history
        found = _numbers(lost(list(history)))
        missing = {op.value for op in lost_writes(history)}
        if found != missing:
            raise AssertionError(
                f"In a recording of Valkey, you are wrong about the number {min(found ^ missing)}."
            )
        counts.append(len(found))
    return (
        f"In a recording of this test, your checker finds the same {counts[0]} lost writes as "
        "labkit's."
    )


def exposes_stale_reads(find: Callable[[str], Any]) -> str:
    """Check that `nemesis` exposes `LocalReads` whichever server leads, and that it repairs its
    faults.
    """
    nemesis = find("nemesis")
    stale = 0
    for seed in SEEDS:
        store = Simulated(LocalReads, seed=seed)
        store.run(until=Simulated.leader)
        leader = store.leader()
        try:
            register_test(
                store,
                lambda store: nemesis(SimpleNamespace(**{v: getattr(store, v) for v in VERBS})),
            )
        except AttributeError as error:
            if isinstance(error.obj, SimpleNamespace):
                raise AssertionError(
                    f"A nemesis has no `{error.name}`. It can use {', '.join(VERBS)}."
                ) from None
            raise
        history = store.history()
        if not (reads := stale_reads(history)):
            raise AssertionError(
                f"In a run whose first leader was {leader}, no read was stale. "
                f"{_why(store, leader)}"
            )
        if left := [fault.label for fault in history.faults if fault.end is None]:
            raise AssertionError(
                f"You found the bug, but left a fault in place ({left[0]}). Repair it at the end."
            )
        stale += len(reads)
    return (
        f"Whichever server leads, your nemesis exposes the bug: {stale} stale reads in "
        f"{len(SEEDS)} runs."
    )


def _why(store: Simulated, leader: str | None) -> str:
    faults = store.history().faults
    if not faults:
        return "You injected no fault."
    if len(store.leaders) < 2:
        return (
            f"No other server was elected. Did your faults reach {leader}, and did you `run` for "
            "long enough?"
        )
    if not any(fault.kind == "partition" for fault in faults):
        return (
            "Another server took over. But can an old leader answer reads while it is down or "
            "paused?"
        )
    return (
        "Another server took over. Could it finish a write while the old leader was still cut "
        "off, and running?"
    )


STEPS = (
    StepCheck("lost writes", ("lost",), finds_lost_writes),
    StepCheck("a nemesis", ("nemesis",), exposes_stale_reads),
)
