"""Counters: in the end, every node knows the sum.

A g-counter only grows; a pn-counter also shrinks.
"""

from __future__ import annotations

from typing import Any

from labkit.check import History
from labkit.maelstrom.checks.counters import check_counter
from labkit.maelstrom.verdict import Verdict
from labkit.maelstrom.workloads.base import Op, Worker, Workload


class PNCounter(Workload):
    name = "pn-counter"
    idempotent = frozenset({"read"})
    has_final = True
    # of what is added
    smallest = -5
    largest = 4

    def next(self, worker: Worker) -> Op:
        if self.rng.random() < 0.5:
            return Op("read")
        return Op("add", self.rng.randint(self.smallest, self.largest))

    async def run(self, worker: Worker, op: Op) -> dict[str, Any]:
        if op.f == "add":
            await worker.client.request(worker.node, {"type": "add", "delta": op.value})
            return {}
        reply = await worker.client.request(worker.node, {"type": "read"}, {"value": int})
        return {"value": reply["value"]}

    def check(self, history: History) -> Verdict:
        return check_counter(history)


class GCounter(PNCounter):
    name = "g-counter"
    smallest = 0
    largest = 4
