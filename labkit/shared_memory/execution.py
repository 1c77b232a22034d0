"""Executes a program under a given schedule.

A schedule is a list such as `[0, 1, 1, 0]`: process 0 takes a step, process 1 takes two, and
process 0 one more. If a step has several outcomes (a read of a safe register during a write), an
entry such as `(0, True)` selects one. `("crash", 1)` crashes process 1, and `("flush", 0)` moves
the oldest write in the store buffer of process 0 to memory.

An execution is a path through the model checker's state graph, so both follow the same semantics.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, NamedTuple

from labkit.engine.data.violation import Violation
from labkit.engine.trace.trace import Trace
from labkit.errors import LabkitError
from labkit.shared_memory import display
from labkit.shared_memory.graph import FLUSH, STEP, EdgeLabel, Graph
from labkit.shared_memory.local_states import LocalStates, local_replayer
from labkit.shared_memory.memory import MemoryModel, StepOutcome
from labkit.shared_memory.objects import MemoryStep, format_location
from labkit.shared_memory.process import (
    CRASHED,
    CRITICAL,
    DONE,
    FAILED,
    REMAINDER,
    LocalState,
    Process,
    default_input,
)
from labkit.shared_memory.properties import Property

MAX_PROCESSES = 10

_LOCAL_STEP_DESCRIPTIONS = {CRITICAL: "leaves", REMAINDER: "tries", "step": "continues"}


class Row(NamedTuple):
    """One row of an execution's table, which corresponds to one entry of its schedule.

    Attributes:
        process: The number of the process that acted.
        text: A description of what it did.
        memory: The value of each object afterwards.
        phases: The phase of each process afterwards.
        kind: "step", "flush" or "crash".
        step: The step that the process took, or None for a flush or a crash.
        ends: False if the step only began an operation on a safe or regular register.
    """

    process: int
    text: str
    memory: dict[str, Any]
    phases: tuple[str, ...]
    kind: str = STEP
    step: MemoryStep | None = None
    ends: bool = True


@dataclass
class Execution:
    """A run of a program under one schedule. A notebook displays it as a table.

    Attributes:
        program: The program.
        n: The number of processes.
        schedule: The schedule, in the format that `play` accepts.
        options: The values of `rounds` and `buffered`.
        inputs: The input of each process.
        first: The initial value of each object, by name.
        rows: What happened, with one row for each entry of the schedule.
        locals: The final local state of each process.
        memory: The final value of each object, by name.
        steps: For each process, the steps that it took, followed by the one it would take next.
        violation: The first violation, or None. Its `seq` is the number of steps that lead to it.
        loop: If the execution ends in a cycle that repeats forever, the number of steps before it.

    Example:
        >>> from labkit.protocols.mutual_exclusion import Peterson
        >>> from labkit.shared_memory import play
        >>> run = play(Peterson, 2, [0, 0])
        >>> [row.text for row in run.rows]
        ['tries', 'flag[0] ← True']
        >>> run.phases
        ['trying', 'remainder']
    """

    program: type[Process]
    n: int
    schedule: list[Any]
    options: dict[str, Any]
    inputs: tuple[Any, ...]
    first: dict[str, Any]
    rows: list[Row]
    locals: tuple[LocalState, ...]
    memory: dict[str, Any]
    steps: tuple[tuple[MemoryStep, ...], ...]
    violation: Violation | None = None
    loop: int | None = None

    @property
    def results(self) -> dict[int, Any]:
        """The return value of each process that has finished, by process number."""
        return {
            me: local_state.result
            for me, local_state in enumerate(self.locals)
            if local_state.phase == DONE
        }

    @property
    def phases(self) -> list[str]:
        """The phase of each process at the end."""
        return [local_state.phase for local_state in self.locals]

    def cluster(self, **options: Any) -> Any:
        """Return a cluster that has already run this execution, ready to `view()`.

        Args:
            **options: Arguments for `Cluster`.
        """
        from labkit.shared_memory.cluster import replay_in_cluster

        return replay_in_cluster(self, **options)

    @cached_property
    def trace(self) -> Trace:
        """The trace of `cluster()`."""
        trace: Trace = self.cluster().trace
        return trace

    def text(self) -> str:
        """Return the execution as a table, for a terminal."""
        return display.execution_text(self)

    def __repr__(self) -> str:
        return self.text()

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        return {"text/plain": self.text(), "text/html": display.execution_html(self)}


def play(
    program: type[Process],
    n: int,
    schedule: Sequence[Any],
    *,
    inputs: Sequence[Any] | None = None,
    rounds: Any = ...,
    buffered: bool = False,
    properties: Iterable[Property] | None = None,
) -> Execution:
    """Run a program under one schedule.

    Args:
        program: A subclass of `Process`.
        n: The number of processes, from 1 to 10.
        schedule: For each step, the number of the process that takes it. An entry can also be
            `(process, value)` to select one of a step's outcomes, `("crash", process)`, or
            `("flush", process)` to move the process's oldest buffered write to memory.
        inputs: The input of each process. By default, the processes take the program's `inputs`
            in rotation.
        rounds: As for `search`.
        buffered: As for `search`.
        properties: As for `search`, but only safety properties are checked.

    Raises:
        LabkitError: An argument is invalid, or a step of the schedule cannot be taken.
    """
    check_program(program, n)
    rounds = resolve_rounds(program, rounds)
    properties = resolve_properties(program, properties)
    if inputs is None:
        inputs = [default_input(program, me) for me in range(n)]
    input_assignments = resolve_inputs(program, n, inputs)

    local_states = LocalStates(program.__name__, local_replayer(program, n, rounds))
    model = MemoryModel(program, n, buffered=buffered)
    graph = Graph(model, local_states, input_assignments, properties, max_crashes=n)
    options = {"rounds": rounds, "buffered": buffered}
    return execute(graph, root_id=0, schedule=schedule, program=program, options=options)


def execute(
    graph: Graph,
    root_id: int,
    schedule: Sequence[Any],
    program: type[Process],
    options: dict[str, Any],
) -> Execution:
    """Follow a schedule through a state graph, starting in the initial state `root_id`."""
    violation = _violation_in(graph, root_id, step_count=0)
    initial_state = graph.global_state(root_id)
    steps = [[local_state.step] if local_state.step else [] for local_state in initial_state.locals]

    state_id = root_id
    rows: list[Row] = []
    for step_count, action in enumerate(parse_schedule(schedule, graph.n), 1):
        try:
            row, state_id = _take_action(graph, state_id, action)
        except LabkitError as error:
            raise LabkitError(f"step {step_count} of the schedule: {error}") from None
        rows.append(row)

        next_step = graph.local_state(state_id, action.process).step
        if row.kind == STEP and row.ends and next_step is not None:
            steps[action.process].append(next_step)
        if violation is None:
            violation = _violation_in(graph, state_id, step_count)

    final_state = graph.global_state(state_id)
    return Execution(
        program=program,
        n=graph.n,
        schedule=list(schedule),
        options=options,
        inputs=initial_state.inputs,
        first=initial_state.memory,
        rows=rows,
        locals=final_state.locals,
        memory=final_state.memory,
        steps=tuple(map(tuple, steps)),
        violation=violation,
    )


def _violation_in(graph: Graph, state_id: int, step_count: int) -> Violation | None:
    violation = graph.check_safety(state_id)
    if violation is None:
        return None
    return replace(violation, seq=step_count)


# --- Schedules


def schedule_entry(action: EdgeLabel) -> Any:
    """Return the entry of a schedule that stands for an action."""
    if action.kind != STEP:
        return (action.kind, action.process)
    if action.has_choice:
        return (action.process, action.choice)
    return action.process


def parse_schedule(schedule: Iterable[Any], n: int) -> list[EdgeLabel]:
    """Convert a schedule to actions, or raise a LabkitError that names the invalid entry."""
    actions = []
    for position, entry in enumerate(schedule, 1):
        action = _parse_entry(entry)
        if action is None or not 0 <= action.process < n:
            raise LabkitError(
                f"step {position} of the schedule is {entry!r}: write the number of the process "
                f"that takes it, 0 to {n - 1}; (0, value) if the step has several outcomes; or "
                "('crash', 0)"
            )
        actions.append(action)
    return actions


def _parse_entry(entry: Any) -> EdgeLabel | None:
    match entry:
        case bool():
            return None  # A boolean would otherwise match as an integer.
        case int(process):
            return EdgeLabel(STEP, process)
        case ("crash" | "flush" as kind, int(process)):
            return EdgeLabel(kind, process)
        case (int(process), list(choice)):
            return EdgeLabel(STEP, process, has_choice=True, choice=tuple(choice))
        case (int(process), choice):
            return EdgeLabel(STEP, process, has_choice=True, choice=choice)
    return None


# --- Taking one action. Each of these functions returns the action's row and the next state.


def _take_action(graph: Graph, state_id: int, action: EdgeLabel) -> tuple[Row, int]:
    if action.kind == FLUSH:
        return _take_flush(graph, state_id, action)

    local_state = graph.local_state(state_id, action.process)
    if local_state.step is None:
        raise LabkitError(
            f"p{action.process} {_why_stopped(local_state)}, so it cannot take a step"
        )
    if action.kind == STEP:
        return _take_step(graph, state_id, action, local_state.step)

    target_id = graph.follow(state_id, action)
    assert target_id is not None, "a process that has not stopped can crash"
    return _make_row(graph, target_id, action, "crashes"), target_id


def _take_flush(graph: Graph, state_id: int, action: EdgeLabel) -> tuple[Row, int]:
    target_id = graph.follow(state_id, action)
    if target_id is None:
        raise LabkitError(f"the store buffer of p{action.process} is empty")

    address, value = graph.memory(state_id).buffers[action.process][0]
    name = format_location(graph.model.locations[address])
    text = f"its buffered write {name} ← {value!r} reaches memory"
    return _make_row(graph, target_id, action, text), target_id


def _take_step(graph: Graph, state_id: int, action: EdgeLabel, step: MemoryStep) -> tuple[Row, int]:
    process = action.process
    memory = graph.memory(state_id)
    outcome_and_target = graph.take_step(state_id, action)
    if outcome_and_target is None:
        outcomes = graph.model.outcomes(memory, process, step)
        if not outcomes:
            raise LabkitError(f"p{process} waits for its store buffer to empty")
        choices = ", ".join(repr(outcome.choice) for outcome in outcomes if outcome.has_choice)
        raise LabkitError(
            f"{step} has no outcome {action.choice!r} ({choices or 'only one outcome'})"
        )
    outcome, target_id = outcome_and_target

    text = _describe_step(step, outcome, was_pending=memory.pending[process] is not None)
    if outcome.memory.buffers[process] != memory.buffers[process]:
        text += " (into its buffer)"
    before = graph.local_state(state_id, process)
    after = graph.local_state(target_id, process)
    text += _describe_phase_change(before, after)

    row = _make_row(graph, target_id, action, text)
    return row._replace(step=step, ends=outcome.completed), target_id


def _make_row(graph: Graph, target_id: int, action: EdgeLabel, text: str) -> Row:
    state = graph.global_state(target_id)
    return Row(action.process, text, state.memory, tuple(state.phases), kind=action.kind)


def _why_stopped(local_state: LocalState) -> str:
    if local_state.phase == CRASHED:
        return "has crashed"
    if local_state.phase == FAILED:
        return f"has failed with {local_state.error}"
    return "has finished"


def _describe_step(step: MemoryStep, outcome: StepOutcome, *, was_pending: bool) -> str:
    """Describe a step and its outcome: `turn ← 1`, `turn → 1`, `lock.test_and_set() → False`."""
    if step.place is None:
        return _LOCAL_STEP_DESCRIPTIONS.get(step.op, step.op)

    name = format_location(step.place)
    if step.op == "read":
        return f"{name} → {outcome.result!r}" if outcome.completed else f"starts to read {name}"
    if step.op != "write":
        return str(step) if outcome.result is None else f"{step} → {outcome.result!r}"

    assignment = f"{name} ← {step.args[0]!r}"
    if not outcome.completed:
        return f"starts to write {assignment}"
    if not was_pending:
        return assignment
    if outcome.has_choice:
        return f"{assignment}, ends (the register holds {outcome.choice!r})"
    return f"{assignment}, ends"


def _describe_phase_change(before: LocalState, after: LocalState) -> str:
    """Return a suffix for the description of a step, if the process enters or stops after it."""
    if after.phase == CRITICAL and before.phase != CRITICAL:
        return "; enters"
    if after.phase == DONE:
        return "; finishes" if after.result is None else f"; returns {after.result!r}"
    if after.phase == FAILED:
        return f"; raises {after.error}"
    return ""


# --- Validating the arguments of `play`, `search` and `run_together`


def check_program(program: Any, n: Any) -> None:
    """Raise LabkitError unless `program` is a process class and `n` a valid number of processes."""
    if not (isinstance(program, type) and issubclass(program, Process)):
        raise LabkitError(
            f"{program!r} is not a program: pass a process class, such as a subclass of Lock"
        )
    if not isinstance(n, int) or isinstance(n, bool) or not 1 <= n <= MAX_PROCESSES:
        raise LabkitError(f"{n!r} processes: pass a number from 1 to {MAX_PROCESSES}")


def resolve_rounds(program: type[Process], rounds: Any) -> int | None:
    """Validate `rounds`. `...` selects the program's default, because None means forever."""
    if rounds is ...:
        return program.rounds
    if rounds is not None and (not isinstance(rounds, int) or rounds < 1):
        raise LabkitError(
            f"rounds={rounds!r}: pass the number of rounds per process (at least 1), or None to "
            "run forever"
        )
    return rounds


def resolve_properties(
    program: type[Process], properties: Iterable[Property] | None
) -> tuple[Property, ...]:
    """Validate the properties to check, which default to the program's own."""
    property_tuple = tuple(program.properties if properties is None else properties)
    for prop in property_tuple:
        if not isinstance(prop, Property):
            raise LabkitError(
                f"{prop!r} is not a property: use one from labkit.shared_memory, or create one "
                "with always(name, check)"
            )
    return property_tuple


def resolve_inputs(
    program: type[Process], n: int, inputs: Sequence[Any] | None
) -> list[tuple[Any, ...]]:
    """Return the assignments of inputs to processes: the given one, or else all possible ones."""
    if inputs is None:
        if not program.inputs:
            raise LabkitError(f"{program.__name__}.inputs is empty: list the possible inputs")
        return list(itertools.product(program.inputs, repeat=n))
    if len(inputs) != n:
        raise LabkitError(f"inputs={inputs!r}: pass one input for each of the {n} processes")
    return [tuple(inputs)]
