"""`Op`, one operation of a history, and helpers for its values."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from labkit.engine.data.definition import MAPPINGS
from labkit.engine.data.values import in_order, plain
from labkit.errors import LabkitError

# The operations that return a value from their object. A completion holds it as its `value`.
READS = frozenset({"read", "get", "r", "dequeue", "contains", "peek"})
# The names of the operations that read, and that overwrite, the whole value of an object.
REGISTER_READS = ("read", "get")
REGISTER_WRITES = ("write", "put")

# `show` leaves out the middle of longer collections and strings. It keeps more of the end than of
# the start, because that is where appended values are.
MAX_SHOWN_ITEMS = 16
_HEAD_ITEMS = 3
_TAIL_ITEMS = 6
_MAX_SHOWN_CHARACTERS = 120
_HEAD_CHARACTERS = 20
_TAIL_CHARACTERS = 60

# The text that `Op.call` appends to an operation that did not succeed, by the operation's type.
_OUTCOME_SUFFIXES = {"fail": " failed", "info": " -> ?"}


class _Unknown:
    """The result of an operation whose outcome is unknown.

    It equals everything, so a model that tests `result == state` accepts it in every state.
    """

    def __eq__(self, other: object) -> bool:
        return True

    def __ne__(self, other: object) -> bool:
        return False

    def __hash__(self) -> int:
        return 0

    def __bool__(self) -> bool:
        raise LabkitError(
            "a result may be unknown: compare it with == or !=, as in `if result != (state == old)`"
        )

    def __repr__(self) -> str:
        return "?"


UNKNOWN = _Unknown()


@dataclass(frozen=True, eq=False)
class Boolean:
    """True or False as data in a history.

    It equals the `bool` that it stands for but, unlike a `bool`, no number.
    """

    value: bool

    def __eq__(self, other: object) -> bool:
        return self.value is bool(other) if isinstance(other, bool | Boolean) else NotImplemented

    def __hash__(self) -> int:
        return hash(self.value)

    def __bool__(self) -> bool:
        return self.value

    def __repr__(self) -> str:
        return repr(self.value)


@dataclass(frozen=True, slots=True, eq=False)
class Op:
    """One operation of a history, from its invocation to its completion.

    Keys and values are hashable: lists have become tuples.

    Attributes:
        process: The client.
        f: The name of the operation, such as "read".
        key: The object that the operation applies to, or None.
        value: The operation's argument.
        result: The response. Unless `type` is "ok", this is a special value that equals everything.
        type: "ok", "fail" (it did not take effect) or "info" (its outcome is unknown).
        invoked: The index of the operation's invocation among the history's events.
        completed: The index of the operation's completion. None if the outcome is unknown, in which
            case the operation may take effect at any later time, or never.
        time: The time of the invocation, or None if the history has no times.
        end: The time of the completion, or None.

    Example:
        >>> from labkit.checkers import History
        >>> write, read = History("Ann: W(x)1 R(x)1")
        >>> read.process, read.f, read.key, read.result
        ('Ann', 'read', 'x', 1)
        >>> write.completed < read.invoked
        True
    """

    process: Any
    f: str
    key: Any
    value: Any
    result: Any
    type: str
    invoked: int
    completed: int | None
    time: float | None = None
    end: float | None = None

    def __str__(self) -> str:
        return f"{self.process}: {self.call}"

    @property
    def call(self) -> str:
        """The operation as text without its process, such as "write(x, 3)"."""
        if self.f == "txn":
            steps = (_format_step(step, self.type == "ok") for step in transaction_steps(self))
            return " ".join(steps) + _OUTCOME_SUFFIXES.get(self.type, "")

        arguments = []
        if self.key is not None:
            arguments.append(self.key)
        if self.value is not None and not (self.f in READS and self.type == "ok"):
            arguments.append(self.value)
        text = f"{self.f}({', '.join(map(show, arguments))})"

        if self.type != "ok":
            return text + _OUTCOME_SUFFIXES[self.type]
        # The completion of a write usually just repeats its argument.
        if self.f in READS or not (self.result is None or self.result == self.value):
            return f"{text} -> {show(self.result)}"
        return text


def transaction_steps(op: Op) -> tuple[Any, ...]:
    """Return a transaction's steps as (f, key, value), with the values read if it committed."""
    if op.type == "ok" and isinstance(op.result, tuple):
        return op.result
    return op.value or ()


def _format_step(step: Any, has_result: bool) -> str:
    """Format one step of a transaction, such as "r(x)=1" or "w(x, 2)"."""
    f, key, value = step
    if f != "r":
        return f"{f}({show(key)}, {show(value)})"
    if has_result:
        return f"r({show(key)})={show(value)}"
    return f"r({show(key)})"


def completion_index(op: Op) -> float:
    """Return the index of an operation's completion, or infinity if its outcome is unknown."""
    return math.inf if op.completed is None else op.completed


def show(value: Any) -> str:
    """Format a value of a history for a message.

    Tuples appear as lists, None as nil, and simple strings without quotes. Long values are
    shortened in the middle.
    """
    if value is None:
        return "nil"
    if isinstance(value, tuple):
        return "[" + _show_items(value) + "]"
    if isinstance(value, frozenset):
        return "{" + _show_items(in_order(value)) + "}"
    if isinstance(value, str):
        if len(value) > _MAX_SHOWN_CHARACTERS:
            return repr(f"{value[:_HEAD_CHARACTERS]} … {value[-_TAIL_CHARACTERS:]}")
        if value and all(character.isalnum() or character in "_-." for character in value):
            return value
    return repr(value)


def _show_items(items: Sequence[Any]) -> str:
    if len(items) <= MAX_SHOWN_ITEMS:
        return ", ".join(map(show, items))
    head = _show_items(items[:_HEAD_ITEMS])
    tail = _show_items(items[-_TAIL_ITEMS:])
    return f"{head}, … {len(items) - _HEAD_ITEMS - _TAIL_ITEMS:,} more …, {tail}"


def freeze(value: Any) -> Any:
    """Return a hashable form of a value.

    Lists become tuples, dicts become sorted tuples of pairs, and sets become frozensets. The
    results compare as in JSON, which has one type of number and a separate boolean type: 1.0 equals
    1, but True does not.
    """
    value_type = type(value)
    if value_type is int or value_type is str or value is None:
        return value
    if value_type is bool:
        return Boolean(value)
    if value_type is float and value.is_integer():
        return int(value)
    if value_type in (list, tuple):
        return tuple(freeze(item) for item in value)
    if value_type in MAPPINGS:
        return tuple(in_order((freeze(key), freeze(item)) for key, item in value.items()))
    if value_type in (set, frozenset):
        return frozenset(freeze(item) for item in value)
    return value


def thaw(value: Any) -> Any:
    """Convert a frozen value to JSON data."""
    if isinstance(value, tuple):
        return [thaw(item) for item in value]
    if isinstance(value, frozenset):
        return [thaw(item) for item in in_order(value)]
    if isinstance(value, Boolean):
        return value.value
    return plain(value)
