"""The counter workloads: after recovery, every node must know the sum of all additions."""

from __future__ import annotations

from typing import Any

from labkit.check import History
from labkit.maelstrom.checks.counters import check_counter
from labkit.maelstrom.verdict import Verdict
from labkit.maelstrom.workloads.base import Op, Worker, Workload


class PNCounter(Workload):
    """Adds positive and negative numbers to a counter, and reads it."""

    name = "pn-counter"
    read_only = frozenset({"read"})
    has_final = True
    min_delta = -5
    max_delta = 4

    def next(self, worker: Worker) -> Op:
        if self.rng.random() < 0.5:
            return Op("read")
        return Op("add", self.rng.randint(self.min_delta, self.max_delta))

    async def run(self, worker: Worker, op: Op) -> dict[str, Any]:
        if op.f == "add":
            await worker.request({"type": "add", "delta": op.value})
            return {}
        reply = await worker.request({"type": "read"}, fields={"value": int})
        return {"value": reply["value"]}

    def check(self, history: History) -> Verdict:
        return check_counter(history)


class GCounter(PNCounter):
    """A counter that only grows."""

    name = "g-counter"
    min_delta = 0
