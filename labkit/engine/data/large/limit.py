"""The limit on what a run records of its large attributes and disk values."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from typing import NamedTuple

from labkit.errors import BudgetExceeded

# In values, as `size_of` counts them. One takes up to about 40 bytes, so a run stops before these
# take 1 GB. A log of 10,000 Raft entries on three nodes and their disks is a twentieth of this.
MAX_RECORDED_VALUES = 25_000_000


class TooMuchRecorded(BudgetExceeded):
    """A run has passed `MAX_RECORDED_VALUES`. Even a correct program can, so it is no violation."""


class Place(NamedTuple):
    """An attribute of a node, or a key of its disk as the trace shows it."""

    node: str
    name: str
    is_on_disk: bool = False


class RecordingLimit:
    """Counts what each large value has added to a trace.

    Args:
        defer: Schedules a call for the end of the present instant. An exception in the middle of a
            step would look like one of the node's own.
    """

    def __init__(self, defer: Callable[[Callable[[], None]], None]):
        self._defer = defer
        self._counts: Counter[Place] = Counter()
        self._total = 0
        self._is_stopping = False

    def count(self, place: Place, value_count: int) -> None:
        """Count recorded values, and stop the run if there are too many."""
        self._counts[place] += value_count
        self._total += value_count
        if self._total > MAX_RECORDED_VALUES and not self._is_stopping:
            self._is_stopping = True
            self._defer(self._stop)

    def _stop(self) -> None:
        self._is_stopping = False
        ((place, value_count),) = self._counts.most_common(1)
        if place.is_on_disk:
            largest = f"the key `{place.name}` on the disk of {place.node}"
            advice = "Write only what has changed, under a key of its own"
        else:
            largest = f"the attribute `{place.name}` of {place.node}"
            advice = (
                "Change less of it in each step, or put an underscore before its name, so that "
                "rules and pictures do not get it"
            )
        raise TooMuchRecorded(
            f"stopped: the trace has recorded over {MAX_RECORDED_VALUES:,} values of attributes "
            f"and disks. The largest is {largest}, with {value_count:,} in all its versions. "
            f"{advice}. A cluster with trace=False records nothing"
        )
