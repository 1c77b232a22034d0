"""The counter workloads: after recovery, every node must know the sum of all additions."""

from __future__ import annotations

from typing import Any

from labkit.check import History
from labkit.maelstrom.checks.counters import check_counter
from labkit.maelstrom.verdict import CheckReport
from labkit.maelstrom.workloads.base import OperationSource, PlannedOp, Workload


class PNCounter(Workload):
    """Adds positive and negative numbers to a counter, and reads it."""

    name = "pn-counter"
    read_only = frozenset({"read"})
    has_final = True
    min_delta = -5
    max_delta = 4

    def next(self, worker: OperationSource) -> PlannedOp:
        if self.rng.random() < 0.5:
            return PlannedOp("read")
        return PlannedOp("add", self.rng.randint(self.min_delta, self.max_delta))

    async def run(self, worker: OperationSource, op: PlannedOp) -> dict[str, Any]:
        if op.f == "add":
            await worker.request({"type": "add", "delta": op.value})
            return {}
        reply = await worker.request({"type": "read"}, fields={"value": int})
        return {"value": reply["value"]}

    def check(self, history: History) -> CheckReport:
        return check_counter(history)


class GCounterWorkload(PNCounter):
    """A counter that only grows."""

    name = "g-counter"
    min_delta = 0
