"""Finds out whether a failure is gone after the program has been edited.

It is not enough that the failing run passes now. Almost any edit, such as one more random number,
gives the run another course, which may miss the bug. So variations of the run are made too. In a
variation, the workload and the attack make the same choices, such as to crash the leader after a
write, but the nodes and the links draw other random numbers. A correct program passes them all.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from labkit.checkers.histories.runner import collector_paused
from labkit.checkers.runs.invariants import Violation
from labkit.engine.stdlib.isolation import standard_library
from labkit.engine.trace.descriptions import count_of
from labkit.engine.trace.faults_in_force import FaultsInForce
from labkit.errors import LabkitError
from labkit.explore.runs.experiment import Experiment, Plan, Run
from labkit.explore.runs.runaway import PROPERTY as BOUNDED_WORK
from labkit.explore.runs.schedule import Schedule
from labkit.explore.runs.sharing import SharingCheck
from labkit.explore.searches.search import collecting_garbage

# There are this many similar runs for one ordinary run, so they add a quarter to a search's time.
SIMILAR_SHARE = 0.25
# A search of a few runs gets twice as many similar ones, up to this number.
FEW_RUNS = 12
MIN_LONG_FAULT = 2.0  # virtual seconds, which outlast every usual timeout

_STARVED = "it used up its steps, as even a correct program may under such a long fault"


class Attempts(NamedTuple):
    """The outcome of making runs until one fails.

    Attributes:
        failing_run: The run that failed, if one did.
        made: The number of runs that were made.
        unjudged: For each run that neither passed nor failed, by its index, the reason.
    """

    failing_run: Run | None
    made: int
    unjudged: dict[int, str]


@dataclass(frozen=True)
class Retrial:
    """What became of a failure. It is what `retry` returns.

    Attributes:
        failing_run: The first run that violated a rule, or None if none did.
        runs: The number of runs that were made.
        account: A sentence that says which run failed, or which ones passed.
    """

    failing_run: Run | None
    runs: int
    account: str

    @property
    def violation(self) -> Violation | None:
        """The violation of the failing run, if there is one."""
        return None if self.failing_run is None else self.failing_run.violation

    def __repr__(self) -> str:
        if self.violation is None:
            return self.account
        return f"{self.violation}. {self.account}"


def retry(experiment: Experiment, plan: Plan, *, runs: int) -> Retrial:
    """Make a run that has failed before. If it passes, search similar runs and then ordinary ones.

    Args:
        experiment: The experiment, with the program as it is now.
        plan: The plan of the run that failed.
        runs: The number of ordinary runs, from which that of the similar ones follows.

    Returns:
        The first run that fails, if one does, and what was tried.

    Raises:
        LabkitError: The plan has a `Schedule` that the program can no longer follow, or its nodes
            share memory.

    Example:
        >>> from labkit import Node
        >>> from labkit.explore import Experiment, Plan, retry
        >>> class Unlucky(Node):
        ...     def start(self):
        ...         assert self.random.random() < 0.9
        >>> experiment = Experiment(Unlucky)
        >>> print(experiment.run(Plan(seed=0)).violation)
        None
        >>> retry(experiment, Plan(seed=0), runs=20).violation.property
        'No exceptions'
    """
    similar_plans = _similar_plans(plan, similar_runs(runs))
    plans = [plan, *similar_plans, *map(Plan, range(runs))]
    attempts = _first_failure(experiment, plans)
    return Retrial(attempts.failing_run, attempts.made, _account(attempts, len(similar_plans)))


def _account(attempts: Attempts, similar_count: int) -> str:
    """Say what has become of runs of which the first is the run that failed before."""
    if attempts.failing_run is not None and attempts.made == 1:
        return "This is the run that failed before."

    unknown = attempts.unjudged.get(0)
    outcome = f"could not be judged ({unknown})" if unknown else "now passes"
    first = f"The run that failed before {outcome}"
    if attempts.failing_run is not None:
        return f"{first}, {'and' if unknown else 'but'} another one fails."
    if attempts.made == 1:
        return f"{first}."

    passed = [index for index in range(1, attempts.made) if index not in attempts.unjudged]
    similar = sum(index <= similar_count for index in passed)
    ordinary = len(passed) - similar
    others = f"{count_of(similar, 'similar run')} and {count_of(ordinary, 'ordinary run')}"
    return f"{first}, but {others} pass." if unknown else f"{first}, and so do {others}."


def similar_runs(ordinary_runs: int) -> int:
    """Return how many similar runs go with a search of so many ordinary runs."""
    return max(min(2 * ordinary_runs, FEW_RUNS), round(ordinary_runs * SIMILAR_SHARE))


def variations(plan: Plan, count: int) -> list[Plan]:
    """Return the next few variations of a plan."""
    return [plan._replace(variation=plan.variation + number) for number in range(1, count + 1)]


def _similar_plans(plan: Plan, count: int) -> list[Plan]:
    """Return the plans that resemble one which may have been shrunk, the most promising first."""
    if isinstance(plan.schedule, Schedule):  # It leaves nothing to chance.
        return []
    original = Plan(plan.seed, variation=plan.variation)
    plans = [] if plan == original else [original]
    # A timetable is made only if safety must hold whenever the faults strike. Other recorded faults
    # were timed for one course of the run, and may be unfair in another.
    if plan.withholds:
        plans += variations(plan, count)
    return plans + variations(original, count)


def _first_failure(experiment: Experiment, plans: Sequence[Plan]) -> Attempts:
    """Make runs until one fails. Raise LabkitError if their nodes share memory."""
    sharing = SharingCheck(experiment)
    with collector_paused(), standard_library.applied(), sharing.watching():
        attempts = _attempts(sharing, plans)
        sharing.catch_up()
    sharing.watches.leave()
    if sharing.found:
        raise LabkitError(f"{sharing.found.finding}. {sharing.found.advice}")
    return attempts


def _attempts(sharing: SharingCheck, plans: Sequence[Plan]) -> Attempts:
    unjudged = {}
    for index, plan in enumerate(collecting_garbage(plans)):
        run = sharing.run(plan)
        if run.violation is None:
            if run.undecided:
                unjudged[index] = run.undecided.rstrip(".")
        elif _is_starved(run):
            unjudged[index] = _STARVED
        else:
            return Attempts(run, index + 1, unjudged)
    return Attempts(None, len(plans), unjudged)


def _is_starved(run: Run) -> bool:
    """Return whether a run has used up its budget while its messages were withheld unfairly.

    A correct program may do that: it keeps retrying, for longer than any fault of the model lasts.
    That includes a recorded long fault, which an attack would have ended early for this program.
    """
    violation = run.violation
    assert violation is not None
    if violation.property != BOUNDED_WORK:
        return False
    has_endless_step = run.trace[violation.seq].kind == "error"
    replays_long_fault = run.plan.scripted and _longest_fault(run) >= MIN_LONG_FAULT
    return (run.plan.withholds or replays_long_fault) and not has_endless_step


def _longest_fault(run: Run) -> float:
    """Return the seconds for which the run's longest crash, partition or delay has lasted."""
    durations = [
        (run.trace.now if fault.end is None else fault.end.time) - fault.event.time
        for fault in FaultsInForce.of(run.trace).history
        if fault.event.kind in ("crash", "partition")
    ]
    durations += [event.due - event.time for event in run.trace.select("retime") if event.due]
    return max(durations, default=0.0)
