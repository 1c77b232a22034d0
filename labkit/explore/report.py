"""The results of a search: a `Report`, and the reproducible `Finding` in it if a property was
violated.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any

from labkit.check.invariants import Violation
from labkit.check.verdict import HOLDS, UNKNOWN, VIOLATED
from labkit.engine.descriptions import describe
from labkit.engine.difference import first_difference
from labkit.engine.faults import Faults
from labkit.engine.timetable import Priorities, Timetable
from labkit.engine.trace import Event, Trace
from labkit.errors import LabkitError
from labkit.explore.causes import loop, picture, steps
from labkit.explore.coverage import Coverage
from labkit.explore.experiment import Experiment, Plan, Run
from labkit.explore.schedule import Schedule
from labkit.explore.script import Script
from labkit.explore.shrinking import ShrinkResult
from labkit.explore.shrinking import shrink as make_smaller

CAUSES = (
    "Usual causes: the order of a set of strings, time.time() instead of self.now, the random "
    "module instead of self.random, class attributes (or globals) that outlive a run, and id() "
    "or hash() of objects. `labkit doctor --determinism FILE` finds the line"
)
LEFT_OVER = (
    "Does a node modify something outside itself, such as a global dict? All nodes share it, and "
    "the change carries over to the next run."
)


@dataclass
class Finding:
    """A counterexample: a run that violates a property, after shrinking.

    `seed`, `faults`, `schedule` and `script` determine the shrunk run. `replay()` reproduces it,
    `view()` shows it, and `as_test()` exports it.

    Attributes:
        experiment: The cluster, the scenario and the properties that were searched.
        number: The index of the run that the search found.
        original: The plan of that run.
        violation: The violation in the shrunk run.
        before: The number of steps before shrinking.
        shrunk: The result of shrinking.
        differs: How two runs of the same plan differed, if they did.
        exact: Whether an exhaustive search found it, so that it needed no shrinking.

    Example:
        >>> from labkit import Node
        >>> from labkit.explore import explore
        >>> class Fragile(Node):
        ...     def start(self):
        ...         assert self.random.randrange(3) < 2
        >>> finding = explore(Fragile, size=1, strategy="exhaustive", progress=False).finding
        >>> print(finding.schedule)
        Schedule([
            Choice('start', 'n1', draws=(2,)),
        ])
        >>> finding.replay().violation == finding.violation
        True
    """

    experiment: Experiment = field(repr=False)
    number: int
    original: Plan
    violation: Violation
    before: int  # steps
    shrunk: ShrinkResult = field(repr=False)
    differs: str = ""  # if two runs of the same plan differed: how
    # whether it comes from a search of everything, the shortest first: nothing is to be shrunk
    exact: bool = False

    @property
    def seed(self) -> int:
        """The seed of the shrunk run."""
        return self.shrunk.plan.seed

    @property
    def faults(self) -> Faults:
        """The faults of the shrunk run."""
        return self.shrunk.plan.faults

    @property
    def schedule(self) -> Timetable | Priorities | Schedule | None:
        """The schedule of the shrunk run, or None if the seed decides when messages arrive."""
        return self.shrunk.plan.schedule  # type: ignore[no-any-return]

    @property
    def script(self) -> Script | None:
        """The clients' requests in the shrunk run, which replace the scenario; None if the scenario
        is needed.
        """
        return self.shrunk.plan.script

    @property
    def run(self) -> Run:
        """The shrunk run."""
        return self.shrunk.run

    @property
    def trace(self) -> Trace:
        """The trace of the shrunk run, with a mark at the violation."""
        trace = self.run.trace
        if not trace.marks:
            trace.mark(self.violation.seq, self.violation.message)
            trace.marks[0]["nodes"] = list(self.violation.nodes)
        return trace

    @cached_property
    def steps(self) -> list[Event]:
        """The deliveries, timers and faults that lead to the violation."""
        return steps(self.run.trace, self.violation)

    @property
    def story(self) -> list[str]:
        """The steps in words, each with its time."""
        told = [f"{event.time:8.3f} s  {describe(event, self.run.trace)}" for event in self.steps]
        return [*told, self.ending] if self.ending else told

    @property
    def ending(self) -> str:
        """For a liveness violation, the sentence that says that all further steps change nothing."""
        more = len(loop(self.run.trace, self.violation))
        until = f"until {self.violation.time:.3f} s, nothing else changes"
        return f"Then, {until}, in {more} more step{'s' * (more != 1)}." if more else ""

    def replay(self) -> Run:
        """Execute the shrunk run again."""
        return self.experiment.run(self.shrunk.plan)

    def shrink(self, *, runs: int = 3000, seconds: float = 15.0) -> Finding:
        """Continue shrinking, for at most `runs` more runs and `seconds` of real time."""
        if self.exact:
            return self
        return shrunk_finding(
            self.experiment, self.number, self.original, self.before, self.run, runs, seconds
        )

    def view(self, **options: Any) -> Any:
        """The replay, stopped at the violation. options: as for `labkit.view.Replay`."""
        from labkit.view.replay import Replay

        return Replay(picture(self.run.trace, self.violation), **options)

    def as_test(self) -> str:
        """The shrunk run as the source of a pytest test."""
        from labkit.explore.pytest_export import as_test

        return as_test(self)

    def text(self) -> str:
        """The finding for a terminal."""
        lines = [f"{self.violation}", ""]
        if self.differs:
            lines += [self.differs, CAUSES + ".", ""]
        lines += [f"{self.origin()}: {self.lengths()}.", ""]
        lines += [f"  {line}" for line in self.story[:60]]
        if len(self.story) > 60:
            lines.append(f"  ... and {len(self.story) - 60} more")
        lines += ["", f"seed = {self.seed}", f"faults = {self.faults}"]
        if self.schedule is not None:
            lines.append(f"schedule = {self.schedule}")
        if self.shrunk.plan.scripted:
            lines.append(
                "scripted = True  # these are all faults, those of the scenario among them"
            )
        if self.script is not None:
            lines.append(f"scenario = {self.script}")
        return "\n".join(lines)

    def document(self) -> dict[str, Any]:
        """The finding as JSON data, with the shrunk run's trace up to the violation."""
        violation = {
            name: getattr(self.violation, name)
            for name in ("property", "message", "seq", "time", "nodes")
        }
        plan = self.shrunk.plan
        return {
            "number": self.number,
            "violation": violation,
            "before": self.before,
            "steps": self.story,
            "seed": self.seed,
            "faults": json.loads(plan.faults.to_json()),
            "scripted": plan.scripted,
            "schedule": None if plan.schedule is None else json.loads(plan.schedule.to_json()),
            "script": None if plan.script is None else plan.script.document(),
            "differs": self.differs,
            "run": picture(self.run.trace, self.violation),
        }

    def origin(self) -> str:
        """A phrase that identifies the run in which the violation was found."""
        return (
            "Found by exhaustive search"
            if self.exact
            else f"Run {self.number:,} (seed {self.original.seed})"
        )

    def lengths(self) -> str:
        """A phrase with the number of steps before and after shrinking."""
        if self.differs:
            return f"{self.before} steps, not shrunk"
        if self.exact and self.before == len(self.steps):
            return f"{self.before} step{'s' * (self.before != 1)}"
        how = f"shrunk from {self.before} steps to {len(self.steps)} in {self.shrunk.runs:,} runs"
        return how if self.shrunk.complete else f"{how} (stopped early; .shrink() continues)"

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        from labkit.explore.report_view import finding_html

        return {"text/plain": self.text(), "text/html": finding_html(self)}

    def __repr__(self) -> str:
        return self.text()


