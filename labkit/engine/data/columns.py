"""A quick test that a copy is complete, for values with attributes that are not fields.

A log of 200 entries is compared as a few *columns*, such as the list of all entries' terms. So
nearly all the work is done by loops in C. What fails this test gets the slow search of `losses`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from itertools import chain, compress, repeat
from operator import methodcaller
from typing import Any

from labkit.engine.data import records
from labkit.engine.data.definition import base_of, shape_of

# It has a class of its own, because one new `object()` counts as the copy of another.
_ABSENT: Any = type("Absent", (), {})()
_SHAPES_WITHOUT_PARTS = frozenset({"scalar", "text", "enum", "bytearray"})

_Column = tuple[list[Any], list[Any]]  # some values, and their copies in the same order


def match(original: Any, copy: Any, differ: Callable[[Any, Any], object]) -> bool:
    """Return True only if a value is data, and its copy has lost nothing.

    Args:
        original: The value.
        copy: The value's copy.
        differ: Compares two objects that are not data, such as locks from a `__post_init__`.
    """
    # Each with whether it lies in an attribute that is not a field. Only such an attribute may hold
    # what is not data, or refer back to its object.
    pending: list[tuple[_Column, bool]] = [(([original], [copy]), False)]
    visited: set[tuple[int, int]] = set()
    while pending:
        (originals, copies), is_extra = pending.pop()
        kinds = dict.fromkeys(map(type, originals))
        shapes = set(map(shape_of, kinds))
        if shapes <= _SHAPES_WITHOUT_PARTS:
            if originals != copies:
                return False
        elif len(kinds) > 1:
            pending += ((_of_class(kind, originals, copies), is_extra) for kind in kinds)
        elif None in shapes:
            if not is_extra or any(map(differ, originals, copies)):
                return False
        else:
            if is_extra and tuple not in kinds:  # Tuples alone cannot form a cycle.
                originals, copies = _unvisited(originals, copies, visited)
            if not originals:
                continue
            if not _have_same_outline(originals, copies):
                return False
            pending += ((column, is_extra) for column in _contents(originals, copies))
            pending += ((column, True) for column in _extra_attributes(originals, copies))
    return True


def _of_class(kind: type, originals: list[Any], copies: list[Any]) -> _Column:
    is_chosen = [type(value) is kind for value in originals]
    return list(compress(originals, is_chosen)), list(compress(copies, is_chosen))


def _unvisited(originals: list[Any], copies: list[Any], visited: set[tuple[int, int]]) -> _Column:
    """Return the pairs that still need comparing, and add their ids to `visited`."""
    new_originals = []
    new_copies = []
    for original, copy in zip(originals, copies, strict=True):
        if original is not copy and (ids := (id(original), id(copy))) not in visited:
            visited.add(ids)
            new_originals.append(original)
            new_copies.append(copy)
    return new_originals, new_copies


def _have_same_outline(originals: list[Any], copies: list[Any]) -> bool:
    """Compare the classes and the lengths of values of one class with those of their copies."""
    kind: type = type(originals[0])
    copy_kinds = set(map(type, copies))
    if shape_of(kind) == "record":
        return copy_kinds == {kind}
    if records.has_own_equality(kind) and copy_kinds != {kind}:
        return False
    if set(map(base_of, copy_kinds)) != {base_of(kind)}:
        return False
    return list(map(len, originals)) == list(map(len, copies))


def _contents(originals: list[Any], copies: list[Any]) -> Iterator[_Column]:
    """Yield the columns of the fields or the items of values of one class."""
    kind: type = type(originals[0])
    shape = shape_of(kind)
    if shape == "record":
        for name in records.field_names(kind) or ():
            yield _each(originals, name), _each(copies, name)
    elif shape == "set":
        yield _joined(originals), _joined(map(_in_order_of, originals, copies))
    else:
        yield _joined(originals), _joined(copies)
    if shape == "mapping":
        values = methodcaller("values")
        yield _joined(map(values, originals)), _joined(map(values, copies))


def _extra_attributes(originals: list[Any], copies: list[Any]) -> Iterator[_Column]:
    storage = records.storage_of(type(originals[0]))
    stored_names = chain.from_iterable(map(vars, originals)) if storage.has_dict else ()
    for name in (*dict.fromkeys(stored_names), *storage.slots):
        if name not in storage.known_names:
            yield _each(originals, name), _each(copies, name)


def _each(values: list[Any], name: str) -> list[Any]:
    return list(map(getattr, values, repeat(name), repeat(_ABSENT)))


def _joined(collections: Iterable[Iterable[Any]]) -> list[Any]:
    return list(chain.from_iterable(collections))


def _in_order_of(items: Iterable[Any], copies: Iterable[Any]) -> list[Any]:
    """Return the copy that equals each item of a set."""
    counterparts = {copy: copy for copy in copies}
    return [counterparts.get(item, _ABSENT) for item in items]
