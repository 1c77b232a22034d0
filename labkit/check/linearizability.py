"""Linearizability: each operation seems to take effect at one instant between its invocation and
its response (Herlihy and Wing 1990).
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from typing import Any

from labkit.check import models
from labkit.check.diagram import MOST, figure, violation_picture
from labkit.check.greedy import decide
from labkit.check.history import History
from labkit.check.operation import ITEMS, Op, show, thaw
from labkit.check.pruning import clusters, reads_ahead
from labkit.check.runner import MAX_STEPS, Budget, judging
from labkit.check.search import Linearization, SearchPlan, follow, prepare, search
from labkit.check.verdict import HOLDS, UNKNOWN, VIOLATED, Verdict, describe
from labkit.display import bundle

MEMORY = 600_000_000  # bytes for what is remembered, about
# steps per operation to find the largest prefix, where the verdict needed a look at later answers
REPEATED = 200
SHOWN = 12  # possible states that are put in words


@dataclass(frozen=True, repr=False)
class Linearizability(Verdict):
    """A verdict on linearizability.

    linearizations: for each object (by its key) its operations in an order that explains the
    answers: all of them if the history is linearizable, else the largest prefix that can be
    explained. key: the object that is at fault. operation: the operation whose answer cannot be
    explained. states: what the object could hold, in words, when that operation had to have taken
    effect. history: the history, if it is too long to draw and has a violation.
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
        overview = self._overview()
        lines = [
            super().text().replace(self.why, f"{overview.sentence} {self.why}")
            if overview
            else super().text()
        ]
        if self.operation is not None:
            before = self.linearization
            if len(before) > 8:
                lines.append(f"  … {len(before) - 8} earlier operations")
            lines += [
                f"  {len(before) - len(before[-8:]) + n}. {op}"
                for n, op in enumerate(before[-8:], 1)
            ]
            lines.append(f"  ✗  {self.operation}")
        return "\n".join(lines)

    def document(self) -> dict[str, Any]:
        orders = [
            {"key": thaw(key), "operations": [describe(op) for op in order]}
            for key, order in self.linearizations.items()
        ]
        return super().document() | {
            "key": thaw(self.key),
            "operation": None if self.operation is None else describe(self.operation),
            "states": list(self.states),
            "linearizations": orders,
            "decisions": self.decisions,
        }

    def _as_html(self) -> str:
        svg = violation_picture(self.operations, self.linearization, self.operation)
        overview = self._overview()
        return (bundle(overview)["text/html"] if overview else "") + figure(
            svg, super().text(), self.outcome
        )

    def _overview(self) -> Any:
        """The `Timeline` of a long history with lost writes or stale reads; otherwise None."""
        from labkit.check.timeline import timeline

        found = self.history and timeline(self.history, self.model, max_steps=0)
        return found if found and (found.lost or found.stale) else None


def linearizable(
    history: History | Iterable[dict[str, Any]] | str, model: Any, *, max_steps: int = MAX_STEPS
) -> Linearizability:
    """Check whether a history is linearizable with respect to a sequential specification.

    model: "register", "cas-register", "kv", "set", "queue", "lock", "mutex", or your own
    (`labkit.check.models`). max_steps: the budget; a step is about one operation tried in one
    state. The verdict is "unknown" if the steps or the memory run out, and is the same on every
    machine. Each key is checked separately, because linearizability is local (Herlihy and Wing
    1990, section 3.3). Grow-only sets and queues of unique values need no search, and no budget
    (`labkit.check.greedy`).

    Raises LabkitError if the model does not support an operation of the history, or raises.
    """
    history = history if isinstance(history, History) else History(history)
    operations = [op for op in history if op.type != "fail"]
    model = models.find(model, operations, history)
    with judging(model, operations, history.place):
        verdict = _judge(operations, model, max_steps)
    long = (
        verdict.outcome == VIOLATED
        and len(history) > MOST
        and type(model) in models.MODELS.values()
    )
    return replace(verdict, history=history) if long else verdict


def _judge(operations: list[Op], model: Any, max_steps: int) -> Linearizability:
    name = getattr(model, "name", type(model).__name__)
    partition = getattr(model, "partition", lambda op: op.key)
    objects: dict[Any, list[Op]] = {}
    for op in operations:
        objects.setdefault(partition(op), []).append(op)
    jobs = {}
    for key, part in objects.items():
        plan = prepare(part, model)
        clusters(plan, model)
        reads_ahead(plan, model)
        jobs[key] = (plan, decide(plan, model) or Linearization())
    budget = Budget(max_steps)
    at_fault = [key for key, (_, found) in jobs.items() if found.ended == "refuted"] or _run(
        jobs, model, budget
    )
    decisions = sum(found.decisions for _, found in jobs.values())
    orders = {
        key: [plan.operations[n] for n in follow(found.path)]
        for key, (plan, found) in jobs.items()
        if found.ended == "found"
    }
    for key in at_fault:
        plan, found = jobs[key]
        found, alone = _furthest(plan, model, found)
        return _violation(key, plan, found, alone, model, name, orders, decisions)
    if all(found.ended == "found" for _, found in jobs.values()):
        why = f"There is an order of the {len(operations)} operations that explains every result."
        return Linearizability(
            "linearizable", name, HOLDS, why, orders, operations, decisions=decisions
        )
    what = (
        "The search ran out of memory"
        if budget.left >= 0
        else f"The search reached its limit of {max_steps:,} steps"
    )
    why = f"{what} before it could find a valid order or rule one out ({decisions:,} decisions)."
    return Linearizability(
        "linearizable", name, UNKNOWN, why, orders, operations, decisions=decisions
    )


