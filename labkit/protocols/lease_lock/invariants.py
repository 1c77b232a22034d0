"""Invariants of a lock with leases and fencing tokens: one holder at a time, and tokens that only grow."""

from __future__ import annotations

from typing import Any

from labkit import Trace
from labkit.check import Violation, events, events_with_state

# --- for any lock whose nodes tell whether they hold it (`holding`), and which token they have let in (`accepted`)


def mutual_exclusion(trace: Trace) -> Violation | None:
    """At most one node holds the lock at any moment (Dijkstra 1965). A node that is down holds nothing."""
    for event, moment in events_with_state(trace, "state"):
        holders = sorted(id for id, state in moment.state.items() if state.get("holding") is True)
        if len(holders) > 1 and event.data.get("holding") is True:
            return Violation.at(event, "Mutual exclusion", f"{' and '.join(holders)} both hold the lock", *holders)
    return None


def tokens_only_grow(trace: Trace) -> Violation | None:
    """Fencing: the storage never accepts a token smaller than one that it accepted before, even across crashes."""
    highest: dict[str, int] = {}
    for event in events(trace, "state"):
        node, token = str(event.node), event.data.get("accepted")
        if isinstance(token, int):
            if token < highest.get(node, token):
                return Violation.at(event, "Fencing", f"{node} let in token {token} after token {highest[node]}", node)
            highest[node] = token
    return None


def tokens_are_unique(trace: Trace) -> Violation | None:
    """Each grant of the lock has a token greater than those of all earlier grants, also across crashes of the lock
    service. The same answer to the same request is the same grant."""
    last: tuple[str, Any] | None = None
    for event in events(trace, "send"):
        grant = str(event.peer), event.data
        if event.data.get("$") != "Granted" or grant == last:
            continue
        worker, token = grant[0], event.data["token"]
        if last is not None and token <= last[1]["token"]:
            before = f"after {last[0]} had got token {last[1]['token']}"
            what = f"{event.node} granted the lock to {worker} with token {token}, {before}"
            return Violation.at(event, "Tokens grow", what, event.node, worker, last[0])
        last = grant
    return None
