"""Exercises as data: parts with points, each with a scenario and the properties that must hold.

A part runs its scenario under several seeds and checks its properties on each trace. The same code judges in a notebook
and in the grader; only the cluster factory (`Build`) differs.
"""

from __future__ import annotations

import builtins
import gc
import io
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import dataclass, replace
from itertools import accumulate, pairwise
from typing import Any

from labkit.authoring.control import Control
from labkit.authoring.failures import LONG, SHRINKING_RUNS, length, runaway_failure, searched_failure, shrunk_failure
from labkit.authoring.measure import Measure
from labkit.authoring.missing_await import find_missing_await
from labkit.authoring.model_checked import SearchVerdict
from labkit.authoring.result import ExerciseResult, PartResult
from labkit.authoring.runaway import ENDLESS, SECONDS, STEPS, STILL, runaway, safety_violation
from labkit.check import Violation, no_errors
from labkit.check.runner import collector_paused
from labkit.cluster import Cluster
from labkit.engine.faults import Faults
from labkit.engine.nemesis import nemesis
from labkit.engine.trace import Trace
from labkit.errors import BudgetExceeded, LabkitError
from labkit.explore.causes import cause
from labkit.explore.experiment import Experiment, Plan, Run
from labkit.node import as_node

RUNS = 4  # per part by default: most bugs show in the first
FAILURES = 3  # failing runs after which a part stops
COLLECT = 8  # runs between two garbage collections
Build = Callable[..., Cluster]  # build(size=5, seed=..., faults=...), or nodes={id: name of a class} instead of size
Alert = Callable[[Violation], None]  # called with a violation before it is shrunk
Cause = tuple[str, str]  # see `labkit.explore.causes.cause`
Property = Callable[[Trace], Violation | None]


def builder(find: Callable[[str], Any], first: str) -> Build:
    """A cluster factory that looks up classes with `find(name)`. Given only a size, it uses the class `first`."""

    def build(*, nodes: Mapping[str, str] | None = None, **options: Any) -> Cluster:
        if nodes is None:
            return Cluster(as_node(first, find(first)), **options)
        return Cluster(nodes={id: as_node(name, find(name)) for id, name in nodes.items()}, **options)

    return build


def causes(results: Iterable[PartResult]) -> set[Cause]:
    """The causes of the counterexamples in these results."""
    failures = [result.failure for result in results if result.failure is not None]
    return {cause(failure.property, failure.message, failure.hint) for failure in failures}


def passed_message(runs: int) -> str:
    """The message of a part that passes and has no measure."""
    return f"held in {runs} run{'s' if runs != 1 else ''}"


def _is_told(run: Run | None, told: Collection[Cause]) -> bool:
    found = None if run is None else run.violation
    return found is not None and cause(found.property, found.message, found.hint) in told


@dataclass(frozen=True)
class Nemesis:
    """Random faults during the first `seconds` (virtual) of a run, chosen by its seed. All are then repaired.

    kinds: the kinds of fault, such as "crash"; by default a random subset of those that a correct protocol survives.
    down: how many nodes may be crashed or paused at once; by default a minority.
    """

    seconds: float = 3.0
    kinds: tuple[str, ...] | None = None
    down: int | None = None


