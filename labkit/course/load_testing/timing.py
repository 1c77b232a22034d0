"""Times of a load test: latencies, their percentiles, and when servers were down."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

from labkit.check.operation import Op


class Outage(NamedTuple):
    """The interval in which a server was down, in seconds from the start.

    led: whether it was the leader.
    """

    server: str
    led: bool
    start: float
    end: float  # infinity if it did not restart


def latency(op: Op) -> float:
    """The seconds from a request's invocation to its reply."""
    return (op.end or 0.0) - (op.time or 0.0)


def percentile(ordered: Sequence[float], share: float) -> float:
    """The nearest-rank percentile of sorted values, for a `share` from 0 to 1; NaN if there are
    none.
    """
    return ordered[max(0, math.ceil(share * len(ordered)) - 1)] if ordered else math.nan


def brief(seconds: float) -> str:
    """Format a duration in milliseconds or seconds."""
    return f"{seconds * 1000:.0f} ms" if seconds < 0.9995 else f"{seconds:.2f} s"
