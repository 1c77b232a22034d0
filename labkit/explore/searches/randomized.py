"""The randomized strategies of `explore`: the search loop, fed by workers, with its report."""

from __future__ import annotations

import itertools
import time
from contextlib import closing
from functools import partial

from labkit.checkers.histories.verdict import HOLDS, UNKNOWN, VIOLATED
from labkit.engine.trace.descriptions import count_of
from labkit.errors import LabkitError
from labkit.explore.counterexamples.counterexample import Counterexample, counterexample_of
from labkit.explore.counterexamples.pytest_export import experiment_test
from labkit.explore.runs.experiment import Experiment, Run
from labkit.explore.runs.properties import name_of
from labkit.explore.runs.repeatability import warning_about_repeating
from labkit.explore.runs.runaway import ENDLESS
from labkit.explore.runs.sharing import SharingCheck
from labkit.explore.searches.batches import RunReport, SeedTask
from labkit.explore.searches.coverage import Coverage
from labkit.explore.searches.gaps import Gap, describe_runs, describe_unused_code, find_gaps
from labkit.explore.searches.progress import Progress
from labkit.explore.searches.report import Report
from labkit.explore.searches.search import Search
from labkit.explore.searches.workers import Workers

# Unless `runs` is given, a search ends at whichever of these comes first. The bound on events gives
# programs of any size about the same processor time, a minute or two.
DEFAULT_MAX_RUNS = 10_000
DEFAULT_MAX_EVENTS = 2_500_000
# This many of a search's runs are tested for their dependence on the process. Each seed has other
# faults, so a few reach most of a program's code.
REPEATED_RUNS = 3


def randomized(
    sharing: SharingCheck,
    *,
    runs: int | None,
    seconds: float,
    progress: Progress,
    seed: int,
    workers: int | None,
) -> Report:
    """Make the runs of consecutive seeds, and shrink the first that violates a rule.

    The `sharing` check has the experiment. The other arguments are as for `explore`.
    """
    experiment = sharing.experiment
    search = Search(DEFAULT_MAX_RUNS, DEFAULT_MAX_EVENTS) if runs is None else Search(runs)
    coverage = Coverage()
    start_time = time.monotonic()
    deadline = start_time + seconds
    task = SeedTask(sharing, observe=Coverage.of)
    pool = Workers(task, count=workers, deadline=deadline)
    seeds = range(seed, seed + search.max_runs)
    first_runs: list[Run] = []
    stopped = ""
    interrupted = False
    try:
        progress.update(lambda: "The first run …", force=True)
        _check_rehearsal(experiment)
        with (
            closing(pool),
            closing(pool.reports(seeds)) as reports,
            closing(task.reports(itertools.count(seeds.stop))) as spare_reports,
        ):
            results = itertools.chain(reports, spare_reports)
            while not (search.is_over or stopped or sharing.found):
                result = next(results)
                search.add(result.summary)
                coverage.merge(result.observation)
                if result.run is not None and search.runs <= REPEATED_RUNS:
                    first_runs.append(result.run)
                progress.update(lambda: _status(search, coverage, time.monotonic() - start_time))
                if time.monotonic() > deadline and not search.is_over:
                    stopped = f"the time limit of {seconds:g} s was reached"
        sharing.catch_up()
    except KeyboardInterrupt as interrupt:
        if not search.runs:
            notes = " ".join(getattr(interrupt, "__notes__", ["It was interrupted."]))
            raise LabkitError(f"the first run had not finished. {notes}") from None
        stopped = "the search was interrupted"
        interrupted = True

    counterexample = None
    gaps = []
    if sharing.found:
        search.failed = None  # That run may be impossible on separate machines.
        gaps = [Gap(*sharing.found)]
    elif search.failed is not None:
        # A single run repeats a seed, which an earlier search has probably reached from 0.
        search_runs = seed + 1 if runs == 1 else search.runs
        counterexample = _counterexample(experiment, result, search_runs, progress)
    elif search.undecided:
        stopped = f"{len(search.undecided):,} could not be decided"
    else:
        gaps = find_gaps(experiment, coverage)

    # A search that has found shared memory stops at once, so it has reached little of the code.
    remarks = () if sharing.found else _remarks(experiment, search, coverage)
    if not (interrupted or sharing.found):
        remarks = (*_unrepeatability(experiment, counterexample, first_runs), *remarks)
    return Report(
        outcome=_outcome(search, gaps),
        counterexample=counterexample,
        rules=tuple(map(name_of, experiment.rules)),
        model=experiment.model,
        strategy=experiment.strategy,
        runs=search.runs,
        events=search.events,
        coverage=coverage,
        gaps=tuple(gaps),
        stopped=stopped,
        interrupted=interrupted,
        remarks=(*(f"{note}." for note in pool.notes), *remarks),
        method=_method(experiment, search, coverage),
    )


