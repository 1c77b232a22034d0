"""Strips the prefix of a part, for a node class that says `drawn = {"part": "raft"}`.

The part's attributes, messages and timers then have the names that its own class uses, so a server
with a Raft inside is drawn and captioned like any Raft.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit.engine.data.given_names import WithWrittenName, written_name
from labkit.engine.data.large.lazy import Lazy, held_items
from labkit.engine.data.values import plain


def inner(name: str, part: str | None) -> str:
    """Return the name that the part's own class has for an attribute, a message or a timer."""
    return name.removeprefix(f"{part}.") if part else name


def inner_state(state: dict[str, Any], part: str | None) -> dict[str, Any]:
    """Return public attributes without the part's prefix. This rebuilds no large value."""
    if not part:
        return state
    values = {inner(name, part): value for name, value in held_items(state)}
    return Lazy(values) if isinstance(state, Lazy) else values


def inner_message(message: Any, part: str | None) -> Any:
    """Return a message as JSON data without the part's prefix, or unchanged if there is no part."""
    if not part:
        return message
    data = plain(message)
    if not (isinstance(data, dict) and "$" in data):
        return data
    inner_data = data | {"$": inner(data["$"], part)}
    if written_name(message) != data["$"]:
        return WithWrittenName(inner_data, inner(written_name(message), part))
    return inner_data


def with_inner_fields(state: Mapping[str, Any]) -> dict[str, Any]:
    """Add the fields of each dataclass that holds a collection, named as in "store.data"."""
    values = {}
    for name, value in state.items():
        values[name] = value
        is_record = isinstance(value, dict) and "$" in value
        if is_record and any(isinstance(item, list | dict) for item in value.values()):
            values |= {f"{name}.{field}": item for field, item in value.items() if field != "$"}
    return values
