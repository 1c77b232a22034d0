"""Makes sure that no pass rests on nodes that share memory.

A run is made with the variables outside the nodes shared, so that a rule can read a log. If one of
them has changed, the run is made again with a copy for each boot. If the nodes then behave the
same, they have learnt nothing through it, and the run's verdict stands.

A change that is soon undone does not show after a run. So a few runs are *probes*: they are made
again with copies of all variables that can change, which are looked at between the steps.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from typing import NamedTuple

from labkit.cluster import Cluster
from labkit.cluster.forking import repeat_input, run_with_inputs
from labkit.cluster.memory.cluster_memory import on_new_cluster
from labkit.cluster.memory.first_values import FirstValue
from labkit.cluster.memory.separation import Separation, behave_alike
from labkit.cluster.memory.variables import name_variables
from labkit.cluster.memory.watch import ProgramWatch, Watch
from labkit.engine.stdlib.quiet import quietly
from labkit.engine.trace.trace import Trace
from labkit.errors import LabkitError
from labkit.explore.runs.experiment import Experiment, Plan, Run
from labkit.explore.runs.properties import earliest_violation
from labkit.explore.runs.runaway import ENDLESS, MAX_CPU_SECONDS_PER_STEP, MAX_STEPS_PER_INSTANT
from labkit.explore.runs.schedule import Schedule
from labkit.node import Node

# The first runs of a search are probes, and then one in so many. That adds 1 % to a long search.
FIRST_PROBES = 3
RUNS_PER_PROBE = 100

CURE = (
    "On separate machines, each node has its own variables, and loses them when it crashes. Keep a "
    "node's state in attributes that `start` creates, send what another node must know in a "
    "message, and keep on `self.disk` what must survive a crash."
)


class Sharing(NamedTuple):
    """Why a verdict may rest on shared memory.

    Attributes:
        finding: A clause that names the variables.
        advice: What to do about it, in sentences.
    """

    finding: str
    advice: str = CURE

    def __str__(self) -> str:
        return f"{self.finding[0].upper()}{self.finding[1:]}. {self.advice}"


def names_of(first_values: Collection[FirstValue]) -> str:
    """Name the first few of some variables."""
    return name_variables(first.place.variable for first in first_values) or "a variable"


def learning_through(first_values: Collection[FirstValue]) -> Sharing:
    """Return the finding that the nodes depend on variables which they change."""
    names = names_of(first_values)
    return Sharing(f"the nodes share memory: what they do depends on {names}, which they change")


def uncopyable_among(first_values: Collection[FirstValue]) -> Sharing | None:
    """Return a finding if one of some changed variables cannot be copied."""
    for first in first_values:
        if first.problem:
            finding = f"the nodes may share memory: {names_of([first])} changes"
            advice = f"labkit cannot give each node a copy to find out ({first.problem}). {CURE}"
            return Sharing(finding, advice)
    return None


def is_seen_as_attribute(first: FirstValue) -> bool:
    """Return whether rules see a variable among a node's attributes, as one of its class."""
    holder = first.place.scope.holder
    if not isinstance(holder, type):
        return False
    return issubclass(holder, Node) or any(issubclass(cls, Node) for cls in holder.__subclasses__())


def copies_note(watch: Watch) -> str:
    """Return a sentence on the values of class bodies that the latest boots have changed, or ""."""
    names = name_variables(watch.changed_copies())
    return names and (
        f"As on separate machines, each node has its own copy of {names}, and gets a new one when "
        "it restarts."
    )


