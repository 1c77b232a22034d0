"""Exercises as data: parts with points, each with runs to make and properties that must hold.

A part drives a cluster through a scenario, under many seeds, and asks its properties of the trace. The same code judges
in the notebook and in the grader; only who builds the cluster differs. It also tries the reference protocols.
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
from labkit.authoring.missing_await import forgotten
from labkit.authoring.model_checked import SearchVerdict
from labkit.authoring.result import ExerciseResult, PartResult
from labkit.authoring.runaway import ENDLESS, SECONDS, STEPS, STILL, runaway, went_wrong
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

RUNS = 4  # of a part: most mistakes show in the first
FAILURES = 3  # of a part: once there are so many, more of them say nothing new
COLLECT = 8  # runs between two garbage collections
Build = Callable[..., Cluster]  # build(size=5, seed=..., faults=...), or nodes={id: name of a class} instead of size
Alert = Callable[[Violation], None]  # hears of a failure as soon as it is certain, before it is made small
Cause = tuple[str, str]  # see `labkit.explore.causes.cause`
Property = Callable[[Trace], Violation | None]


def builder(find: Callable[[str], Any], first: str) -> Build:
    """What makes clusters of what `find(name)` gives; of `first` where only a size is asked for."""

    def build(*, nodes: Mapping[str, str] | None = None, **options: Any) -> Cluster:
        if nodes is None:
            return Cluster(as_node(first, find(first)), **options)
        return Cluster(nodes={id: as_node(name, find(name)) for id, name in nodes.items()}, **options)

    return build


def causes(results: Iterable[PartResult]) -> set[Cause]:
    """The causes that these results explain."""
    failures = [result.failure for result in results if result.failure is not None]
    return {cause(failure.property, failure.message, failure.hint) for failure in failures}


def held(runs: int) -> str:
    """What is said of a part that passes."""
    return f"held in {runs} run{'s' if runs != 1 else ''}"


def _is_told(run: Run | None, told: Collection[Cause]) -> bool:
    found = None if run is None else run.violation
    return found is not None and cause(found.property, found.message, found.hint) in told


@dataclass(frozen=True)
class Nemesis:
    """Faults that each seed draws anew for the first `seconds` of a run; then everything is repaired.

    kinds: such as "crash" (None: any that a correct protocol survives). down: how many nodes may be down at once.
    """

    seconds: float = 3.0
    kinds: tuple[str, ...] | None = None
    down: int | None = None


@dataclass(frozen=True)
class Part:
    """One thing that a program must do: `drive(cluster)` makes a run, and every property must hold in it.

    A cluster is `size` nodes of the program's first class; or what `roles` says, which gives each node's id the name of
    a class. With a `measure`, runs in which all properties hold are scored by it.
    """

    name: str
    title: str
    points: float
    drive: Callable[[Cluster], None]
    properties: tuple[Property, ...]
    guards: tuple[Property, ...] = (no_errors,)  # what must hold for the run to say anything
    size: int = 5
    roles: Mapping[str, str] | None = None
    measure: Measure | None = None
    nemesis: Nemesis | None = None
    latency: Any = None  # of the links, if it is not the usual one
    bandwidth: float | None = None  # of the links, in bytes a second
    defended: bool = True  # whether a defence asks about its runs; not if nobody could tell what happens next
    runs: int = RUNS  # that it usually takes; more where a mistake shows in few of them

    @builtins.property
    def members(self) -> dict[str, Any]:
        """What to build its cluster with."""
        members = {"size": self.size} if self.roles is None else {"nodes": dict(self.roles)}
        return members | self.links

    @builtins.property
    def links(self) -> dict[str, Any]:
        """How its links differ from the usual ones."""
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
        """The run with this seed, and the first violation in it."""
        made: list[Cluster] = []

        def make(seed: int, faults: Faults) -> Cluster:
            made.append(self.maker(build)(seed, faults))
            return made[0]

        plan = Plan(seed, self.faults(seed))
        try:
            return Experiment(make, self.drive, self.properties, self.guards, strict=True).run(plan)
        except BudgetExceeded as spent:
            cluster = made[0]
            violation = went_wrong(cluster.trace, self.properties) if "Traceback" not in str(spent) else None
            violation = violation or runaway(cluster, str(spent))
            return Run(plan, cluster.trace, cluster.faults, cluster.now, violation, ENDLESS)

    def all_runs(self, build: Build, seeds: Sequence[int]) -> Iterator[Run]:
        """The runs with these seeds. The garbage collector is paused meanwhile: what a run allocates lives as long as
        the run."""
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

        reference: the names that the reference answer defines; it guides shrinking, and never affects the points.
        told: causes for which earlier parts failed, and which need no second counterexample.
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
        message = held(len(seeds)) if self.measure is None else self.measure.sentence(measured)
        return PartResult(self.name, self.title, self.earns(measured), self.points, message, len(seeds))

    def earns(self, figures: Sequence[float]) -> float:
        """The points for runs that all pass. figures: what the part's measure found in them, if it has one."""
        return self.points if self.measure is None else round(self.points * self.measure.share(figures), 2)

    def control(self, reference: Mapping[str, Any], first: str) -> Control:
        """This part's experiment with the reference answer, given the names that the answer defines."""
        build = builder(reference.__getitem__, first)
        return Control(self.maker(build), self.drive, self.properties, self.guards, names=reference)

    def maker(self, build: Build) -> Callable[..., Cluster]:
        """What makes the cluster of a run: `make(seed, faults)`."""

        def make(seed: int, faults: Faults) -> Cluster:
            cluster = build(**self.members, seed=seed, faults=faults)
            cluster.title = cluster.trace.title = self.title
            cluster.limit(STEPS, SECONDS, STILL)
            return cluster

        return make


