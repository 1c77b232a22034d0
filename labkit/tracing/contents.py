"""Looks into the program's values without running any of the program's code.

A method such as `__eq__`, `__hash__`, `__iter__` or `__repr__` may have side effects, which would
change the run. So containers are read through their built-in base classes, and objects through
their `__dict__` and slots.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Iterator
from enum import Enum
from itertools import chain
from types import FunctionType, MemberDescriptorType, SimpleNamespace
from typing import Any, Literal

import msgspec

from labkit.engine.data.definition import (
    COLLECTIONS,
    FROZEN_COLLECTIONS,
    MAPPINGS,
    SCALARS,
    SETS,
    Sentinel,
)
from labkit.engine.data.records import cached_by_class
from labkit.message import Message
from labkit.node import Node

Shape = Literal["mapping", "sequence", "set", "object"]

MISSING: Any = object()  # stands for the value of a key that a container does not have

# Values that differ only below this depth count as different. That also ends every cycle.
_MAX_COMPARED_DEPTH = 8


class _QueueBase:
    """Reads an `asyncio.Queue` as the built-in base class of any other sequence would."""

    @staticmethod
    def __iter__(queue: Any) -> Iterator[Any]:
        return elements_of(attributes_of(queue).get("_queue", ()))

    @staticmethod
    def __len__(queue: Any) -> int:
        return size_of(attributes_of(queue).get("_queue", ()))

    @staticmethod
    def __getitem__(queue: Any, index: int) -> Any:
        return item_of(attributes_of(queue)["_queue"], index)


_SHAPES_BY_BASE: dict[type, Any] = {**COLLECTIONS, _QueueBase: "sequence"}


class KeyProxy:
    """Stands in for a key whose hash or equality the program defines."""

    __slots__ = ("identity", "key")

    def __init__(self, key: Any):
        self.key = key
        self.identity = _identity_of(key)

    def __hash__(self) -> int:
        return hash(self.identity)

    def __eq__(self, other: object) -> bool:
        return type(other) is KeyProxy and other.identity == self.identity


def _identity_of(key: Any) -> Any:
    """Return what tells a key from others: the fields of a frozen dataclass, or else its `id`."""
    kind: type = type(key)
    if is_plain_key(key):
        return key
    compares_fields = getattr(getattr(kind, "__dataclass_params__", None), "eq", False)
    if kind is tuple or (compares_fields and _is_frozen(kind)):
        return (kind, *map(_identity_of, items_of(key).values()))
    return (KeyProxy, id(key))


@cached_by_class
def base_of(kind: type) -> Any:
    """Return the built-in container class from which a class derives, or None."""
    if kind in (asyncio.Queue, asyncio.LifoQueue, asyncio.PriorityQueue):
        return _QueueBase
    return next((base for base in _SHAPES_BY_BASE if issubclass(kind, base)), None)


@cached_by_class
def shape_of(kind: type) -> Shape | None:
    """Return how the values of a class hold other values, or None if they are not looked into."""
    if base := base_of(kind):
        return _SHAPES_BY_BASE[base]
    if kind is SimpleNamespace or issubclass(kind, Message):
        return "object"
    if issubclass(kind, Node | Enum | type | BaseException | int | float | str):
        return None
    module = str(kind.__module__)
    if module.partition(".")[0] in sys.stdlib_module_names or module.startswith("labkit.engine."):
        return None
    return "object"


@cached_by_class
def _is_frozen(kind: type) -> bool:
    if issubclass(kind, msgspec.Struct):
        return kind.__struct_config__.frozen
    dataclass_options = getattr(kind, "__dataclass_params__", None)
    return issubclass(kind, FROZEN_COLLECTIONS) or getattr(dataclass_options, "frozen", False)


def is_mutable(value: Any) -> bool:
    """Return whether a value can change in place, so that it must be examined after every step."""
    kind: type = type(value)
    # A log may hold thousands of messages, and programs treat them as constants.
    if shape_of(kind) is None or issubclass(kind, Message):
        return False
    return not _is_frozen(kind) or any(map(is_mutable, items_of(value).values()))


@cached_by_class
def _slots(kind: type) -> dict[str, MemberDescriptorType]:
    if issubclass(kind, Node):  # A node's slots belong to the engine.
        return {}
    slots = {
        name: member
        for base in reversed(kind.__mro__)
        for name, member in vars(base).items()
        if type(member) is MemberDescriptorType and not name.startswith("__")
    }
    if issubclass(kind, msgspec.Struct):  # Python sorts slots by name.
        return {name: slots[name] for name in kind.__struct_fields__}
    return slots


def attributes_of(value: Any) -> dict[str, Any]:
    """Return what an object stores. The caller must not change the result."""
    kind: type = type(value)
    stored = object.__getattribute__(value, "__dict__") if kind.__dictoffset__ else {}
    slots = _slots(kind)
    if not slots:
        return stored
    attributes = dict(stored)
    for name, slot in slots.items():
        try:
            attributes[name] = slot.__get__(value)
        except AttributeError:  # The slot is empty.
            continue
    return attributes


def elements_of(container: Any) -> Iterator[Any]:
    """Iterate over a sequence, a set, or the keys of a mapping."""
    return base_of(type(container)).__iter__(container)  # type: ignore[no-any-return]


def size_of(container: Any) -> int:
    """Return the number of items in a container, or of attributes in an object."""
    base = base_of(type(container))
    if base is None:
        return len(attributes_of(container))
    return base.__len__(container)  # type: ignore[no-any-return]


def flatten(container: Any) -> list[Any]:
    """List a container's keys and values. While these stay identical, it has not changed."""
    base = base_of(type(container))
    if base is None:
        container = attributes_of(container)
        base = dict
    elif base not in MAPPINGS:
        return list(base.__iter__(container))
    return [*base.keys(container), *base.values(container)]