class SharingCheck:
    """Makes the runs of an experiment, and finds out whether its nodes share memory.

    Args:
        experiment: The experiment.
        first_seed: The seed of the search's first run, from which the probes are counted.

    Attributes:
        experiment: The experiment.
        found: What has been found in the runs so far, if anything.
        watch: Watches the variables.
    """

    def __init__(self, experiment: Experiment, first_seed: int = 0):
        self.found: Sharing | None = None
        self.watch = Watch()
        self.experiment = experiment
        self._first_seed = first_seed
        self._latest: ProgramWatch | None = None
        self._is_fresh = False  # whether no node of the latest program has run since the last look

    def __reduce__(self) -> tuple[type[SharingCheck], tuple[Experiment, int]]:
        return SharingCheck, (self.experiment, self._first_seed)  # A worker watches for itself.

    @property
    def suspects(self) -> list[FirstValue]:
        """The variables that nodes may have changed."""
        return [first for watch in self.watch.programs for first in watch.suspects]

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Return a context for a whole search, in which all clusters are watched."""
        try:
            with on_new_cluster(self._add):
                yield
        finally:
            self.watch.leave()

    def run(self, plan: Plan) -> Run:
        """Make and judge a run, and set `found` if it depends on shared memory."""
        with on_new_cluster(self._add):
            run = self.experiment.run(plan)
        watch = self._latest
        if watch is None:
            return run
        self._look(watch)
        number = plan.seed - self._first_seed
        is_probe = number < FIRST_PROBES or number % RUNS_PER_PROBE == 0
        separated = watch.first_values if is_probe else list(watch.suspects)
        if separated and self.found is None and run.ended != ENDLESS:
            self.found = self._compare(run, watch, separated)
        return run

    def probe(self, short_runs: Experiment) -> None:
        """Make a few runs of another experiment with the same program, to see what nodes change."""
        for watch in self.watch.programs:
            for seed in range(FIRST_PROBES if watch.first_values else 0):
                make_run = partial(short_runs.repeat, Plan(seed), watch=nullcontext)
                _with_copies(make_run, watch, watch.first_values)

    def changed_variables(self) -> set[FirstValue]:
        """Return the variables that this search has changed, or that nodes are known to change."""
        changed = set()
        for watch in self.watch.programs:
            watch.look()
            changed |= watch.changed.union(filter(_is_written, watch.first_values))
        return changed

    def _add(self, cluster: Cluster) -> None:
        memory = cluster.memory
        if not memory.classes:  # A lab looks after its variables itself.
            return
        memory.shared_names = self.experiment.logs_of_classes
        watch = self.watch.of(memory)
        if watch is not self._latest or not self._is_fresh:
            self._look(watch)
        self._latest = watch
        # A workload may set up a variable, such as an empty log for each node.
        memory.before_first_boot = partial(self._begin_run, watch)

    def _look(self, watch: ProgramWatch) -> None:
        watch.look()
        self._is_fresh = True

    def _begin_run(self, watch: ProgramWatch) -> None:
        if self._is_fresh:
            watch.take_settings()
        self._is_fresh = False

    def _compare(
        self, run: Run, watch: ProgramWatch, separated: list[FirstValue]
    ) -> Sharing | None:
        if sharing := uncopyable_among(watch.suspects):
            return sharing
        is_alike = self._is_alike(run, watch, separated)
        written = [first for first in separated if first.is_written]
        # The others may have had their first values changed on purpose, as settings.
        if written and not is_alike and len(written) < len(separated):
            is_alike = self._is_alike(run, watch, written)
        self._look(watch)
        return learning_through(written) if written and not is_alike else None

    def _is_alike(self, run: Run, watch: ProgramWatch, separated: list[FirstValue]) -> bool:
        """Return whether a run is the same with a copy of some variables for each boot."""
        # The workload may read a log, which stays empty with copies. So its inputs are replayed
        # without it. But they are not all that it did if it has called a node's method directly.
        for repeat in (self._replay_inputs, self._repeat_workload):
            trace = _with_copies(partial(repeat, run), watch, separated)
            if trace is not None and behave_alike(run.trace, trace):
                is_seen = any(map(is_seen_as_attribute, filter(_is_written, separated)))
                return not is_seen or self._has_same_verdict(run, trace)
        return False

    def _replay_inputs(self, run: Run) -> None:
        origin = run.trace.origin
        if origin is None or isinstance(run.plan.schedule, Schedule):
            return
        cluster = Cluster(**origin.arguments | {"raise_errors": False})
        cluster.memory.shared_names = self.experiment.logs_of_classes
        cluster.limit(self.experiment.steps, MAX_CPU_SECONDS_PER_STEP, MAX_STEPS_PER_INSTANT)
        for entry in origin.inputs:
            if not entry.started:
                repeat_input(cluster, entry)
        run_with_inputs(cluster, origin.inputs, run.seconds, None)

    def _repeat_workload(self, run: Run) -> None:
        self.experiment.repeat(run.plan, watch=nullcontext)

    def _has_same_verdict(self, run: Run, trace: Trace) -> bool:
        """Return whether the rules still hold if they see each node's own class attributes."""
        if run.violation is not None or run.undecided or run.ended:
            return True
        is_whole = not run.plan.is_partial
        try:
            with quietly(run.plan.seed):
                return earliest_violation(trace, self.experiment.rules, is_whole=is_whole) is None
        except LabkitError:
            return False


def _is_written(first: FirstValue) -> bool:
    return first.is_written


def _with_copies(
    make_run: Callable[[], None], watch: ProgramWatch, separated: list[FirstValue]
) -> Trace | None:
    """Make a run with copies of some variables, and return its trace as far as it has come."""
    separations = []
    traces = []

    def separate(cluster: Cluster) -> None:
        memory = cluster.memory
        if memory.classes == watch.classes:
            memory.program = watch.program
            memory.separation = Separation(watch.program, separated)
        else:  # A factory has defined its classes anew.
            memory.separation = Separation(memory.program, memory.first_values())
        memory.before_first_boot = lambda: None
        separations.append(memory.separation)
        traces.append(cluster.trace)

    # With other values, the nodes may well fail, and the workload or an input with them.
    with on_new_cluster(separate), quietly(), suppress(Exception):
        make_run()
    for separation in separations:
        separation.finish()
    return traces[0] if traces else None
