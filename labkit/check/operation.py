"""`Op`, one operation of a history, and helpers for its values."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from labkit.engine.values import in_order, plain
from labkit.errors import LabkitError

# their invocation has no value of its own
READS = frozenset({"read", "get", "r", "dequeue", "contains", "peek"})
# of a list and of a string that is shown in full
ITEMS = 16
LETTERS = 120


class _Unknown:
    """The result of an operation whose outcome is unknown.

    It equals everything, so `result == state` lets it pass.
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
    """One operation of a history, from its invocation to its completion: the client `process`
    applies `f` to `key`.

    `value` is the argument and `result` the response (`UNKNOWN` if there was none); both are frozen
    (`freeze`). `type` is "ok", "fail" or "info". `invoked` and `completed` are positions in the
    history. `completed` is None if the outcome is unknown: the operation may take effect at any
    later time, or never. `time` and `end` are the times of the two events, or None if the history
    has no times.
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
        """The operation without its process, as "write(x, 3)"."""
        if self.f == "txn":
            done = (
                self.result if self.type == "ok" and isinstance(self.result, tuple) else self.value
            )
            end = {"ok": "", "fail": " failed", "info": " -> ?"}[self.type]
            return " ".join(_micro(step, self.type == "ok") for step in done or ()) + end
        given = (
            [] if self.value is None or (self.f in READS and self.type == "ok") else [self.value]
        )
        arguments = ", ".join(
            show(part) for part in ([] if self.key is None else [self.key]) + given
        )
        if self.type == "fail":
            answer = " failed"
        elif self.type == "info":
            answer = " -> ?"
        elif self.f in READS or not (self.result is None or self.result == self.value):
            answer = f" -> {show(self.result)}"
        else:
            answer = ""
        return f"{self.f}({arguments}){answer}"


def show(value: Any) -> str:
    """Format a value for a verdict: tuples as lists, strings without quotes, long ones without
    their middle.
    """
    if isinstance(value, tuple | frozenset):
        items = value if isinstance(value, tuple) else in_order(value)
        if len(items) <= ITEMS:
            words = list(map(show, items))
        else:
            words = [*map(show, items[:3]), f"… {len(items) - 9:,} more …", *map(show, items[-6:])]
        return ("[{}]" if isinstance(value, tuple) else "{{{}}}").format(", ".join(words))
    if isinstance(value, str) and len(value) > LETTERS:
        return repr(f"{value[:20]} … {value[-60:]}")
    if isinstance(value, str) and value and all(c.isalnum() or c in "_-." for c in value):
        return value
    return "nil" if value is None else repr(value)


def _micro(step: Any, answered: bool) -> str:
    f, key, value = step
    if f == "r" and not answered:
        return f"r({show(key)})"
    return f"r({show(key)})={show(value)}" if f == "r" else f"{f}({show(key)}, {show(value)})"


def freeze(value: Any) -> Any:
    """A value that can be hashed and compared: lists become tuples, dicts sorted tuples of pairs,
    sets frozensets.

    Values compare as in JSON, which has one type of number and a separate boolean type: 1.0 is 1,
    but True is not.
    """
    kind = type(value)
    if kind is int or kind is str or value is None:
        return value
    if kind is bool:
        return Boolean(value)
    if kind is float and value.is_integer():
        return int(value)
    if kind in (list, tuple):
        return tuple(freeze(item) for item in value)
    if kind is dict:
        return tuple(in_order((freeze(key), freeze(item)) for key, item in value.items()))
    return frozenset(freeze(item) for item in value) if kind in (set, frozenset) else value


def thaw(value: Any) -> Any:
    """A frozen value as JSON data."""
    if isinstance(value, tuple | frozenset):
        return [thaw(item) for item in (value if isinstance(value, tuple) else in_order(value))]
    return value.value if isinstance(value, Boolean) else plain(value)
