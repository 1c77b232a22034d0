"""What a worker is asked to do, and what it answers."""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterable, Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol

from labkit.engine.stdlib.quiet import Muted, noticing
from labkit.explore.runs.experiment import Plan, Run
from labkit.explore.runs.sharing import SharingCheck, names_of
from labkit.explore.searches.search import RunMaker, RunSummary, make_runs


class Unusable(Exception):
    """Workers cannot make these runs. The message says why, as the end of a sentence."""


class RunReport(NamedTuple):
    """What a search learns of one run.

    Attributes:
        summary: The run's summary.
        observation: What the task's `observe` has returned.
        run: The run itself, unless a worker has made it. A run with a violation is always there.
    """

    summary: RunSummary
    observation: Any
    run: Run | None = None


def report_runs(
    experiment: RunMaker, plans: Iterable[Plan], observe: Callable[[Run], Any]
) -> Generator[RunReport]:
    """Make the run of each plan in this process.

    Args:
        experiment: Makes a run.
        plans: The plans.
        observe: Returns what the search wants to know of a run beside its summary, as plain data.
    """
    with closing(make_runs(experiment, plans)) as runs:
        for run in runs:
            yield RunReport(RunSummary.of(run), observe(run), run)


# Identifies a run of a task. In a message, its text follows "the run with seed".
Key = Any


class Task(Protocol):
    """The runs of a search, or of a whole check."""

    def reports(self, keys: Iterable[Key]) -> Generator[RunReport]:
        """Make the run of each key in this process."""

    def check_independence(self) -> None:
        """Raise `Unusable` if the runs so far are known to have left something for later ones."""


@dataclass(frozen=True)
class SeedTask:
    """A `Task` whose keys are the seeds of one experiment.

    Attributes:
        sharing: Makes the experiment's runs.
        observe: As for `report_runs`.
    """

    sharing: SharingCheck
    observe: Callable[[Run], Any]

    def reports(self, keys: Iterable[int]) -> Generator[RunReport]:
        """Implement `Task`."""
        return report_runs(self.sharing, map(Plan, keys), self.observe)

    def check_independence(self) -> None:
        """Implement `Task`. A script could not read what nodes log in another process."""
        self.sharing.catch_up()
        watches = self.sharing.watches
        doubts = [variable for watch in watches.values() for variable in watch.doubts]
        if suspects := [*watches.suspects(), *doubts]:
            raise Unusable(f"the nodes may change {names_of(suspects)}")


# Returns a task in the worker to which it was sent.
Recipe = Callable[[], Task]


class Batch(NamedTuple):
    """A worker's answer for some keys. It ends before the first run that fails.

    Attributes:
        reports: The report of each run, and what was muted in it.
        failure: What went wrong with the next run, if there is one.
    """

    reports: list[tuple[RunReport, Muted]]
    failure: str = ""


def run_batch(task: Task, keys: Sequence[Key], after_run: Callable[[], object]) -> Batch:
    """Make runs for another process, which will repeat the first failing one itself."""
    reports: list[tuple[RunReport, Muted]] = []
    with closing(task.reports(keys)) as next_reports:
        while len(reports) < len(keys):
            try:
                with noticing() as muted:
                    summary, observation, _ = next(next_reports)
            except Exception as error:
                return Batch(reports, f"raised {type(error).__name__}")
            if summary.violation is not None:
                return Batch(reports, f"violated {summary.violation.property}")
            reports.append((RunReport(summary, observation), muted))
            after_run()
    return Batch(reports)