@dataclass(frozen=True)
class ModelCheckedPart:
    """One thing that a program must do, judged by a search of all that can happen (`labkit.authoring.model_checked`):
    `search(build, seeds)`. With a `roles`, it needs nothing of the program but the names there."""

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
        """Search. What is printed meanwhile is not shown."""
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

    nodes: the names that the learner's program defines: classes of nodes, or plain data in lower case. parts: what is
    judged, in order. budget: the processor seconds that grading one submission may take. Allow several times what the
    reference answer needs on a slow machine, because a correct answer may send many more messages.
    shrinkable: False if shrinking can produce a run that even a correct program fails, which the audit reports.
    Failures are then shrunk only where the reference answer is at hand to rule that out. name: the lab's name, set by
    `load`.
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
        """How many seeds it takes to judge it."""
        return max(part.runs for part in self.parts)

    def seeds_of(self, part: Part | ModelCheckedPart, seeds: Sequence[int]) -> Sequence[int]:
        """What a part takes of the exercise's seeds: as many as it usually needs, if there are as many as usual in all;
        else every one."""
        return seeds[: part.runs] if len(seeds) == self.runs else seeds

    def evaluate(
        self,
        build: Build,
        seeds: Iterable[int] | None = None,
        *,
        progress: Callable[[str], None] = lambda title: None,
        alert: Alert = lambda violation: None,
        shrinking: int = SHRINKING_RUNS,
        texts: Iterable[str] = (),
        reference: Mapping[str, Any] | None = None,
        told: Collection[Cause] = (),
    ) -> ExerciseResult:
        """Judge the nodes that `build(size=, seed=, faults=)` makes a cluster of, part by part.

        seeds: of the runs; if not given, as many as each part needs. shrinking: how many runs it may cost to make a
        failure small. texts: of the program, where a part that fails may have its reason. reference: see
        `Part.judge`. told: causes that have been explained already."""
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
        slip = next(filter(None, map(forgotten, texts)), "")
        first = next((place for place, result in enumerate(results) if not result.passed), None)
        if slip and first is not None:
            results[first] = replace(results[first], message=f"{slip}. {results[first].message}")
        return ExerciseResult(self.name, self.title, self.nodes, tuple(results))
