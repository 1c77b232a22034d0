"""Consistency models weaker than linearizability, and a table of those that a history keeps to.

The strong ones ask: is there an order of the operations, one after the other, that explains the
answers? They differ in who gets an order of its own, and in what it must keep (Viotti and Vukolić
2016, "Consistency in non-transactional distributed storage systems"; Steinke and Nutt 2004, "A
unified theory of shared memory consistency").

| model | whose order | what it keeps |
|---|---|---|
| linearizable | one for all | what came before in real time (Herlihy and Wing 1990) |
| sequential | one for all | the order in which each process made its requests (Lamport 1979) |
| causal | one for each process | the same, and each write before what its readers did then (Ahamad and others 1995) |
| pram | one for each process | the order in which each process made its requests (Lipton and Sandberg 1988) |

The order of a process has its own operations and all updates of the others, whose answers it need
not explain. The four session guarantees are about reads that show something too old: see
`labkit.check.sessions`. The last two models are about the end (`labkit.check.convergence`): no
history that stops can break "eventually", so at most they are "unknown".

| model | what it promises |
|---|---|
| strong-eventual | reads that show the same updates agree, and "eventual" (Shapiro and others 2011) |
| eventual | once the updates stop, all processes read the same in the end, and always something that was written |
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from labkit.check import models
from labkit.check.convergence import Answer, eventual, strong_eventual, unwritten
from labkit.check.history import History
from labkit.check.linearizability import linearizable
from labkit.check.operation import Op
from labkit.check.runner import MAX_STEPS, Budget, judging
from labkit.check.sessions import GUARANTEES, first_stale_read
from labkit.check.verdict import HOLDS, UNKNOWN, VIOLATED, Verdict, describe
from labkit.check.views import Views
from labkit.display import Displayable
from labkit.errors import BudgetExceeded, LabkitError

SHOWN = 20  # operations that are told in words; the data has all
READS_AND_WRITES = frozenset({"read", "get", "write", "put"})
NO_ORDER = {
    "sequential": "explains every result",
    "causal": "explains the results that {} saw and puts causes before effects",
    "pram": "explains the results that {} saw and preserves each process's order",
}
# Each model, and the models that it implies.
IMPLIES: dict[str, tuple[str, ...]] = {
    "linearizable": ("sequential",),
    "sequential": ("causal",),
    "causal": ("pram", "writes-follow-reads"),
    "pram": ("read-your-writes", "monotonic-reads", "monotonic-writes"),
    "writes-follow-reads": (),
    "monotonic-writes": (),
    "monotonic-reads": (),
    "read-your-writes": (),
    "strong-eventual": ("eventual",),
    "eventual": (),
}


@dataclass(frozen=True, repr=False)
class Consistent(Verdict):
    """A verdict on one of the weaker consistency models.

    process: the process whose view has no valid order, in models with one order per process. core:
    a set of operations that has no valid order; it is minimal if the budget allowed.
    """

    process: Any = None
    core: tuple[Op, ...] = ()

    def text(self) -> str:
        more = [f"  … and {len(self.core) - SHOWN} more"] if len(self.core) > SHOWN else []
        return "\n".join([super().text(), *(f"  {op}" for op in self.core[:SHOWN]), *more])

    def document(self) -> dict[str, Any]:
        return super().document() | {
            "process": self.process,
            "core": [describe(op) for op in self.core],
        }

    def _as_html(self) -> str:
        from labkit.check.diagram import figure, picture

        return figure(picture(self.core), super().text(), self.outcome)


def consistent(
    history: History | Iterable[dict[str, Any]] | str,
    model: Any,
    consistency: str,
    *,
    max_steps: int = MAX_STEPS,
) -> Verdict:
    """Check a history against one consistency model, a key of `IMPLIES`.

    `model`, the sequential specification, and `max_steps`, the budget, are as for `linearizable`.
    Reads are matched to writes by value, so if two writes of a key have the same value, "causal"
    and the session guarantees may be "unknown". So are session guarantees for operations other than
    reads and writes, and searches that run out of steps (deciding sequential consistency is
    NP-complete: Gibbons and Korach 1997).

    Raises LabkitError for an unknown model or operation, and if the model raises.
    """
    history = history if isinstance(history, History) else History(history)
    if consistency not in IMPLIES:
        raise LabkitError(
            f"unknown consistency model {consistency!r}: choose one of {', '.join(IMPLIES)}"
        )
    if consistency == "linearizable":
        return linearizable(history, model, max_steps=max_steps)
    operations = [op for op in history if op.type != "fail"]
    judge = models.find(model, operations, history)
    with judging(judge, operations, history.place):
        return _judge(operations, judge, consistency, max_steps)


def _judge(operations: list[Op], model: Any, consistency: str, max_steps: int) -> Consistent:
    name = getattr(model, "name", type(model).__name__)
    if consistency in ("eventual", "strong-eventual"):
        found = (eventual if consistency == "eventual" else strong_eventual)(operations, model)
        return Consistent(consistency, name, *found)
    budget = Budget(max_steps)
    views = Views(operations, model)
    if consistency in GUARANTEES:
        return Consistent(consistency, name, *_session(operations, views, consistency, budget))
    found_all = True
    for process, view in views.of(consistency):
        answer = views.explained(view, consistency, process, budget)
        if answer is False:
            core = views.core(view, consistency, process, budget)
            one = "single order" if consistency == "sequential" else "order"
            why = (
                f"No {one} of these {len(core)} operations {NO_ORDER[consistency].format(process)}."
            )
            return Consistent(consistency, name, VIOLATED, why, process, tuple(core))
        found_all = found_all and answer is True
    if not found_all:
        why = (
            f"The search reached its limit of {max_steps:,} steps without finding an order that "
            "explains the results."
        )
        return Consistent(consistency, name, UNKNOWN, why)
    if consistency == "causal" and views.unclear:
        why = (
            f"It is not known which write {next(iter(views.unclear))} saw, so the causal order "
            "cannot be determined."
        )
        return Consistent(consistency, name, UNKNOWN, why)
    return Consistent(consistency, name, HOLDS, "There is an order that explains the results.")


def _session(operations: list[Op], views: Views, guarantee: str, budget: Budget) -> Answer:
    """Whether a history of reads and writes keeps to a session guarantee."""
    other = next((op for op in operations if op.f not in READS_AND_WRITES), None)
    if other is not None:
        return (
            UNKNOWN,
            f"Session guarantees apply only to reads and writes, but the history contains {other}.",
            None,
            (),
        )
    if wrong := unwritten(operations, views.model):
        return wrong
    try:
        found = first_stale_read(
            operations, {op: sources[0] for op, sources in views.sources.items()}, guarantee, budget
        )
    except BudgetExceeded:
        return UNKNOWN, "The search reached its step limit before all reads were checked.", None, ()
    if found is not None:
        return VIOLATED, found.why, found.read.process, found.core
    if views.unclear:
        return UNKNOWN, f"It is not known which write {next(iter(views.unclear))} saw.", None, ()
    return HOLDS, "No read returns a value that is stale for its session.", None, ()


@dataclass(frozen=True)
class ConsistencyTable(Displayable):
    """The verdicts of all consistency models on one history, strongest first.

    Index it by name: `table["causal"]`.
    """

    verdicts: dict[str, Verdict]

    @property
    def outcome(self) -> str:
        """The strongest verdict's: a table holds if the history is linearizable."""
        return next(iter(self.verdicts.values())).outcome

    def __getitem__(self, consistency: str) -> Verdict:
        return self.verdicts[consistency]

    def document(self) -> dict[str, Any]:
        """The table as JSON data."""
        return {name: verdict.document() for name, verdict in self.verdicts.items()}

    def __repr__(self) -> str:
        return self.text()

    def text(self) -> str:
        """The table for a terminal."""
        width = max(map(len, self.verdicts))
        lines = []
        for name, verdict in self.verdicts.items():
            said = verdict.text().split(". ", 1)[1] if verdict.outcome != HOLDS else ""
            line = f"{name:{width}}  {verdict.outcome:8}  {said}".rstrip()
            lines.append(line.replace("\n", "\n" + " " * (width + 10)))
        return "\n".join(lines)

    def _as_html(self) -> str:
        from labkit.check.diagram import table

        return table(self.verdicts)


def consistency(
    history: History | Iterable[dict[str, Any]] | str, model: Any, *, max_steps: int = MAX_STEPS
) -> ConsistencyTable:
    """Check a history against all consistency models, and return the verdicts as a table.

    `model` and `max_steps` (per consistency model) are as for `linearizable`. Models that a
    stronger one implies are not checked again.
    """
    history = history if isinstance(history, History) else History(history)
    verdicts: dict[str, Verdict] = {}
    for name in IMPLIES:
        stronger = next(
            (other for other in verdicts if verdicts[other] and name in IMPLIES[other]), None
        )
        if stronger is not None:
            why = f"Every history that is {stronger} is also {name}."
            verdicts[name] = Consistent(name, verdicts[stronger].model, HOLDS, why)
        else:
            verdicts[name] = consistent(history, model, name, max_steps=max_steps)
    return ConsistencyTable(verdicts)


__all__ = ["IMPLIES", "ConsistencyTable", "Consistent", "consistency", "consistent"]
