"""What an animation is about: the state to watch, the steps to caption, the period to show, and the
outcome.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

from labkit.engine.trace import Trace
from labkit.errors import LabkitError
from labkit.view.director.caption import Step
from labkit.view.director.templates import join_names
from labkit.view.parts import inner

Label = str | tuple[str, str | None] | None  # a text, or a text and its colour
Watch = Callable[[str, Mapping[str, Any]], Label]
Outcome = str | tuple[str, str]  # a headline, or a headline and a line of detail


@dataclass(frozen=True)
class Focus:
    """The options of `Cluster.view` and `Replay` that make an animation answer one question
    (docs/captions.md).

    title: the heading, usually the question.
    watch: what labels and colours the nodes: the name of a public attribute, or a function of a node's id and its
        public attributes. The function returns a text (equal texts get the same colour), a text and one of
        `colours.COLOURS` or None, or None for the usual drawing. A client's attributes are "requests" and "replies".
    says: the captions, which replace all others except those of faults and lost messages. A key is an attribute that
        changes, the class of a message that arrives, or a kind of step ("invoke", "ok", "crash", "drop", ...). A value
        is a format string, which may use `node`, `sender`, `receiver`, the message's fields and the node's
        attributes; or a function of the `Step` that returns a sentence or None. The first sentence is used, unless it
        was shown before.
    start: the virtual time at which the animation begins.
    end: the virtual time after which it skips ahead to the end of the run.
    outcome: the last caption, or a function that computes it from the cluster.
    """

    title: str | None = None
    watch: str | Watch | None = None
    says: Mapping[str, str | Callable[[Step], str | None]] = field(default_factory=dict)
    start: float = 0.0
    end: float = math.inf
    outcome: Outcome | Callable[[Any], Outcome] | None = None

    def check(self, trace: Trace) -> None:
        """Raises LabkitError if the period is not within `trace`, or if no node has the watched
        attribute.
        """
        if not 0 <= self.start <= trace.now:
            raise LabkitError(
                f"start={self.start:g} is outside the run, which lasts from 0 to {trace.now:g} s"
            )
        if self.end < self.start:
            raise LabkitError(f"end={self.end:g} is before start={self.start:g}")
        if isinstance(self.watch, str):
            parts = {node: drawn.get("part") for node, drawn in trace.drawn.items()}
            names = {
                inner(name, parts.get(one.node or ""))
                for one in trace.select("state")
                for name in one.data
            }
            if names and self.watch not in names:
                raise LabkitError(
                    f"no node has a public attribute {self.watch!r}; they have "
                    f"{', '.join(sorted(names))}"
                )

    def sentence(self, step: Step, state: Mapping[str, Any]) -> str | None:
        """The caption from `says` for `step`, at a node in this `state`. "" suppresses that of a
        fault or loss.
        """
        arrived = step.flight.name if step.flight else None
        for key, text in self.says.items():
            if key in (step.kind, arrived) or (key in step.changed and step.kind != "start"):
                sentence = (
                    text.format_map({**state, **_fields(step)})
                    if isinstance(text, str)
                    else text(step)
                )
                if sentence:
                    return sentence
        return "" if step.kind in self.says else None

    def outcome_of(self, run: Any) -> list[list[str]] | None:
        """The outcome of `run` as phrases, the headline first; None if there is none."""
        outcome = self.outcome(run) if callable(self.outcome) else self.outcome
        lines = (outcome,) if isinstance(outcome, str) else outcome
        return [["{}", line] for line in lines] if lines else None


def _fields(step: Step) -> dict[str, Any]:
    """The node of a step, and the message that it received, or else those that it sent."""
    flights = [step.flight] if step.flight else step.sent
    if not flights:
        return {"node": step.node}
    receivers = join_names([flight.receiver for flight in flights])
    return flights[0].message | {
        "node": step.node,
        "sender": flights[0].sender,
        "receiver": receivers,
    }
