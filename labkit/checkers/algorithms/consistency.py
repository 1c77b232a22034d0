"""Consistency models weaker than linearizability, and a table of those that a history satisfies.

The strong models all ask whether some sequential order of the operations explains their results.
They differ in whether all processes share one order, and in what that order must preserve (Viotti
and Vukolić 2016, "Consistency in non-transactional distributed storage systems"; Steinke and Nutt
2004, "A unified theory of shared memory consistency"):

- linearizable: one order, which preserves real time (Herlihy and Wing 1990).
- sequential: one order, which preserves the order of each process's requests (Lamport 1979).
- pram: an order for each process, which preserves the order of every process's requests (Lipton
  and Sandberg 1988).
- causal: like pram, but a write also precedes everything that a process did after reading it
  (Ahamad and others 1995).

The order of a process contains its own operations and all updates of the others, whose results it
need not explain (`labkit.checkers.algorithms.views`).

The four session guarantees forbid reads of values that are too old
(`labkit.checkers.algorithms.sessions`). Eventual consistency is about the end of a history: once
the updates stop, all processes eventually read the same value, and they only ever read values that
were written (`labkit.checkers.algorithms.convergence`).
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from labkit.checkers.algorithms.convergence import Conclusion, check_eventual
from labkit.checkers.algorithms.linearizability import linearizable
from labkit.checkers.algorithms.review import reviewed
from labkit.checkers.algorithms.sessions import GUARANTEES, first_stale_read
from labkit.checkers.algorithms.unwritten import (
    MAX_EVIDENCE_STEPS,
    MAX_OPERATIONS_SEARCHED_FOR_EVIDENCE,
    first_unwritten_read,
)
from labkit.checkers.algorithms.views import Views
from labkit.checkers.histories.diagram import figure, picture, verdict_table
from labkit.checkers.histories.history import History
from labkit.checkers.histories.models import resolve_model
from labkit.checkers.histories.operation import REGISTER_READS, REGISTER_WRITES, Op
from labkit.checkers.histories.runner import (
    MAX_STEPS,
    MAX_STEPS_PER_RUN,
    StepBudget,
    judging,
    model_name,
)
from labkit.checkers.histories.verdict import HOLDS, UNKNOWN, VIOLATED, Verdict, operation_document
from labkit.display import Displayable
from labkit.engine.data.direct_calls import Assertable
from labkit.errors import BudgetExceeded, LabkitError

__all__ = ["IMPLIES", "ConsistencyTable", "Consistent", "consistency", "consistent"]

# Each model, with the models that it directly implies. A model comes before those that it implies.
IMPLIES: dict[str, tuple[str, ...]] = {
    "linearizable": ("sequential",),
    "sequential": ("causal",),
    "causal": ("pram", "writes-follow-reads"),
    "pram": ("read-your-writes", "monotonic-reads", "monotonic-writes"),
    "writes-follow-reads": (),
    "monotonic-writes": (),
    "monotonic-reads": (),
    "read-your-writes": (),
    "eventual": (),
}

_MAX_PRINTED_OPERATIONS = 20
_NO_ORDER_MESSAGES = {
    "sequential": "No single order of these {count} operations explains every result.",
    "causal": (
        "No order of these {count} operations explains the results that {process} saw and puts "
        "causes before effects."
    ),
    "pram": (
        "No order of these {count} operations explains the results that {process} saw and "
        "preserves each process's order."
    ),
}


@dataclass(frozen=True, repr=False)
class Consistent(Verdict):
    """A verdict on one of the weaker consistency models.

    Attributes:
        process: The process whose view has no valid order, in models with an order per process.
        core: A set of operations that has no valid order. It is minimal if the budget allowed.
    """

    process: Any = None
    core: tuple[Op, ...] = ()

    def text(self) -> str:
        lines = [super().text(), *(f"  {op}" for op in self.core[:_MAX_PRINTED_OPERATIONS])]
        if len(self.core) > _MAX_PRINTED_OPERATIONS:
            lines.append(f"  … and {len(self.core) - _MAX_PRINTED_OPERATIONS} more")
        return "\n".join(lines)

    def document(self) -> dict[str, Any]:
        return super().document() | {
            "process": self.process,
            "core": [operation_document(op) for op in self.core],
        }

    def _as_html(self) -> str:
        return figure(picture(self.core), super().text(), self.outcome)


def consistent(
    history: History | Iterable[dict[str, Any]] | str,
    model: Any,
    consistency: str,
    *,
    max_steps: int = MAX_STEPS,
) -> Verdict:
    """Check a history against one consistency model.

    Reads are matched to writes by value. So if two writes of a key have the same value, or if one
    writes a list, "causal" and the session guarantees may be "unknown". The session guarantees are
    also "unknown" for operations other than reads and writes. And any search can run out of steps,
    because deciding sequential consistency is NP-complete (Gibbons and Korach 1997).

    Args:
        history: As for `linearizable`.
        model: The sequential specification, as for `linearizable`.
        consistency: "linearizable", "sequential", "causal", "pram", "writes-follow-reads",
            "monotonic-writes", "monotonic-reads", "read-your-writes" or "eventual".
        max_steps: The budget, as for `linearizable`.

    Raises:
        LabkitError: A model or an operation is unknown, or the specification raises an exception.
    """
    if not isinstance(history, History):
        history = History(history)
    if consistency not in IMPLIES:
        raise LabkitError(
            f"unknown consistency model {consistency!r}: choose one of {', '.join(IMPLIES)}"
        )
    if consistency == "linearizable":
        return linearizable(history, model, max_steps=max_steps)

    def check(history: History) -> Consistent:
        operations = [op for op in history if op.type != "fail"]
        specification = resolve_model(model, operations, history)
        with judging(specification, operations, history.place):
            conclusion = _conclude(operations, specification, consistency, max_steps)
        return Consistent(consistency, model_name(specification), *conclusion)

    return reviewed(history, model, check, _undecided)


def _undecided(verdict: Consistent, why: str) -> Consistent:
    return Consistent(verdict.consistency, verdict.model, UNKNOWN, why)


def _conclude(operations: list[Op], model: Any, consistency: str, max_steps: int) -> Conclusion:
    violation = None
    if unwritten := first_unwritten_read(operations, model):
        violation = Conclusion(VIOLATED, unwritten.why, unwritten.read.process, (unwritten.read,))
        if consistency == "eventual" or consistency in GUARANTEES:
            return violation
        max_steps = min(max_steps, MAX_EVIDENCE_STEPS)

    # Even with few steps for its searches, a check derives the constraints of a moderate history.
    inference_budget = StepBudget(max(max_steps, MAX_STEPS_PER_RUN))
    if consistency == "eventual":
        conclusion = check_eventual(operations, model)
    elif consistency in GUARANTEES:
        views = Views(operations, model, inference_budget)
        conclusion = _check_session_guarantee(views, consistency, max_steps)
    elif violation and len(operations) > MAX_OPERATIONS_SEARCHED_FOR_EVIDENCE:
        conclusion = violation
    else:
        views = Views(operations, model, inference_budget)
        conclusion = _check_views(views, consistency, max_steps)
    return violation if violation and conclusion.outcome == UNKNOWN else conclusion


def _check_views(views: Views, consistency: str, max_steps: int) -> Conclusion:
    """Check sequential, causal or PRAM consistency by searching for an order of each view."""
    budget = StepBudget(max_steps)
    is_undecided = False
    for view in views.required_by(consistency):
        has_order = views.has_order(view, consistency, budget)
        if has_order is None:
            is_undecided = True
            if views.inference_budget.left < 0:
                break
        elif not has_order:
            core = views.minimal_core(view.process, consistency, budget)
            why = _NO_ORDER_MESSAGES[consistency].format(count=len(core), process=view.process)
            return Conclusion(VIOLATED, why, view.process, tuple(core))

    if is_undecided:
        if budget.left < 0 or views.inference_budget.left < 0:
            reason = f"reached its limit of {max_steps:,} steps"
        else:
            reason = "ran out of memory"
        why = f"The search {reason} without finding an order that explains the results."
        return Conclusion(UNKNOWN, why)
    if consistency == "causal" and views.ambiguous:
        why = (
            f"It is not known which write {next(iter(views.ambiguous))} saw, so the causal order "
            "cannot be determined."
        )
        return Conclusion(UNKNOWN, why)
    return Conclusion(HOLDS, "There is an order that explains the results.")


def _check_session_guarantee(views: Views, guarantee: str, max_steps: int) -> Conclusion:
    for op in views.operations:
        if op.f not in REGISTER_READS + REGISTER_WRITES:
            why = (
                f"Session guarantees apply only to reads and writes, but the history contains {op}."
            )
            return Conclusion(UNKNOWN, why)

    source_of = {read: sources[0] for read, sources in views.sources.items()}
    # A read whose source is not known proves nothing, and would pass for one of the initial value.
    operations = [op for op in views.operations if op not in views.ambiguous]
    budget = StepBudget(max_steps)
    try:
        stale_read = first_stale_read(operations, source_of, guarantee, budget)
    except BudgetExceeded:
        reason = "reached its step limit" if budget.left < 0 else "ran out of memory"
        why = f"The search {reason} before all reads were checked."
        return Conclusion(UNKNOWN, why)

    if stale_read is not None:
        return Conclusion(VIOLATED, stale_read.why, stale_read.read.process, stale_read.core)
    if views.ambiguous:
        why = f"It is not known which write {next(iter(views.ambiguous))} saw."
        return Conclusion(UNKNOWN, why)
    return Conclusion(HOLDS, "No read returns a value that is stale for its session.")


@dataclass(frozen=True)
class ConsistencyTable(Assertable, Displayable):
    """The verdicts of all consistency models on one history. Index it by the name of a model.

    It is true if the history is linearizable, and therefore satisfies every model.

    Attributes:
        verdicts: The verdicts by name, strongest model first.

    Example:
        Bob reads the old value after Ann's write has completed:

        >>> from labkit.checkers import consistency
        >>> table = consistency('''
        ...     Ann: W(x)1
        ...     Bob:        R(x)nil
        ... ''', "register")
        >>> table["linearizable"].outcome, table["sequential"].outcome
        ('violated', 'holds')
    """

    verdicts: dict[str, Verdict]

    @property
    def outcome(self) -> str:
        """The outcome for the strongest model, which is linearizability."""
        return next(iter(self.verdicts.values())).outcome

    def _is_pass(self) -> bool:
        return self.outcome == HOLDS

    def __getitem__(self, consistency: str) -> Verdict:
        return self.verdicts[consistency]

    def document(self) -> dict[str, Any]:
        """Return the table as JSON data."""
        return {name: verdict.document() for name, verdict in self.verdicts.items()}

    def __repr__(self) -> str:
        return self.text()

    def text(self) -> str:
        """Return the table as text, for a terminal."""
        name_width = max(map(len, self.verdicts))
        indentation = " " * (name_width + 10)
        rows = []
        for name, verdict in self.verdicts.items():
            evidence = ""
            if verdict.outcome != HOLDS:
                # The first sentence only repeats the name and the outcome.
                _, _, evidence = verdict.text().partition(". ")
            row = f"{name:{name_width}}  {verdict.outcome:8}  {evidence}".rstrip()
            rows.append(row.replace("\n", "\n" + indentation))
        return "\n".join(rows)

    def _as_html(self) -> str:
        return verdict_table(self.verdicts)


def consistency(
    history: History | Iterable[dict[str, Any]] | str, model: Any, *, max_steps: int = MAX_STEPS
) -> ConsistencyTable:
    """Check a history against all consistency models, and return the verdicts as a table.

    If a model holds, the weaker models that it implies are not checked separately.

    Args:
        history: As for `linearizable`.
        model: The sequential specification, as for `linearizable`.
        max_steps: The budget for each consistency model.
    """
    if not isinstance(history, History):
        history = History(history)

    verdicts: dict[str, Verdict] = {}
    for name in IMPLIES:
        implied_by = [other for other in verdicts if verdicts[other] and name in IMPLIES[other]]
        if implied_by:
            stronger_model = implied_by[0]
            why = f"Every history that is {stronger_model} is also {name}."
            verdicts[name] = Consistent(name, verdicts[stronger_model].model, HOLDS, why)
        else:
            verdicts[name] = consistent(history, model, name, max_steps=max_steps)
    return ConsistencyTable(verdicts)
