"""The rarer kinds of data that a message can carry, and that a disk must therefore store.

A *record* has named fields: a message or another struct, a dataclass, an attrs class or a named
tuple. Dates, times, durations, UUIDs and decimals have a standard text form instead.
"""

from __future__ import annotations

import dataclasses
import enum
import functools
import inspect
from decimal import Decimal
from typing import Any
from uuid import UUID

import msgspec

from labkit.engine.data.datetime_classes import real_class

TEXT_TYPES = frozenset({*map(real_class, ("datetime", "date", "time", "timedelta")), UUID, Decimal})
TEXT_TYPES_BY_NAME = {kind.__name__: kind for kind in TEXT_TYPES}


def to_text(value: Any) -> str:
    """Return the text form of a value of one of the `TEXT_TYPES`."""
    return str(msgspec.to_builtins(value))


def from_text(type_name: str, text: str) -> Any:
    """Reverse `to_text`.

    Raises:
        ValueError: `text` is not the text form of such a value.
    """
    try:
        value: Any = msgspec.convert(text, TEXT_TYPES_BY_NAME[type_name])
    except msgspec.ValidationError as error:
        raise ValueError(str(error)) from None
    if isinstance(value, Decimal) and value.is_snan():  # Even comparing it raises an error.
        raise ValueError("a signalling NaN")
    return value


def member_name(member: enum.Enum) -> str:
    """Return the name of an enum's member. A `Flag` without any bits has none of its own."""
    return member.name or str(member.value)


def field_names(kind: type) -> tuple[str, ...] | None:
    """Return the names of the fields of a record class, or None for any other class."""
    if issubclass(kind, msgspec.Struct):
        return kind.__struct_fields__
    if issubclass(kind, tuple):
        return getattr(kind, "_fields", None)
    if dataclasses.is_dataclass(kind):
        return tuple(field.name for field in dataclasses.fields(kind))
    if hasattr(kind, "__attrs_attrs__"):
        return tuple(field.name for field in kind.__attrs_attrs__)
    return None


def shown_field_names(kind: type) -> tuple[str, ...] | None:
    """Like `field_names`, but without those that a dataclass leaves out of its `repr`."""
    if dataclasses.is_dataclass(kind):
        return tuple(field.name for field in dataclasses.fields(kind) if field.repr)
    return field_names(kind)


def fields_of(value: Any) -> dict[str, Any] | None:
    """Return the fields of a record by name, or None for any other value."""
    names = field_names(type(value))
    if names is None:
        return None
    return {name: getattr(value, name) for name in names}


def build(kind: type, fields: dict[str, Any]) -> Any:
    """Return a record of a class with exactly these fields.

    Raises:
        TypeError: The fields do not fit the class.
    """
    if issubclass(kind, msgspec.Struct | tuple):
        return kind(**fields)
    if set(fields) != set(field_names(kind) or ()):
        raise TypeError(f"it has the fields {', '.join(fields)}")

    # The class's `__init__` need not take every field, and the class may be frozen.
    record: Any = object.__new__(kind)
    _set_fields(record, fields)
    if _can_repeat_post_init(kind):  # type: ignore[arg-type]
        # This restores the attributes that are derived from the fields. But a field that it
        # computes, such as a new id, must keep the value that was stored.
        record.__post_init__()
        _set_fields(record, fields)
    return record


def _set_fields(record: Any, fields: dict[str, Any]) -> None:
    for name, value in fields.items():
        object.__setattr__(record, name, value)


@functools.lru_cache
def _can_repeat_post_init(kind: type) -> bool:
    """Return whether a class has a `__post_init__` that needs no `InitVar`, which is not stored."""
    post_init = getattr(kind, "__post_init__", None)
    return post_init is not None and len(inspect.signature(post_init).parameters) == 1
