"""Exhaustive search: every order of messages and timers, with a bounded number of losses,
duplicates and crashes.

The model is asynchronous. Any message in flight may be delivered next, so indefinite delay is
always covered, and `losses=` matters only where the absence of a message does. A timer may fire at
any time, except that an earlier timer of the same node goes first if it is certain to be due first
(Michael et al., "Teaching Rigorous Distributed Systems With Efficient Model Checking", EuroSys
2019). A client sends each request at any time after the previous reply. A node may crash between
steps, or within one just after a send or a disk write.

The search is breadth-first, so a counterexample is a shortest one. Schedules that reach the same
state are merged, except for properties of whole traces: then every schedule is searched separately,
which limits the depth. Liveness rules are not checked, because no schedule has a stable period.
"""

from __future__ import annotations

import gc
import math
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from labkit.check.invariants import Violation
from labkit.check.rules import Rule, first_violation
from labkit.check.steps import Step, read_steps
from labkit.check.verdict import HOLDS, UNKNOWN, VIOLATED
from labkit.engine.faults import Faults
from labkit.engine.state import ClusterState
from labkit.engine.trace import Trace
from labkit.errors import LabkitError, Undecided
from labkit.explore.causes import steps
from labkit.explore.cluster_states import Limits, State, StateSpace
from labkit.explore.coverage import Coverage
from labkit.explore.experiment import (
    Experiment,
    Make,
    Plan,
    Property,
    Scenario,
    is_of_clients,
    judge,
    name_of,
)
from labkit.explore.observer import CheckedHistory, Observer
from labkit.explore.progress import Progress
from labkit.explore.random_choices import Unsearchable
from labkit.explore.report import Finding, Report
from labkit.explore.schedule import Choice, Schedule, members
from labkit.explore.script import Script
from labkit.explore.shrinking import ShrinkResult

# None or True: it holds; False or what is wrong: it does not
Invariant = Callable[[ClusterState], Any]
Predicate = Callable[[ClusterState], bool]
Goal = Predicate | tuple[Predicate, dict[str, int | None]]

LOOK_EVERY = 1_000  # states between two looks at the clock
MOST = 2_000_000  # states, if no other bound is given
INTERRUPTED = "it was interrupted"
NO_FAULTS = Limits()
# what an exhaustive search takes besides the others
OPTIONS = ("invariants", "goals", "within", *vars(NO_FAULTS))


def exhaustive(
    make: Make,
    scenario: Scenario,
    properties: Sequence[Property],
    *,
    invariants: Iterable[Invariant] | Invariant = (),
    goals: Sequence[Goal] = (),
    within: Predicate | None = None,
    depth: int | None = None,
    states: int | None = None,
    seconds: float = 60.0,
    progress: bool = False,
    **limits: Any,
) -> Report:
    """Search all reachable states of a cluster whose clients send the scenario's requests.

    invariants: functions of a `ClusterState` that return None or True if they hold, else False or
    an explanation. goals: predicates to reach one after the other; the full search starts from the
    state that reaches the last one. `(predicate, {"crashes": 1})` gives one stage its own limits.
    within: expand only the states that satisfy this predicate. depth, states, seconds: the bounds
    of the search. timers, losses, duplicates, crashes, restarts: the maximum number of each on any
    path, or None for no limit.

    Raises LabkitError if the arguments are invalid or the nodes are not deterministic.
    """
    invariants = [invariants] if callable(invariants) else list(invariants)
    properties = [
        check for check in properties if not (isinstance(check, Rule) and check.kind == "liveness")
    ]
    script = Experiment(make, scenario, properties).script
    script.check(make(seed=0).ids)
    experiment = Experiment(make, script, properties)
    whole = Experiment(
        make, script, [*properties, *(partial(holds_always, invariant) for invariant in invariants)]
    )
    exact = ""
    finding = None
    with Progress(progress) as shown:
        while True:
            search = StateSearch(
                experiment,
                bool(exact),
                Limits(**limits),
                invariants,
                within,
                math.inf if depth is None else depth,
                states or MOST,
                seconds,
                tell=lambda text: shown.say(lambda: text),
            )
            try:
                schedule = search.run(goals)
                finding = None if schedule is None else _finding(whole, schedule, bool(exact))
                break
            except Unsearchable as why:
                exact = str(why)
            except Undecided as why:
                search.stopped = f"one could not be decided ({why})"
                break
    done = not search.stopped or search.stopped == f"it stopped at depth {depth}"
    return Report(
        VIOLATED if finding is not None else HOLDS if done else UNKNOWN,
        tuple(name_of(check) for check in (*properties, *invariants)) or ("no errors",),
        "exhaustive",
        _words(script, exact),
        search.states,
        time.monotonic() - search.begun,
        search.steps,
        Coverage(),
        {},
        search.stopped == INTERRUPTED,
        finding,
        unit="orders" if search.of_traces else "states",
        stopped=search.stopped,
        reached=tuple(search.reached),
    )


