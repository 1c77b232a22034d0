"""`Violation`, which every property of a run reports, and the property `no_errors`."""

from __future__ import annotations

import builtins
from dataclasses import dataclass, field, fields, replace
from typing import TYPE_CHECKING, Any

from labkit.engine.trace import Trace

if TYPE_CHECKING:
    from labkit.check.verdict import Verdict


@dataclass(frozen=True)
class Violation:
    """A violation of a property in a run.

    Attributes:
        property: The name of the property.
        message: What happened.
        seq: The sequence number of the event at which the property was violated.
        time: The virtual time of that event, in seconds.
        nodes: The nodes involved.
        verdict: The evidence of a history checker, if one found the violation. It is neither
            compared nor pickled.
        hint: Advice that learners see on request.
        diagnosis: An identifier of the cause, as in `Finding`.
        kind: The kind of the property, as in `Rule`.
        statement: What the property requires, as in `Rule`.

    Example:
        >>> from labkit.check import Violation
        >>> print(Violation("Agreement", "n1 and n2 disagree", seq=42, time=1.5))
        Agreement: n1 and n2 disagree (at 1.500 s, event 42)
    """

    property: str
    message: str
    seq: int
    time: float
    nodes: tuple[str, ...] = ()
    verdict: Verdict | None = field(default=None, compare=False, repr=False)
    hint: str = ""
    diagnosis: str = ""
    kind: str = "safety"
    statement: str = ""

    def __reduce__(self) -> tuple[Any, ...]:
        without_verdict = replace(self, verdict=None)
        return type(self), tuple(getattr(without_verdict, field.name) for field in fields(self))

    # In this class, the plain name `property` refers to the field.
    @builtins.property
    def cause(self) -> tuple[str, str]:
        """A key that is equal for violations of the same property with the same diagnosis."""
        return self.property, self.diagnosis

    def __str__(self) -> str:
        return f"{self.property}: {self.message} (at {self.time:.3f} s, event {self.seq})"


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
            )
    return None
