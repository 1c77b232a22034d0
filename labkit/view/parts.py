"""Nodes made of parts: what the picture shows of a class that says `drawn = {"part": "raft"}`.

The attributes, messages and timers of that part go by the names that its own class uses, as if the node were nothing
else. So a server with a Raft inside is drawn and told of like any Raft.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit.engine.values import plain


def inner(name: str, part: str | None) -> str:
    """The name that the part's class has for this attribute, message or timer."""
    return name.removeprefix(f"{part}.") if part else name


def inner_state(state: Mapping[str, Any], part: str | None) -> Mapping[str, Any]:
    """Public attributes under these names."""
    return {inner(name, part): value for name, value in state.items()} if part else state


def inner_message(message: Any, part: str | None) -> Any:
    """A message under that name, as JSON data."""
    if not part:
        return message
    data = plain(message)
    return data | {"$": inner(data["$"], part)} if isinstance(data, dict) and "$" in data else data
