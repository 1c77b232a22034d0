"""Linearizability in polynomial time, for grow-only sets and for queues of unique values.

For these objects a rule picks an operation that loses no linearization by taking effect next, so
nothing is ever undone, and the history is not linearizable if the rule finds none. For the
conditions under which the history of a queue is linearizable, see Henzinger, Sezgin and Vafeiadis
2013, "Aspect-oriented linearizability proofs".
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from math import inf
from typing import Any

from labkit.check.models import QueueModel, SetModel
from labkit.check.search import Linearization, Path, SearchPlan

# rule(state, pending operations, the one that returns next): the one that takes effect now, or
# None. All by number.
Rule = Callable[[Any, list[int], int], int | None]


def decide(plan: SearchPlan, model: Any) -> Linearization | None:
    """Linearize one object's operations without a search.

    Returns None if no rule applies to them.
    """
    kind = type(model)  # a subclass may behave differently
    rule = (
        _set_rule(plan)
        if kind is SetModel
        else _queue_rule(plan, model.start)
        if kind is QueueModel
        else None
    )
    if rule is None:
        return None
    path: Path = None
    state = model.start
    done: set[int] = set()
    for j, returning in enumerate(plan.returns):
        pending = [
            n
            for n in (*plan.open_reads[j], *plan.open[j], *plan.unknown[: plan.unknown_at[j]])
            if n not in done
        ]
        while returning not in done:
            number = rule(state, pending, returning)
            if number is None:
                return Linearization("refuted", path, j, [(state, 0)])
            state = model.step(state, *plan.steps[number])
            path = (number, path)
            pending.remove(number)
            done.add(number)
    return Linearization("found", path)


def _set_rule(plan: SearchPlan) -> Rule | None:
    """A read that fits goes first. Otherwise add an element that no remaining read lacks."""
    ops = plan.operations
    results = {n: ops[n].result or () for n in plan.is_read if ops[n].f != "contains"}
    if any(op.f in ("remove", "delete") for op in ops) or not all(
        isinstance(r, Iterable) for r in results.values()
    ):
        return None
    whole = {n: frozenset(result) for n, result in results.items()}
    shown = Counter(element for elements in whole.values() for element in elements)
    denied = Counter(
        ops[n].value for n in plan.is_read if ops[n].f == "contains" and not ops[n].result
    )

    def rule(state: Any, pending: list[int], returning: int) -> int | None:
        for n in pending:
            op = ops[n]
            if n in whole and whole[n] == state:
                shown.subtract(whole.pop(n))
                return n
            if op.f == "contains" and op.result == (op.value in state):
                denied[op.value] -= not op.result
                return n
        adds = [n for n in pending if ops[n].f == "add"]
        op = ops[returning]
        safe = [n for n in adds if shown[ops[n].value] == len(whole) and not denied[ops[n].value]]
        # Without a safe add the history is not linearizable. Go on as far as the read that shows
        # it.
        needed = (n for n in adds if ops[n].value in whole.get(returning, (op.value,)))
        return safe[0] if safe else next(needed, None)

    return rule


def _queue_rule(plan: SearchPlan, start: tuple[Any, ...]) -> Rule | None:
    """Dequeue as early as possible, and enqueue as late as possible.

    Dequeues of unknown outcome remove, in order of invocation, the values that no dequeue returned.
    """
    ops = plan.operations
    values = [*start, *(op.value for op in ops if op.f == "enqueue")]
    if len(set(values)) < len(values) or any(op.f == "peek" for op in ops):
        return None
    taker = {ops[n].result: n for n in plan.returns if ops[n].f == "dequeue"}
    gone_by = {value: ops[n].completed or 0 for value, n in taker.items()}
    spare = [n for n in plan.unknown if ops[n].f == "dequeue"]

    def rule(state: Any, pending: list[int], returning: int) -> int | None:
        head = state[0] if state else None
        if state and head not in taker and spare and spare[0] in pending:
            return spare.pop(0)
        for n in pending:
            if ops[n].f == "dequeue" and ops[n].type == "ok" and ops[n].result == head:
                return n
        op = ops[returning]
        enqueues = [n for n in pending if ops[n].f == "enqueue"]
        if op.f == "dequeue":
            return None if state else next((n for n in enqueues if ops[n].value == op.result), None)
        # A value that is gone before this one's dequeue begins has to be enqueued first.
        takers = (
            [taker[op.value]]
            if op.value in taker
            else spare[sum(value not in taker for value in state) :]
        )
        begins = ops[takers[0]].invoked if takers else inf
        urgent = min(enqueues, key=lambda n: gone_by.get(ops[n].value, inf))
        return urgent if gone_by.get(ops[urgent].value, inf) < begins else returning

    return rule
