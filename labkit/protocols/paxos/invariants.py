"""The safety properties of consensus (Lamport 2001, section 2.1; Chandra and Toueg 1996, section 6.1).

A node's decision is its public attribute `chosen` or `decision`, which is None until it decides.
"""

from __future__ import annotations

from typing import Any

from labkit import Event, Trace
from labkit.check import Specification, Violation, events

DECISIONS = ("chosen", "decision")
UNDECIDED = ("undecided",)


class Consensus(Specification):
    """A model for histories: the first value proposed is the answer to every proposal."""

    name = "consensus"
    operations = ("propose",)
    start: Any = UNDECIDED

    def step(self, state: Any, op: str, value: Any, result: Any) -> Any:
        chosen = (value,) if state == UNDECIDED else state
        return chosen if result == chosen[0] else None


def _decided(event: Event) -> Any:
    made = (event.data.get(name) for name in DECISIONS) if event.kind == "state" else ()
    return next((value for value in made if value is not None), None)


def agreement(trace: Trace) -> Violation | None:
    """Agreement: only a single value is chosen (Lamport 2001, section 2.1), across all nodes and restarts. The field
    `value` of a reply to a client counts too."""
    first: tuple[str, Any] | None = None
    for event in events(trace, "state", "ok"):
        node, value = str(event.node), _decided(event)
        if event.kind == "ok" and isinstance(event.data, dict):
            node, value = str(event.peer), event.data.get("value")
        if value is None:
            continue
        other, chosen = first = first or (node, value)
        if chosen != value and node == other:
            return Violation.at(event, "Agreement", f"{node} decided {chosen!r}, and later {value!r}", other, node)
        if chosen != value:
            what = f"{other} decided {chosen!r}, and {node} decided {value!r}"
            return Violation.at(event, "Agreement", what, other, node)
    return None


def validity(trace: Trace) -> Violation | None:
    """Validity: only a value that has been proposed may be chosen (Lamport 2001, section 2.1). Proposed is what a
    client sent in a field `value`."""
    proposed: list[Any] = []
    for event in events(trace, "invoke", "state"):
        if event.kind == "invoke":
            proposed.append(event.data.get("value"))
        value = _decided(event)
        if value is not None and value not in proposed:
            return Violation.at(event, "Validity", f"{event.node} decided {value!r}, which nobody proposed", event.node)
    return None
