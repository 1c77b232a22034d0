"""The runs of all parts of a lab as one task, so that the same workers can serve a whole check."""

from __future__ import annotations

from collections.abc import Generator, Iterable
from itertools import groupby
from operator import attrgetter
from typing import NamedTuple

from labkit.authoring.exercise import Exercise, builder
from labkit.authoring.labs import load
from labkit.authoring.shared_state import SharedState
from labkit.course.program.answer import ClassFinder
from labkit.explore.runs.experiment import Experiment, Plan
from labkit.explore.searches.batches import RunReport, Unusable, report_runs


class PartRun(NamedTuple):
    """Identifies a run of a lab.

    Attributes:
        part: The name of the part.
        seed: As in `Plan`.
        variation: As in `Plan`.
    """

    part: str
    seed: int
    variation: int = 0

    def __str__(self) -> str:
        return f"{self.seed} of the part {self.part!r}"


class LabTask:
    """The runs of one program in a lab. It is a `Task` whose keys are `PartRun`s.

    Args:
        exercise: The checks.
        find: Returns the program's classes. The program has not made any run yet.

    Attributes:
        build: The program's cluster factory.
        shared_state: Watches the program's variables.
    """

    def __init__(self, exercise: Exercise, find: ClassFinder):
        self.build = builder(find, exercise.nodes[0])
        self.shared_state = SharedState(find.live_globals)
        self._exercise = exercise
        self._experiments: dict[str, Experiment] = {}  # A new one would rehearse its workload.

    @classmethod
    def in_worker(cls, lab: str, find: ClassFinder) -> LabTask:
        """Load the task in a worker process."""
        return cls(load(lab), find)

    def reports(self, keys: Iterable[PartRun]) -> Generator[RunReport]:
        """Implement `Task`."""
        for name, runs in groupby(keys, key=attrgetter("part")):
            part = self._exercise.part(name)
            if name not in self._experiments:
                self._experiments[name] = part.experiment(self.build)
            plans = (Plan(run.seed, variation=run.variation) for run in runs)
            yield from report_runs(self._experiments[name], plans, part.observe)

    def check_independence(self) -> None:
        """Implement `Task`.

        A run that changes a variable is thus made in the notebook's process, with all runs after
        it. They see the same values as without workers, and the warning can name the variable.
        """
        if self.shared_state.look():
            raise Unusable("your program changes a variable outside its nodes")
