"""`Violation`, the result of every property of a run, and the property that no node raises an
exception.
"""

from __future__ import annotations

import builtins
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from labkit.engine.trace import Trace

if TYPE_CHECKING:
    from labkit.check.verdict import Verdict


@dataclass(frozen=True)
class Violation:
    """A violation of `property` by `nodes` at the event `seq` and the virtual `time`, explained by
    `message`.

    hint: advice that learners see on request. verdict: the evidence of a history checker, if one
    found the violation; it is neither compared nor pickled. diagnosis: identifies the cause, see
    `Finding`. kind, statement: see `Rule`.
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
        details = self.hint, self.diagnosis, self.kind, self.statement
        return type(self), (
            self.property,
            self.message,
            self.seq,
            self.time,
            self.nodes,
            None,
            *details,
        )

    @builtins.property
    def cause(self) -> tuple[str, str]:
        """Equal for violations of the same property with the same diagnosis."""
        return self.property, self.diagnosis

    def __str__(self) -> str:
        return f"{self.property}: {self.message} (at {self.time:.3f} s, event {self.seq})"


def no_errors(trace: Trace) -> Violation | None:
    """The property that no node raised an exception in `trace`.

    A node with a twin is Byzantine, so it is exempt.
    """
    byzantine: set[str | None] = set()
    for event in trace.select("error", "add"):
        if event.kind == "add" and event.id:
            byzantine |= {event.node, event.peer}
        if event.kind == "add" or event.node in byzantine:
            continue
        what = f"{event.node} raised {event.data['error']} ({event.data['where']})"
        nodes = (str(event.node),)
        place = event.data["where"]
        return Violation("No exceptions", what, event.seq, event.time, nodes, diagnosis=place)
    return None
