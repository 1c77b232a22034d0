"""The graded parts of an exercise.

The same code judges them in a notebook and in the grader; only `Judge` differs.
"""

from __future__ import annotations

import gc
import io
import os
import random
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import dataclass, field
from itertools import chain, count
from typing import Any

from labkit.authoring.failures import (
    LONG,
    SHRINKING_RUNS,
    length,
    runaway_failure,
    searched_failure,
    shrunk_failure,
)
from labkit.authoring.measure import Measure
from labkit.authoring.model_checked import SearchVerdict
from labkit.authoring.result import PartResult
from labkit.authoring.runaway import ENDLESS, SECONDS, STEPS, STILL, runaway, safety_violation
from labkit.authoring.system_model import SystemModel
from labkit.check import Violation, no_errors
from labkit.check.runner import collector_paused
from labkit.cluster import Cluster
from labkit.engine.faults import Faults
from labkit.engine.trace import Trace
from labkit.errors import BudgetExceeded, LabkitError
from labkit.explore.experiment import Experiment, Plan, Run

RUNS = 4  # per scripted part by default: most bugs show in the first
FAILURES = 3  # failing runs after which a scripted part stops, and shows the shortest
COLLECT = 8  # runs between two garbage collections
UNDECIDED = 0.1  # the share of the adversary's runs that may be undecided
# an environment variable with which tests lower the adversary's runs
RUNS_VARIABLE = "LABKIT_ADVERSARY_RUNS"
# build(size=5, seed=..., faults=...), or nodes={id: name of a class} instead of size
Build = Callable[..., Cluster]
Property = Callable[[Trace], Violation | None]  # such as a `Rule`


@dataclass(frozen=True)
class Judge:
    """The circumstances of judging one program.

    build: its cluster factory. nodes, model, lab: the exercise's `nodes`, `model` and `name`.
    shrinking: how many runs shrinking a failure may take. told: the causes that are already
    reported, and need no second counterexample. progress: called with a part, the number of its
    runs made so far, and their total. alert: called with each violation before it is shrunk.
    """

    build: Build
    nodes: Sequence[str]
    model: SystemModel | None = None
    lab: str = ""
    shrinking: int = SHRINKING_RUNS
    told: set[tuple[str, str]] = field(default_factory=set)
    progress: Callable[[Any, int, int], None] = lambda part, done, total: None
    alert: Callable[[Violation], None] = lambda violation: None


def _runs(number: int) -> str:
    return f"{number:,} run{'s' * (number != 1)}"


