"""Makes sure that no pass rests on nodes that share memory.

A run is made with the variables outside the nodes shared, so that a rule can read a log. If one of
them has changed, the run is made again with a copy for each boot. If the nodes then behave the
same, they have learnt nothing through it, and the run's verdict stands.

A change does not show after a run if it was undone, or if an earlier cluster had written the same.
So a few runs are *probes*: they are made again with copies of all variables that can change, which
are looked at between the steps.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import replace
from functools import partial
from types import FunctionType
from typing import NamedTuple

from labkit.cluster import Cluster
from labkit.cluster.forking import repeat_input, run_with_inputs
from labkit.cluster.memory.cluster_memory import on_new_cluster
from labkit.cluster.memory.program import Program
from labkit.cluster.memory.separation import SeparateBoots, Starts, copies_of
from labkit.cluster.memory.shared_variables import Saved, SharedVariable
from labkit.cluster.memory.swapping import Swap
from labkit.cluster.memory.variables import name_variables
from labkit.cluster.memory.watch import VariableWatch, Watches
from labkit.engine.stdlib.quiet import quietly
from labkit.errors import LabkitError
from labkit.explore.runs.experiment import Experiment, Plan, Run
from labkit.explore.runs.properties import earliest_violation
from labkit.explore.runs.runaway import ENDLESS, MAX_CPU_SECONDS_PER_STEP, MAX_STEPS_PER_INSTANT
from labkit.explore.runs.schedule import Schedule

# The first runs of a search are probes, and then one in so many. That adds 1 % to a long search.
FIRST_PROBES = 3
RUNS_PER_PROBE = 100
# Small variables are looked at after every run. Beyond this `Hasher.work`, so many events must pass
# for each further unit, which keeps the looks at a large table below 1 % of the time.
_FREE_WORK = 30
_EVENTS_PER_WORK = 10

CURE = (
    "On separate machines, each node has its own variables, and loses them when it crashes. Create "
    "a node's state in `start`, as attributes of `self`. Send what another node must know in a "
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


def names_of(variables: Iterable[SharedVariable]) -> str:
    """Name the first few of some variables."""
    return name_variables(each.place.path for each in variables) or "a variable"


def sharing_through(variables: Collection[SharedVariable]) -> Sharing:
    """Return the finding that a run depends on variables which change."""
    names = names_of(variables)
    finding = f"the nodes share memory: a run goes differently if each has its own {names}"
    holders = [variable.place.scope.holder for variable in variables]
    if any(isinstance(holder, type) for holder in holders):
        return Sharing(
            finding, f"In a search or a task, all nodes share a class's attributes. {CURE}"
        )
    if any(isinstance(holder, FunctionType) for holder in holders):
        return Sharing(finding, f"All calls of a function share its defaults and closure. {CURE}")
    return Sharing(finding)


def uncopyable_among(starts: Starts) -> Sharing | None:
    """Return a finding if one of some changed variables cannot be copied."""
    for variable, saved in starts.items():
        if saved.problem:
            finding = f"the nodes may share memory: {names_of([variable])} changes"
            advice = f"labkit cannot give each node a copy to find out ({saved.problem}). {CURE}"
            return Sharing(finding, advice)
    return None


class SharingCheck:
    """Makes the runs of an experiment, and finds out whether its nodes share memory.

    Args:
        experiment: The experiment.
        first_seed: The seed of the search's first run, from which the probes are counted.

    Attributes:
        experiment: The experiment.
        found: What has been found so far, if anything. Call `catch_up` before a verdict.
        watches: The watches of the experiment's programs.
    """

    def __init__(self, experiment: Experiment, first_seed: int = 0):
        self.experiment = experiment
        self.found: Sharing | None = None
        self.watches = Watches()
        self._first_seed = first_seed
        self._latest_watch: VariableWatch | None = None
        self._unchecked: list[tuple[Run, VariableWatch]] = []
        self._unchecked_events = 0

    def __reduce__(self) -> tuple[type[SharingCheck], tuple[Experiment, int]]:
        return SharingCheck, (self.experiment, self._first_seed)  # A worker watches for itself.

    def watching(self) -> AbstractContextManager[None]:
        """Return a context in which the variables of all new clusters are watched."""
        return on_new_cluster(self._add)

    def run(self, plan: Plan) -> Run:
        """Make and judge a run, and usually check it at once."""
        with self.watching():
            run = self.experiment.run(plan)
        watch = self._latest_watch
        if watch is None or run.ended == ENDLESS:
            return run
        self._unchecked.append((run, watch))
        self._unchecked_events += len(run.trace)
        is_due = watch.cost <= _FREE_WORK + self._unchecked_events // _EVENTS_PER_WORK
        if is_due or watch.suspects or self._is_probe(run):
            self.catch_up()
        return run

    def catch_up(self) -> None:
        """Check the runs that have not been checked yet."""
        for watch in {watch for _, watch in self._unchecked}:
            watch.look()
        for run, watch in self._unchecked:
            if watch.starts and self.found is None:
                with watch.restoring():  # An interrupt may come in the middle of a swap.
                    self.found = self._check(run, watch)
        self._unchecked = []
        self._unchecked_events = 0

    def probe(self, short_runs: Experiment) -> None:
        """Make a few runs of another experiment with the same program, to see what nodes change."""
        for watch in self.watches.values():
            for seed in range(FIRST_PROBES):
                make_run = partial(short_runs.repeat, Plan(seed), watch=nullcontext)
                with watch.restoring():
                    _probe(watch, partial(_separately, make_run, watch))

    def try_runs(self, short_runs: Experiment) -> Sharing | None:
        """Return what a few runs of another experiment with the same program show."""
        check = SharingCheck(short_runs)
        check.watches = self.watches
        for seed in range(FIRST_PROBES):
            check.run(Plan(seed))
        return check.found

    def _add(self, cluster: Cluster) -> None:
        if cluster.memory.classes:  # A lab looks after its variables itself.
            self._latest_watch = self.watches.of(cluster.memory)

    def _check(self, run: Run, watch: VariableWatch) -> Sharing | None:
        if self._is_probe(run) or watch.doubts:
            _probe(watch, partial(self._is_alike, run, watch))
        return self._compare(run, watch) if watch.suspects else None

    def _is_probe(self, run: Run) -> bool:
        number = run.plan.seed - self._first_seed
        return number < FIRST_PROBES or number % RUNS_PER_PROBE == 0

    def _compare(self, run: Run, watch: VariableWatch) -> Sharing | None:
        """Return a finding if a run depends on the variables that may have changed in it."""
        starts = {variable: watch.starts[variable] for variable in watch.suspects}
        leftovers = {each: each.earliest for each in watch.leftovers if each.is_written}
        # A log that earlier searches have filled may be too large by now.
        starts |= {each: saved for each, saved in leftovers.items() if starts[each].problem}
        if sharing := uncopyable_among(starts):
            for variable in starts:  # A later search may see no further change.
                variable.is_written |= bool(starts[variable].problem)
            return sharing
        if self._is_alike(run, watch, starts | leftovers):
            return None
        if channels := [variable for variable in starts if variable.is_read]:
            return sharing_through(channels)

        # The workload may set a variable up, and a cell may have changed one on purpose.
        set_up = self._set_up(run.plan, watch, starts)
        for variable in watch.changed.intersection(starts):  # If not the workload, then a node.
            variable.is_written |= set_up[variable].hash == starts[variable].hash
        if sharing := uncopyable_among(set_up):
            return sharing
        if not self._is_alike(run, watch, set_up):
            return self._blame(run, watch, set_up)
        # One at a time, because an outdated value may end a run before another shows its effect.
        for earliest in (leftovers, *({each: each.earliest} for each in leftovers)):
            if earliest and (sharing := self._compare_from(run.plan, watch, starts | earliest)):
                return sharing
        return None

    def _compare_from(self, plan: Plan, watch: VariableWatch, starts: Starts) -> Sharing | None:
        """Make a run with one shared copy of some variables, and compare that run."""
        with suppress(LabkitError):  # The workload may not work with these values.
            with _shared_copies(starts), on_new_cluster(lambda cluster: None):
                run = self.experiment.run(plan)
            set_up = self._set_up(plan, watch, starts)
            if not self._is_alike(run, watch, set_up):
                return self._blame(run, watch, set_up)
        return None

    def _set_up(self, plan: Plan, watch: VariableWatch, starts: Starts) -> Starts:
        """Return what the workload alone makes of some variables."""
        with _shared_copies(starts):
            _separately(partial(self.experiment.repeat, plan, watch=nullcontext), watch, starts)
            return {each: Saved(each.place.value, watch.program) for each in starts}

    def _blame(self, run: Run, watch: VariableWatch, starts: Starts) -> Sharing:
        """Name the variables that a run depends on. A log beside them is harmless."""
        replay = partial(self._replay_inputs, run)
        all_separate = _separately(replay, watch, starts)
        channels = []
        for variable in starts:
            others = {other: saved for other, saved in starts.items() if other is not variable}
            one_shared = _separately(replay, watch, others) if others else None
            if not (all_separate and one_shared and all_separate.is_like(one_shared.trace)):
                channels.append(variable)
        channels = channels or list(starts)
        for variable in channels:
            variable.is_read = variable.is_written
        return sharing_through(channels)

    def _is_alike(self, run: Run, watch: VariableWatch, starts: Starts) -> bool:
        """Return whether a run is the same with a copy of some variables for each boot."""
        # The workload may read a log, which stays empty with copies. So its inputs are replayed
        # without it. But they are not all that it did if it has called a node's method directly.
        repeat_workload = partial(self.experiment.repeat, run.plan, watch=nullcontext)
        for make_run in (partial(self._replay_inputs, run), repeat_workload):
            boots = _separately(make_run, watch, starts)
            if boots is not None and boots.is_like(run.trace):
                return not boots.attributes or self._has_same_verdict(run, watch, starts, boots)
        return False

    def _replay_inputs(self, run: Run) -> None:
        origin = run.trace.origin
        if origin is None or isinstance(run.plan.schedule, Schedule):
            return
        cluster = Cluster(**origin.arguments | {"raise_errors": False})
        cluster.limit(self.experiment.steps, MAX_CPU_SECONDS_PER_STEP, MAX_STEPS_PER_INSTANT)
        for entry in origin.inputs:
            if not entry.started:
                repeat_input(cluster, entry)
        run_with_inputs(cluster, origin.inputs, run.seconds, None)

    def _has_same_verdict(
        self, run: Run, watch: VariableWatch, starts: Starts, boots: SeparateBoots
    ) -> bool:
        """Return whether a verdict stands if each node is seen with its own copy as an attribute.

        Otherwise replicas that nobody reads would agree by being one object.
        """
        is_violated = run.violation is not None
        if not is_violated and (run.undecided or run.ended):
            return True
        rules = self.experiment.rules
        try:
            with quietly(run.plan.seed):
                if earliest_violation(boots.trace, rules, is_whole=not run.plan.is_partial):
                    return is_violated
        except LabkitError:
            return is_violated
        if is_violated or self._is_probe(run):
            return self._asserts_hold(run, watch, starts) != is_violated
        return True

    def _asserts_hold(self, run: Run, watch: VariableWatch, starts: Starts) -> bool:
        """Return whether the workload's own assertions hold with copies."""
        without_rules = replace(self.experiment, rules=())
        runs: list[Run] = []
        with _shared_copies(starts):  # The workload may clear a log that a script has yet to read.
            _separately(lambda: runs.append(without_rules.run(run.plan)), watch, starts)
        return all(each.violation is None for each in runs)


