"""Compares the runs of a program before and after an edit, to tell what has made them differ.

No analysis of source code proves that an edit is harmless, but a run can refute it. A node is
deterministic, so if it acts differently after the same events, the edit has changed its behaviour.
If the faults, the network or the clients differ first, the node has merely got another run.
"""

from collections.abc import Collection, Iterator
from enum import IntEnum
from typing import Any, NamedTuple

from labkit.course.publish.edits.handlers import UNUSED_MESSAGE
from labkit.course.publish.edits.messages import UNUSED_FIELD
from labkit.engine.data.kinds import EVENTS, EventKind
from labkit.engine.data.values import plain
from labkit.engine.trace.state import Event
from labkit.engine.trace.trace import Trace
from labkit.explore.runs.experiment import Run


class Relation(IntEnum):
    """How an edited program's run relates to the original's. A higher value differs more."""

    SAME_RUN = 0
    OTHER_RUN = 1
    OTHER_BEHAVIOUR = 2


class _Fact(NamedTuple):
    """An event, without what a harmless edit changes in it."""

    time: float
    kind: EventKind
    node: str | None
    peer: str | None
    detail: Any


def compare(original: Run, edited: Run, attributes: Collection[str]) -> Relation:
    """Compare two runs with the same seed, up to the original's violation or the end of either.

    Args:
        original: The run of the program without an edit.
        edited: The run of the edited program.
        attributes: The attributes that must have the same values in both.
    """
    old_facts = _facts(original.trace, attributes)
    new_facts = _facts(edited.trace, attributes)
    for old, new in zip(old_facts, new_facts, strict=False):
        if original.violation is not None and min(old.time, new.time) > original.violation.time:
            break
        if old != new:
            rows = [EVENTS[old.kind], EVENTS[new.kind]]
            has_acted = any(row.role == "effect" for row in rows)
            # A fault can cut a step short, and then stands where the other run has an effect.
            is_disturbed = any(row.role == "fault" or row.is_side_effect for row in rows)
            return (
                Relation.OTHER_BEHAVIOUR if has_acted and not is_disturbed else Relation.OTHER_RUN
            )
    return Relation.SAME_RUN


def _facts(trace: Trace, attributes: Collection[str]) -> Iterator[_Fact]:
    unused_ids = set()
    for event in trace:
        detail = _detail(event, attributes)
        is_own_message = event.node is not None and event.node == event.peer
        if is_own_message and _is_unused_message(detail):
            unused_ids.add(event.id)
        if is_own_message and event.id in unused_ids:
            continue
        # A note's text may have a name in it.
        if event.kind != "note" and (event.kind != "state" or detail):
            yield _Fact(event.time, event.kind, event.node, event.peer, detail)


def _is_unused_message(detail: Any) -> bool:
    name = detail.get("$", "") if isinstance(detail, dict) else ""
    return bool(name.rpartition(".")[2] == UNUSED_MESSAGE.lower())  # A part's name comes first.


def _detail(event: Event, attributes: Collection[str]) -> Any:
    row = EVENTS[event.kind]
    if event.kind == "set":
        return event.due
    if event.kind == "state":
        names = [name for name in event.data if name.partition(".")[0] in attributes]
        return {name: _without_edits(plain(event.data[name])) for name in names}
    if row.has_message or row.role == "fault":
        return _without_edits(plain(event.data))
    return None


def _without_edits(data: Any) -> Any:
    """Return plain data without the unused field, and in lower case, which undoes a renaming."""
    if isinstance(data, str):
        return data.lower()
    if isinstance(data, list):
        return [_without_edits(item) for item in data]
    if isinstance(data, dict):
        # A signature covers the class's name and all fields.
        omitted = (UNUSED_FIELD, "signature") if "$" in data else ()
        return {key: _without_edits(value) for key, value in data.items() if key not in omitted}
    return data
