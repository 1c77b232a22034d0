"""Finds an initial value with which a violation disappears.

Without `History.initial`, the built-in models assume that nothing is stored at the start. The
results suggest other values, and the checker decides whether one of them explains the history.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Any, NamedTuple

from labkit.checkers.algorithms.convergence import value_written
from labkit.checkers.histories.history import History
from labkit.checkers.histories.operation import (
    REGISTER_READS,
    REGISTER_WRITES,
    Op,
    completion_index,
    thaw,
    transaction_steps,
)
from labkit.checkers.histories.verdict import HOLDS, VIOLATED, Verdict
from labkit.errors import LabkitError

# Each candidate costs another check. A minimal violation has fewer reads than this.
_MAX_CANDIDATES = 4


class OtherStart(NamedTuple):
    """A value for `History.initial`, as JSON data, and the outcome of the check with it."""

    initial: Any
    outcome: str


class _Candidate(NamedTuple):
    """A possible initial value, and whether a result shows it that no earlier update explains."""

    initial: Any
    is_unexplained: bool = True


def find_other_start(
    history: History, model: Any, verdict: Verdict, check: Callable[[History], Any]
) -> OtherStart | None:
    """Return the initial value that removes a violation, if one is found and none was stated.

    Args:
        history: The history.
        model: The model as the caller gave it. Only one that is given by name has an assumed start.
        verdict: The violation.
        check: Judges a history in the same way.
    """
    if not isinstance(model, str):
        return None
    for candidate in islice(_candidates(history, model, verdict), _MAX_CANDIDATES):
        other_history = copy.copy(history)
        other_history.initial = candidate.initial
        try:
            outcome = check(other_history).outcome
        except LabkitError:
            continue  # For example, a transaction may not write the initial value.
        if outcome == HOLDS or (outcome != VIOLATED and candidate.is_unexplained):
            return OtherStart(candidate.initial, outcome)
    return None


def _candidates(history: History, model: str, verdict: Verdict) -> Iterator[_Candidate]:
    if model in ("rw-register", "list-append"):
        yield from _for_transactions(history, is_list_append=model == "list-append")
    elif history.initial is not None:
        return
    elif model in ("set", "queue"):
        yield from _for_collections(history)
    elif model in ("register", "cas-register", "kv"):
        yield from _for_registers(history, verdict)


def _for_registers(history: History, verdict: Verdict) -> Iterator[_Candidate]:
    """Yield the first value that was seen before it was written, then those of blamed reads."""
    operations = [op for op in history if op.type != "fail" and op.result is not False]
    first_written_at: dict[tuple[Any, Any], int] = {}  # by key and value
    appended: dict[Any, set[Any]] = {}  # by key
    for op in operations:
        if op.f == "append":
            appended.setdefault(op.key, set()).add(op.value)
        elif op.f in REGISTER_WRITES or (op.f == "cas" and op.value[0] != op.value[1]):
            first_written_at.setdefault((op.key, value_written(op)), op.invoked)

    def start_seen_by(op: Op) -> Any:
        return _before_appends(_value_seen(op), appended.get(op.key, set()))

    unexplained = None
    for op in operations:
        value = start_seen_by(op)
        written_at = first_written_at.get((op.key, value))
        if value is not None and (written_at is None or written_at > completion_index(op)):
            unexplained = value
            yield _Candidate(thaw(value))
            break

    for value in dict.fromkeys(_blamed_starts(operations, verdict, start_seen_by)):
        if value is not None and value != unexplained:
            yield _Candidate(thaw(value), is_unexplained=False)


def _blamed_starts(
    operations: list[Op], verdict: Verdict, start_seen_by: Callable[[Op], Any]
) -> Iterator[Any]:
    """Yield the initial values that could explain the operations which a verdict blames.

    Such a value may also have been written. A process then saw it in its first operation on a key,
    or a cas of unknown outcome has turned it into the value that was seen.
    """
    culprit = getattr(verdict, "operation", None)
    blamed_ops = getattr(verdict, "core", ()) if culprit is None else (culprit,)
    blamed_values = set(map(start_seen_by, blamed_ops))
    first_operations: dict[tuple[Any, Any], Op] = {}  # by process and key
    for op in operations:
        first_operations.setdefault((op.process, op.key), op)

    for op in first_operations.values():
        if start_seen_by(op) in blamed_values:
            yield start_seen_by(op)
        elif op.f == "cas" and op.type == "info" and value_written(op) in blamed_values:
            yield op.value[0]


def _value_seen(op: Op) -> Any:
    """Return the value that an operation found in its register, or None if it shows none."""
    if op.type != "ok":
        return None
    if op.f == "cas" and op.result is not False:
        return op.value[0]
    return op.result if op.f in REGISTER_READS else None


def _before_appends(value: Any, appended: set[Any]) -> Any:
    """Return a list or a string without what was appended to it, or None if nothing is left."""
    if not appended or not isinstance(value, tuple | str):
        return value
    if isinstance(value, tuple):
        return tuple(element for element in value if element not in appended) or None
    pieces = sorted((piece for piece in appended if isinstance(piece, str) and piece), key=len)
    while suffixes := [piece for piece in pieces if value.endswith(piece)]:
        value = value.removesuffix(suffixes[-1])
    return value or None


def _for_collections(history: History) -> Iterator[_Candidate]:
    """Yield the elements that were seen before they were inserted, in the order of the results."""
    first_inserted_at: dict[tuple[Any, Any], int] = {}  # by key and element
    for op in history:
        if op.f in ("add", "enqueue") and op.type != "fail":
            first_inserted_at.setdefault((op.key, op.value), op.invoked)

    elements = []
    for op in sorted(history, key=completion_index):
        for element in _elements_seen(op):
            inserted_at = first_inserted_at.get((op.key, element))
            if inserted_at is None or inserted_at > completion_index(op):
                elements.append(element)
    if elements:
        yield _Candidate(thaw(tuple(dict.fromkeys(elements))))


def _elements_seen(op: Op) -> tuple[Any, ...]:
    if op.type != "ok" or op.result is None:
        return ()
    if op.f in ("dequeue", "peek"):
        return (op.result,)
    if op.f == "contains" and op.result:
        return (op.value,)
    if op.f in REGISTER_READS and isinstance(op.result, tuple | frozenset):
        return tuple(op.result)
    return ()


def _for_transactions(history: History, *, is_list_append: bool) -> Iterator[_Candidate]:
    """Yield what was read but never written: as one value for all keys if possible, then by key."""
    written: dict[Any, set[Any]] = {}  # by key
    reads = []
    for op in history:
        for f, key, value in transaction_steps(op):
            if f != "r":
                written.setdefault(key, set()).add(value)
            elif op.type == "ok" and history.initial_value(key) is None:
                reads.append((key, value))

    starts: dict[Any, Any] = {}  # by key
    for key, value in reads:
        written_values = written.get(key, set())
        start = _before_appends(value, written_values) if is_list_append else value
        if start not in (None, ()) and start not in written_values:
            starts.setdefault(key, start)
    if not starts:
        return

    distinct_starts = set(starts.values())
    if history.initial is None and len(distinct_starts) == 1:
        yield _Candidate(thaw(distinct_starts.pop()))
    stated = history.initial or {}
    yield _Candidate(stated | {str(key): thaw(start) for key, start in starts.items()})
