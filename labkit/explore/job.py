"""The unit of work of a randomized search: a `Job` executes a range of runs and summarizes them as
a `Chunk`.
"""

from __future__ import annotations

import gc
import time
from dataclasses import dataclass, field

from labkit.check.invariants import Violation
from labkit.errors import LabkitError
from labkit.explore.coverage import EVERY, Coverage
from labkit.explore.experiment import Experiment, Run
from labkit.explore.strategies import Strategy

COLLECT = 16  # runs between two garbage collections, which do not run otherwise


@dataclass
class Chunk:
    """The summary of the runs from `start` up to but excluding `stop`.

    Traces stay in the worker. A chunk ends at the first run that violates a property (`violation`,
    and its trace's `digest`) or cannot be judged (`error`).
    """

    start: int
    stop: int
    events: int = 0
    coverage: Coverage = field(default_factory=Coverage)
    # why scenarios stopped early, and how often
    ended: dict[str, int] = field(default_factory=dict)
    undecided: int = 0  # runs in which a property could not be decided
    violation: Violation | None = None
    digest: str = ""
    error: str = ""
    interrupted: bool = False

    @property
    def over(self) -> bool:
        return self.violation is not None or bool(self.error) or self.interrupted

    def add(self, number: int, run: Run, classes: dict[str, str]) -> None:
        """Take in a run."""
        self.stop = number + 1
        self.events += len(run.trace)
        self.coverage.count(run.faults)
        if number % EVERY == 0:
            self.coverage.look(run, classes)
        self.undecided += bool(run.undecided)
        if run.ended:
            why = run.ended.split(":")[0]
            self.ended[why] = self.ended.get(why, 0) + 1
        if run.violation is not None:
            self.violation = run.violation
            self.digest = run.trace.digest()

    def merge(self, other: Chunk) -> None:
        self.events += other.events
        self.undecided += other.undecided
        self.coverage.merge(other.coverage)
        for why, times in other.ended.items():
            self.ended[why] = self.ended.get(why, 0) + times


@dataclass(frozen=True)
class Job:
    """What every worker has to know."""

    experiment: Experiment
    strategy: Strategy
    classes: dict[str, str]

    def work(self, start: int, stop: int, seconds: float) -> Chunk:
        """Make the runs from `start` to `stop`, or as many as begin within so many seconds (at
        least one).
        """
        chunk = Chunk(start, start)
        deadline = time.monotonic() + seconds
        collecting = gc.isenabled()
        gc.disable()  # a run makes much that lives as long as the run
        try:
            for number in range(start, stop):
                chunk.add(number, self.experiment.run(self.strategy.plan(number)), self.classes)
                if number % COLLECT == 0:
                    gc.collect(1)
                if chunk.over or time.monotonic() > deadline:
                    break
        except LabkitError as error:
            chunk.error = str(error)
            chunk.stop = number + 1
        except KeyboardInterrupt:
            chunk.interrupted = True
        finally:
            if collecting:
                gc.enable()
        return chunk