def items_of(container: Any) -> dict[Any, Any]:
    """Return a container's items by key, index or attribute. Each element of a set maps to True."""
    shape = shape_of(type(container))
    if shape == "sequence":
        return dict(enumerate(elements_of(container)))
    if shape not in ("mapping", "set"):
        return dict(attributes_of(container))

    keys = list(elements_of(container))
    if not SCALARS.issuperset(map(type, keys)):
        keys = [key if is_plain_key(key) else KeyProxy(key) for key in keys]
    if shape == "set":
        return dict.fromkeys(keys, True)
    return dict(zip(keys, base_of(type(container)).values(container), strict=True))


def item_of(container: Any, key: Any) -> Any:
    """Return `items_of(container)[key]` or MISSING, for a plain key."""
    base = base_of(type(container))
    if base is None:
        return attributes_of(container).get(key, MISSING)
    if (base in MAPPINGS or base in SETS) and not has_plain_keys(container):
        return items_of(container).get(key, MISSING)  # Keys with the same hash would be compared.
    if base in MAPPINGS:
        return base.get(container, key, MISSING)
    if base in SETS:
        return True if base.__contains__(container, key) else MISSING
    if type(key) is int and -size_of(container) <= key < size_of(container):
        return base.__getitem__(container, key)
    return MISSING


def has_plain_keys(container: Any) -> bool:
    """Return whether all keys of a mapping, or all elements of a set, are plain."""
    kinds = set(map(type, elements_of(container)))
    if kinds == {tuple}:
        kinds = set(map(type, chain.from_iterable(elements_of(container))))
    return kinds <= SCALARS or all(map(is_plain_key, elements_of(container)))


def is_plain_key(value: Any) -> bool:
    """Return whether a value can be hashed and compared without running the program's code."""
    kind: type = type(value)
    if kind in SCALARS or kind is Sentinel:
        return True
    if issubclass(kind, Enum):
        return kind.__hash__ is Enum.__hash__ or type(kind.__hash__) is not FunctionType
    if FunctionType in (type(kind.__hash__), type(kind.__eq__)):
        return False
    if issubclass(kind, FROZEN_COLLECTIONS):
        return all(map(is_plain_key, flatten(value)))
    return issubclass(kind, Message) and all(map(is_plain_key, attributes_of(value).values()))


def is_same(old: Any, new: Any, depth: int = 0) -> bool:
    """Return whether replacing one value by another is no change."""
    if old is new:
        return True
    kind: type = type(old)
    if kind is not type(new) or depth > _MAX_COMPARED_DEPTH:
        return False
    if kind in SCALARS:
        return bool(old == new)
    if shape_of(kind) is None:  # Another timer or task is a change, even if it prints alike.
        return False

    old_items = items_of(old)
    new_items = items_of(new)
    if old_items.keys() != new_items.keys():
        return False
    return all(is_same(item, new_items[key], depth + 1) for key, item in old_items.items())
