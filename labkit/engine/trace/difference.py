"""Finds and describes the first difference between two traces."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import zip_longest
from typing import Any

from labkit.engine.data.values import plain
from labkit.engine.trace.descriptions import describe, join_names
from labkit.engine.trace.state import Event
from labkit.engine.trace.trace import Trace

Row = list[Any]  # an event as JSON data: time, kind, node, peer, id, due, data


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
        first_text = _describe(self.first)
        second_text = _describe(self.second)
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


def _describe(row: Row | None) -> str:
    """Describe an event in one line, with the exact times and ids in which runs may differ."""
    if row is None:
        return "the run is over"
    event = Event(0, *row)
    text = f"{event.time:.6g} s: {describe(event)}"
    if event.id is not None:
        text += f", id {event.id}"
    if event.due is not None:
        text += f", due at {event.due:.6g} s"
    return text
