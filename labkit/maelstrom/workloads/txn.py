"""The transactional workloads, over append-only lists and over registers."""

from __future__ import annotations

from collections import Counter
from typing import Any

from labkit.check import History
from labkit.maelstrom.checks.consistency import check_transactions
from labkit.maelstrom.client import BadAnswer
from labkit.maelstrom.options import Options
from labkit.maelstrom.protocol import canonical, excerpt
from labkit.maelstrom.verdict import CheckReport
from labkit.maelstrom.workloads.base import OperationSource, PlannedOp, Workload

DEFAULT_KEY_COUNT = 10
DEFAULT_WRITES_PER_KEY = 16
# Keys are drawn from an exponential distribution with this rate, which is about ln 2. So each key
# is half as popular as the one before it, and transactions often conflict.
POPULARITY_DECAY = 0.7


class TxnListAppend(Workload):
    """Runs transactions that read lists and append unique values to them."""

    name = "txn-list-append"
    write_function = "append"
    value_noun = "list"

    def __init__(self, options: Options):
        super().__init__(options)
        self._writes_per_key = options.max_writes_per_key or DEFAULT_WRITES_PER_KEY
        self._active_keys = list(range(options.key_count or DEFAULT_KEY_COUNT))
        self._write_counts: Counter[int] = Counter()

    def next(self, worker: OperationSource) -> PlannedOp:
        length = self.rng.randint(1, self.options.max_txn_length)
        return PlannedOp("txn", [self._next_step() for _ in range(length)])

    def _next_step(self) -> list[Any]:
        """Generate a read or a write. A key that was written often enough is replaced."""
        index = min(int(self.rng.expovariate(POPULARITY_DECAY)), len(self._active_keys) - 1)
        key = self._active_keys[index]
        if self.rng.random() < 0.5:
            return ["r", key, None]

        self._write_counts[key] += 1
        if self._write_counts[key] >= self._writes_per_key:
            self._active_keys[index] = max(self._active_keys) + 1
        return [self.write_function, key, self._write_counts[key]]

    async def run(self, worker: OperationSource, op: PlannedOp) -> dict[str, Any]:
        reply = await worker.request({"type": "txn", "txn": op.value}, fields={"txn": list})
        mismatch = self._find_mismatch(op.value, reply["txn"])
        if mismatch is not None:
            raise BadAnswer(
                f"{worker.node} answered the txn {canonical(op.value)} with "
                f"{excerpt(reply['txn'])}: {mismatch}"
            )
        return {"value": reply["txn"]}

    def _find_mismatch(self, requested_steps: list[Any], completed_steps: list[Any]) -> str | None:
        """Describe how a completed transaction differs from the request, apart from its reads."""
        if len(requested_steps) != len(completed_steps):
            return f"it has {len(completed_steps)} operations, not {len(requested_steps)}"

        for request, step in zip(requested_steps, completed_steps, strict=True):
            if not isinstance(step, list) or len(step) != 3:
                return f"{excerpt(step)} is not an array of three"

            # A step is [function, key, value], and the node fills in the value of a read.
            function, key, value = request
            expected_step = [function, key, step[2] if function == "r" else value]
            if canonical(step) != canonical(expected_step):
                return f"{excerpt(step)} answers {canonical(request)}"
            if function == "r" and not self._is_valid_read(step[2]):
                return f"{excerpt(step)} reads something that is no {self.value_noun}"
        return None

    def _is_valid_read(self, value: Any) -> bool:
        if value is None:
            return True
        return isinstance(value, list) and all(_is_scalar(item) for item in value)

    def check(self, history: History) -> CheckReport:
        workload = self.name.removeprefix("txn-")
        return check_transactions(history, self.options.consistency_models, workload)


class TxnRWRegister(TxnListAppend):
    """Runs transactions that read registers and write unique values to them."""

    name = "txn-rw-register"
    write_function = "w"
    value_noun = "value"

    def _is_valid_read(self, value: Any) -> bool:
        return _is_scalar(value)


def _is_scalar(value: Any) -> bool:
    return not isinstance(value, list | dict)
