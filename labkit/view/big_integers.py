"""Carries integers to the player that JavaScript would round. See `base/big_integers.js`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from labkit.view.encoding import encoded

MAX_SAFE_INTEGER = 2**53 - 1
_LONG_INTEGER = re.compile(rb"[\[:, -]\d{16,}[,\]}]")


def with_big_integers(data: dict[str, Any]) -> dict[str, Any]:
    """Add the path and the digits of each such integer to JSON data, if it has any.

    They stand beside the data, so that no value of a program can be mistaken for them.

    Example:
        >>> with_big_integers({"ids": [1, 2**60]})["big_integers"]
        [[['ids', 1], '1152921504606846976']]
    """
    # Few runs have any, and searching the text is much faster than visiting each value.
    if not _LONG_INTEGER.search(encoded(data)):
        return data
    return data | {"big_integers": list(_find(data, []))}


def _find(value: Any, path: list[Any]) -> Iterator[list[Any]]:
    if isinstance(value, int) and abs(value) > MAX_SAFE_INTEGER:
        yield [path, str(value)]
    elif isinstance(value, dict | list | tuple):
        items = value.items() if isinstance(value, dict) else enumerate(value)
        for key, item in items:
            yield from _find(item, [*path, key])
