"""Finds and describes the first difference between two traces."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import zip_longest
from typing import Any

from labkit.engine.data.kinds import EventKind
from labkit.engine.data.shortening import shorten
from labkit.engine.data.values import plain
from labkit.engine.trace.descriptions import join_names
from labkit.engine.trace.trace import Trace

Row = list[Any]  # an event as JSON data: time, kind, node, peer, id, due, data

_MAX_VALUE_LENGTH = 160  # characters of one value in a description


@dataclass(frozen=True)
class Difference:
    """The first point at which two runs differ.

    Attributes:
        seq: The number of the event.
        first: The event in the first run, or None if the run had ended.
        second: The event in the second run, or None if the run had ended.
    """

    seq: int
    first: Row | None
    second: Row | None

    @property
    def time(self) -> float:
        """The time of the earlier of the two events, in virtual seconds."""
        return min(time for time, *_ in self._rows())

    @property
    def nodes(self) -> list[str]:
        """The nodes at which the two events happened."""
        return sorted({node for _, _, node, *_ in self._rows() if node})

    def _rows(self) -> list[Row]:
        return [row for row in (self.first, self.second) if row is not None]

    def __str__(self) -> str:
        first_text = describe(self.first)
        second_text = describe(self.second)
        if first_text == second_text:  # Rounding or abbreviating has hidden the difference.
            first_text = json.dumps(self.first)
            second_text = json.dumps(self.second)
        location_text = f" on {join_names(self.nodes)}" if self.nodes else ""
        return (
            f"event {self.seq}, at {self.time:.6g} s{location_text}\n"
            f"  one run:     {first_text}\n"
            f"  the other:   {second_text}"
        )


def rows(trace: Trace) -> Iterator[Row]:
    """Yield the events of a trace as JSON data."""
    for _, *values, data in trace:
        # The round trip makes a row equal to one that another process has sent as JSON.
        yield json.loads(json.dumps([*values, plain(data)]))


def first_difference(
    first: Iterable[Row] | Trace, second: Iterable[Row] | Trace
) -> Difference | None:
    """Return the first event in which two runs differ, or None if they are equal."""
    first_rows = rows(first) if isinstance(first, Trace) else first
    second_rows = rows(second) if isinstance(second, Trace) else second
    for seq, (first_row, second_row) in enumerate(zip_longest(first_rows, second_rows)):
        if first_row != second_row:
            return Difference(seq, first_row, second_row)
    return None


def describe(row: Row | None) -> str:
    """Describe an event in one line, with the exact times and ids in which runs may differ."""
    if row is None:
        return "the run is over"
    kind: EventKind
    time, kind, node, peer, id, due, data = row
    if kind == "error":
        text = f"{node} fails with {data['error']} ({data['where']})"
    elif kind == "send" and due is None:  # Under a schedule, a message may have no arrival time.
        text = f"{node} sends {abbreviate(data)} to {peer}"
    elif kind in _TEMPLATES:
        text = _TEMPLATES[kind].format(
            node=node, peer=peer, id=id, due=due, data=data, value=abbreviate(data)
        )
    else:
        details = [abbreviate(value) for value in (node, peer, data) if value is not None]
        text = " ".join([kind, *details])
    return f"{time:.6g} s: {text}"


# The placeholders are the event's columns, and `value` is its data in abbreviated form.
_TEMPLATES: dict[EventKind, str] = {
    "send": "{node} sends {value} to {peer}, to arrive at {due:.6g} s",
    "duplicate": "the network duplicates {value} from {node} to {peer}, to arrive at {due:.6g} s",
    "deliver": "{node} receives message {id} from {peer}",
    "drop": "message {id} from {peer} to {node} is lost ({data})",
    "start": "{node} starts (boot {id})",
    "set": "{node} sets timer {data} for {due:.6g} s",
    "cancel": "{node} cancels timer {id}",
    "timer": "{node}'s timer {data} fires",
    "state": "{node}'s state becomes {value}",
    "disk": "{node} writes {value} to its disk",
    "note": "{node} notes {data!r}",
    "crash": "{node} crashes ({data})",
    "invoke": "{node} asks {peer} for {value}",
    "ok": "{node} gets {value} from {peer}",
}


def abbreviate(data: Any) -> str:
    """Return JSON data, such as a message, as a short text."""
    if isinstance(data, dict) and "$" in data:
        fields = [f"{name}={abbreviate(value)}" for name, value in data.items() if name != "$"]
        text = f"{data['$']}({', '.join(fields)})"
    elif isinstance(data, dict):
        text = ", ".join(f"{name} = {value!r}" for name, value in data.items())
    else:
        text = data if isinstance(data, str) else repr(data)

    return shorten(text, _MAX_VALUE_LENGTH)
