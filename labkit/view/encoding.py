"""Encodes data quickly, to compare it, or to limit what a page or a notebook gets."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import msgspec

from labkit.engine.data.large.lazy import Lazy, held_items, shared
from labkit.engine.data.large.versions import Version
from labkit.engine.data.values import plain

# About what an event takes beside its data.
_EVENT_BYTES = 60

_encode = msgspec.json.Encoder().encode
_encode_sorted = msgspec.json.Encoder(order="deterministic").encode


def encoded(value: Any, *, sort_keys: bool = False) -> bytes:
    """Return JSON to measure, search or compare. This is much faster than `json.dumps`."""
    try:
        return _encode_sorted(value) if sort_keys else _encode(value)
    except TypeError, UnicodeEncodeError:  # such as a tuple as a key, or a lone surrogate
        return json.dumps(plain(value), sort_keys=sort_keys).encode()


def event_bytes(data: Any) -> int:
    """Estimate the size of an event with this data, for a player that has the events before it."""
    if type(data) is dict and isinstance(data.get("disk"), Lazy):  # of a "damage" event
        data = data["disk"]
    parts = _as_sent(data) if isinstance(data, Lazy) else [data]
    return _EVENT_BYTES + sum(map(len, map(encoded, parts)))


def _as_sent(data: Lazy) -> Iterator[Any]:
    for name, value in held_items(data):
        is_patch = type(value) is Version and value.number > 1  # See `PatchWriter`.
        yield name
        yield msgspec.to_builtins(value.patch) if is_patch else shared(value)
