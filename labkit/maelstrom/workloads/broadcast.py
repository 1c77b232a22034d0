"""The g-set and broadcast workloads: every node must learn each element and never lose it."""

from __future__ import annotations

import itertools
from typing import Any

from labkit.check import History
from labkit.maelstrom.checks.sets import check_set
from labkit.maelstrom.options import Options
from labkit.maelstrom.protocol import Body
from labkit.maelstrom.topology import neighbours
from labkit.maelstrom.verdict import CheckReport
from labkit.maelstrom.workloads.base import OperationSource, PlannedOp, Workload


class GSet(Workload):
    """Adds increasing integers to a grow-only set, and reads the set."""

    name = "g-set"
    read_only = frozenset({"read"})
    has_final = True
    add_type = "add"  # The type of the request that adds an element.
    element_field = "element"  # The field of that request that holds the element.
    read_field = "value"  # The field of a read's reply that lists the elements.

    def __init__(self, options: Options):
        super().__init__(options)
        self._elements = itertools.count()

    def next(self, worker: OperationSource) -> PlannedOp:
        if self.rng.random() < 0.5:
            return PlannedOp("read")
        return PlannedOp(self.add_type, next(self._elements))

    async def run(self, worker: OperationSource, op: PlannedOp) -> dict[str, Any]:
        if op.f == self.add_type:
            await worker.request({"type": self.add_type, self.element_field: op.value})
            return {}
        reply = await worker.request({"type": "read"}, fields={self.read_field: list})
        return {"value": reply[self.read_field]}

    def check(self, history: History) -> CheckReport:
        return check_set(history, add=self.add_type, noun=self.element_field)


class Broadcast(GSet):
    """A grow-only set with other message names, whose nodes are first told a topology."""

    name = "broadcast"
    add_type = "broadcast"
    element_field = "message"
    read_field = "messages"

    def setup(self, node: str) -> Body:
        topology = neighbours(self.options.topology, self.options.nodes)
        return {"type": "topology", "topology": topology}
