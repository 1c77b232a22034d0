"""Turns the values of attributes into items of `Records`, for narrators."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from labkit.view.director.elements import Item, Records
from labkit.view.director.templates import short, write_operator

# A picture has room for about this many log entries at each node, and of about this length.
MAX_LOG_ENTRIES = 12
MAX_ENTRY_LENGTH = 12
MAX_VALUE_LENGTH = 12
# A node's store may be large. Only its last keys are formatted.
MAX_CELLS = 12

# These fields identify an entry or a request, but do not say what it asks for.
_BOOKKEEPING_FIELDS = frozenset({"term", "index", "serial", "id", "client", "request", "seq"})


def cell_records(attributes: Mapping[str, Any]) -> Records:
    """Return a record such as "x = 3" for each attribute, or for each item of a collection.

    Example:
        >>> [item.text for item in cell_records({"turn": 1, "store": {"x": 3}}).items]
        ['turn = 1', 'x = 3']
    """
    cells: list[tuple[str, Any]] = []
    for name, value in attributes.items():
        if isinstance(value, list):
            cells += [(f"{name}[{index}]", item) for index, item in enumerate(value)]
        elif isinstance(value, dict) and "$" not in value:
            cells += value.items()
        else:
            cells.append((name, value))
    items = [Item(f"{short(key)} = {_value_text(value)}") for key, value in cells[-MAX_CELLS:]]
    return Records(items, earlier=len(cells) - len(items))


def _value_text(value: Any) -> str:
    """Format a stored value. A long text of several words keeps its end, where appends go."""
    words = value.split() if isinstance(value, str) else []
    if len(words) <= 1:
        return short(value, MAX_VALUE_LENGTH)
    text = " ".join(words)
    if len(text) <= MAX_VALUE_LENGTH:
        return text
    return f"…{text[-(MAX_VALUE_LENGTH - 1) :]}"


def log_records(log: Sequence[Any], committed: int | None = None) -> Records:
    """Return a record for each entry of a log that has a command.

    Args:
        log: The entries, as JSON data.
        committed: How many of them are committed. The others are tentative. None means all.

    Example:
        >>> log_records([[1, "a"], [1, "b"]], committed=1).items[1].tentative
        True
    """
    items: list[Item] = []
    position = len(log)
    while position and len(items) < MAX_LOG_ENTRIES:
        position -= 1
        text = short(_command_text(log[position]), MAX_ENTRY_LENGTH)
        if text:  # A new leader's first entry often has no command.
            items.append(Item(text, tentative=committed is not None and position >= committed))
    return Records(items[::-1], earlier=position)


def _command_text(entry: Any) -> str:
    """Format a log entry without its term and its bookkeeping: "x=3" or "Get x"."""
    if entry is None:
        return ""
    if isinstance(entry, list):
        has_term = len(entry) > 1 and isinstance(entry[0], int)
        return " ".join(map(_command_text, entry[1:] if has_term else entry))
    if not isinstance(entry, dict):
        return short(entry)
    if "command" in entry:
        return _command_text(entry["command"])
    if "key" in entry and "value" in entry:
        return f"{short(entry['key'])}{write_operator(entry)}{short(entry['value'])}"
    return " ".join(
        short(value) for name, value in entry.items() if name not in _BOOKKEEPING_FIELDS
    )
