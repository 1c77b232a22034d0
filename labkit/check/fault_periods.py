"""The faults of a history. As in Jepsen, they are the events of the process "nemesis"."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Any

from labkit.check.pairing import NEMESIS
from labkit.engine.descriptions import brief, sides
from labkit.engine.trace import Event

# The kind of fault that an event's `f` begins or ends. Besides these, "start-X" begins X and
# "stop-X" ends it.
BEGINS = {
    "partition": "partition",
    "cut": "partition",
    "crash": "crash",
    "kill": "crash",
    "pause": "pause",
}
ENDS = {"heal": "partition", "restart": "crash", "resume": "pause"}
STATES = {"partition": "cut off", "crash": "down", "pause": "paused"}
TRACE_KINDS = ("partition", "heal", "link", "crash", "start", "pause", "resume")


@dataclass
class FaultPeriod:
    """One fault of a history.

    kind: "partition", "crash", "pause", or the nemesis's own word. label: the fault in words, such
    as "n1 down". start, end: numbers of events; `end` is None if it was never repaired, and equals
    `start` if it has no duration.
    """

    kind: str
    label: str
    start: int
    end: int | None = None


def nemesis_events(event: Event) -> list[dict[str, Any]]:
    """What an event of a trace, of one of `TRACE_KINDS`, adds to a history."""
    line = {"process": "nemesis", "type": "info", "time": event.time}
    if event.kind == "link":
        link = f"{event.node or 'any node'}–{event.peer or 'any node'}"
        changed = [name for name in ("cut", "clog", "loss") if name in event.data]
        return [
            line | {"f": f"{'start' if event.data[name] else 'stop'}-{name}", "value": link}
            for name in changed
        ]
    if event.kind == "start":
        return [line | {"f": "restart", "value": event.node}] if (event.id or 0) > 1 else []
    return [
        line | {"f": event.kind, "value": event.data if event.kind == "partition" else event.node}
    ]


def fault_periods(events: list[dict[str, Any]]) -> list[FaultPeriod]:
    """The faults among a history's events, in order of their beginning."""
    own = [(number, event) for number, event in enumerate(events) if event["process"] in NEMESIS]
    kills = any(event.get("f") == "kill" for _, event in own)
    # Jepsen's "start" is the opposite of "kill" or of "stop"
    begins = BEGINS | ({} if kills else {"start": "fault"})
    ends = ENDS | {"stop": "fault"} | ({"start": "crash"} if kills else {})
    periods: list[FaultPeriod] = []
    active: dict[tuple[str, str], FaultPeriod] = {}
    previous: dict[str, Any] = {}
    for number, event in own:
        f = str(event.get("f")).lstrip(":")
        value = event.get("value")
        if previous.get("f") == f and (previous.get("value") is None or _is_report(value)):
            previous = {}
            continue  # Jepsen logs each action twice: when it begins, and with its outcome
        previous = event
        target = _target(value)
        kind = begins.get(f) or ends.get(f) or re.sub("^(start|stop)-", "", f)
        if f in ends or f.startswith("stop-"):
            kinds = (kind, "cut", "clog") if f == "heal" else (kind,)
            for key in [
                key for key in active if key[0] in kinds and (not target or key[1] in ("", target))
            ]:
                active.pop(key).end = number
            continue
        label = str(event.get("label") or _label(kind, target))
        if f not in begins and not f.startswith("start-"):
            periods.append(FaultPeriod(kind, label, number, number))
            continue
        if kind == "partition" and (replaced := active.pop((kind, ""), None)):
            replaced.end = number
        if (key := (kind, "" if kind == "partition" else target)) not in active:
            active[key] = FaultPeriod(kind, label, number)
            periods.append(active[key])
    return periods


def _is_report(value: Any) -> bool:
    return isinstance(value, dict) or (
        isinstance(value, list) and any(isinstance(item, dict) for item in value)
    )


def _target(value: Any) -> str:
    """The nodes that a fault concerns, in words; "" if that is not known."""
    value = value.get("groups") if isinstance(value, dict) else value
    if isinstance(value, list | tuple) and all(isinstance(item, str) for item in value):
        value = [value]
    if isinstance(value, list | tuple) and all(isinstance(group, list | tuple) for group in value):
        return sides(map(str, group) for group in value)
    return (
        brief(value, 40)
        if isinstance(value, str) and value not in ("all", "one", "primaries")
        else ""
    )


def _label(kind: str, target: str) -> str:
    if not target:
        return kind
    return (
        f"{target} {STATES[kind]}" if kind in STATES and "|" not in target else f"{kind}: {target}"
    )
