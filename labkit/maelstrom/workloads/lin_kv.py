"""The lin-kv workload: a linearizable key-value store with read, write and compare-and-set."""

from __future__ import annotations

import itertools
from dataclasses import dataclass, field
from typing import Any

from labkit.check import History
from labkit.maelstrom.checks.consistency import check_lin_kv
from labkit.maelstrom.options import Options
from labkit.maelstrom.verdict import CheckReport
from labkit.maelstrom.workloads.base import OperationSource, PlannedOp, Workload

VALUE_COUNT = 5  # With few values, a compare-and-set often finds the one that it expects.
# The cost of checking linearizability grows quickly with the number of operations on a key and
# with their concurrency, so a key is retired when it reaches either of these limits.
MAX_OPERATIONS_PER_KEY = 128
MAX_CLIENTS_PER_KEY = 20


@dataclass
class _Group:
    """Workers that use the same key at the same time."""

    key: int = -1
    operations_left: int = 0
    clients: set[str] = field(default_factory=set)


class LinKV(Workload):
    """Runs reads, writes and compare-and-sets on registers.

    The workers form groups with two workers for each node, and each group uses one key at a time.
    """

    name = "lin-kv"
    read_only = frozenset({"read"})
    refusable = frozenset({"cas", "read"})

    def __init__(self, options: Options):
        super().__init__(options)
        # Leave time for several rounds of messages between the nodes.
        self.timeout = options.timeout or max(10 * options.latency, 1.0)
        self._unused_keys = itertools.count()
        self._groups: dict[int, _Group] = {}

    def next(self, worker: OperationSource) -> PlannedOp:
        key = self._choose_key(worker)
        kind = self.rng.choice(["read", "read", "read", "write", "cas", "cas"])
        if kind == "read":
            return PlannedOp("read", key=key)
        if kind == "write":
            return PlannedOp("write", self._random_value(), key=key)
        return PlannedOp("cas", [self._random_value(), self._random_value()], key=key)

    def _random_value(self) -> int:
        return self.rng.randrange(VALUE_COUNT)

    def _choose_key(self, worker: OperationSource) -> int:
        """Return the key of the worker's group, after replacing it if it has reached a limit."""
        group_size = 2 * len(self.options.nodes)
        group = self._groups.setdefault(worker.number // group_size, _Group())
        group.clients.add(worker.client.id)
        if group.operations_left == 0 or len(group.clients) > MAX_CLIENTS_PER_KEY:
            group.key = next(self._unused_keys)
            group.operations_left = self.options.max_writes_per_key or MAX_OPERATIONS_PER_KEY
            group.clients = {worker.client.id}
        group.operations_left -= 1
        return group.key

    async def run(self, worker: OperationSource, op: PlannedOp) -> dict[str, Any]:
        if op.f == "read":
            reply = await worker.request({"type": "read", "key": op.key}, fields={"value": None})
            return {"value": reply["value"]}

        if op.f == "write":
            await worker.request({"type": "write", "key": op.key, "value": op.value})
        else:
            expected_value, new_value = op.value
            await worker.request(
                {"type": "cas", "key": op.key, "from": expected_value, "to": new_value}
            )
        return {}

    def check(self, history: History) -> CheckReport:
        return check_lin_kv(history)
