"""The model checker: `search(MyLock, 2)` checks a program's properties in every interleaving of two
processes.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

from labkit.errors import LabkitError
from labkit.shared_memory import liveness
from labkit.shared_memory.execution import (
    Execution,
    check_program,
    execute,
    inputs_of,
    item,
    properties_of,
    rounds_of,
)
from labkit.shared_memory.graph import STEP, Action, Graph
from labkit.shared_memory.local_states import Ask, LocalStates, here
from labkit.shared_memory.memory import MemoryModel, typed
from labkit.shared_memory.process import Process
from labkit.shared_memory.properties import NO_DEADLOCK, Property

LIMIT = 300_000  # states
WALK_LENGTH = 400  # steps of one walk at random
NO_ERRORS = "No errors"


@dataclass
class Counterexample:
    """A violated `property`, with an explanation (`message`) and the execution that violates it
    (`run`).
    """

    property: str
    message: str
    run: Execution

    def as_test(self) -> str:
        """The source of a test that fails until the program is fixed."""
        from labkit.shared_memory.display import as_test

        return as_test(self)

    def text(self) -> str:
        """The execution as a table, for a terminal."""
        return self.run.text()

    def __repr__(self) -> str:
        return f"{self.property}: {self.message}\n{self.text()}"

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        from labkit.shared_memory.display import finding_html

        return {"text/plain": repr(self), "text/html": finding_html(self)}


@dataclass
class SearchResult:
    """The result of searching `program` with `n` processes and these `options`.

    holds: maps each property to True, False, or None if the search stopped before deciding it.
    findings: the counterexamples, by property. graph: the state graph. complete, stopped: whether
    all reachable states were visited, and if not, why. remarks: sentences that qualify the result.
    """

    program: type[Process]
    n: int
    options: dict[str, Any]
    graph: Graph = field(repr=False)
    holds: dict[str, bool | None]
    findings: dict[str, Counterexample]
    complete: bool
    stopped: str = ""
    remarks: list[str] = field(default_factory=list)

    @property
    def states(self) -> int:
        """The number of distinct states visited."""
        return len(self.graph.states)

    @property
    def steps(self) -> int:
        """The number of transitions between them."""
        return sum(len(edges) for edges in self.graph.edges) // 2

    @property
    def finding(self) -> Counterexample | None:
        """The first finding, if there is one."""
        return next(iter(self.findings.values()), None)

    @property
    def schedules(self) -> int:
        """The number of distinct complete schedules.

        Raises LabkitError if there are infinitely many.
        """
        return self.graph.schedules()

    def outcomes(self, what: str | None = None) -> list[Any]:
        """The possible final values of the object named `what`; without a name, the tuples of
        process results.

        Raises LabkitError for an unknown object.
        """
        found: dict[Any, Any] = {}
        for number in self.graph.finals():
            moment = self.graph.moment(number)
            if what is not None and what not in moment.memory:
                raise LabkitError(
                    f"unknown object {what!r}; the objects are {', '.join(moment.memory)}"
                )
            value = moment.memory[what] if what else tuple(local.result for local in moment.locals)
            found[typed(value)] = value
        return sorted(
            found.values(), key=lambda value: (str(type(value)), value) if what else repr(value)
        )

    def schedule_to(self, wanted: Callable[[Any], Any]) -> Execution:
        """A shortest schedule to a state for which `wanted(state)` is true.

        Raises LabkitError if there is none.
        """
        for number in range(len(self.graph.states)):
            if wanted(self.graph.moment(number)):
                return _run_to(self.graph, number, self.program, self.options)
        raise LabkitError("no explored state matches")

    def __bool__(self) -> bool:
        return all(self.holds.values())

    def text(self) -> str:
        """The result for a terminal."""
        from labkit.shared_memory.display import searched_text

        return searched_text(self)

    def __repr__(self) -> str:
        return self.text()

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        from labkit.shared_memory.display import searched_html

        return {"text/plain": self.text(), "text/html": searched_html(self)}


def search(
    program: type[Process],
    n: int = 2,
    *,
    inputs: Sequence[Any] | None = None,
    rounds: Any = ...,
    crashes: int = 0,
    buffered: bool = False,
    properties: Iterable[Property] | None = None,
    limit: int = LIMIT,
    random_walks: int = 0,
    ask: Ask | None = None,
) -> SearchResult:
    """Check every interleaving of `n` processes that run this program.

    inputs: the input of each process; by default all assignments of the program's `inputs`. rounds:
    how often each process repeats its work (None: forever); by default the program's `rounds`.
    crashes: how many processes may crash, at any point. buffered: whether writes pass through store
    buffers (total store order). properties: the properties to check, instead of the program's own.
    limit: the maximum number of states. random_walks: how many random walks to take if the limit is
    reached. ask: a function that computes local states, for a program that runs outside this
    interpreter.

    Raises LabkitError if the program is invalid or not deterministic.
    """
    check_program(program, n)
    rounds = rounds_of(program, rounds)
    asked = properties_of(program, properties)
    table = LocalStates(program.__name__, ask or here(program, n, rounds))
    graph = Graph(
        MemoryModel(program, n, buffered=buffered),
        table,
        inputs_of(program, n, inputs),
        asked,
        crashes,
    )
    graph.search(limit)
    if graph.stopped:
        for number in range(random_walks):
            if graph.broken is None:
                graph.random_walk(random.Random(f"roam/{number}"), WALK_LENGTH)
    table.audit(list(walks(graph)))
    options = {"rounds": rounds, "buffered": buffered}
    return _judged(program, options, asked, graph)


def _run_to(
    graph: Graph,
    number: int,
    program: type[Process],
    options: dict[str, Any],
    loop: Sequence[Action] = (),
) -> Execution:
    """The shortest run to a state, and then once round a loop, if there is one."""
    way = graph.path(number)
    run = execute(
        graph, graph.root_of(number), [item(action) for action in (*way, *loop)], program, options
    )
    run.loop = len(way) if loop else None
    return run


def _judged(
    program: type[Process], options: dict[str, Any], asked: tuple[Property, ...], graph: Graph
) -> SearchResult:
    holds: dict[str, bool | None] = {}
    findings: dict[str, Counterexample] = {}

    def found(name: str, message: str, state: int, loop: Sequence[Action] = ()) -> None:
        run = _run_to(graph, state, program, options, loop)
        run.violation = run.violation or (name, message, len(run.rows))
        findings[name] = Counterexample(name, message, run)

    broken = graph.broken
    if broken is not None:
        found(broken.property, broken.message, broken.state)
    for one in asked:
        if not one.progress:
            holds[one.name] = (
                False
                if broken and broken.property == one.name
                else True
                if graph.complete
                else None
            )
            continue
        holds[one.name] = None
        if graph.complete:
            lasso = liveness.KINDS[one.progress](graph)
            holds[one.name] = lasso is None
            # all wait: shown already
            implied = one.progress == "starvation" and holds.get(NO_DEADLOCK.name) is False
            if lasso is not None and not implied:
                found(one.name, liveness.say(one.progress, lasso), lasso.state, lasso.loop)
    if broken is not None and broken.property == NO_ERRORS:
        holds[NO_ERRORS] = False
    remarks = []
    if graph.table.unplain:
        remarks.append(
            "States were distinguished by their whole history, because a process keeps "
            f"{graph.table.unplain}, which cannot be compared: keep numbers, strings, lists and "
            "the like in variables"
        )
    return SearchResult(
        program, graph.n, options, graph, holds, findings, graph.complete, graph.stopped, remarks
    )


def walks(
    graph: Graph, number: int = 12, longest: int = 80
) -> Iterable[tuple[int, Any, tuple[Any, ...], int]]:
    """Some runs through the graph at random: what each process went through, and where that leads."""
    rng = random.Random("walks")
    for turn in range(number):
        state = turn % graph.roots
        results: list[tuple[Any, ...]] = [() for _ in range(graph.n)]
        locals_ = list(graph.states[state][1:])
        owners = [graph.table.owner[local] for local in locals_]
        for _ in range(longest):
            after = list(graph.after(state))
            if not after:
                break
            action, target = rng.choice(after)
            me = action.process
            taken = graph.outcome(state, action) if action.kind == STEP else None
            if taken is not None and taken[0].done:
                results[me] = (*results[me], taken[0].result)
                locals_[me] = graph.states[target][1 + me]
            state = target
        for (me, input), state_after, local in zip(owners, results, locals_, strict=True):
            yield me, input, state_after, local
