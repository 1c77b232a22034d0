"""The history of a test, written down as it happens, for `labkit.check.History` to read.

An event has `index`, `time` (seconds), `process` (the client, and the node that it asks), `type`
(invoke, ok, fail, info), `f`, `key` where the workload has keys, `value` and `node`; if something
went wrong, the `error` and its `code`. `final` marks what was asked after recovery.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit.check import History
from labkit.check.operation import Op

Event = dict[str, Any]


class Recorder:
    """Collects the events of a run."""

    def __init__(self, clock: Callable[[], float], write: Callable[[Event], None]):
        self.events: list[Event] = []
        self._clock = clock
        self._write = write

    def add(self, process: str, type: str, f: str, **fields: Any) -> None:
        event = {
            "index": len(self.events),
            "time": round(self._clock(), 6),
            "process": process,
            "type": type,
            "f": f,
        }
        event |= fields
        self.events.append(event)
        self._write(event)

    def history(self) -> History:
        return History(self.events, independent=False)


def answered(history: History, f: str) -> list[Op]:
    """The operations of one kind that succeeded."""
    return [op for op in history if op.f == f and op.type == "ok"]


def node(history: History, op: Op) -> str:
    """The node that was asked."""
    return str(history.events[op.invoked]["node"])


def is_final(history: History, op: Op) -> bool:
    """Whether it was asked after recovery."""
    return "final" in history.events[op.invoked]