@dataclass
class Report:
    """The verdict of a search.

    It is true if every property held in every run. That is a proof only for the "exhaustive"
    strategy, and only within its bounds.

    Attributes:
        outcome: "holds", "violated", or "unknown" if no run finished, a run could not be decided,
            or an exhaustive search was cut short.
        properties: The names of the properties.
        strategy: The name of the strategy.
        why: A description of the strategy, with the reason for it.
        runs: How many runs, states or orders were checked.
        seconds: The real time that the search took.
        events: The number of events in all runs, or of steps in an exhaustive search.
        coverage: Which faults, steps and states the runs contained.
        ended: How many scenarios ended early, by cause.
        interrupted: Whether the user interrupted the search.
        finding: The counterexample, if there is one.
        unit: What `runs` counts: "runs", "states" or "orders".
        stopped: Why the search is incomplete, if it is.
        reached: The name of each goal that was reached, with its number of steps.

    Example:
        >>> from labkit import Node
        >>> from labkit.explore import explore
        >>> report = explore(Node, size=3, runs=10, workers=1, progress=False)
        >>> report.outcome, report.runs, bool(report)
        ('holds', 10, True)
    """

    outcome: str
    properties: tuple[str, ...]
    strategy: str
    why: str  # this strategy, in words
    runs: int
    seconds: float
    events: int
    coverage: Coverage = field(repr=False)
    ended: dict[str, int]
    interrupted: bool
    finding: Finding | None = None
    unit: str = "runs"  # or "states", "schedules": what was counted
    # why the search is incomplete: states that it did not reach, or undecided runs
    stopped: str = ""
    # the goals that such a search has reached, and in how many steps
    reached: tuple[tuple[str, int], ...] = ()

    def __bool__(self) -> bool:
        return self.outcome == HOLDS

    def headline(self) -> str:
        """The verdict in one line."""
        names = ", ".join(self.properties)
        if self.finding is not None:
            return f"Violated: {self.finding.violation.property}"
        if self.outcome == UNKNOWN:
            seen = (
                f"No violation in {self.runs:,} {self.unit}, but {self.stopped}"
                if self.runs
                else self.stopped
            )
            return f"Unknown: {names}. {seen or 'No run was completed'}"
        if self.strategy == "exhaustive":
            bound = (
                f" (to the requested depth: {self.stopped.removeprefix('it stopped at ')})"
                if self.stopped
                else ""
            )
            return f"Held in all {self.runs:,} {self.unit}{bound}: {names}"
        so_far = " so far, before the interrupt" if self.interrupted else ""
        return f"Held in {self.runs:,} {self.unit}{so_far}: {names}"

    def effort(self) -> str:
        """What the search did, in words."""
        coverage = self.coverage
        speed = (
            f"{self.runs:,} {self.unit} in {self.seconds:.1f} s "
            f"({self.runs / max(self.seconds, 1e-6):,.0f}/s)"
        )
        if self.strategy == "exhaustive":
            return f"{speed}; {self.events:,} steps"
        faults = ", ".join(f"{times:,} {name}" for name, times in sorted(coverage.faults.items()))
        parts = [
            speed,
            f"{self.events:,} events",
            f"{len(coverage.edges):,} kinds of steps and {len(coverage.states):,} node states seen",
            f"faults: {faults or 'none'}",
        ]
        return "; ".join(parts)

    def remarks(self) -> list[str]:
        """Further sentences that qualify the verdict."""
        remarks = [
            f"Goal {number}, {name}: reached after {steps} steps."
            for number, (name, steps) in enumerate(self.reached, 1)
        ]
        if self.interrupted:
            remarks.append("The search was interrupted. These are the results so far.")
        for why, times in sorted(self.ended.items()):
            remarks.append(
                f"In {times:,} runs the scenario ended early, with {why}; those runs were checked "
                "up to that point."
            )
        if self.outcome == HOLDS and self.stopped:
            remarks.append(
                "Nothing deeper was searched: increase depth=, or pass goals= to continue from."
            )
        if self.outcome == HOLDS and self.strategy != "exhaustive":
            remarks.append("This is not a proof: another run may still violate a property.")
        return remarks

    def text(self) -> str:
        """The report for a terminal."""
        lines = [self.headline()]
        if self.finding is not None:
            lines += ["", self.finding.text(), ""]
        lines += [f"{self.effort()}.", f"Strategy {self.strategy}: {self.why}.", *self.remarks()]
        return "\n".join(lines)

    def document(self) -> dict[str, Any]:
        """The report as JSON data."""
        names = (
            "outcome",
            "properties",
            "strategy",
            "why",
            "runs",
            "seconds",
            "events",
            "ended",
            "interrupted",
        )
        finding = None if self.finding is None else self.finding.document()
        return {name: getattr(self, name) for name in names} | {
            "faults": self.coverage.faults,
            "finding": finding,
        }

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        from labkit.explore.report_view import report_html

        return {"text/plain": self.text(), "text/html": report_html(self)}

    def __repr__(self) -> str:
        return self.text()


