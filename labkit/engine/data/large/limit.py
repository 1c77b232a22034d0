"""The limit on what a run records of its large attributes and disk values."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from operator import itemgetter

from labkit.engine.data.large.recording import Gauge
from labkit.errors import BudgetExceeded

# A value takes up to about 40 bytes, so a run stops before these take 1 GB. A log of 10,000 Raft
# entries on three nodes and their disks is about a tenth of this.
MAX_RECORDED_VALUES = 25_000_000


class TooMuchRecorded(BudgetExceeded):
    """A run has passed `MAX_RECORDED_VALUES`. Even a correct program can, so it is no violation."""


class RecordingLimit:
    """Counts what each large value has added to a trace, and stops the run at the limit.

    Args:
        defer: Schedules a call for the end of the present step. An exception in the middle of a
            step would look like one of the node's own.
    """

    def __init__(self, defer: Callable[[Callable[[], None]], None]):
        self._defer = defer
        self._counts: dict[tuple[str, bool, str], int] = {}
        self._large_names: dict[tuple[str, bool, str], set[str]] = {}
        self._total = 0
        self._is_stopping = False

    def gauge(self, node: str, *, is_on_disk: bool = False, part: str = "") -> Gauge:
        """Return what measures the values of a disk, or of one boot of a node or of its part."""
        prefix = f"{part}." if part else ""
        large_names = self._large_names.setdefault((node, is_on_disk, part), set())
        return Gauge(partial(self._count, node, is_on_disk, prefix), large_names)

    def _count(self, node: str, is_on_disk: bool, prefix: str, name: str, value_count: int) -> None:
        place = (node, is_on_disk, prefix + name)
        self._counts[place] = self._counts.get(place, 0) + value_count
        self._total += value_count
        if self._total > MAX_RECORDED_VALUES and not self._is_stopping:
            self._is_stopping = True
            self._defer(self._stop)

    def _stop(self) -> None:
        self._is_stopping = False
        (node, is_on_disk, name), value_count = max(self._counts.items(), key=itemgetter(1))
        if is_on_disk:
            largest = f"the key `{name}` on the disk of {node}"
            advice = "Write only what has changed, under a key of its own"
        else:
            largest = f"the attribute `{name}` of {node}"
            advice = (
                "Change less of it in each step, or put an underscore before its name, so that "
                "rules and pictures do not get it"
            )
        raise TooMuchRecorded(
            f"stopped: the trace has recorded over {MAX_RECORDED_VALUES:,} values of attributes "
            f"and disks. The largest is {largest}, with {value_count:,} in all its versions. "
            f"{advice}. A cluster with trace=False records nothing"
        )
