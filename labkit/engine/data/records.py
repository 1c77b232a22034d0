"""The rarer kinds of data that a message can carry, and that a disk must therefore store.

A *record* has named fields: a message or another struct, a dataclass, an attrs class or a named
tuple. Dates, times, durations, UUIDs and decimals have a standard text form instead.
"""

from __future__ import annotations

import dataclasses
import enum
import functools
import inspect
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from decimal import Decimal
from types import FunctionType, MemberDescriptorType
from typing import Any, NamedTuple
from uuid import UUID

import msgspec

from labkit.engine.data.datetime_classes import real_class

TEXT_TYPES = frozenset({*map(real_class, ("datetime", "date", "time", "timedelta")), UUID, Decimal})
TEXT_TYPES_BY_NAME = {kind.__name__: kind for kind in TEXT_TYPES}


def cached_by_class[Result](function: Callable[[type], Result]) -> Callable[[type], Result]:
    """Remember what a function returns for each class."""
    # The bound lets go of the classes of cells that have been run again.
    return functools.lru_cache(maxsize=1024)(function)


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


@cached_by_class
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


class Storage(NamedTuple):
    """What the instances of a record class or a collection hold, beside fields and items.

    Attributes:
        has_dict: Whether they have a `__dict__`.
        known_names: The names in it that a copy keeps or makes again.
        slots: The slots that are not fields, with their descriptors.
        runs_code: Whether the program's code helps to build a copy, or to compare a collection.
        compares_all_fields: False if a dataclass or an attrs class leaves a field out of `==`.
        is_simple: Whether every copy is complete, and `==` notices every change.
    """

    has_dict: bool
    known_names: frozenset[str]
    slots: dict[str, Any]
    runs_code: bool
    compares_all_fields: bool
    is_simple: bool


@cached_by_class
def storage_of(kind: Any) -> Storage:
    """Describe a record class or a collection."""
    members = [(cls, *item) for cls in kind.__mro__ for item in vars(cls).items()]
    cached_names = [
        name for _, name, member in members if isinstance(member, functools.cached_property)
    ]
    # A dataclass that is also a collection is copied as the collection, so without its fields.
    is_collection = issubclass(kind, dict | set | frozenset | list | deque)
    kept_fields = () if is_collection else field_names(kind) or ()
    # `Box[int](1)` notes its type in `__orig_class__`.
    known_names = frozenset({*kept_fields, *cached_names, "__orig_class__"})
    slots = {
        name: member
        for cls, name, member in members
        if type(member) is MemberDescriptorType and "__slots__" in vars(cls)
        if name not in known_names
    }
    may_have_own_new = issubclass(kind, tuple) and "_fields" not in vars(kind)
    runs_code = (
        may_have_own_new or has_own_equality(kind) or _repeatable_post_init(kind) is not None
    )
    if dataclasses.is_dataclass(kind):
        compares_all_fields = all(field.compare for field in dataclasses.fields(kind))
    else:
        compares_all_fields = all(field.eq for field in getattr(kind, "__attrs_attrs__", ()))
    return Storage(
        has_dict=bool(kind.__dictoffset__),
        known_names=known_names,
        slots=slots,
        runs_code=runs_code,
        compares_all_fields=compares_all_fields,
        is_simple=compares_all_fields and not (kind.__dictoffset__ or slots or runs_code),
    )


def has_own_equality(kind: Any) -> bool:
    """Return whether a class that is not a record defines `==` in Python."""
    return field_names(kind) is None and type(kind.__eq__) is FunctionType


def extra_attributes(value: Any) -> dict[str, Any]:
    """Return what an object holds beside its fields and items.

    That leaves out the value of a `cached_property`, which a copy computes when it needs it.
    """
    storage = storage_of(type(value))
    attributes = {}
    if storage.has_dict:
        stored = vars(value).items()
        attributes = {name: item for name, item in stored if name not in storage.known_names}
    for name, slot in storage.slots.items():
        with suppress(AttributeError):  # The slot is empty.
            attributes[name] = slot.__get__(value)
    return attributes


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
    if post_init := _repeatable_post_init(kind):
        # This restores the attributes that are derived from the fields. But a field that it
        # computes, such as a new id, must keep the value that was stored.
        post_init(record)
        _set_fields(record, fields)
    return record


def _set_fields(record: Any, fields: dict[str, Any]) -> None:
    for name, value in fields.items():
        object.__setattr__(record, name, value)


@cached_by_class
def _repeatable_post_init(kind: Any) -> Any:
    """Return a class's `__post_init__`, unless it needs an `InitVar`, which is not stored."""
    post_init = getattr(kind, "__post_init__", None) or getattr(kind, "__attrs_post_init__", None)
    if post_init is not None and len(inspect.signature(post_init).parameters) == 1:
        return post_init
    return None
