"""The linearizability checker.

A history is linearizable if each operation seems to take effect at one instant between its
invocation and its response (Herlihy and Wing 1990). This holds exactly if it holds for each object
separately (their section 3.1). So the checker splits the history by object. It decides each part
with a greedy algorithm if one applies (`labkit.checkers.algorithms.greedy`), and otherwise with a
search (`labkit.checkers.algorithms.search`).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from labkit.checkers.algorithms.greedy import linearize_greedily
from labkit.checkers.algorithms.memory import MAX_MEMORY
from labkit.checkers.algorithms.pruning import add_register_constraints, add_upcoming_reads
from labkit.checkers.algorithms.review import reviewed
from labkit.checkers.algorithms.search import (
    SearchPlan,
    SearchProgress,
    make_plan,
    operations_on,
    search,
    search_then_sweep,
)
from labkit.checkers.algorithms.unwritten import (
    MAX_EVIDENCE_STEPS,
    MAX_OPERATIONS_SEARCHED_FOR_EVIDENCE,
    first_unwritten_read,
)
from labkit.checkers.histories.diagram import MAX_DRAWN_OPERATIONS, figure, violation_picture
from labkit.checkers.histories.history import History
from labkit.checkers.histories.models import MODELS, resolve_model
from labkit.checkers.histories.operation import MAX_SHOWN_ITEMS, Op, show, thaw
from labkit.checkers.histories.runner import MAX_STEPS, StepBudget, judging, model_name
from labkit.checkers.histories.verdict import HOLDS, UNKNOWN, VIOLATED, Verdict, operation_document
from labkit.display import bundle
from labkit.engine.trace.descriptions import count_of

if TYPE_CHECKING:
    from labkit.checkers.algorithms.timeline import Timeline

# After a violation, the search is repeated without pruning. That only improves the explanation, so
# it gets a small budget.
_EXPLANATION_STEPS_PER_OPERATION = 200
_EXPLANATION_MEMORY = 100_000_000

# How many of the operations before a violation are printed.
_MAX_PRINTED_OPERATIONS = 8
# How many possible states an explanation lists: fewer if the text of one of them is long.
_MAX_LISTED_STATES = 12
_MAX_LISTED_LONG_STATES = 3
_LONG_STATE_LENGTH = 30


@dataclass(frozen=True, repr=False)
class Linearizability(Verdict):
    """A verdict on linearizability.

    Attributes:
        linearizations: For each object, by key, its operations in an order that explains their
            results. For the object at fault, this is the longest prefix that can be explained.
        operations: The operations that were checked. After a violation, those on that object.
        key: The key of the object at fault.
        operation: The operation whose result cannot be explained.
        states: What the object could hold when that operation returned, as text.
        decisions: The number of configurations that the search explored.
        history: The history, if it has a violation and is too long to draw operation by operation.
    """

    linearizations: dict[Any, list[Op]]
    operations: list[Op]
    key: Any = None
    operation: Op | None = None
    states: tuple[str, ...] = ()
    decisions: int = 0
    history: History | None = field(default=None, compare=False)

    @property
    def linearization(self) -> list[Op]:
        """The order for the object at fault, or for the only object."""
        return self.linearizations.get(self.key) or next(iter(self.linearizations.values()), [])

    def text(self) -> str:
        headline = super().text()
        if overview := self._overview():
            headline = headline.replace(self.why, f"{overview.sentence} {self.why}")
        if self.operation is None:
            return headline

        lines = [headline]
        prefix = self.linearization
        omitted_count = max(len(prefix) - _MAX_PRINTED_OPERATIONS, 0)
        if omitted_count:
            lines.append(f"  … {count_of(omitted_count, 'earlier operation')}")
        for number, op in enumerate(prefix[omitted_count:], omitted_count + 1):
            lines.append(f"  {number}. {op}")
        lines.append(f"  ✗  {self.operation}")
        return "\n".join(lines)

    def document(self) -> dict[str, Any]:
        linearizations = [
            {"key": thaw(key), "operations": [operation_document(op) for op in order]}
            for key, order in self.linearizations.items()
        ]
        return super().document() | {
            "key": thaw(self.key),
            "operation": None if self.operation is None else operation_document(self.operation),
            "states": list(self.states),
            "linearizations": linearizations,
            "decisions": self.decisions,
        }

    def _as_html(self) -> str:
        svg = violation_picture(self.operations, self.linearization, self.operation)
        html = figure(svg, super().text(), self.outcome)
        if overview := self._overview():
            return bundle(overview)["text/html"] + html
        return html

    def _overview(self) -> Timeline | None:
        """Return the timeline of a long history if it shows lost writes or stale reads."""
        from labkit.checkers.algorithms.timeline import timeline

        if self.history is None:
            return None
        overview = timeline(self.history, self.model, max_steps=0)
        return overview if overview.lost or overview.stale else None


def linearizable(
    history: History | Iterable[dict[str, Any]] | str, model: Any, *, max_steps: int = MAX_STEPS
) -> Linearizability:
    """Check whether a history is linearizable with respect to a sequential specification.

    Each key is checked separately. Grow-only sets and queues of unique values need no search, and
    therefore no budget.

    Args:
        history: A `History`, or the events or the text diagram to make one from.
        model: "register", "cas-register", "kv", "set", "queue", "lock", "mutex", or your own
            `Specification`.
        max_steps: The budget of the search. A step is roughly one operation tried in one state.

    Returns:
        The verdict, with a linearization or the operation that cannot be explained. It is "unknown"
        if the steps or the memory run out, or if no operation succeeded (except in a search or a
        lab). It is the same on every machine.

    Raises:
        LabkitError: The model does not support an operation of the history, or raises an exception.
    """
    if not isinstance(history, History):
        history = History(history)
    check = partial(_check_history, model=model, max_steps=max_steps)
    return reviewed(history, model, check, _undecided)


def _undecided(verdict: Linearizability, why: str) -> Linearizability:
    return Linearizability(
        consistency=verdict.consistency,
        model=verdict.model,
        outcome=UNKNOWN,
        why=why,
        linearizations={},
        operations=verdict.operations,
    )


def _check_history(history: History, model: Any, max_steps: int) -> Linearizability:
    operations = [op for op in history if op.type != "fail"]
    model = resolve_model(model, operations, history)
    with judging(model, operations, history.place):
        verdict = _check_operations(operations, model, max_steps)

    # A timeline knows what the operations mean only for the built-in models.
    is_builtin = type(model) in MODELS.values()
    if verdict.outcome == VIOLATED and len(history) > MAX_DRAWN_OPERATIONS and is_builtin:
        return replace(verdict, history=history)
    return verdict


class _ObjectCheck(NamedTuple):
    """The check of the operations on one object."""

    key: Any
    plan: SearchPlan
    progress: SearchProgress


def _check_operations(operations: list[Op], model: Any, max_steps: int) -> Linearizability:
    checks = _prepare_checks(operations, model)
    unwritten = first_unwritten_read(
        (op for check in checks if not check.plan.effect_known_at for op in check.plan.operations),
        model,
    )
    if unwritten and len(operations) > MAX_OPERATIONS_SEARCHED_FOR_EVIDENCE:
        return _verdict_without_order(operations, model, unwritten.read, unwritten.why)

    budget = StepBudget(min(max_steps, MAX_EVIDENCE_STEPS) if unwritten else max_steps)
    refuted_checks = [check for check in checks if check.progress.status == "refuted"]
    failed_check = refuted_checks[0] if refuted_checks else _run_searches(checks, model, budget)
    if failed_check is None and unwritten:
        return _verdict_without_order(operations, model, unwritten.read, unwritten.why)

    decisions = sum(check.progress.decisions for check in checks)
    linearizations = {
        key: operations_on(plan, progress.path)
        for key, plan, progress in checks
        if progress.status == "found"
    }
    if failed_check is not None:
        return _violation_verdict(failed_check, model, linearizations, decisions)

    if len(linearizations) == len(checks):
        outcome = HOLDS
        why = f"There is an order of the {len(operations)} operations that explains every result."
        if len(operations) < 2:
            why = "No operation has a result that the model forbids."
    else:
        outcome = UNKNOWN
        if budget.left < 0:
            reason = f"reached its limit of {max_steps:,} steps"
        else:
            reason = "ran out of memory"
        why = (
            f"The search {reason} before it could find a valid order or rule one out "
            f"({decisions:,} decisions)."
        )
    return Linearizability(
        consistency="linearizable",
        model=model_name(model),
        outcome=outcome,
        why=why,
        linearizations=linearizations,
        operations=operations,
        decisions=decisions,
    )


def _prepare_checks(operations: list[Op], model: Any) -> list[_ObjectCheck]:
    """Split the operations by object, and decide the objects that need no search."""
    partition = getattr(model, "partition", lambda op: op.key)
    operations_by_key: dict[Any, list[Op]] = {}
    for op in operations:
        operations_by_key.setdefault(partition(op), []).append(op)

    checks = []
    for key, object_operations in operations_by_key.items():
        plan = make_plan(object_operations, model)
        add_register_constraints(plan, model)
        add_upcoming_reads(plan, model)
        progress = linearize_greedily(plan, model) or SearchProgress()
        checks.append(_ObjectCheck(key, plan, progress))
    return checks


def _run_searches(
    checks: list[_ObjectCheck], model: Any, budget: StepBudget
) -> _ObjectCheck | None:
    """Search the undecided objects, and return one that is not linearizable, if any is found."""
    for check in checks:
        plan = check.plan
        if plan.unexplainable is not None:
            # The verdict is already certain. The search only finds the operations that lead to it.
            stop_at = plan.returns.index(plan.unexplainable)
            steps = max(MAX_EVIDENCE_STEPS, _EXPLANATION_STEPS_PER_OPERATION * len(plan.operations))
            budget = StepBudget(min(budget.left, steps))
            for _ in search(plan, model, check.progress, budget, stop_at):
                if budget.left < 0 or check.progress.memory > _EXPLANATION_MEMORY:
                    break
            return check

    undecided_checks = [check for check in checks if check.progress.status == "running"]
    return _search_in_turns(undecided_checks, model, budget)


def _search_in_turns(
    checks: list[_ObjectCheck], model: Any, budget: StepBudget
) -> _ObjectCheck | None:
    """Give each search a slice of work in turn, so that a hard object cannot hide a violation."""
    searches = deque(
        (check, search_then_sweep(check.plan, model, check.progress, budget)) for check in checks
    )
    total_memory = 0  # the bytes held by the searches that are still running
    while searches:
        check, slices = searches.popleft()
        total_memory -= check.progress.memory
        next(slices, None)
        if check.progress.status == "exhausted":
            return check
        if check.progress.status == "running":
            total_memory += check.progress.memory
            searches.append((check, slices))
        if budget.left < 0:
            break
        if total_memory > MAX_MEMORY:
            largest = max(range(len(searches)), key=lambda n: searches[n][0].progress.memory)
            searches.rotate(-largest)
            searches[0][0].progress.must_forget = True
    return None


# --- Explaining a violation


def _violation_verdict(
    check: _ObjectCheck, model: Any, linearizations: dict[Any, list[Op]], decisions: int
) -> Linearizability:
    key, plan, progress = check
    if plan.unexplainable is not None and progress.status == "running":
        # The search has not come as far as that operation, so it blames no other.
        culprit = plan.operations[plan.unexplainable]
        return _verdict_without_order(plan.operations, model, culprit, _why_unexplainable(culprit))

    unpruned_progress = _progress_without_lookahead(plan, model, progress)
    if unpruned_progress is not None:
        progress = unpruned_progress

    culprit = plan.operations[plan.returns[progress.furthest]]
    states = _describe_stuck_states(plan, progress, model)
    of_key = "" if key is None else f" of {show(key)}"
    if _is_stuck_at_unexplainable(plan, progress):
        why = _why_unexplainable(culprit)
    elif missing_elements := _elements_missing_from_read(culprit, progress):
        why = (
            f"{culprit} lacks elements that the set{of_key} held by then: {show(missing_elements)}."
        )
    elif unpruned_progress is None:
        why = (
            f"No order explains {culprit} together with the later results; values tried{of_key}: "
            f"{_list_states(states)}."
        )
    else:
        if len(states) == 1:
            possibilities = f"the only possible value{of_key} is {states[0]}"
        else:
            possibilities = f"the possible values{of_key} are {_list_states(states)}"
        why = f"{culprit} cannot take effect before it returns: at that point, {possibilities}."

    return Linearizability(
        consistency="linearizable",
        model=model_name(model),
        outcome=VIOLATED,
        why=why,
        linearizations={key: operations_on(plan, progress.path), **linearizations},
        operations=plan.operations,
        key=key,
        operation=culprit,
        states=states,
        decisions=decisions,
    )


def _verdict_without_order(
    operations: list[Op], model: Any, culprit: Op, why: str
) -> Linearizability:
    """Return a violation that is certain although no search has reached its operation."""
    return Linearizability(
        consistency="linearizable",
        model=model_name(model),
        outcome=VIOLATED,
        why=why,
        linearizations={culprit.key: []},
        operations=[op for op in operations if op.key == culprit.key],
        key=culprit.key,
        operation=culprit,
    )


def _why_unexplainable(op: Op) -> str:
    value = op.value[0] if op.f == "cas" else op.result
    return (
        f"{op} cannot take effect: no client had tried to write {show(value)} before it returned."
    )


def _progress_without_lookahead(
    plan: SearchPlan, model: Any, progress: SearchProgress
) -> SearchProgress | None:
    """Find the first return that no order gets past, or return None if that costs too much.

    Pruning and the greedy algorithms look at later results. So they can get stuck at an operation
    that could be explained on its own, which would make a confusing verdict.
    """
    looked_ahead = plan.effect_known_at or plan.upcoming_reads or progress.status == "refuted"
    if not looked_ahead or _is_stuck_at_unexplainable(plan, progress):
        return progress

    unpruned_progress = SearchProgress()
    budget = StepBudget(_EXPLANATION_STEPS_PER_OPERATION * len(plan.operations))
    for _ in search(plan.without_pruning(), model, unpruned_progress, budget):
        if budget.left < 0 or unpruned_progress.memory > _EXPLANATION_MEMORY:
            return None
    return unpruned_progress


def _is_stuck_at_unexplainable(plan: SearchPlan, progress: SearchProgress) -> bool:
    return plan.returns[progress.furthest] == plan.unexplainable


def _describe_stuck_states(
    plan: SearchPlan, progress: SearchProgress, model: Any
) -> tuple[str, ...]:
    """Return the distinct states that the object could be in where the search got stuck."""
    show_state = getattr(model, "show", show)
    states = tuple(dict.fromkeys(show_state(state) for state, _ in progress.stuck_states))
    if _skipped_unobservable_state(plan, progress, model):
        states += ("a value that no client saw",)
    return states


def _skipped_unobservable_state(plan: SearchPlan, progress: SearchProgress, model: Any) -> bool:
    """Return whether the search skipped a state at its furthest return as unobservable."""
    if plan.observable is None:
        return False
    indeterminate = plan.indeterminate_at(progress.furthest)
    for state, mask in progress.stuck_states:
        for op_number in indeterminate:
            if not mask & plan.bits[op_number]:
                next_state = model.step(state, *plan.step_arguments[op_number])
                if next_state is not None and not plan.observable(next_state):
                    return True
    return False


def _elements_missing_from_read(read: Op, progress: SearchProgress) -> frozenset[Any]:
    """If the object is a set too large to show, return the elements that a read wrongly lacks."""
    states = [state for state, _ in progress.stuck_states]
    are_large_sets = all(
        isinstance(state, frozenset) and len(state) > MAX_SHOWN_ITEMS for state in states
    )
    if not states or not are_large_sets or type(read.result) is not tuple:
        return frozenset()
    return frozenset.intersection(*states).difference(read.result)


def _list_states(states: tuple[str, ...]) -> str:
    has_long_state = any(len(state) >= _LONG_STATE_LENGTH for state in states)
    limit = _MAX_LISTED_LONG_STATES if has_long_state else _MAX_LISTED_STATES
    listed_states = ", ".join(states[:limit])
    if len(states) > limit:
        return f"{listed_states} and {len(states) - limit} more"
    return listed_states
