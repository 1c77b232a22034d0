"""Data corruption: bit flips and torn writes that change a value but preserve its type."""

from __future__ import annotations

import math
import random
import string
from collections.abc import Iterator
from typing import Any

from labkit.engine.data import mappings, records
from labkit.engine.data.definition import MAPPINGS

Path = tuple[Any, ...]  # the field names, indices and keys that lead to a value inside another


def alter(value: Any, rng: random.Random) -> Any:
    """Return a copy of the value in which one random scalar is changed, but keeps its type.

    Enums, dates, keys of dicts and members of sets are never changed. A value that contains no
    other scalars is returned as it is.
    """
    candidates = list(_scalars(value))
    if not candidates:
        return value
    path, scalar = rng.choice(candidates)
    return _replace_at(value, path, _flip(scalar, rng))


def mix(old: Any, new: Any, rng: random.Random) -> Any:
    """Return the result of a torn write: a prefix of the new value, and the rest of the old one.

    Return None if the two have different types, or a type that is written atomically, such as int.
    """
    if type(old) is not type(new):
        return None
    if (new_fields := records.fields_of(new)) is not None:
        return records.build(type(new), mix(records.fields_of(old), new_fields, rng))
    if type(new) not in (str, bytes, list, tuple) and not isinstance(new, MAPPINGS):
        return None

    tear_position = rng.randint(0, len(new))
    if isinstance(new, MAPPINGS):
        written_items = dict(list(new.items())[:tear_position])
        return _updated(old, written_items)
    return new[:tear_position] + old[tear_position:]


def _updated(mapping: dict[Any, Any], items: dict[Any, Any]) -> dict[Any, Any]:
    """Return `mapping | items` in the mapping's class. A `Counter` gives `|` another meaning."""
    return mappings.like(mapping, {**mapping, **items})


def _scalars(value: Any, path: Path = ()) -> Iterator[tuple[Path, Any]]:
    """Yield every scalar inside a value that `_flip` can change, with its path."""
    kind = type(value)
    if kind in (bool, int, float) or (kind in (str, bytes) and value):
        yield path, value
    elif (fields := records.fields_of(value)) is not None:
        yield from _scalars(fields, path)
    elif kind in (list, tuple):
        for index, item in enumerate(value):
            yield from _scalars(item, (*path, index))
    elif isinstance(value, MAPPINGS):
        for key, item in value.items():
            yield from _scalars(item, (*path, key))


def _replace_at(value: Any, path: Path, scalar: Any) -> Any:
    """Return a copy of the value that has `scalar` at `path`."""
    if not path:
        return scalar
    if (fields := records.fields_of(value)) is not None:
        return records.build(type(value), _replace_at(fields, path, scalar))

    key = path[0]
    new_item = _replace_at(value[key], path[1:], scalar)
    if isinstance(value, MAPPINGS):
        return _updated(value, {key: new_item})
    items = list(value)
    items[key] = new_item
    return tuple(items) if isinstance(value, tuple) else items


def _flip(scalar: Any, rng: random.Random) -> Any:
    """Return a different value of the same type, such as a flipped bit could produce."""
    if isinstance(scalar, bool):
        return not scalar
    if isinstance(scalar, int):
        # Flip one of the low bits that the number uses, so that the result stays plausible.
        bit_count = max(2, abs(scalar).bit_length())
        return scalar ^ (1 << rng.randrange(bit_count))
    if isinstance(scalar, float):
        if not scalar or not math.isfinite(scalar):
            return 1.0
        return -scalar if rng.random() < 0.5 else scalar * 2

    index = rng.randrange(len(scalar))
    replacement: Any
    if isinstance(scalar, bytes):
        replacement = bytes([scalar[index] ^ (1 << rng.randrange(8))])
    else:
        other_letters = [letter for letter in string.ascii_lowercase if letter != scalar[index]]
        replacement = rng.choice(other_letters)
    return scalar[:index] + replacement + scalar[index + 1 :]
