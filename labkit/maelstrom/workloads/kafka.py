"""The kafka workload: clients append to logs, poll them, and commit how far they have read."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from typing import Any

from labkit.check import History
from labkit.maelstrom.checks.logs import check_logs
from labkit.maelstrom.client import BadAnswer, OperationError
from labkit.maelstrom.options import Options
from labkit.maelstrom.protocol import excerpt, is_integer
from labkit.maelstrom.verdict import CheckReport
from labkit.maelstrom.workloads.base import OperationSource, PlannedOp, Workload

DEFAULT_KEY_COUNT = 4
DEFAULT_WRITES_PER_KEY = 1024
ASSIGN_PROBABILITY = 1 / 16
CRASH_PROBABILITY = 1 / 128
# The final polls may take as long as the recovery period, but at least this many seconds.
MIN_FINAL_POLL_TIME = 1.0
FINAL_POLL_INTERVAL = 0.05


class Kafka(Workload):
    """Sends to and polls one log for each key.

    `worker.state["offsets"]` holds the next offset to poll for each assigned key. The operations:

    - `assign`: poll the keys in `value` from now on.
    - `send`: append `value` to the log `key`. The result is [offset, message].
    - `poll`: the result maps keys to lists of [offset, message].
    - `crash`: replace the client, which forgets its offsets.
    """

    name = "kafka"
    has_final = True

    def __init__(self, options: Options):
        super().__init__(options)
        self._writes_per_key = options.max_writes_per_key or DEFAULT_WRITES_PER_KEY
        key_count = options.key_count or DEFAULT_KEY_COUNT
        self._active_keys = [str(number) for number in range(key_count)]
        self._all_keys = list(self._active_keys)
        self._send_counts: Counter[str] = Counter()
        # For each key, the highest offset that any client has sent to or polled.
        self._highest_offsets: dict[str, int] = {}

    def next(self, worker: OperationSource) -> PlannedOp:
        draw = self.rng.random()
        if draw < CRASH_PROBABILITY:
            return PlannedOp("crash")
        if draw < CRASH_PROBABILITY + ASSIGN_PROBABILITY or "offsets" not in worker.state:
            key_count = self.rng.randint(1, len(self._active_keys))
            return PlannedOp("assign", sorted(self.rng.sample(self._active_keys, key_count)))
        if self.rng.random() < 0.5:
            return PlannedOp("poll")
        return self._next_send()

    def _next_send(self) -> PlannedOp:
        """Generate a send to a random key, and replace that key if its log is full."""
        index = self.rng.randrange(len(self._active_keys))
        key = self._active_keys[index]
        self._send_counts[key] += 1
        if self._send_counts[key] >= self._writes_per_key:
            new_key = str(len(self._all_keys))
            self._active_keys[index] = new_key
            self._all_keys.append(new_key)
        return PlannedOp("send", value=self._send_counts[key], key=key)

    async def run(self, worker: OperationSource, op: PlannedOp) -> dict[str, Any]:
        if op.f == "crash":
            raise OperationError(None, "the client was thrown away, as planned", definite=False)
        if op.f == "send":
            return await self._send(worker, op)
        if op.f == "assign":
            return await self._assign(worker, op)
        return await self._poll(worker)

    async def _send(self, worker: OperationSource, op: PlannedOp) -> dict[str, Any]:
        body = {"type": "send", "key": op.key, "msg": op.value}
        reply = await worker.request(body, fields={"offset": int})
        self._observe_offset(op.key, reply["offset"])
        return {"value": [reply["offset"], op.value]}

    async def _assign(self, worker: OperationSource, op: PlannedOp) -> dict[str, Any]:
        """Switch to the given keys.

        A key that was already assigned keeps its offset. A new one starts after the committed
        offset, or at 0 if there is none. After recovery, all keys start at 0.
        """
        if op.final:
            worker.state["offsets"] = dict.fromkeys(op.value, 0)
            return {}

        body = {"type": "list_committed_offsets", "keys": op.value}
        reply = await worker.request(body, fields={"offsets": dict})
        committed_offsets = reply["offsets"]
        for key, offset in committed_offsets.items():
            if not is_integer(offset):
                raise BadAnswer(
                    f"{worker.node} listed the committed offset of key {key} as {offset!r}, not "
                    "an integer"
                )

        old_offsets = worker.state.get("offsets", {})
        worker.state["offsets"] = {
            key: old_offsets.get(key, committed_offsets.get(key, -1) + 1) for key in op.value
        }
        return {}

    async def _poll(self, worker: OperationSource) -> dict[str, Any]:
        """Poll the assigned keys, and commit the highest offset that was read of each."""
        offsets = worker.state.get("offsets", {})
        body = {"type": "poll", "offsets": dict(offsets)}
        reply = await worker.request(body, fields={"msgs": dict})

        highest_read_offsets = {}
        for key, pairs in reply["msgs"].items():
            if not isinstance(pairs, list) or not all(_is_offset_pair(pair) for pair in pairs):
                raise BadAnswer(
                    f"{worker.node} polled key {key} as {excerpt(pairs)}, which is no array of "
                    "[offset, message]"
                )
            if pairs:
                highest_read_offsets[key] = max(offset for offset, _ in pairs)

        for key, offset in highest_read_offsets.items():
            if key in offsets:
                offsets[key] = max(offsets[key], offset + 1)
            self._observe_offset(key, offset)

        completion: dict[str, Any] = {"value": reply["msgs"]}
        if highest_read_offsets:
            try:
                await worker.request({"type": "commit_offsets", "offsets": highest_read_offsets})
            except OperationError as error:
                completion["commit_error"] = error.text
        return completion

    def _observe_offset(self, key: str, offset: int) -> None:
        self._highest_offsets[key] = max(self._highest_offsets.get(key, -1), offset)

    async def final(self, worker: OperationSource) -> AsyncIterator[PlannedOp]:
        """Poll all keys from the beginning, until the end of each is reached or time is up."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + max(self.options.recovery, MIN_FINAL_POLL_TIME)
        yield PlannedOp("assign", list(self._all_keys), final=True)
        while loop.time() < deadline:
            yield PlannedOp("poll", final=True)
            if self._has_read_everything(worker):
                break
            await asyncio.sleep(FINAL_POLL_INTERVAL)

    def _has_read_everything(self, worker: OperationSource) -> bool:
        offsets = worker.state.get("offsets")
        if not offsets:
            return False
        return all(
            offsets.get(key, 0) > highest_offset
            for key, highest_offset in self._highest_offsets.items()
        )

    def check(self, history: History) -> CheckReport:
        return check_logs(history)


def _is_offset_pair(pair: Any) -> bool:
    return isinstance(pair, list) and len(pair) == 2 and is_integer(pair[0])
