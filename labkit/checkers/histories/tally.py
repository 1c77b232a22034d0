"""Notes what the histories contained that a search's rules and workload made.

They may make a history in any way, with their own `Meaning` of a reply. So the trace alone does not
show whether they ever had something to judge.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass

from labkit.checkers.histories.operation import Op


@dataclass
class HistoryTally:
    """Whether any history was made, whether one had an operation, and whether one succeeded."""

    has_history: bool = False
    has_operations: bool = False
    has_success: bool = False

    def merge(self, other: HistoryTally) -> None:
        """Add the histories of another tally."""
        self.has_history |= other.has_history
        self.has_operations |= other.has_operations
        self.has_success |= other.has_success


_current_tally: ContextVar[HistoryTally | None] = ContextVar("current_tally", default=None)


@contextmanager
def tallying() -> Iterator[HistoryTally]:
    """Return a context whose value is the tally of the histories that are made within it."""
    tally = HistoryTally()
    token = _current_tally.set(tally)
    try:
        yield tally
    finally:
        _current_tally.reset(token)


def tally_history(operations: list[Op]) -> None:
    """Note that a history with these operations has been made."""
    tally = _current_tally.get()
    if tally is not None and not tally.has_success:
        tally.has_history = True
        tally.has_operations |= bool(operations)
        tally.has_success = has_success(operations)


def has_success(operations: Iterable[Op]) -> bool:
    """Return whether any operation succeeded. The others fit every consistency model."""
    return any(op.type == "ok" for op in operations)
