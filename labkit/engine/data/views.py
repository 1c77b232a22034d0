"""Reads the collections that are not data but may be in an attribute, such as a `ChainMap`."""

from __future__ import annotations

import gc
from collections import ChainMap, UserDict
from collections.abc import Mapping
from types import MappingProxyType
from typing import Any

from labkit.engine.data.definition import MAPPINGS


def viewed_items(value: Any) -> Mapping[Any, Any] | None:
    """Return the items of a mapping, or None if only the program's own code could look them up.

    That code must not run here. In a cache, for example, a lookup changes the order of the keys.
    """
    kind = type(value)
    if issubclass(kind, MAPPINGS):
        return value  # type: ignore[no-any-return]
    if kind is MappingProxyType:
        return viewed_items(mapping_behind(value))
    if issubclass(kind, UserDict):
        return viewed_items(value.data)
    if not issubclass(kind, ChainMap):
        return None
    items: dict[Any, Any] = {}
    for layer in map(viewed_items, reversed(value.maps)):
        if layer is None:
            return None
        items.update(layer)
    return items


def mapping_behind(proxy: MappingProxyType[Any, Any]) -> Any:
    """Return the mapping that a read-only view shows. Python has no attribute for it."""
    (mapping,) = gc.get_referents(proxy)
    return mapping


def has_plain_items(value: Any) -> bool:
    """Return whether the trace shows the items of a value, as of a deque or a range."""
    kind = type(value)
    if issubclass(kind, type) or not (hasattr(kind, "__iter__") and hasattr(kind, "__len__")):
        return False
    # Iterating over a mapping would show its keys, as if they were all that it holds.
    return not hasattr(kind, "keys") or viewed_items(value) is not None
