"""Tells whether a value has been changed in place, at any depth.

Comparing it with a copy could not tell that: a dataclass may compare by identity, or leave fields
out, and NaN equals nothing.
"""

from __future__ import annotations

import functools
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Mapping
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
        self._holders: dict[int, Any] = {}  # by `id`
        self._items: list[Any] = []  # those of all holders, one after the other
        self._counts: list[int] = []  # how many items each holder has
        self._attributes: list[tuple[Any, dict[str, Any]]] = []  # with their owners
        level = [value]
        while holders := {
            id(item): item
            for item in level
            if type(item) not in SCALARS and id(item) not in self._holders
        }:
            self._holders |= holders
            level = self._note_items(holders.values())
            if with_attributes:
                level += self._note_attributes(holders.values())
        self.classes.update(map(type, self._holders.values()))

    def _note_items(self, holders: Iterable[Any]) -> list[Any]:
        """Note the items of some holders, and return those that may be mutable."""
        item_lists = _items_of(holders)
        all_items = list(chain.from_iterable(item_lists))
        self._items += all_items
        self._counts += map(len, item_lists)
        classes = set(map(type, all_items)) - SCALARS
        self.classes |= classes
        if not classes:
            return []
        return [item for items in item_lists for item in items[len(values.known_prefix(items)) :]]

    def _note_attributes(self, holders: Iterable[Any]) -> list[Any]:
        """Note the attributes that are not fields, and return their values."""
        owners = [holder for holder in holders if shape_of(type(holder)) == "record"]
        attributes = list(map(records.extra_attributes, owners))
        self._attributes += zip(owners, attributes, strict=True)
        return list(chain.from_iterable(map(dict.values, attributes)))

    def have_changed(self) -> bool:
        """Return whether any of them holds other objects now, or has them in another order."""
        holders = self._holders.values()
        item_lists = _items_of(holders)
        if list(map(len, item_lists)) != self._counts:
            item_lists = list(map(_without_added_defaults, holders, item_lists, self._counts))
            if list(map(len, item_lists)) != self._counts:
                return True
        if not all(map(is_, chain.from_iterable(item_lists), self._items)):
            return True
        return any(_has_other_attributes(owner, old) for owner, old in self._attributes)


def _has_other_attributes(record: Any, old: dict[str, Any]) -> bool:
    new = records.extra_attributes(record)
    return new.keys() != old.keys() or any(new[name] is not old[name] for name in old)


def _items_of(holders: Iterable[Any]) -> list[list[Any]]:
    return [
        holder if type(holder) is list else _item_reader(type(holder))(holder)  # type: ignore[arg-type]
        for holder in holders
    ]


@functools.lru_cache
def _item_reader(cls: type) -> Callable[[Any], list[Any]]:
    """Return a function that lists the objects which an instance of a class holds directly."""
    if issubclass(cls, list | tuple | set | frozenset | deque | bytearray):
        return list
    if issubclass(cls, Mapping):
        return lambda mapping: list(chain.from_iterable(mapping.items()))
    names = records.field_names(cls) or ()
    return lambda record: [getattr(record, name, None) for name in names]


def _without_added_defaults(holder: Any, items: list[Any], old_count: int) -> list[Any]:
    """Return a holder's items, but not those that a `defaultdict` has added on a mere read."""
    factory = holder.default_factory if isinstance(holder, defaultdict) else None
    if factory and all(value == factory() for value in items[old_count + 1 :: 2]):
        return items[:old_count]
    return items
