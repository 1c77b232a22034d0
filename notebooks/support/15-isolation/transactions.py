"""The transactions of a run, for the checker of isolation."""

from __future__ import annotations

from typing import Any

from labkit import Trace
from labkit.check import History, events


def transactions(trace: Trace) -> History:
    """What each node read from its last snapshot, and what it changed: a transaction for each Change that was made."""
    seen: dict[str, tuple[float, dict[str, str]]] = {}  # node: when it had its snapshot, and what was in it
    asked: dict[str, dict[str, str]] = {}
    names = sorted({str(event.node) for event in events(trace, "deliver") if event.data["$"] == "Snapshot"})
    lines: list[tuple[float, dict[str, Any]]] = []
    for event in events(trace, "deliver"):
        node, peer, message = str(event.node), str(event.peer), event.data
        if message["$"] == "Snapshot":
            seen[node] = event.time, message["at_home"]
        elif message["$"] == "Change":
            asked[peer] = message["changes"]
        elif message["$"] == "Done" and node in asked:
            began, found = seen[node]
            writes = [["w", name, value] for name, value in asked.pop(node).items()]
            reads = {"asked": [["r", name, None] for name in names], "found": [["r", n, found.get(n)] for n in names]}
            line = {"process": node, "f": "txn"}
            lines.append((began, line | {"type": "invoke", "value": reads["asked"] + writes}))
            lines.append((event.time, line | {"type": "ok", "value": reads["found"] + writes}))
    return History([line for _, line in sorted(lines, key=lambda each: each[0])])
