"""Compares and searches the values of attributes, messages and disks, as plain data."""

from __future__ import annotations

from collections.abc import Hashable, Iterator
from typing import Any

from labkit.engine.data.definition import SCALARS
from labkit.engine.data.values import plain


def hash_key(data: Any) -> Hashable:
    """Return a key that is equal for equal data. Unlike `==`, it tells 0 from False.

    Args:
        data: Any value. It is compared as plain data, in which a tuple equals a list.
    """
    if type(data) in SCALARS:
        return type(data), data  # type: ignore[return-value]
    if isinstance(data, dict):
        return frozenset([(name, hash_key(value)) for name, value in data.items()])
    if isinstance(data, list):
        return list, *map(hash_key, data)
    return hash_key(plain(data))


def nested_values(data: Any) -> Iterator[Any]:
    """Yield `data`, and then every item and dictionary value in it, at any depth.

    Args:
        data: Plain data: a number, a string, None, or a list or dict of such values.
    """
    yield data
    if isinstance(data, dict):
        for value in data.values():
            yield from nested_values(value)
    elif isinstance(data, list):
        for item in data:
            yield from nested_values(item)
