"""Eventual consistency, as far as a finite history can show it (Terry and others 1995; Shapiro and
others 2011).

Replicas that disagree may still converge later. So the verdict is "holds" if all processes have
read the same value since the last update, and "unknown" otherwise. Only a read of a value that
nobody wrote violates eventual consistency.
"""

from __future__ import annotations

from typing import Any

from labkit.check.operation import Op, show
from labkit.check.verdict import HOLDS, UNKNOWN, VIOLATED

Answer = tuple[str, str, Any, tuple[Op, ...]]  # outcome, why, process, core


def eventual(operations: list[Op], model: Any) -> Answer:
    """After the last update of a key, the last read of every process gives the same, and nothing
    else than what was written.
    """
    if wrong := unwritten(operations, model):
        return wrong
    reads = getattr(model, "reads", ())
    waits = ""
    for key in dict.fromkeys(op.key for op in operations):
        mine = [op for op in operations if op.key == key]
        updates = [op for op in mine if op.f not in reads]
        if any(op.completed is None for op in updates):
            waits = "An update is still pending and may yet take effect."
            continue
        over = max((op.completed or 0 for op in updates), default=-1)
        last: dict[Any, Op] = {}
        for op in mine:
            if op.f in ("read", "get") and op.completed is not None and op.invoked > over:
                last[op.process] = op
        answers = list(last.values())
        for op in answers[1:]:
            if _content(op, model) != _content(answers[0], model):
                where = "" if key is None else f" about {show(key)}"
                why = (
                    f"{answers[0].process} and {op.process} do not agree{where} yet. They may "
                    "still converge."
                )
                return UNKNOWN, why, op.process, (answers[0], op)
        if updates and not answers:
            waits = "There has been no read since the last update."
        elif updates and _out_of_date(answers[0], updates, model):
            waits = f"{answers[0].process} still reads a stale value, but may catch up."
    if waits:
        return UNKNOWN, waits, None, ()
    return HOLDS, "After the last update, all processes read the same value.", None, ()


def strong_eventual(operations: list[Op], model: Any) -> Answer:
    """Two reads that show the same updates show the same state.

    Only lists tell: their elements are the updates, and their order the state.
    """
    shown: dict[tuple[Any, frozenset[Any]], Op] = {}
    for op in operations:
        if op.f in ("read", "get") and op.completed is not None and isinstance(op.result, tuple):
            first = shown.setdefault((op.key, frozenset(op.result)), op)
            if _content(first, model) != _content(op, model):
                return (
                    VIOLATED,
                    "Two reads show the same updates in different orders.",
                    op.process,
                    (first, op),
                )
    return eventual(operations, model)


def _content(op: Op, model: Any) -> Any:
    """What a read shows; the order does not count in a set."""
    return frozenset(op.result) if isinstance(op.result, tuple) and _is_set(model) else op.result


def _is_set(model: Any) -> bool:
    return isinstance(getattr(model, "start", None), frozenset)


def unwritten(operations: list[Op], model: Any) -> Answer | None:
    """The first read of something that nobody wrote, if it can be told."""
    reads = getattr(model, "reads", ())
    updates: dict[Any, list[Op]] = {}
    for op in operations:
        if op.f not in reads:
            updates.setdefault(op.key, []).append(op)
    for op in operations:
        answered = op.f in ("read", "get") and op.completed is not None
        if answered and (wrong := _alien(op, updates.get(op.key, []), model)):
            return VIOLATED, wrong, op.process, (op,)
    return None


def _out_of_date(read: Op, updates: list[Op], model: Any) -> bool:
    """Whether a read of a register shows a value that was certainly written over, or the initial
    one.
    """
    if not isinstance(getattr(model, "start", None), tuple) or any(
        op.f not in ("write", "put") for op in updates
    ):
        return False
    newest = max(op.invoked for op in updates)
    return all(op.value != read.result or (op.completed or newest) < newest for op in updates)


def _alien(op: Op, updates: list[Op], model: Any) -> str:
    """What is wrong with a read of something that nobody wrote."""
    values = [update.value[1] if update.f == "cas" else update.value for update in updates]
    start = getattr(model, "start", None)
    if _is_set(model) or isinstance(op.result, tuple):
        alien = [
            value for value in op.result or () if value not in values and value not in (start or ())
        ]
    elif any(update.f == "append" for update in updates) or not isinstance(start, tuple):
        return ""
    else:
        alien = (
            [] if op.result in values or op.result == start[0] or op.result is None else [op.result]
        )
    return f"{op.process} read {show(alien[0])}, which was never written." if alien else ""