def _run(jobs: dict[Any, Any], model: Any, budget: Budget) -> list[Any]:
    """Run all searches in turn, a slice at a time, until one finds its object at fault.

    Returns the keys at fault.
    """
    unheard = [key for key, (plan, _) in jobs.items() if plan.unheard is not None]
    running = {}
    for key in unheard[:1] or [key for key, (_, found) in jobs.items() if not found.ended]:
        plan, found = jobs[key]
        stop = None if plan.unheard is None else plan.returns.index(plan.unheard)
        running[key] = search(plan, model, found, budget, stop)
    memory = 0
    while running:
        for key in list(running):
            found = jobs[key][1]
            memory -= found.memory
            if next(running[key], "over") == "over":
                del running[key]
                if found.ended == "exhausted":
                    return [key]
            else:
                memory += found.memory
            if running and (budget.left < 0 or memory > MEMORY):
                return unheard[:1]
    return []


def _furthest(plan: SearchPlan, model: Any, found: Linearization) -> tuple[Linearization, bool]:
    """How far an order can get, and the states there, without a look at later answers, and True; as
    found, and False, if that takes long.
    """
    if _is_unheard(plan, found) or not (plan.first or plan.ahead or found.ended == "refuted"):
        return found, True
    again = Linearization()
    budget = Budget(REPEATED * len(plan.operations))
    for _ in search(plan.without_pruning(), model, again, budget):
        if budget.left < 0:
            return found, False
    return again, True


def _is_unheard(plan: SearchPlan, found: Linearization) -> bool:
    return plan.unheard is not None and plan.returns[found.furthest] == plan.unheard


def _may_be_unobserved(plan: SearchPlan, found: Linearization, model: Any) -> bool:
    """Whether pruning has left out states in which the object could have been where the search got
    stuck.
    """
    unknown = plan.unknown[: plan.unknown_at[found.furthest]]
    pending = (
        (state, n) for state, mask in found.states for n in unknown if not mask & plan.bits[n]
    )
    states = (model.step(state, *plan.steps[n]) for state, n in pending)
    return plan.observable is not None and any(
        state is not None and not plan.observable(state) for state in states
    )


def _lacking(read: Op, states: list[Any]) -> frozenset[Any]:
    """What a read lacks of a set that is too large to show."""
    large = states and all(isinstance(state, frozenset) and len(state) > ITEMS for state in states)
    return (
        frozenset.intersection(*states).difference(read.result)
        if large and type(read.result) is tuple
        else frozenset()
    )


def _violation(
    key: Any,
    plan: SearchPlan,
    found: Linearization,
    alone: bool,
    model: Any,
    name: str,
    orders: dict[Any, list[Op]],
    decisions: int,
) -> Linearizability:
    wrong = plan.operations[plan.returns[found.furthest]]
    orders = {key: [plan.operations[n] for n in follow(found.path)], **orders}
    words = getattr(model, "show", show)
    states = tuple(dict.fromkeys(words(state) for state, _ in found.states))
    if _may_be_unobserved(plan, found, model):
        states += ("a value that no client saw",)
    most = SHOWN if max(map(len, states), default=0) < 30 else 3
    listed = ", ".join(states[:most]) + (
        f" and {len(states) - most} more" if len(states) > most else ""
    )
    where = "" if key is None else f" of {show(key)}"
    could = "the only possible value" if len(states) == 1 else "the possible values"
    why = (
        f"{wrong} cannot take effect before it returns: at that point, {could}{where} "
        f"{'is' if len(states) == 1 else 'are'} {listed}."
    )
    if _is_unheard(plan, found):
        value = wrong.value[0] if wrong.f == "cas" else wrong.result
        why = (
            f"{wrong} cannot take effect: no client had tried to write {show(value)} before it "
            "returned."
        )
    elif lacking := _lacking(wrong, [state for state, _ in found.states]):
        why = f"{wrong} lacks elements that the set{where} held by then: {show(lacking)}."
    elif not alone:
        why = (
            f"No order explains {wrong} together with the later results; values tried{where}: "
            f"{listed}."
        )
    return Linearizability(
        "linearizable", name, VIOLATED, why, orders, plan.operations, key, wrong, states, decisions
    )
