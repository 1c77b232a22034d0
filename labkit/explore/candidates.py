"""The building blocks of shrinking: a candidate run replaces the best one if it fails for the same
cause.

`minimal` is delta debugging (Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing
Input", TSE 2002). `random_subplan` proposes a similar run with fewer requests, fewer faults and
less time.
"""

from __future__ import annotations

import random
import time
from collections.abc import Callable, Sequence
from typing import TypeVar

from labkit.check.invariants import Violation
from labkit.engine.faults import Faults
from labkit.errors import LabkitError
from labkit.explore.causes import is_liveness, steps
from labkit.explore.experiment import Experiment, Plan, Run
from labkit.explore.script import Request, Script

Item = TypeVar("Item")
SLACK = 0.3  # seconds that a violation may come later in a smaller run


class BudgetExhausted(Exception):
    """Shrinking has used up its runs or its time."""


def length(run: Run) -> int:
    """How many steps led to the violation of a run."""
    assert run.violation is not None
    return len(steps(run.trace, run.violation))


class Candidates:
    """Tracks the smallest failing run, `best`, and the number of `runs` tried.

    `at_end` is true if the violation shows only at the end of a run, as a liveness violation does.
    """

    def __init__(self, experiment: Experiment, first: Run, runs: int, seconds: float):
        assert first.violation is not None
        self.experiment = experiment.only(first.trace, first.violation)
        self.best = first
        self.runs = 0
        self._limit = runs
        self._deadline = time.monotonic() + seconds
        self._cause = self.violation.cause
        last = self.violation.seq >= len(first.trace) - 1
        self.at_end = (
            last or self.violation.kind != "safety" or is_liveness(first.trace, self.violation)
        )
        self._tried: dict[str, bool] = {}

    @property
    def violation(self) -> Violation:
        assert self.best.violation is not None
        return self.best.violation

    @property
    def plan(self) -> Plan:
        return self.best.plan

    @property
    def soon(self) -> float | None:
        """When a run may end: soon after the violation; None: when the scenario does."""
        return None if self.at_end else round(self.violation.time + SLACK, 3)

    def fails(self, plan: Plan, until: float | None = None) -> bool:
        """Whether a run violates the same property for the same cause (by that time, if one is
        given); if so, it is the best so far.
        """
        key = repr(plan)
        if key not in self._tried:
            if self.runs >= self._limit or time.monotonic() > self._deadline:
                raise BudgetExhausted
            self.runs += 1
            try:
                run = self.experiment.run(plan, until or (None if plan.script else self.soon))
            except LabkitError:
                self._tried[key] = False  # a scenario or a property that cannot stand this run
                return False
            self._tried[key] = run.violation is not None and run.violation.cause == self._cause
            if self._tried[key]:
                self.best = run
        elif self._tried[key] and repr(self.plan) != key:
            self.best = self.experiment.run(plan, None if plan.script else self.soon)
        return self._tried[key]


def minimal(items: Sequence[Item], fails: Callable[[list[Item]], bool]) -> list[Item]:
    """Return a 1-minimal sublist that still fails: removing any single item makes it pass.

    `fails(items)` must be true of the whole list. Large chunks are removed first, then smaller
    ones.
    """
    kept = list(items)
    if not kept or fails([]):
        return []
    size = len(kept)
    while size > 1:
        size = (size + 1) // 2
        kept, _ = without_parts(kept, size, fails)
    changed = True
    while changed:
        kept, changed = without_parts(kept, 1, fails)
    return kept


def without_parts(
    kept: list[Item], size: int, fails: Callable[[list[Item]], bool]
) -> tuple[list[Item], bool]:
    """Leave out one part of this size after another, from the last, wherever that still fails."""
    changed = False
    end = len(kept)
    while end > 0:
        start = max(0, end - size)
        fewer = kept[:start] + kept[end:]
        if len(kept) > end - start and fails(fewer):
            kept = fewer
            changed = True
        end = start
    return kept, changed


def random_subplan(plan: Plan, seconds: float, rng: random.Random) -> Plan:
    """Return a plan with a random subset of this plan's requests and faults, an earlier end, and
    maybe another seed.
    """
    assert plan.script is not None
    shorter = rng.choice((1.0, 1.0, 0.8, 0.5))
    start = rng.choice((0.0, 0.0, rng.uniform(0, 0.5))) * seconds
    requests = _fewer(list(plan.script.requests), rng)
    moved = [r._replace(time=_moved(r.time, start, shorter)) for r in requests if r.time >= start]
    share = rng.choice((0.3, 0.6, 1.0))
    faults = [fault for fault in plan.faults if rng.random() < share or not fault.time]
    sooner = Faults(
        f.at(_moved(f.time, start, shorter)) for f in faults if f.time >= start or not f.time
    )
    seed = plan.seed if rng.random() < 0.3 else rng.randrange(1_000_000)
    end = round((seconds - start) * rng.uniform(0.4, 1.0) + 0.05, 3)
    return plan._replace(seed=seed, faults=sooner, script=Script(moved, end))


def _fewer(requests: list[Request], rng: random.Random) -> list[Request]:
    """Those of some clients, or a random part."""
    clients = sorted({request.client for request in requests})
    chosen = rng.sample(clients, rng.randint(1, len(clients))) if clients else []
    share = rng.choice((0.3, 0.6, 1.0))
    return [request for request in requests if request.client in chosen and rng.random() < share]


def _moved(time: float, start: float, shorter: float) -> float:
    return round(max(0.0, time - start) * shorter, 3)
