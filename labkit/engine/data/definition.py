"""The definition of data: the classes whose values a message can carry and a disk can store.

Whatever takes values apart asks this module: copies, the trace, snapshots, the debugger, the
grader's wire and a real disk. Code that converts data matches on `shape_of` and ends with
`assert_never`, so the type checker names every place that a new shape needs.
"""

from __future__ import annotations

import builtins
import enum
from collections import deque
from typing import Any, Literal, NoReturn

from labkit.engine.data import records
from labkit.errors import LabkitError


def _built_in(name: str) -> Any:
    """Return a class of Python 3.15. In 3.14, return a class of that name without instances."""

    def refuse(*_: Any) -> NoReturn:
        raise LabkitError(f"the data holds a {name}, which needs Python 3.15")

    return getattr(builtins, name, None) or type(name, (), {"__new__": refuse})


FrozenDict = _built_in("frozendict")
# A sentinel is not data, because it means something only in the process that has made it.
Sentinel = _built_in("sentinel")

# A "text" has a standard text form, as a date has. A "record" has named fields. See `records`.
Shape = Literal["scalar", "text", "enum", "record", "mapping", "sequence", "set", "bytearray"]

SCALARS: frozenset[type] = frozenset({int, float, str, bool, bytes, type(None)})
MAPPINGS = (dict, FrozenDict)
SEQUENCES = (list, tuple, deque)
SETS = (set, frozenset)
# The classes that hold other values, with their shapes.
COLLECTIONS: dict[type, Shape] = {
    **dict.fromkeys(MAPPINGS, "mapping"),
    **dict.fromkeys(SEQUENCES, "sequence"),
    **dict.fromkeys(SETS, "set"),
}
FROZEN_COLLECTIONS = (tuple, frozenset, FrozenDict)

IN_WORDS = (
    "Python's own numbers and strings, lists, tuples, dicts, frozendicts, sets, enums, dataclasses "
    "and messages"
)
SENTINEL_ADVICE = (
    "which means nothing outside its own process, so it cannot be stored or sent. Use None or a "
    "member of an enum instead"
)


@records.cached_by_class
def base_of(kind: type) -> Any:
    """Return the class in `COLLECTIONS` from which a class derives, or None."""
    return next((base for base in COLLECTIONS if issubclass(kind, base)), None)


def interchangeable_classes(kind: type) -> tuple[type, ...]:
    """Return the classes whose values can equal those of a class, as a frozenset equals a set."""
    base = base_of(kind) or kind
    return next((family for family in (MAPPINGS, SETS) if base in family), (base,))


@records.cached_by_class
def shape_of(kind: type) -> Shape | None:
    """Return the shape of a class's values, or None if they are not data."""
    if kind in SCALARS:
        return "scalar"
    if kind in records.TEXT_TYPES:
        return "text"
    if kind is bytearray:
        return "bytearray"
    if issubclass(kind, enum.Enum):
        return "enum"
    base = base_of(kind)
    if base in (None, tuple) and records.field_names(kind) is not None:
        return "record"
    return COLLECTIONS.get(base)
