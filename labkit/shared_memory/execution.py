"""Executes a program under a given schedule.

A schedule is a list such as `[0, 1, 1, 0]`: process 0 takes a step, process 1 takes two, and
process 0 one more. If a step has several outcomes (a read of a safe register during a write), `(0,
True)` selects one. `("crash", 1)` crashes process 1, and `("flush", 0)` moves the oldest write in
the store buffer of process 0 to memory.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from labkit.errors import LabkitError
from labkit.shared_memory.graph import FLUSH, STEP, Action, Graph
from labkit.shared_memory.local_states import LocalStates, here
from labkit.shared_memory.memory import MemoryModel, Move
from labkit.shared_memory.objects import MemoryStep, name_of
from labkit.shared_memory.process import CRASHED, CRITICAL, FAILED, REMAINDER, LocalState, Process
from labkit.shared_memory.properties import Property


class Row(NamedTuple):
    """One step of a run: of which process, what it did, in words, and the memory and the phases
    after it.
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
    """The result of running `program` with `n` processes under a `schedule`, with these `options`
    and `inputs`.

    first, memory: the initial and the final memory. rows: the table of steps. locals: the final
    local states. violation: None, or (property, explanation, number of steps). loop: the step at
    which a cycle begins, if any.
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
    # of each process, up to the one that it is about to take
    steps: tuple[tuple[MemoryStep, ...], ...]
    violation: tuple[str, str, int] | None = None
    loop: int | None = field(default=None)  # the step from which on it goes in a circle

    @property
    def results(self) -> dict[int, Any]:
        """The return values of the processes that have finished."""
        return {me: local.result for me, local in enumerate(self.locals) if local.phase == "done"}

    @property
    def phases(self) -> list[str]:
        """The phase of each process at the end."""
        return [local.phase for local in self.locals]

    def cluster(self, **options: Any) -> Any:
        """The same execution as a cluster that has already run, to `view()`.

        options: passed to `Cluster`.
        """
        from labkit.shared_memory.cluster import follow

        return follow(self, **options)

    def document(self) -> dict[str, Any]:
        """The recording as JSON data. It ends at the violation, if there is one."""
        from labkit.check import Violation
        from labkit.explore.causes import picture

        trace = self.cluster().trace
        if self.violation is None:
            return trace.document()  # type: ignore[no-any-return]
        ids = tuple(f"p{me}" for me in range(self.n))
        return picture(
            trace, Violation(*self.violation[:2], max(len(trace) - 1, 0), trace.now, ids)
        )

    def text(self) -> str:
        """The run as a table, for a terminal."""
        from labkit.shared_memory.display import run_text

        return run_text(self)

    def __repr__(self) -> str:
        return self.text()

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        from labkit.shared_memory.display import run_html

        return {"text/plain": self.text(), "text/html": run_html(self)}


def item(action: Action) -> Any:
    """An action as it stands in a schedule."""
    if action.kind != STEP:
        return (action.kind, action.process)
    return (action.process, action.choice) if action.chosen else action.process


def actions(schedule: Iterable[Any], n: int) -> list[Action]:
    """A schedule, understood. Raises LabkitError, naming the step, if it is none."""
    found = []
    for number, entry in enumerate(schedule, 1):
        match entry:
            case bool():
                action = None
            case int():
                action = Action(STEP, entry)
            case ("crash" | "flush" as kind, int(me)):
                action = Action(kind, me)
            case (int(me), choice):
                action = Action(
                    STEP, me, True, tuple(choice) if isinstance(choice, list) else choice
                )
            case _:
                action = None
        if action is None or not 0 <= action.process < n:
            raise LabkitError(
                f"step {number} of the schedule is {entry!r}: write the number of the process "
                f"that takes it, 0 to {n - 1}; (0, value) if the step has several outcomes; or "
                "('crash', 0)"
            )
        found.append(action)
    return found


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
    """Run `program` with `n` processes under a `schedule`: the number of the process that takes
    each step. inputs, rounds, buffered, properties: as for `search`.

    Raises LabkitError if a step cannot be taken.
    """
    check_program(program, n)
    rounds = rounds_of(program, rounds)
    properties = properties_of(program, properties)
    given = tuple(program.inputs[me % len(program.inputs)] for me in range(n))
    if inputs is not None:
        (given,) = inputs_of(program, n, inputs)
    table = LocalStates(program.__name__, here(program, n, rounds))
    graph = Graph(MemoryModel(program, n, buffered=buffered), table, [given], properties, crashes=n)
    return execute(graph, 0, schedule, program, {"rounds": rounds, "buffered": buffered})


def execute(
    graph: Graph,
    start: int,
    schedule: Sequence[Any],
    program: type[Process],
    options: dict[str, Any],
) -> Execution:
    """The run that takes the steps of a schedule through a graph of states, from one of them on."""
    number = start
    rows: list[Row] = []
    wrong = graph.wrong(start)
    steps = [[step] if (step := graph.step_of(start, me)) else [] for me in range(graph.n)]
    violation = None if wrong is None else (wrong.property, wrong.message, 0)
    for place, action in enumerate(actions(schedule, graph.n), 1):
        try:
            row, number = _take(graph, number, action)
        except LabkitError as why:
            raise LabkitError(f"step {place} of the schedule: {why}") from None
        rows.append(row)
        following = graph.step_of(number, action.process)
        if row.ends and row.step is not None and following is not None:
            steps[action.process].append(following)
        if violation is None and (wrong := graph.wrong(number)):
            violation = (wrong.property, wrong.message, place)
    first = graph.moment(start)
    last = graph.moment(number)
    return Execution(
        program,
        graph.n,
        list(schedule),
        options,
        graph.given(start),
        first.memory,
        rows,
        last.locals,
        last.memory,
        tuple(map(tuple, steps)),
        violation,
    )


def _take(graph: Graph, number: int, action: Action) -> tuple[Row, int]:
    """Take a step: what happens, and the state after it.

    Raises LabkitError if nobody can take it.
    """
    me = action.process
    memory = graph.memories[graph.states[number][0]]
    before = graph.moment(number).locals[me]
    if action.kind != STEP:
        graph.expand(number)
        to = next((to for one, to in graph.after(number) if one[:2] == action[:2]), None)
        if to is not None:
            text = "crashes"
            if action.kind == FLUSH:
                place, value = memory.buffers[me][0]
                text = (
                    f"its buffered write {name_of(graph.space.places[place])} ← {value!r} reaches "
                    "memory"
                )
            return _row(graph, to, me, text, action.kind), to
        if action.kind == FLUSH:
            raise LabkitError(f"the store buffer of p{me} is empty")
    if before.step is None:
        what = {CRASHED: "has crashed", FAILED: f"has failed with {before.error}"}.get(
            before.phase, "has finished"
        )
        raise LabkitError(f"p{me} {what}, so it cannot take a step")
    found = graph.outcome(number, action)
    if found is None:
        moves = graph.space.moves(memory, me, before.step)
        if not moves:
            raise LabkitError(f"p{me} waits for its store buffer to empty")
        may = ", ".join(repr(move.choice) for move in moves if move.chosen) or "only one outcome"
        raise LabkitError(f"{before.step} has no outcome {action.choice!r} ({may})")
    move, to = found
    begins = memory.under_way[me] is None
    put_off = memory.buffers[me] != move.memory.buffers[me]
    row = _row(graph, to, me, told(before, move, begins, graph.moment(to).locals[me], put_off))
    return row._replace(step=before.step, ends=move.done), to


def _row(graph: Graph, number: int, me: int, text: str, kind: str = STEP) -> Row:
    moment = graph.moment(number)
    return Row(me, text, moment.memory, tuple(moment.phases), kind)


def told(
    local: LocalState, move: Move, began: bool, after: LocalState, put_off: bool = False
) -> str:
    """A step in words."""
    assert local.step is not None
    text = step_words(local.step, move, began)
    if put_off:
        text += " (into its buffer)"
    if after.phase == CRITICAL and local.phase != CRITICAL:
        text += "; enters"
    if after.phase == "done" and move.done:
        text += f"; returns {after.result!r}" if after.result is not None else "; finishes"
    if after.phase == FAILED:
        text += f"; raises {after.error}"
    return text


def step_words(step: MemoryStep, move: Move, began: bool) -> str:
    """An operation and what came of it: `turn ← 1`, `turn → 1`, `lock.test_and_set() → False`."""
    if step.place is None:
        return {CRITICAL: "leaves", REMAINDER: "tries", "step": "continues"}.get(step.op, step.op)
    name = name_of(step.place)
    if not move.done:
        return f"starts to {'read' if step.op == 'read' else 'write'} {name}" + (
            f" ← {step.args[0]!r}" if step.op == "write" else ""
        )
    if step.op == "read":
        return f"{name} → {move.result!r}"
    if step.op == "write":
        ended = (
            ""
            if began
            else f", ends (the register holds {move.choice!r})"
            if move.chosen
            else ", ends"
        )
        return f"{name} ← {step.args[0]!r}{ended}"
    return f"{step} → {move.result!r}" if move.result is not None else str(step)


# --- what may be asked for


def check_program(program: Any, n: Any) -> None:
    """Raises LabkitError if this is not a program, or not a number of processes."""
    if not (isinstance(program, type) and issubclass(program, Process)):
        raise LabkitError(
            f"{program!r} is not a program: pass a process class, such as a subclass of Lock"
        )
    if not isinstance(n, int) or isinstance(n, bool) or not 1 <= n <= 10:
        raise LabkitError(f"{n!r} processes: pass a number from 1 to 10")


def rounds_of(program: type[Process], rounds: Any) -> int | None:
    """How often each process does its work."""
    if rounds is ...:
        return program.rounds
    if rounds is not None and (not isinstance(rounds, int) or rounds < 1):
        raise LabkitError(
            f"rounds={rounds!r}: pass the number of rounds per process (at least 1), or None to "
            "run forever"
        )
    return rounds


def properties_of(
    program: type[Process], properties: Iterable[Property] | None
) -> tuple[Property, ...]:
    """What must hold: as given, or as the program says."""
    asked = tuple(program.properties if properties is None else properties)
    for one in asked:
        if not isinstance(one, Property):
            raise LabkitError(
                f"{one!r} is not a property: use one from labkit.shared_memory, or create one "
                "with always(name, check)"
            )
    return asked


def inputs_of(
    program: type[Process], n: int, inputs: Sequence[Any] | None
) -> list[tuple[Any, ...]]:
    """All assignments of inputs to processes."""
    if inputs is None:
        return list(itertools.product(program.inputs, repeat=n))
    if len(inputs) != n:
        raise LabkitError(f"inputs={inputs!r}: pass one input for each of the {n} processes")
    return [tuple(inputs)]
