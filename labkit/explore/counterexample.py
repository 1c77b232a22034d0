"""`Counterexample`, which every search reports, and how a failing run becomes one."""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import asdict, dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Any

from labkit.check.invariants import Violation
from labkit.display import Displayable
from labkit.engine.difference import first_difference
from labkit.engine.faults import Faults
from labkit.engine.timetable import Timetable
from labkit.engine.trace import Trace
from labkit.errors import LabkitError
from labkit.explore.causes import CausalPast, Happening
from labkit.explore.counterexample_view import counterexample_html, counterexample_text
from labkit.explore.experiment import Experiment, Plan, Run
from labkit.explore.listing import (
    MAX_SELECTED_STEPS,
    ListedStep,
    last_steps,
    list_steps,
    most_relevant,
)
from labkit.explore.pytest_export import experiment_test
from labkit.explore.runaway import ENDLESS
from labkit.explore.schedule import Schedule
from labkit.explore.shrinking import SHRINKING_BUDGET, ShrinkResult, shrink
from labkit.explore.system_model import SystemModel

if TYPE_CHECKING:
    from labkit.view.replay import Replay

# The exhaustive search finds a shortest run. All its steps are listed, up to this number.
MAX_LISTED_STEPS = 60
# A program chooses the text of its exceptions and messages. Stored text is cut to this length.
MAX_STORED_CHARACTERS = 2_000

_STORED_VIOLATION_TEXTS = ("message", "hint", "diagnosis", "property", "kind", "statement")
_USUAL_CAUSES = (
    "Usual causes: class attributes or global variables that outlive a run, and id() or hash() of "
    "objects."
)
_LEFTOVER_STATE = (
    "Does a node modify something outside itself, such as a global dict? All nodes share it, and "
    "the change carries over to the next run."
)


@dataclass(frozen=True, kw_only=True, repr=False)
class Counterexample(Displayable):
    """A run that violates a property, made as short as its system model allows.

    A notebook shows it with its steps and its replay. `to_json` stores all but `run` and `rerun`.

    Attributes:
        violation: What is violated, and where.
        steps: The steps that a report lists. In a long run they are a selection of `all_steps()`.
        length: The number of steps that lead to the violation.
        original_length: That number before shrinking.
        summary: A caption for the steps, such as "Seed 3, shrunk from 80 steps to 9".
        picture: The trace document that `view` replays. It ends at the violation.
        test: What `as_test` returns. It is empty if no test can reproduce the run.
        seed: The run's seed.
        faults: The run's faults.
        nondeterminism: How two executions of the run differed, if they did.
        run: The run: a `Run` with its `plan`, or an execution in shared memory. It is None in a
            counterexample that was stored.
        rerun: The function that `replay` calls, or None in one that was stored.

    Example:
        >>> from labkit import Node
        >>> from labkit.explore import explore
        >>> class Fragile(Node):
        ...     def start(self):
        ...         assert self.random.randrange(3) < 2
        >>> report = explore(Fragile, strategy="exhaustive", progress=False)
        >>> counterexample = report.counterexample
        >>> counterexample.violation.property
        'No exceptions'
        >>> counterexample.replay().violation == counterexample.violation
        True
    """

    violation: Violation
    steps: tuple[ListedStep, ...]
    length: int
    original_length: int
    summary: str
    picture: dict[str, Any]
    test: str = ""
    seed: int = 0
    faults: Faults = field(default_factory=Faults)
    nondeterminism: str = ""
    run: Any = field(default=None, compare=False)
    rerun: Callable[[], Any] | None = field(default=None, compare=False)

    @property
    def trace(self) -> Trace:
        """The whole trace of the run, with a mark at the violation."""
        if self.run is None:
            raise _stored_error("trace")
        trace: Trace = self.run.trace
        if not trace.marks:
            trace.mark(self.violation.seq, self.violation.message)
            trace.marks[0]["nodes"] = list(self.violation.nodes)
        return trace

    @property
    def schedule(self) -> Timetable | Schedule | None:
        """When the messages of a cluster's run arrive, or None if the seed decides that."""
        return self.run.plan.schedule if isinstance(self.run, Run) else None

    def all_steps(self) -> tuple[ListedStep, ...]:
        """Return every step that leads to the violation, where `steps` may be a selection."""
        if self.run is None:
            raise _stored_error("trace")
        if not isinstance(self.run, Run):
            return self.steps
        past = CausalPast(self.run.trace, self.violation)
        return list_steps(past, past.steps)

    def replay(self) -> Any:
        """Make and check the run again, and return it.

        Raises:
            LabkitError: The counterexample was stored, so it has no program.
        """
        if self.rerun is None:
            raise _stored_error("program")
        return self.rerun()

    def view(self, **options: Any) -> Replay:
        """Return the animation of the run, paused at the violation.

        Args:
            **options: As for `labkit.view.Replay`.
        """
        from labkit.view.replay import Replay

        marks = [mark | {"label": self.violation.message} for mark in self.picture["marks"]]
        return Replay(self.picture, **{"marks": marks, **options})

    def as_test(self) -> str:
        """Return the source of a pytest test that fails as long as this run does."""
        return self.test

    def text(self) -> str:
        """Return the violation and the steps, for a terminal."""
        return counterexample_text(self)

    def document(self) -> dict[str, Any]:
        """Return all but the picture as JSON data, with long texts cut short."""
        violation = {
            name: getattr(self.violation, name)[:MAX_STORED_CHARACTERS]
            for name in _STORED_VIOLATION_TEXTS
        }
        violation["nodes"] = list(self.violation.nodes)
        violation["seq"] = self.violation.seq
        violation["time"] = self.violation.time
        return {
            "violation": violation,
            "steps": [
                asdict(step) | {"text": step.text[:MAX_STORED_CHARACTERS]} for step in self.steps
            ],
            "length": self.length,
            "original_length": self.original_length,
            "summary": self.summary,
            "test": self.test,
            "seed": self.seed,
            "faults": json.loads(self.faults.to_json()),
            "nondeterminism": self.nondeterminism[:MAX_STORED_CHARACTERS],
        }

    def to_json(self) -> str:
        """Return the `document` and the picture as JSON text."""
        return json.dumps(self.document() | {"picture": self.picture}, separators=(",", ":"))

    @classmethod
    def from_json(cls, text: str) -> Counterexample:
        """Load the `text` that `to_json` returned.

        Raises:
            LabkitError: The text is something else.
        """
        try:
            fields = json.loads(text)
            nodes = tuple(fields["violation"].pop("nodes"))
            fields["violation"] = Violation(nodes=nodes, **fields["violation"])
            fields["steps"] = tuple(ListedStep(**step) for step in fields["steps"])
            fields["faults"] = Faults.from_json(json.dumps(fields["faults"]))
            return cls(**fields)
        except (ValueError, TypeError, KeyError, AttributeError) as error:
            raise LabkitError(f"this is not a counterexample in JSON: {error!r}") from error

    def _as_text(self) -> str:
        return self.text()

    def _as_html(self) -> str:
        return counterexample_html(self)

    def __repr__(self) -> str:
        return self.text()