def _words(script: Script, exact: str) -> str:
    """What is searched."""
    clients = "; ".join(
        f"{id} asks {', then '.join(f'{message!r} of {to}' for to, message in requests)}"
        for id, requests in script.clients.items()
    )
    clocks = (
        f". Each node has its own clock and the random numbers of a single seed, because {exact}"
        if exact
        else ""
    )
    asked = (
        f"Client requests, at every possible time: {clients}"
        if clients
        else "There are no client requests"
    )
    return f"every order of deliveries and timers{clocks}. {asked}"


def _finding(experiment: Experiment, schedule: Schedule, exact: bool) -> Finding:
    """Run the schedule that was found, and see what its trace violates."""
    plan = Plan(0, Faults(), schedule)
    run = experiment.run(plan)
    if run.violation is None and not exact:
        raise Unsearchable("it behaves differently without them")
    if run.violation is None:
        raise LabkitError(
            "a violation was found, but not when the same schedule was run again. Does a node "
            "use state from outside the node: a global variable, a class attribute, time.time(), "
            "random.random()?"
        )
    length = len(steps(run.trace, run.violation))
    return Finding(
        experiment, 0, plan, run.violation, length, ShrinkResult(plan, run, 0, True), exact=True
    )


def holds_always(invariant: Invariant, trace: Trace) -> Violation | None:
    """Check an invariant of cluster states after every step of a trace."""
    items = list(read_steps(trace))
    boots = [step.seq for step in items if isinstance(step, Step) and step.cause == "boot"]
    ends = {step.seq for step in items}
    booted = max(boots[: len(trace.nodes)], default=0)
    moment = ClusterState()
    for event in trace:
        moment.apply(event)
        if (
            event.seq >= booted
            and event.seq in ends
            and (wrong := violation_text(invariant, moment)) is not None
        ):
            return Violation("Invariant", wrong, event.seq, event.time)
    return None


def violation_text(invariant: Invariant, moment: ClusterState) -> str | None:
    """What an invariant says is wrong, or None. Raises LabkitError if it raises."""
    try:
        said = invariant(moment)
    except Exception as error:
        raise LabkitError(
            f"the invariant {name_of(invariant)} raised {type(error).__name__}: {error}, in the "
            f"state {moment.state}"
        ) from error
    if said is None or said is True:
        return None
    return (
        f"{name_of(invariant)} does not hold"
        if said is False
        else str(getattr(said, "message", said))
    )


# --- the search


class _Stop(Exception):
    """A bound was reached. The text says which."""


class _Found(Exception):
    """A state where something is wrong, or (`wrong` is False) where the goal is reached."""

    def __init__(self, state: State, wrong: bool):
        self.state = state
        self.wrong = wrong


