"""Times of a load test: latencies, their percentiles, and when servers were down."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

from labkit.check.operation import Op


class Down(NamedTuple):
    """A server was killed, and maybe it came back."""

    server: str
    led: bool
    start: float
    end: float  # infinity if it didn't


def latency(op: Op) -> float:
    """Seconds from when a request was due until its answer."""
    return (op.end or 0.0) - (op.time or 0.0)


def percentile(ordered: Sequence[float], share: float) -> float:
    """The smallest value that so large a share of them doesn't exceed."""
    return ordered[max(0, math.ceil(share * len(ordered)) - 1)] if ordered else math.nan


def brief(seconds: float) -> str:
    """A latency in words."""
    return f"{seconds * 1000:.0f} ms" if seconds < 0.9995 else f"{seconds:.2f} s"