def counterexample_of(
    experiment: Experiment,
    run: Run,
    *,
    model: SystemModel | None,
    shrinking: int = SHRINKING_BUDGET,
    write_test: Callable[[Plan, Violation], str] | None = None,
) -> Counterexample:
    """Reproduce a failing run, check that it is deterministic, and shrink it.

    A run of the exhaustive search is already a shortest one, and one that exceeded its budget is
    too expensive to repeat. Those are not shrunk.

    Args:
        experiment: What was run.
        run: The failing run.
        model: The system model, which shrinking does not leave. Without one, it only omits faults.
        shrinking: How many events shrinking may simulate.
        write_test: Returns the source of a test for the shrunk run. By default the test names the
            experiment's own program, workload and rules.
    """
    assert run.violation is not None
    past = CausalPast(run.trace, run.violation)
    original_length = len(past.steps)
    nondeterminism = ""
    shrunk = None
    if run.ended != ENDLESS and not isinstance(run.plan.schedule, Schedule):
        nondeterminism = _nondeterminism(run.trace, experiment.run(run.plan).trace)
        if shrinking and not nondeterminism:
            shrunk = shrink(experiment, run, model=model, budget=shrinking)
    if shrunk is not None and shrunk.run is not run:
        run = shrunk.run
        assert run.violation is not None
        past = CausalPast(run.trace, run.violation)

    steps = _steps_to_list(run, past, shrunk)
    write_test = write_test or partial(experiment_test, experiment)
    return Counterexample(
        violation=past.violation,
        steps=list_steps(past, steps),
        length=len(past.steps),
        original_length=original_length,
        summary=_summary(run, past, original_length, listed_count=len(steps)),
        picture=past.picture(),
        test="" if run.ended == ENDLESS else write_test(run.plan, past.violation),
        seed=run.plan.seed,
        faults=run.faults,
        nondeterminism=nondeterminism,
        run=run,
        rerun=partial(experiment.run, run.plan),
    )


def _steps_to_list(run: Run, past: CausalPast, shrunk: ShrinkResult | None) -> list[Happening]:
    if run.ended == ENDLESS:
        return last_steps(past.steps)[-MAX_SELECTED_STEPS:]
    steps = [*past.steps, *past.first_round()]
    schedule = run.plan.schedule
    is_minimal = isinstance(schedule, Timetable) and shrunk is not None and shrunk.is_complete
    if is_minimal and len(steps) <= MAX_SELECTED_STEPS:
        return steps
    if isinstance(schedule, Schedule) and len(steps) <= MAX_LISTED_STEPS:
        return steps
    return most_relevant(steps, past.violation.nodes)


def _summary(run: Run, past: CausalPast, original_length: int, listed_count: int) -> str:
    seed = run.plan.seed
    if run.ended == ENDLESS:
        return f"Seed {seed}, the last steps before the violation"

    length = len(past.steps)
    origin = (
        "Found by exhaustive search" if isinstance(run.plan.schedule, Schedule) else f"Seed {seed}"
    )
    if length < original_length:
        summary = f"{origin}, shrunk from {original_length} steps to {length}"
    else:
        summary = f"{origin}, {length} {'step' if length == 1 else 'steps'}"
    if past.loop:
        summary += f", after which nothing changes until {past.violation.time:.3f} s"
    if listed_count < length + len(past.first_round()):
        summary += f"; {listed_count} are listed"
    return summary


def _nondeterminism(trace: Trace, repeated_trace: Trace) -> str:
    """Say where two executions of one plan differ, or return "" if they do not."""
    if trace.digest() == repeated_trace.digest():
        return ""
    difference = first_difference(trace, repeated_trace)
    place = "" if difference is None else f" at {difference}"
    differs_from_the_start = difference is not None and not difference.time
    advice = _LEFTOVER_STATE if differs_from_the_start else _USUAL_CAUSES
    return (
        f"This code is not deterministic: two runs with the same seed differ{place}. The run is "
        f"not shrunk. {advice}"
    )


def _stored_error(missing: str) -> LabkitError:
    return LabkitError(
        f"this counterexample was loaded from JSON, so it has no {missing}: watch it with view(), "
        "or run the test that as_test() returns"
    )