def _shared_copies(starts: Starts) -> Swap:
    """Return a context in which some variables have new copies, which all code shares."""
    copies = copies_of(starts)
    return Swap([variable.place for variable in copies], list(copies.values()))


def _probe(watch: VariableWatch, run_separately: Callable[[Starts], object]) -> None:
    """Find the variables that the nodes change, from their present or their earliest values."""
    unwritten = [variable for variable in watch.starts if not variable.is_written]
    if not unwritten:
        return
    starts = {each: each.earliest for each in watch.starts}  # A log may have grown large since.
    starts |= {each: watch.starts[each] for each in unwritten}
    run_separately(starts)
    for variable in watch.leftovers:
        if not variable.is_written:
            run_separately(starts | {variable: variable.earliest})


def _separately(
    make_run: Callable[[], object], watch: VariableWatch, starts: Starts
) -> SeparateBoots | None:
    """Make a run with copies of some variables, as far as it gets."""
    clusters: list[SeparateBoots] = []

    def separate(cluster: Cluster) -> None:
        memory = cluster.memory
        all_starts = starts
        if memory.classes != watch.classes:  # A factory has defined its classes anew.
            all_starts = starts | _new_variables(memory.program, watch)
        memory.separate_boots = SeparateBoots(cluster.trace, watch.program, all_starts)
        clusters.append(memory.separate_boots)

    # With other values, the nodes may well fail, and the workload or an input with them.
    with on_new_cluster(separate), quietly(), suppress(Exception):
        make_run()
    for boots in clusters:
        boots.finish()
    return clusters[-1] if clusters else None


def _new_variables(program: Program, watch: VariableWatch) -> Starts:
    """Return the variables of a program that a watch does not know, as they are now."""
    known = {variable.place.key for variable in watch.starts}
    places = [place for place in program.changeable if place.key not in known]
    variables = [SharedVariable(place, Saved(place.value, program)) for place in places]
    return {variable: variable.earliest for variable in variables}