@dataclass(frozen=True)
class Part:
    """A graded requirement, judged by simulation. A violation in any run costs all of the part's points.

    name: identifies it in `check(lab, part=name)` and in a mutant's `loses`. title: the heading that learners see.
    points: its weight; the parts are scaled if `course.toml` gives the lab a total.
    drive: the scenario. `drive(cluster)` runs a new cluster, sends requests and injects faults.
    properties: functions from the trace to a `Violation` or None. The earliest violation is reported.
    guards: further properties, checked only if all of `properties` hold; by default, that no node raises an exception.
    size: the number of nodes, all of the exercise's first class. roles: node id to class name; overrides `size`.
    measure: scores the runs if they all pass. nemesis: random faults, in addition to those that `drive` injects.
    latency (virtual seconds) and bandwidth (bytes per second): of the links, as in `Cluster`; None for its defaults.
    defended: whether `defend` asks about these runs; set it to False if a learner could not predict them.
    runs: the default number of seeds; raise it if typical bugs show in few runs.
    """

    name: str
    title: str
    points: float
    drive: Callable[[Cluster], None]
    properties: tuple[Property, ...]
    guards: tuple[Property, ...] = (no_errors,)
    size: int = 5
    roles: Mapping[str, str] | None = None
    measure: Measure | None = None
    nemesis: Nemesis | None = None
    latency: Any = None
    bandwidth: float | None = None
    defended: bool = True
    runs: int = RUNS

    @builtins.property
    def members(self) -> dict[str, Any]:
        """The keyword arguments for `Build` that give this part's nodes and links."""
        members = {"size": self.size} if self.roles is None else {"nodes": dict(self.roles)}
        return members | self.links

    @builtins.property
    def links(self) -> dict[str, Any]:
        """The link settings that differ from the defaults."""
        settings = {"latency": self.latency, "bandwidth": self.bandwidth}
        return {name: value for name, value in settings.items() if value is not None}

    def faults(self, seed: int) -> Faults:
        """The faults of the run with this seed, besides those that `drive` causes."""
        if self.nemesis is None:
            return Faults()
        ids = self.size if self.roles is None else list(self.roles)
        seconds, kinds, down = self.nemesis.seconds, self.nemesis.kinds, self.nemesis.down
        return nemesis(seed, ids, seconds, kinds=kinds, heal_at=seconds, down=down)

    def run(self, build: Build, seed: int) -> Run:
        """Make the run with this seed and check it. A run that exceeds its budget is reported as a violation."""
        made: list[Cluster] = []

        def make(seed: int, faults: Faults) -> Cluster:
            made.append(self.maker(build)(seed, faults))
            return made[0]

        plan = Plan(seed, self.faults(seed))
        try:
            return Experiment(make, self.drive, self.properties, self.guards, strict=True).run(plan)
        except BudgetExceeded as spent:
            cluster = made[0]
            violation = safety_violation(cluster.trace, self.properties) if "Traceback" not in str(spent) else None
            violation = violation or runaway(cluster, str(spent))
            return Run(plan, cluster.trace, cluster.faults, cluster.now, violation, ENDLESS)

    def all_runs(self, build: Build, seeds: Sequence[int]) -> Iterator[Run]:
        """Yield a run for each seed. The garbage collector is paused, because a run's objects live until it ends."""
        with collector_paused():
            for number, seed in enumerate(seeds, 1):
                yield self.run(build, seed)
                if number % COLLECT == 0:
                    gc.collect(1 if number % COLLECT**2 else 2)  # only a full one frees runs that survived another

    def judge(
        self, build: Build, seeds: Sequence[int], nodes: Sequence[str], shrinking: int = SHRINKING_RUNS,
        reference: Mapping[str, Any] | None = None, told: Collection[Cause] = (), alert: Alert = lambda violation: None,
    ) -> PartResult:  # fmt: skip
        """Run every seed, or until enough runs fail, and shrink the shortest failure.

        nodes: as in `Exercise`. The other parameters are those of `Exercise.evaluate`.
        """
        shortest: Run | None = None
        tried, failed, measured = 0, 0, []
        for run in self.all_runs(build, seeds):
            tried += 1
            if run.ended == ENDLESS:  # the next one would be as endless
                endless = runaway_failure(self, run)
                return PartResult(self.name, self.title, 0, self.points, endless.message, 1, endless)
            if run.violation is not None:
                failed += 1
                alert(run.violation)
                shortest = run if shortest is None else min(shortest, run, key=length)
            elif self.measure is not None:
                measured.append(self.measure.of(run.trace))
            if failed == FAILURES or (failed and len(run.trace) > LONG) or _is_told(shortest, told):
                break
        if shortest is not None and shortest.violation is not None:
            found = shortest.violation
            if _is_told(shortest, told):
                seed = shortest.plan.seed
                message = (
                    f"{found.property}: {found.message}. That is the mistake from above; here, seed {seed} shows it"
                )
                return PartResult(self.name, self.title, 0, self.points, message, tried, repeated=seed)
            control = None if reference is None else self.control(reference, nodes[0])
            worst = shrunk_failure(self, self.maker(build), shortest, nodes, shrinking, control)
            message = (
                f"{worst.property}: {worst.message}. It failed in {failed} of {tried} runs; this is the smallest found"
            )
            return PartResult(self.name, self.title, 0, self.points, message, tried, worst)
        message = passed_message(len(seeds)) if self.measure is None else self.measure.sentence(measured)
        return PartResult(self.name, self.title, self.earns(measured), self.points, message, len(seeds))

    def earns(self, figures: Sequence[float]) -> float:
        """The points if all runs pass. figures: the measure's value in each run, if the part has a measure."""
        return self.points if self.measure is None else round(self.points * self.measure.share(figures), 2)

    def control(self, reference: Mapping[str, Any], first: str) -> Control:
        """This part's experiment with the reference answer, given the names that the answer defines."""
        build = builder(reference.__getitem__, first)
        return Control(self.maker(build), self.drive, self.properties, self.guards, names=reference)

    def maker(self, build: Build) -> Callable[..., Cluster]:
        """The function `make(seed, faults)` that builds the cluster of one run and sets its budget."""

        def make(seed: int, faults: Faults) -> Cluster:
            cluster = build(**self.members, seed=seed, faults=faults)
            cluster.title = cluster.trace.title = self.title
            cluster.limit(STEPS, SECONDS, STILL)
            return cluster

        return make


