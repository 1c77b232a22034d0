"""The invariant of an election without terms. Nodes have a public attribute `role`."""

from __future__ import annotations

from labkit import Event, Trace
from labkit.check import Violation, events


def one_leader(trace: Trace, grace: float = 0.0) -> Violation | None:
    """Two running nodes never both lead for longer than `grace` seconds, the time allowed for announcing a leader."""
    leading: dict[str, Event] = {}  # who leads, and the event that told so
    for event in events(trace):
        first, *later = sorted(leading, key=lambda id: leading[id].time) or [""]
        if later and event.time > leading[later[0]].time + grace:
            return _both_lead(leading[later[0]], first, later[0])
        node = str(event.node)
        if event.kind in ("start", "crash") or (event.kind == "state" and event.data.get("role", "leader") != "leader"):
            leading.pop(node, None)
        elif event.kind == "state" and event.data.get("role") == "leader":
            others = [id for id in leading if id != node]
            leading[node] = event
            if others and not grace:
                return _both_lead(event, others[0], node)
    return None


def _both_lead(event: Event, first: str, second: str) -> Violation:
    return Violation.at(event, "One leader", f"{first} still leads, and {second} leads too", first, second)
