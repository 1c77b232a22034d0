"""Tells whether a value has been changed in place, at any depth.

Comparing it with a copy could not tell that: a dataclass may compare by identity, or leave fields
out, and NaN equals nothing.
"""

from __future__ import annotations

import functools
from collections import defaultdict, deque
from collections.abc import Callable, Mapping
from itertools import chain
from operator import is_
from typing import Any

from labkit.engine.data import records, values
from labkit.engine.data.definition import SCALARS, shape_of


class Contents:
    """The objects that each container and record in a value holds at one moment.

    Args:
        value: The value.
        with_attributes: Whether the attributes count that are not fields.

    Attributes:
        classes: The classes of those containers and records.
    """

    def __init__(self, value: Any, *, with_attributes: bool):
        self.classes: set[type] = set()
        self._holders: dict[int, tuple[Any, list[Any]]] = {}  # by `id`, with their items
        self._attributes: list[tuple[Any, dict[str, Any]]] = []  # with their owners
        pending = [value]
        while pending:
            holder = pending.pop()
            if type(holder) in SCALARS or id(holder) in self._holders:
                continue
            items = _items_of(holder)
            self.classes.add(type(holder))
            self._holders[id(holder)] = (holder, items)
            immutable_count = len(values.known_prefix(holder)) if type(holder) is list else 0
            self.classes.update(map(type, items[:immutable_count]))
            pending += items[immutable_count:]
            if with_attributes and shape_of(type(holder)) == "record":
                attributes = records.extra_attributes(holder)
                self._attributes.append((holder, attributes))
                pending += attributes.values()

    def have_changed(self) -> bool:
        """Return whether any of them holds other objects now, or has them in another order."""
        if any(_has_changed(holder, items) for holder, items in self._holders.values()):
            return True
        return any(_has_other_attributes(owner, old) for owner, old in self._attributes)


def _has_other_attributes(record: Any, old: dict[str, Any]) -> bool:
    new = records.extra_attributes(record)
    return new.keys() != old.keys() or any(new[name] is not old[name] for name in old)


def _items_of(holder: Any) -> list[Any]:
    return _item_reader(type(holder))(holder)  # type: ignore[arg-type]


@functools.lru_cache
def _item_reader(cls: type) -> Callable[[Any], list[Any]]:
    """Return a function that lists the objects which an instance of a class holds directly."""
    if issubclass(cls, list | tuple | set | frozenset | deque | bytearray):
        return list
    if issubclass(cls, Mapping):
        return lambda mapping: list(chain.from_iterable(mapping.items()))
    names = records.field_names(cls) or ()
    return lambda record: [getattr(record, name, None) for name in names]


def _has_changed(holder: Any, old_items: list[Any]) -> bool:
    items = _items_of(holder)
    if isinstance(holder, defaultdict) and (factory := holder.default_factory):
        # Merely reading a missing key adds it, with its default.
        added_values = items[len(old_items) + 1 :: 2]
        if all(value == factory() for value in added_values):
            del items[len(old_items) :]
    return len(items) != len(old_items) or not all(map(is_, items, old_items))
