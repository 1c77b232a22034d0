"""Times of a load test: latencies, their percentiles, and when servers were down."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

from labkit.check.operation import Op


class Outage(NamedTuple):
    """The interval in which a server was down.

    Attributes:
        server: The server's id.
        was_leader: Whether it was the leader when it was killed.
        start: When it was killed, in seconds from the start of the test.
        end: When it was back, or infinity if it did not restart.
    """

    server: str
    was_leader: bool
    start: float
    end: float


def latency(op: Op) -> float:
    """Return the seconds from a request's invocation to its reply."""
    return (op.end or 0.0) - (op.time or 0.0)


def percentile(sorted_values: Sequence[float], share: float) -> float:
    """Return a nearest-rank percentile of sorted values, or NaN if there are none.

    Args:
        sorted_values: The values, in ascending order.
        share: Which percentile, from 0 to 1.
    """
    if not sorted_values:
        return math.nan
    rank = max(1, math.ceil(share * len(sorted_values)))
    return sorted_values[rank - 1]


def format_duration(seconds: float) -> str:
    """Format a duration in milliseconds or seconds."""
    if seconds < 0.9995:  # anything longer would be rounded to "1000 ms"
        return f"{seconds * 1000:.0f} ms"
    return f"{seconds:.2f} s"
