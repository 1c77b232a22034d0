"""Statistics of a test: operation counts by outcome, latencies, and messages per operation."""

from __future__ import annotations

import math
from collections import defaultdict
from typing import Any

from labkit.check import History
from labkit.maelstrom.network import Network

PLANNED = ("crash",)  # operations that are no request of the system; they count neither way
QUANTILES = {"p50": 0.5, "p95": 0.95, "p99": 0.99, "max": 1.0}


def percentiles(seconds: list[float]) -> dict[str, float]:
    """Some quantiles (nearest rank) of times; nothing if there are no times."""
    ordered = sorted(seconds)
    return {
        name: round(ordered[math.ceil(q * len(ordered)) - 1], 6)
        for name, q in QUANTILES.items()
        if ordered
    }


def figures(history: History, network: Network) -> dict[str, Any]:
    """All of them, for the results file."""
    by_f: dict[str, dict[str, int]] = defaultdict(lambda: {"ok": 0, "fail": 0, "info": 0})
    times: dict[str, list[float]] = defaultdict(list)
    for op in history:
        by_f[op.f][op.type] += 1
        if op.type == "ok" and op.time is not None and op.end is not None:
            times["all"].append(op.end - op.time)
            times[op.f].append(op.end - op.time)
    total = {
        kind: sum(count[kind] for f, count in by_f.items() if f not in PLANNED)
        for kind in ("ok", "fail", "info")
    }
    invoked = sum(total.values())
    return {
        "operations": {**total, "count": invoked, "by_f": dict(sorted(by_f.items()))},
        "availability": round(total["ok"] / invoked, 6) if invoked else None,
        "latency": {f: percentiles(taken) for f, taken in times.items()},
        "messages": {
            "all": network.sent,
            "servers": network.sent_between_servers,
            "dropped": network.dropped,
        },
    }