def examine(
    experiment: Experiment,
    number: int,
    plan: Plan,
    digest: str,
    runs: int = 3000,
    seconds: float = 15.0,
    met: Run | None = None,
    others: Iterable[Plan] = (),
    shrink: Callable[..., ShrinkResult] = make_smaller,
) -> Finding:
    """Reproduce a failing run, check that it is deterministic, and shrink it.

    `met` is the original run, if it was executed in this process. `others` are plans that may fail
    in fewer steps.
    """
    first = experiment.run(plan)
    if first.trace.digest() != digest or first.violation is None:
        second = experiment.run(plan)
        differs = _difference(first.trace, second.trace)
        violated = first if first.violation is not None else second
        if violated.violation is None and met is not None:
            violated = met
            differs = _difference(met.trace, second.trace)
        if violated.violation is None:
            raise LabkitError(
                f"this code is not deterministic: run {number} (seed {plan.seed}) violated a "
                f"property, but did not when it was repeated. {differs} {CAUSES}."
            )
        before = len(steps(violated.trace, violated.violation))
        shrunk = ShrinkResult(plan, violated, 0, False)
        return Finding(experiment, number, plan, violated.violation, before, shrunk, differs)
    assert first.violation is not None
    before = len(steps(first.trace, first.violation))
    return shrunk_finding(experiment, number, plan, before, first, runs, seconds, others, shrink)


def shrunk_finding(
    experiment: Experiment,
    number: int,
    plan: Plan,
    before: int,
    first: Run,
    runs: int,
    seconds: float,
    others: Iterable[Plan] = (),
    shrink: Callable[..., ShrinkResult] = make_smaller,
) -> Finding:
    shrunk = shrink(experiment, first, runs=runs, seconds=seconds, others=others)
    assert shrunk.run.violation is not None
    return Finding(experiment, number, plan, shrunk.run.violation, before, shrunk)


def _difference(one: Trace, other: Trace) -> str:
    """Where two runs of the same plan part."""
    difference = first_difference(one, other)
    if difference is not None:
        cause = "" if difference.time else f"\n{LEFT_OVER}"
        return (
            "This code is not deterministic: two runs with the same seed differ at "
            f"{difference}.{cause}"
        )
    return (
        "This code is not deterministic: the run behaved differently in the worker process that "
        "found it. The cause may be state that outlives a run, such as a class attribute, or "
        "that differs between processes."
    )


__all__ = ["HOLDS", "UNKNOWN", "VIOLATED", "Finding", "Report", "examine"]