@dataclass
class StateSearch:
    """A breadth-first search of all states.

    With `exact`, nodes have clocks and the random numbers of one seed. After `run`, `stopped` says
    why the search is incomplete, if it is; `states` and `steps` count states and transitions.
    """

    experiment: Experiment
    exact: bool = False
    limits: Limits = NO_FAULTS
    invariants: Sequence[Invariant] = ()
    within: Predicate | None = None
    depth: float = math.inf
    most: int = MOST
    seconds: float = math.inf
    observer: Observer | None = None
    tell: Callable[[str], None] = lambda text: None  # is told now and then how far it is

    def __post_init__(self) -> None:
        self.observer = self.observer or _observer(self.experiment)
        checks = [check for check in self.experiment.properties if not is_of_clients(check)]
        self.of_traces = [check for check in checks if not isinstance(check, Rule)]
        if rules := [check for check in checks if isinstance(check, Rule)]:
            # one pass, in which their order holds
            self.of_traces.append(partial(first_violation, rules=rules))
        self.cluster = self.experiment.make(seed=0)
        self.stopped = ""
        self.begun = time.monotonic()
        self.steps = self.looked = 0
        # the goals so far, each with the number of steps that lead there
        self.reached: list[tuple[str, int]] = []
        # the state that each was first reached from, and by which step
        self._before: dict[State, Any] = {}
        # where a search begins, and the schedule up to there
        self._starts: dict[State, list[Choice]] = {}

    @property
    def states(self) -> int:
        return len(self._before)

    def run(self, goals: Sequence[Goal] = ()) -> Schedule | None:
        """Search from goal to goal, and then everywhere.

        Returns a schedule that leads to a violation, if there is one.
        """
        parts = [*(goal if isinstance(goal, tuple) else (goal, {}) for goal in goals), (None, {})]
        limits = [_with(self.limits, own) for _, own in parts]
        crashes = any(limit.crashes != 0 for limit in limits)
        self.space = StateSpace(
            members(self.cluster),
            self.experiment.script.clients,
            self.observer,
            crashes,
            self.exact,
        )
        collecting = gc.isenabled()
        gc.disable()  # nothing here is part of a cycle, and there is much of it
        try:
            for (goal, _), limit in zip(parts, limits, strict=True):
                self.space.limit(limit)
                starts = self._starts or self.space.starts()
                self._starts = {self.space.with_limits(state): way for state, way in starts.items()}
                try:
                    self._breadth_first(goal)
                except _Found as found:
                    if found.wrong:
                        return Schedule(self._way(found.state))
                    self._starts = {found.state: self._way(found.state)}
                    self.reached.append((name_of(goal), len(self._starts[found.state])))
                else:
                    if goal is not None:
                        raise _Stop(f"the goal {name_of(goal)} is never reached")
        except _Stop as why:
            self.stopped = str(why)
        except KeyboardInterrupt:
            self.stopped = INTERRUPTED
        finally:
            if collecting:
                gc.enable()
        return None

    def _breadth_first(self, goal: Predicate | None) -> None:
        """Go through all states. Raises _Found at the first that is looked for."""
        level = list(self._starts)
        depth = 0
        before = self._before = dict.fromkeys(level)
        for state in level:
            if self.space.error(state):
                raise _Found(state, True)
        self._judged: dict[Any, bool] = {}  # states of the nodes -> whether to go on from there
        self._heard: set[int] = set()  # what the observer remembers, where that was judged
        while level:
            onward: list[State] = []
            for state in level:
                self._check_bounds(depth)
                if not self._look(state, goal) or depth == self.depth:
                    continue
                for step, there in self.space.after(state):
                    self.steps += 1
                    if self.of_traces:
                        # every way is a state of its own
                        there = (*there[: len(self.space.parts)], len(before))
                    if there not in before:
                        before[there] = (state, step)
                        onward.append(there)
                        if step.error:
                            raise _Found(there, True)
            if depth == self.depth:
                raise _Stop(f"it stopped at depth {depth}")
            level = onward
            depth = depth + 1

    def _look(self, state: State, goal: Predicate | None) -> bool:
        """Judge a state. Returns whether to go on from there."""
        seen = state[len(self.space.places)]
        if self.observer is not None and seen not in self._heard:
            self._heard.add(seen)
            if self.observer.judge(self.space.observed[seen]):
                raise _Found(state, True)
        if self.of_traces:
            trace = Schedule(self._way(state)).trace(self.cluster, self.experiment.script.clients)
            if any(judge(check, trace) for check in self.of_traces):
                raise _Found(state, True)
        if not (self.invariants or goal or self.within):
            return True
        nodes = self.space.nodes_of(state)
        if nodes not in self._judged:
            moment = self.space.moment(nodes)
            if any(violation_text(invariant, moment) for invariant in self.invariants):
                raise _Found(state, True)
            if goal is not None and goal(moment):
                raise _Found(state, False)
            self._judged[nodes] = self.within is None or bool(self.within(moment))
        return self._judged[nodes]

    def _check_bounds(self, depth: int) -> None:
        self.looked += 1
        if self.looked % (LOOK_EVERY if not self.of_traces else 10):
            return
        seconds = time.monotonic() - self.begun
        self.tell(f"{self.states:,} states, {self.steps:,} steps, depth {depth}, {seconds:.0f} s")
        if self.states >= self.most:
            raise _Stop("there are more")
        if seconds > self.seconds:
            raise _Stop(f"it stopped after {self.seconds:g} s, at depth {depth}")

    def _way(self, state: State) -> list[Choice]:
        """The choices that lead to a state."""
        way = []
        while self._before[state] is not None:
            earlier, step = self._before[state]
            way.append(self.space.choice(earlier, step))
            state = earlier
        return self._starts[state] + way[::-1]


def _with(limits: Limits, own: dict[str, int | None]) -> Limits:
    unknown = own.keys() - vars(limits).keys()
    if unknown:
        raise LabkitError(
            f"a goal has no limit {', '.join(sorted(unknown))}; the limits are "
            f"{', '.join(vars(limits))}"
        )
    return replace(limits, **own)


def _observer(experiment: Experiment) -> Observer | None:
    """Judges what clients are told by the properties that ask for their history, if there are any."""
    checks = [check for check in experiment.properties if is_of_clients(check)]
    if not checks:
        return None
    if not experiment.script.clients:
        raise LabkitError(
            f"{name_of(checks[0])} checks the clients' results, but there are no client requests: "
            "send some in the scenario, or pass Script(c1=[...])"
        )
    return CheckedHistory(
        experiment.script.clients, lambda trace: any(judge(check, trace) for check in checks)
    )
