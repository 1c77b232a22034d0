"""Extracts the transactions of a run for the serializability checker."""

from __future__ import annotations

from typing import Any

from labkit import Trace
from labkit.check import History, Past


def transactions(trace: Trace) -> History:
    """One transaction for each committed Change: the reads from the node's last snapshot, and its
    writes.
    """
    # node: when it had its snapshot, and what was in it
    seen: dict[str, tuple[float, dict[str, str]]] = {}
    asked: dict[str, dict[str, str]] = {}
    past = Past.of(trace)
    names = sorted({snapshot.receiver for snapshot in past.received(kind="Snapshot")})
    lines: list[tuple[float, dict[str, Any]]] = []
    for step in past.steps():
        node = step.node
        message = step.message
        if message is None:
            continue
        if message.kind == "Snapshot":
            seen[node] = step.time, message["at_home"]
        elif message.kind == "Change":
            asked[message.sender] = message["changes"]
        elif message.kind == "Done" and node in asked:
            began, found = seen[node]
            writes = [["w", name, value] for name, value in asked.pop(node).items()]
            reads = {
                "asked": [["r", name, None] for name in names],
                "found": [["r", n, found.get(n)] for n in names],
            }
            line = {"process": node, "f": "txn"}
            lines.append((began, line | {"type": "invoke", "value": reads["asked"] + writes}))
            lines.append((step.time, line | {"type": "ok", "value": reads["found"] + writes}))
    return History([line for _, line in sorted(lines, key=lambda each: each[0])])
