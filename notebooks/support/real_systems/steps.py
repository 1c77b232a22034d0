"""Checks for the tasks of the unit "Testing real systems".

The tasks: a checker for lost writes, and a nemesis.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from itertools import cycle
from random import Random
from types import SimpleNamespace
from typing import Any

from labkit.authoring import Seeded, StepCheck
from labkit.checkers import History, lost_writes, stale_reads

from .experiments import register_test
from .simulated import LocalReads, Simulated
from .trials import EXPERIMENTS, recorded

NEMESIS_API = ("ids", "run", "partition", "heal", "crash", "restart", "pause", "resume")
# Two parts of the range of Raft's election timeouts, in seconds. The first leader draws from the
# short one, so that it stays the leader until a fault strikes that very server. Otherwise a
# nemesis that spares it could succeed by luck, when a returning follower causes an election.
SHORT_TIMEOUT = (0.15, 0.16)
LONG_TIMEOUT = (0.21, 0.30)
# By the first leader. In these runs the elections are so quick that a cut of one second is enough.
SEEDS = {"n1": 4, "n2": 5, "n3": 6}

# A small history: the outcome of adding each number, and the result of the final read.
ADDITIONS = {11: "ok", 12: "ok", 13: "info", 14: "fail", 15: "info", 16: "ok", 17: "ok"}
FINAL_READ = [11, 15, 16]
# The numbers of additions in the drawn histories. Small ones have the most special cases.
DRAWN_SIZES = (0, *[1] * 20, *[2] * 30, *[3] * 30, *range(4, 40), 400, 2500)
MOST_KEPT = 400  # of the numbers, so that the largest history loses about a thousand
WHY_NOT_LOST = {  # by the outcome of the addition
    "ok": "it is in the final read",
    "info": "its outcome was unknown: the store never promised to keep it",
    "fail": "it failed: the store said that it had not added it",
}


def _history(additions: dict[int, str], final_read: list[int]) -> History:
    """Return a history in which three clients take turns to add, and one reads in the end."""
    events: list[dict[str, Any]] = []
    for client, (number, outcome) in zip(cycle(("Ann", "Bob", "Eve")), additions.items()):
        add = {"process": client, "f": "add", "key": "numbers", "value": number}
        events += [{**add, "type": "invoke"}, {**add, "type": outcome}]
    read = {"process": "Joe", "f": "read", "key": "numbers"}
    events.append({**read, "type": "invoke", "value": None})
    events.append({**read, "type": "ok", "value": final_read})
    return History(events)


def _validate_numbers(returned: Any) -> set[int]:
    numbers = list(returned) if isinstance(returned, Iterable) else None
    if numbers is None or not all(isinstance(number, int) for number in numbers):
        raise AssertionError(
            f"`lost` returned {repr(returned)[:80]}. Return the numbers themselves, in a set or a "
            "list."
        )
    return set(numbers)


def _check_history(lost: Any, additions: dict[int, str], final_read: list[int]) -> None:
    reported = _validate_numbers(lost(list(_history(additions, final_read))))
    expected = {number for number, outcome in additions.items() if outcome == "ok"}
    expected -= set(final_read)
    setting = f"In a test history with {len(additions)} additions"
    if len(additions) <= len(ADDITIONS):
        setting = (
            f"In a test history, the additions and their outcomes are {additions}, and the final "
            f"read returns {final_read}. There"
        )
    if reported - expected:
        number = min(reported - expected)
        why = WHY_NOT_LOST[additions[number]] if number in additions else "nobody added it"
        raise AssertionError(f"{setting}, you report {number} as lost, but {why}.")
    if expected - reported:
        raise AssertionError(
            f"{setting}, adding {min(expected - reported)} was acknowledged and the final read "
            "lacks it, but you do not report it as lost."
        )


def finds_lost_writes(find: Callable[[str], Any], rng: Random) -> str:
    """Check `lost` on a history with every outcome, on random ones, and on recordings of Valkey."""
    lost = find("lost")
    _check_history(lost, ADDITIONS, FINAL_READ)
    for size in DRAWN_SIZES:
        numbers = rng.sample(range(-size, rng.choice([2, 2, 1000]) * size), size)
        additions = {number: rng.choice(["ok", "ok", "info", "fail"]) for number in numbers}
        # A faulty store may keep a number even though it has refused it.
        _check_history(lost, additions, rng.sample(numbers, rng.randint(0, min(size, MOST_KEPT))))

    lost_counts = []
    for experiment in EXPERIMENTS[:2]:
        history = recorded(experiment).history
        reported = _validate_numbers(lost(list(history)))
        expected = {op.value for op in lost_writes(history)}
        if reported != expected:
            number = min(reported ^ expected)
            raise AssertionError(
                f"In a recording of Valkey, you are wrong about the number {number}."
            )
        lost_counts.append(len(reported))
    return (
        f"In a recording of this test, your checker finds the same {lost_counts[0]} lost writes as "
        "labkit's."
    )


def _run_restricted(nemesis: Callable[[Any], None], store: Simulated) -> None:
    """Run the learner's nemesis on a view of the store that does not reveal the leader."""
    view = SimpleNamespace(**{name: getattr(store, name) for name in NEMESIS_API})
    try:
        nemesis(view)
    except AttributeError as error:
        if error.obj is view:
            raise AssertionError(
                f"A nemesis has no `{error.name}`. It can use {', '.join(NEMESIS_API)}."
            ) from None
        raise


def _store_led_by(favourite: str, seed: int) -> Simulated:
    """Return the faulty store, once it has a leader. The favourite wins whenever it can."""

    class Server(LocalReads):
        def election_timeout(self) -> float:
            return self.random.uniform(*(SHORT_TIMEOUT if self.id == favourite else LONG_TIMEOUT))

    store = Simulated(Server, seed=seed)
    store.run(until=Simulated.leader)
    return store


def exposes_stale_reads(find: Callable[[str], Any]) -> str:
    """Check that `nemesis` exposes `LocalReads` whichever server leads, and repairs its faults."""
    nemesis = partial(_run_restricted, find("nemesis"))
    stale_read_count = 0
    for server, seed in SEEDS.items():
        store = _store_led_by(server, seed)
        leader = store.leader()
        register_test(store, nemesis)

        history = store.history()
        reads = stale_reads(history)
        if not reads:
            raise AssertionError(
                f"In a run whose first leader was {leader}, no read was stale. "
                f"{_hint(store, leader)}"
            )
        for fault in history.faults:
            if fault.end is None:
                raise AssertionError(
                    f"You found the bug, but left a fault in place ({fault.label}). "
                    "Repair it at the end."
                )
        stale_read_count += len(reads)
    return (
        f"Whichever server leads, your nemesis exposes the bug: {stale_read_count} stale reads in "
        f"{len(SEEDS)} runs."
    )


def _hint(store: Simulated, leader: str | None) -> str:
    """Suggest why a nemesis has caused no stale read."""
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
    partitions = [event["value"] for event in store.events if event["f"] == "partition"]
    if not any([leader] in sides for sides in partitions):
        return f"Does one of your partitions cut {leader} off from both other servers?"
    return (
        "Another server took over. Could it finish a write while the old leader was still cut "
        "off, and running?"
    )


STEPS = (
    StepCheck("lost writes", ("lost",), Seeded(finds_lost_writes)),
    StepCheck("a nemesis", ("nemesis",), exposes_stale_reads),
)
