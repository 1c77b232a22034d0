"""Broadcast and g-set: what one node is told, every node must come to know and never forget."""

from __future__ import annotations

from typing import Any

from labkit.check import History
from labkit.maelstrom.checks.sets import check_set
from labkit.maelstrom.options import Options
from labkit.maelstrom.protocol import Body
from labkit.maelstrom.topology import neighbours
from labkit.maelstrom.verdict import Verdict
from labkit.maelstrom.workloads.base import Op, Worker, Workload


class GSet(Workload):
    name = "g-set"
    idempotent = frozenset({"read"})
    has_final = True
    # the request, its field, and the field of what is read
    add = "add"
    noun = "element"
    elements = "value"

    def __init__(self, options: Options):
        super().__init__(options)
        self._added = 0

    def next(self, worker: Worker) -> Op:
        if self.rng.random() < 0.5:
            return Op("read")
        self._added += 1
        return Op(self.add, self._added - 1)

    async def run(self, worker: Worker, op: Op) -> dict[str, Any]:
        if op.f == self.add:
            await worker.client.request(worker.node, {"type": self.add, self.noun: op.value})
            return {}
        reply = await worker.client.request(worker.node, {"type": "read"}, {self.elements: list})
        return {"value": reply[self.elements]}

    def check(self, history: History) -> Verdict:
        return check_set(history, add=self.add, noun=self.noun)


class Broadcast(GSet):
    name = "broadcast"
    add = "broadcast"
    noun = "message"
    elements = "messages"

    def setup(self, node: str) -> Body:
        return {
            "type": "topology",
            "topology": neighbours(self.options.topology, self.options.nodes),
        }