def _outcome(search: Search, gaps: list[Gap]) -> str:
    if search.failed is not None:
        return VIOLATED
    return UNKNOWN if search.undecided or gaps else HOLDS


def _unrepeatability(
    experiment: Experiment, counterexample: Counterexample | None, first_runs: list[Run]
) -> list[str]:
    """Return the remark that the runs cannot be repeated, if they cannot."""
    runs = first_runs
    if counterexample is not None:
        if counterexample.nondeterminism:  # It says so itself.
            return []
        failing_run = counterexample.original or counterexample.run
        runs = [failing_run, *(run for run in first_runs if run is not failing_run)]
    warning = warning_about_repeating(runs[:REPEATED_RUNS], experiment)
    return [warning] if warning else []


def _check_rehearsal(experiment: Experiment) -> None:
    """Raise LabkitError if the runs would not get the faults that the report's model states."""
    rehearsal = experiment.rehearsal
    if rehearsal.bypasses_scenario and experiment.model.faults:
        raise LabkitError(
            f"the workload {name_of(experiment.workload)} runs the cluster directly, so no fault "
            "could be injected meanwhile. Write s.wait(...) for s.cluster.run(...), and "
            "s.call(...) for s.cluster.client(...).call(...)"
        )
    own_model = rehearsal.attacks_with
    if own_model is not None and own_model.faults != experiment.model.faults:
        raise LabkitError(
            f"the workload {name_of(experiment.workload)} attacks with other faults than those of "
            "the search's model. Pass its model as explore(..., model=...), or write "
            "s.attack(seconds=...) to use the search's"
        )


def _status(search: Search, coverage: Coverage, seconds: float) -> str:
    return (
        f"{count_of(search.runs, 'run')}, {count_of(search.events, 'event')}, "
        f"{count_of(coverage.faults.total(), 'fault')}, "
        f"{count_of(len(coverage.states), 'node state')}, {seconds:.0f} s"
    )


def _counterexample(
    experiment: Experiment, result: RunReport, search_runs: int, progress: Progress
) -> Counterexample:
    seed = result.summary.seed
    violation = result.summary.violation
    assert violation is not None
    progress.update(lambda: f"Seed {seed} violates {violation.property}. Shrinking …", force=True)

    assert result.run is not None
    write_test = partial(experiment_test, experiment, search_runs=search_runs)
    return counterexample_of(experiment, result.run, model=experiment.model, write_test=write_test)


def _method(experiment: Experiment, search: Search, coverage: Coverage) -> tuple[str, ...]:
    sentences = [describe_runs(experiment.model, coverage)] if search.failed is None else []
    if experiment.rehearsal.attacks_with is not None:
        sentences.append("Faults occur where the workload calls s.attack.")
    elif experiment.rehearsal.injects_faults:
        sentences.append("The only faults are those that the workload injects.")
    elif experiment.model.faults:
        sentences.append("Faults occur from the start of a run. A repair and a calm period follow.")
    return tuple(sentences)


def _remarks(experiment: Experiment, search: Search, coverage: Coverage) -> tuple[str, ...]:
    remarks = []
    if search.failed is None:  # A counterexample has its own warnings.
        remarks += [*search.warnings, *describe_unused_code(experiment, coverage)]
    if search.failed is None and search.undecided:
        remarks.insert(0, f"The first undecided run: {search.undecided[0]}.")
    if search.failed is not None and search.failed.ended == ENDLESS:
        remarks.append(
            f"The run was cut short. If a correct run takes over {experiment.steps:,} steps, raise "
            "steps=."
        )
    for cause, count in sorted(search.ended.items()):
        remarks.append(f"In {count:,} of the runs the workload ended early, with {cause}.")
    return tuple(remarks)
