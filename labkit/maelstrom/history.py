"""Records the history of a test, in the form that `labkit.check.History` reads.

An event has these fields:

- `index`, and `time` in seconds;
- `process`: the client and its node, such as "c3 on n1";
- `type`: "invoke", "ok", "fail" or "info";
- `f`, `value` and `node`: the operation, its argument or result, and the node that was asked;
- `key`, if the workload has keys;
- `error` and `code`, if the operation did not succeed;
- `final`, if the operation was invoked after the recovery period.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit.check import History
from labkit.check.histories.operation import Op

Event = dict[str, Any]


class HistoryRecorder:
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
    """Return the successful operations whose function is `f`."""
    return [op for op in history if op.f == f and op.type == "ok"]


def node_of(history: History, op: Op) -> str:
    """Return the node to which an operation was sent."""
    return str(history.events[op.invoked]["node"])


def is_final(history: History, op: Op) -> bool:
    """Return whether an operation was invoked after the recovery period."""
    return "final" in history.events[op.invoked]
