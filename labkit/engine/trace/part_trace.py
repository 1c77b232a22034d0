"""Projects a trace onto one part of its nodes, as if each node consisted of that part alone."""

from __future__ import annotations

from typing import Any

from msgspec.structs import asdict

from labkit.engine.data.changes import read, renamed
from labkit.engine.data.kinds import CLIENT_KINDS, MESSAGE_KINDS, SENDING_KINDS
from labkit.engine.data.part_messages import kind_for, origin
from labkit.engine.trace.trace import Event, Trace
from labkit.errors import LabkitError


def of_part(trace: Trace, part: str) -> Trace:
    """Implement `Trace.part`."""
    part_trace = Trace(
        title=f"{trace.title}, {part}", seed=trace.seed, nodes=trace.nodes, topology=trace.topology
    )
    part_trace.now = trace.now
    part_trace.programs = trace.programs
    part_trace.form = trace.form
    part_trace.fifo = trace.fifo
    part_trace.drawn = {
        id: {"protocol": drawn["protocol"]}
        for id, drawn in trace.drawn.items()
        if drawn.get("part") == part and "protocol" in drawn
    }
    part_trace.causes.messages = dict(trace.causes.messages)

    projection = _Projection(f"{part}.")
    for event in trace:
        projected_event = projection.project(event)
        if projected_event is not None:
            part_trace.record(projected_event[1:])  # A trace does not store `seq`.

    if not (projection.message_ids or projection.timers or any(part_trace.select("state"))):
        raise LabkitError(f"no node of this run has a part {part!r}")
    return part_trace


class _Projection:
    """Selects the events of one part from a trace, in order, and removes the part's prefix.

    A delivery or a cancellation carries only an id, so this remembers which messages and timers
    belong to the part.
    """

    def __init__(self, prefix: str):
        self._prefix = prefix
        self.message_ids: set[int | None] = set()
        self.timers: set[tuple[str | None, int | None]] = set()  # (node, timer id)

    def project(self, event: Event) -> Event | None:
        """Return the event as the part sees it, or None if it does not concern the part."""
        match event.kind:
            case kind if kind in SENDING_KINDS:
                return self._project_message(event)
            case kind if kind in MESSAGE_KINDS:
                return event if event.id in self.message_ids else None
            case "set" | "expire" | "timer":
                return self._project_timer(event)
            case "cancel":
                return event if (event.node, event.id) in self.timers else None
            case "state" | "disk":
                return self._project_changes(event)
            case kind if kind in CLIENT_KINDS:
                return None  # Clients talk to whole nodes.
            case _:
                return event

    def _project_message(self, event: Event) -> Event | None:
        message = _strip_prefix(event.data, self._prefix)
        if message is None:
            return None
        self.message_ids.add(event.id)
        return event._replace(data=message)

    def _project_timer(self, event: Event) -> Event | None:
        name = event.data
        if not name.startswith(self._prefix):
            return None
        self.timers.add((event.node, event.id))
        return event._replace(data=name.removeprefix(self._prefix))

    def _project_changes(self, event: Event) -> Event | None:
        changes = renamed(event.data, self._name_in_part)
        return event._replace(data=changes) if changes or read(changes, "own") else None

    def _name_in_part(self, name: str) -> str | None:
        return name.removeprefix(self._prefix) if name.startswith(self._prefix) else None


def _strip_prefix(message: Any, prefix: str) -> Any:
    """Return the message without a part's prefix, or None if it is not for that part."""
    if isinstance(message, dict):  # The trace was read from a file.
        name = message.get("$", "")
        if not name.startswith(prefix):
            return None
        return message | {"$": name.removeprefix(prefix)}

    message_origin = origin(type(message))
    if message_origin is None or not f"{message_origin.part}.".startswith(prefix):
        return None
    kind = message_origin.kind
    if nested_part := message_origin.part[len(prefix) :]:
        kind = kind_for(kind, nested_part)
    return kind(**asdict(message))
