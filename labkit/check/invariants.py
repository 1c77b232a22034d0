"""The property `no_errors`, and the `Violation` that every property reports."""

from __future__ import annotations

from labkit.check.evidence import cite
from labkit.engine.trace import Trace
from labkit.engine.violation import Violation

__all__ = ["Violation", "no_errors"]


def no_errors(trace: Trace) -> Violation | None:
    """Check the property that no node raised an exception.

    A node that has a twin (see `Cluster.twin`) is Byzantine, so it is exempt, and so is the twin.
    """
    byzantine: set[str | None] = set()
    for event in trace.select("error", "add"):
        if event.kind == "add":
            is_twin = bool(event.id)
            if is_twin:
                byzantine |= {event.node, event.peer}
        elif event.node not in byzantine:
            location = event.data["where"]
            return Violation(
                property="No exceptions",
                message=f"{event.node} raised {event.data['error']} ({location})",
                seq=event.seq,
                time=event.time,
                nodes=(str(event.node),),
                diagnosis=location,
                evidence=[cite(event, f"{event.node} raises {event.data['error']}")],
            )
    return None
