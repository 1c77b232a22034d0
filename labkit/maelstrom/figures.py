"""Statistics of a test: operation counts by outcome, latencies, and messages per operation."""

from __future__ import annotations

import math
from collections import defaultdict
from typing import Any

from labkit.check import History
from labkit.maelstrom.network import Network

# Operations that fail by design, such as a client's crash. They do not count towards the totals.
PLANNED_FAILURES = ("crash",)
OUTCOMES = ("ok", "fail", "info")
QUANTILES = {"p50": 0.5, "p95": 0.95, "p99": 0.99, "max": 1.0}


def percentiles(seconds: list[float]) -> dict[str, float]:
    """Return the `QUANTILES` of some durations by the nearest-rank method, or {} for none."""
    if not seconds:
        return {}
    sorted_seconds = sorted(seconds)
    values = {}
    for name, quantile in QUANTILES.items():
        rank = math.ceil(quantile * len(sorted_seconds))
        values[name] = round(sorted_seconds[rank - 1], 6)
    return values


def figures(history: History, network: Network) -> dict[str, Any]:
    """Return the statistics of a test, as they are stored in the results file."""
    counts_by_function: dict[str, dict[str, int]] = defaultdict(lambda: dict.fromkeys(OUTCOMES, 0))
    latencies: dict[str, list[float]] = defaultdict(list)
    totals = dict.fromkeys(OUTCOMES, 0)
    for op in history:
        counts_by_function[op.f][op.type] += 1
        if op.f not in PLANNED_FAILURES:
            totals[op.type] += 1
        if op.type == "ok" and op.time is not None and op.end is not None:
            latencies["all"].append(op.end - op.time)
            latencies[op.f].append(op.end - op.time)

    operation_count = sum(totals.values())
    by_function = dict(sorted(counts_by_function.items()))
    return {
        "operations": {**totals, "count": operation_count, "by_f": by_function},
        "availability": round(totals["ok"] / operation_count, 6) if operation_count else None,
        "latency": {function: percentiles(seconds) for function, seconds in latencies.items()},
        "messages": {
            "all": network.sent,
            "servers": network.sent_between_servers,
            "dropped": network.dropped,
        },
    }