@dataclass(frozen=True)
class ModelCheckedPart:
    """A graded requirement that a function judges once, usually by model checking. It earns all points or none.

    name, title, points: as in `Part`. search: `search(build, seeds)` returns the verdict; see `model_check`.
    roles: if given, `check` requires only the classes named in its values to be defined.
    """

    name: str
    title: str
    points: float
    search: Callable[[Build, Sequence[int]], SearchVerdict]
    roles: Mapping[str, str] | None = None
    runs = 1

    def judge(
        self, build: Build, seeds: Sequence[int], nodes: Sequence[str], shrinking: int = SHRINKING_RUNS,
        reference: Mapping[str, Any] | None = None, told: Collection[Cause] = (), alert: Alert = lambda violation: None,
    ) -> PartResult:  # fmt: skip
        """Call `search`, discarding what it prints. The parameters after `seeds` exist only to match `Part.judge`."""
        with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
            judged = self.search(build, seeds)
        if judged.holds:
            return PartResult(self.name, self.title, self.points, self.points, judged.message, 1)
        found = None if judged.run is None else searched_failure(judged, seeds[0])
        message = f"{judged.property}: {judged.message}" if judged.property else judged.message
        return PartResult(self.name, self.title, 0, self.points, message, int(found is not None), found)


@dataclass(frozen=True)
class Exercise:
    """The checks of a lab. A lab's `checks.py` defines one, as `exercise`.

    title: the heading of the result. nodes: the names that the learner defines: node classes, or plain data in lower
    case. parts: what is judged, in order. name: the lab's name, set by `load`.
    budget: the CPU seconds that grading one submission may take. Allow several times what the reference answer needs on
    a slow machine, because a correct answer may send many more messages.
    shrinkable: False if shrinking can produce a run that even a correct program fails, which the audit reports.
    Failures are then shrunk only where the reference answer is available to rule that out.
    Raises `LabkitError` if `nodes` is not a tuple of names, there is no part, or two parts have the same name.
    """

    title: str
    nodes: tuple[str, ...]
    parts: tuple[Part | ModelCheckedPart, ...]
    budget: float = 60.0
    shrinkable: bool = True
    name: str = ""

    def __post_init__(self) -> None:
        if isinstance(self.nodes, str) or not self.nodes or not all(isinstance(name, str) for name in self.nodes):
            raise LabkitError(f'nodes={self.nodes!r}: give the names of the learner\'s classes, such as ("Server",)')
        names = [part.name for part in self.parts]
        if not names or len(set(names)) < len(names):
            raise LabkitError(f"an exercise needs at least one part, and no two with the same name; it has {names}")

    @property
    def max(self) -> float:
        """The points for a correct answer."""
        return round(sum(part.points for part in self.parts), 2)

    def scaled(self, total: float) -> Exercise:
        """This exercise with `total` points, divided among the parts in the same proportions, to two decimals."""
        if total == self.max or not self.max:
            return self
        ends = [round(end * total / self.max, 2) for end in accumulate((part.points for part in self.parts), initial=0)]
        points = (round(end - start, 2) for start, end in pairwise(ends))
        return replace(self, parts=tuple(replace(part, points=next(points)) for part in self.parts))

    @property
    def runs(self) -> int:
        """The number of seeds needed to judge it: the largest `runs` of any part."""
        return max(part.runs for part in self.parts)

    def seeds_of(self, part: Part | ModelCheckedPart, seeds: Sequence[int]) -> Sequence[int]:
        """The seeds for one part: the first `part.runs` if exactly `self.runs` seeds are given, otherwise all."""
        return seeds[: part.runs] if len(seeds) == self.runs else seeds

    def evaluate(
        self, build: Build, seeds: Iterable[int] | None = None, *, progress: Callable[[str], None] = lambda title: None,
        alert: Alert = lambda violation: None, shrinking: int = SHRINKING_RUNS, texts: Iterable[str] = (),
        reference: Mapping[str, Any] | None = None, told: Collection[Cause] = (),
    ) -> ExerciseResult:  # fmt: skip
        """Judge the program behind the cluster factory `build`, part by part. Raises `LabkitError` if `seeds` is empty.

        seeds: used for every part; by default `range(part.runs)`. progress: called with each part's title as it starts.
        alert: called with each violation before shrinking. shrinking: how many runs shrinking a failure may take.
        texts: the program's source, searched for a missing `await`. reference: the reference answer's namespace, which
        guides shrinking and never affects points. told: causes already reported, which need no second counterexample.
        """
        chosen = None if seeds is None else list(seeds)
        if chosen == []:
            raise LabkitError("no seeds: there is nothing to judge by")
        shrinking = shrinking if self.shrinkable or reference is not None else 0
        results: list[PartResult] = []
        for part in self.parts:
            progress(part.title)
            taken = range(part.runs) if chosen is None else chosen
            explained = causes(results).union(told)
            results.append(part.judge(build, taken, self.nodes, shrinking, reference, explained, alert))
        slip = next(filter(None, map(find_missing_await, texts)), "")
        first = next((place for place, result in enumerate(results) if not result.passed), None)
        if slip and first is not None:
            results[first] = replace(results[first], message=f"{slip}. {results[first].message}")
        return ExerciseResult(self.name, self.title, self.nodes, tuple(results))
