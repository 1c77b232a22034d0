"""Extracts the transactions of a run for the serializability checker."""

from __future__ import annotations

from typing import Any

from labkit import Trace
from labkit.check import History, Past


def transactions(trace: Trace) -> History:
    """Build a history with one transaction for each committed Change.

    A transaction reads every doctor's row from its client's last snapshot, and writes its changes.
    The lines are in Jepsen's format.
    """
    past = Past.of(trace)
    doctors = sorted({snapshot.receiver for snapshot in past.received(kind="Snapshot")})
    snapshots: dict[str, tuple[float, dict[str, str]]] = {}  # client -> (time of arrival, rows)
    pending_changes: dict[str, dict[str, str]] = {}  # by client
    timed_lines: list[tuple[float, dict[str, Any]]] = []

    for step in past.steps():
        message = step.message
        if message is None:
            continue
        if message.kind == "Snapshot":
            snapshots[step.node] = (step.time, message["at_home"])
        elif message.kind == "Change":
            pending_changes[message.sender] = message["changes"]
        elif message.kind == "Done" and step.node in pending_changes:
            began_at, rows = snapshots[step.node]
            writes = [["w", name, value] for name, value in pending_changes.pop(step.node).items()]
            requested_reads = [["r", name, None] for name in doctors]
            completed_reads = [["r", name, rows.get(name)] for name in doctors]
            line = {"process": step.node, "f": "txn"}
            timed_lines.append(
                (began_at, line | {"type": "invoke", "value": requested_reads + writes})
            )
            timed_lines.append(
                (step.time, line | {"type": "ok", "value": completed_reads + writes})
            )

    timed_lines.sort(key=lambda timed_line: timed_line[0])
    return History([line for _, line in timed_lines])
