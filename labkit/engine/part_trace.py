"""Projects a trace onto one part of its nodes, as if each node consisted of that part alone."""

from __future__ import annotations

from typing import Any

from labkit.engine.parts import kind_for, original, rename
from labkit.engine.trace import Trace
from labkit.errors import LabkitError


def of_part(trace: Trace, part: str) -> Trace:
    """See `Trace.part`."""
    prefix = f"{part}."
    found = Trace(
        title=f"{trace.title}, {part}", seed=trace.seed, nodes=trace.nodes, edges=trace.edges
    )
    found.now = trace.now
    messages: set[Any] = set()
    timers: set[Any] = set()
    for event in trace:
        kind = event.kind
        data = event.data
        which = (event.node, event.id)
        if kind in ("send", "duplicate", "corrupt"):
            data = _message(data, prefix)
            if data is None:
                continue
            messages.add(event.id)
        elif kind in ("deliver", "drop", "wait", "retime"):
            if event.id not in messages:
                continue
        elif kind in ("set", "timer"):
            if not data.startswith(prefix):
                continue
            timers.add(which)
            data = data[len(prefix) :]
        elif kind == "cancel":
            if which not in timers:
                continue
        elif kind in ("state", "disk"):
            data = {
                name[len(prefix) :]: value
                for name, value in data.items()
                if name.startswith(prefix)
            }
            if not data:
                continue
        elif kind in ("invoke", "ok", "info"):  # clients talk to whole nodes
            continue
        found.record((event.time, kind, event.node, event.peer, event.id, event.due, data))
    if not messages and not timers and not any(found.select("state")):
        raise LabkitError(f"no node of this run has a part {part!r}")
    return found


def _message(message: Any, prefix: str) -> Any:
    """The message without the part's name, or None if it is not for that part."""
    if isinstance(message, dict):  # of a trace that was read from a file
        name = message.get("$", "")
        return message | {"$": name[len(prefix) :]} if name.startswith(prefix) else None
    kind, path = original(type(message)) or (type(message), "")
    if not f"{path}.".startswith(prefix):
        return None
    inner = path[len(prefix) :]
    return rename(message, kind_for(kind, inner) if inner else kind)