@dataclass(frozen=True)
class Part:
    """A scripted scenario and the rules that its runs must keep.

    A violation in any run costs all of its points.

    name: identifies it in `check(lab, part=name)` and in a mutant's `loses`. title: the heading
    that learners see. points: its weight; the parts are scaled if `course.toml` gives the lab a
    total. drive: a function of a new cluster that runs it, usually made with `@scenario`.
    properties: the `Rule`s. The earliest violation is reported. An exception in a node is always a
    violation. size: the number of nodes, all of the exercise's first class. roles: node id to class
    name; overrides `size`. measure: scores the runs if they all pass. latency (virtual seconds) and
    bandwidth (bytes per second): of the links, as in `Cluster`; None for its defaults. defended:
    whether `defend` asks about these runs; set it to False if a learner could not predict them.
    runs: the number of seeds; raise it if typical bugs show in few runs. shrunk: whether a
    counterexample is shrunk; set it to False if the scenario's link settings must not be omitted.
    """

    name: str
    title: str
    points: float
    drive: Callable[[Cluster], None]
    properties: tuple[Property, ...]
    size: int = 5
    roles: Mapping[str, str] | None = None
    measure: Measure | None = None
    latency: Any = None
    bandwidth: float | None = None
    defended: bool = True
    runs: int = RUNS
    shrunk: bool = True

    @property
    def checks(self) -> tuple[Property, ...]:
        """All that is checked in each run."""
        return no_errors, *self.properties

    def members(self, seed: int) -> dict[str, Any]:
        """The keyword arguments for `Build` that give the nodes and links of the run with this
        seed.
        """
        return _members(
            self.size if self.roles is None else self.roles, self.latency, self.bandwidth
        )

    def maker(self, build: Build) -> Callable[..., Cluster]:
        """The function `make(seed, faults)` that builds the cluster of one run and sets its budget."""

        def make(seed: int, faults: Faults) -> Cluster:
            cluster = build(**self.members(seed), seed=seed, faults=faults)
            cluster.title = cluster.trace.title = self.title
            cluster.limit(STEPS, SECONDS, STILL)
            return cluster

        return make

    def run(self, build: Build, seed: int) -> Run:
        """Make and check the run with this `seed`, on a cluster from `build`.

        Exceeding the budget is a violation.
        """
        made: list[Cluster] = []

        def make(seed: int, faults: Faults) -> Cluster:
            made.append(self.maker(build)(seed, faults))
            return made[0]

        plan = Plan(seed, Faults())
        try:
            return Experiment(make, self.drive, self.checks, (), strict=True).run(plan)
        except BudgetExceeded:
            cluster = made[0]
            violation = safety_violation(cluster, self.properties) or runaway(cluster)
        except (LookupError, TypeError, ValueError, AttributeError):
            if not made or (raised := no_errors(made[0].trace)) is None:
                raise
            # the lab stumbled over a node that its own exception had crashed
            cluster = made[0]
            violation = raised
        return Run(plan, cluster.trace, cluster.faults, cluster.now, violation, ENDLESS)

    def all_runs(self, build: Build, seeds: Iterable[int]) -> Iterator[Run]:
        """Yield `run(build, seed)` for each of `seeds`.

        The garbage collector is paused meanwhile, for speed.
        """
        with collector_paused():
            for number, seed in enumerate(seeds, 1):
                yield self.run(build, seed)
                if number % COLLECT == 0:
                    # only a full one frees runs that survived another
                    gc.collect(1 if number % COLLECT**2 else 2)

    def judge(self, judge: Judge, seeds: Sequence[int]) -> PartResult:
        """Run the `seeds` for `judge` until enough runs fail, and shrink the shortest failure."""
        failed: list[Run] = []
        undecided: list[str] = []
        figures: list[float] = []
        tried = 0
        for tried, run in enumerate(self.all_runs(judge.build, seeds), 1):
            judge.progress(self, tried, len(seeds))
            if run.violation is not None:
                failed.append(run)
                judge.alert(run.violation)
                enough = len(failed) == FAILURES or len(run.trace) > LONG or not judge.shrinking
                if enough or run.ended == ENDLESS or run.violation.cause in judge.told:
                    break
            elif run.undecided:
                undecided.append(f"the run with seed {run.plan.seed} is undecided: {run.undecided}")
            elif self.measure is not None:
                figures.append(self.measure.of(run.trace))
        if failed:
            return self.failed(
                judge, failed[-1] if failed[-1].ended == ENDLESS else min(failed, key=length), tried
            )
        if undecided:
            return self.unscored(undecided[0], tried)
        message = (
            f"held in {_runs(tried)}" if self.measure is None else self.measure.sentence(figures)
        )
        return PartResult(self.name, self.title, self.earns(figures), self.points, message, tried)

    def earns(self, figures: Sequence[float]) -> float:
        """The points if all runs pass.

        figures: the measure's value in each run, if the part has a measure.
        """
        return (
            self.points
            if self.measure is None
            else round(self.points * self.measure.share(figures), 2)
        )

    def failed(self, judge: Judge, run: Run, tried: int) -> PartResult:
        """The result of this part for `judge`, given a failing `run` among `tried` runs."""
        found = run.violation
        seed = run.plan.seed
        assert found is not None
        if found.cause in judge.told:
            message = (
                f"{found.property}: {found.message}. An earlier part fails in the same way; seed "
                f"{seed} reproduces it here"
            )
            return PartResult(
                self.name, self.title, 0, self.points, message, tried, None, seed, found.cause
            )
        judge.told.add(found.cause)
        failure = (
            runaway_failure(self, run) if run.ended == ENDLESS else shrunk_failure(self, judge, run)
        )
        message = f"{failure.property}: {failure.message}"
        return PartResult(
            self.name, self.title, 0, self.points, message, tried, failure, None, found.cause
        )

    def unscored(self, why: str, tried: int) -> PartResult:
        """The result of this part if its `tried` runs could not be decided, for the reason `why`."""
        message = (
            f"No score: {why}. This does not indicate a mistake in your program; please tell your "
            "instructor"
        )
        return PartResult(self.name, self.title, 0, self.points, message, tried, status="undecided")


def _members(
    layout: int | Mapping[str, str], latency: Any, bandwidth: float | None
) -> dict[str, Any]:
    members: dict[str, Any] = (
        {"size": layout} if isinstance(layout, int) else {"nodes": dict(layout)}
    )
    return members | {
        name: value for name, value in (("latency", latency), ("bandwidth", bandwidth)) if value
    }


class Adversary(Part):
    """The last part of a lab: a randomized search of its system model.

    It earns all of its points or none, and runs only if no scripted part violates a rule.

    drive: a scenario that starts a workload, calls `s.attack(model, seconds)`, and then gives the
    cluster time to recover. Each run has one of the model's clusters. properties: the rules that
    every correct design keeps. runs: the number of runs in a notebook; choose it so that the
    reference answer takes about 25 s. strict_runs: the number that the grader also makes with each
    node in its own process, at about ten times the cost. Raises `LabkitError` if
    `LABKIT_ADVERSARY_RUNS`, which caps `runs`, is not an integer.
    """

    model: SystemModel
    strict_runs: int

    def __init__(
        self,
        points: float,
        model: SystemModel,
        drive: Callable[[Cluster], None],
        properties: tuple[Property, ...],
        *,
        runs: int,
        strict_runs: int = 10,
    ):
        try:
            runs = max(1, min(runs, int(os.environ.get(RUNS_VARIABLE) or runs)))
        except ValueError:
            raise LabkitError(
                f"{RUNS_VARIABLE} is not a number of runs. Correct it, or unset it."
            ) from None
        roles = None if isinstance(first := model.clusters[0], int) else first
        title = "An adversary searches the system model for a counterexample"
        super().__init__(
            "adversary", title, points, drive, properties, roles=roles, defended=False, runs=runs
        )
        vars(self).update(model=model, strict_runs=min(strict_runs, runs))

    def members(self, seed: int) -> dict[str, Any]:
        model = self.model
        return _members(
            random.Random(f"cluster/{seed}").choice(model.clusters), model.latency, model.bandwidth
        )

    def judge(self, judge: Judge, seeds: Sequence[int]) -> PartResult:
        """Run the `seeds` for `judge` until one fails.

        An undecided run is replaced by one with a new seed.
        """
        held = 0
        undecided: list[str] = []
        for run in self.all_runs(judge.build, chain(seeds, count(max(seeds) + 1))):
            if run.violation is not None:
                judge.alert(run.violation)
                return self.failed(judge, run, held + 1)
            undecided += [run.undecided] * bool(run.undecided)
            held += not run.undecided
            judge.progress(self, held, len(seeds))
            if len(undecided) > UNDECIDED * len(seeds):
                return self.unscored(
                    f"{_runs(len(undecided))} could not be decided ({undecided[0]})", held
                )
            if held == len(seeds):
                break
        message = (
            f"no counterexample in {_runs(held)}. Testing is not proof: a rarer bug may remain"
        )
        return PartResult(self.name, self.title, self.points, self.points, message, held)


@dataclass(frozen=True)
class ModelCheckedPart:
    """A graded requirement that a function judges once, usually by model checking.

    It earns all points or none.

    name, title, points: as in `Part`. search: `search(build, seeds)` returns the verdict; see
    `model_check`. roles: if given, `check` requires only the classes named in its values to be
    defined.
    """

    name: str
    title: str
    points: float
    search: Callable[[Build, Sequence[int]], SearchVerdict]
    roles: Mapping[str, str] | None = None
    runs = 1

    def judge(self, judge: Judge, seeds: Sequence[int]) -> PartResult:
        """Call `search(judge.build, seeds)`, discarding what it prints."""
        with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
            judged = self.search(judge.build, seeds)
        if judged.holds:
            return PartResult(self.name, self.title, self.points, self.points, judged.message, 1)
        found = None if judged.run is None else searched_failure(judged, seeds[0])
        message = f"{judged.property}: {judged.message}" if judged.property else judged.message
        cause = judged.property, judged.diagnosis
        return PartResult(
            self.name,
            self.title,
            0,
            self.points,
            message,
            int(found is not None),
            found,
            None,
            cause,
        )
