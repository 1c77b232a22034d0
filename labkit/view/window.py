"""Cuts a long run down to its last events, for the recording that a saved notebook keeps."""

from __future__ import annotations

from typing import Any

from labkit.engine.data.kinds import FAULT_KINDS, PAUSED_AFTER, SETTING_KINDS, EventKind
from labkit.engine.trace.trace import COLUMNS, Trace

# These faults add up, so all are kept. Of the others the latest suffices, or the disk shows them.
_CUMULATIVE_KINDS = (FAULT_KINDS - {*SETTING_KINDS, *PAUSED_AFTER, "partition", "damage"}) | {
    "link"
}


def last(trace: Trace, events: int) -> dict[str, Any]:
    """Return the document of a run, cut down to its last `events` events.

    Of the earlier events it keeps those that are still in effect, such as the last start of each
    node, its state, the messages in flight and the partition. If any are missing, the document's
    "left_out" says how many, and until when.
    """
    start = len(trace) - events
    if start <= 0:
        return trace.document()

    earlier_events = _events_in_effect(trace.columns(0, start))
    recent_columns = trace.columns(start)
    columns = {
        name: [event[name] for event in earlier_events] + recent_columns[name] for name in COLUMNS
    }
    trace.add_optional_columns(columns)
    omitted_count = start - len(earlier_events)
    marks = [
        mark | {"seq": mark["seq"] - omitted_count} for mark in trace.marks if mark["seq"] >= start
    ]
    return trace.header() | {
        "events": columns,
        "marks": marks,
        "left_out": {"events": omitted_count, "until": recent_columns["time"][0]},
    }


def _events_in_effect(columns: dict[str, list[Any]]) -> list[dict[str, Any]]:
    """Return the events that determine the state after the last one, in order."""
    values = _merged_values(columns)
    events = []
    for seq in _seqs_in_effect(columns):
        event = {name: columns[name][seq] for name in COLUMNS}
        if event["kind"] in ("state", "disk"):
            # The event stands for all earlier ones of its kind. None means "deleted".
            merged_values = values[event["kind"], event["node"]]
            event["data"] = {
                name: value for name, value in merged_values.items() if value is not None
            }
        events.append(event)
    return events


def _seqs_in_effect(columns: dict[str, list[Any]]) -> list[int]:
    """Find the latest event about each subject, such as one timer, unless another has undone it."""
    latest_seqs: dict[tuple[Any, ...], int] = {}  # the seq of the latest event, by subject
    rows = zip(columns["kind"], columns["node"], columns["id"], strict=True)
    kind: EventKind
    for seq, (kind, node, id) in enumerate(rows):
        if kind in ("send", "duplicate"):
            latest_seqs["flight", id] = seq
        elif kind in ("deliver", "drop"):
            latest_seqs.pop(("flight", id), None)
            latest_seqs.pop(("wait", id), None)
        elif kind in ("wait", "retime"):
            latest_seqs["wait", id] = seq
        elif kind == "partition":
            latest_seqs["partition",] = seq
        elif kind in _CUMULATIVE_KINDS:
            latest_seqs[kind, seq] = seq
        else:
            _record_node_event(latest_seqs, seq, kind, node, id)
    return sorted(latest_seqs.values())


def _record_node_event(
    latest_seqs: dict[tuple[Any, ...], int], seq: int, kind: EventKind, node: str, id: Any
) -> None:
    if kind == "set":
        latest_seqs["timer", node, id] = seq
    elif kind in ("timer", "cancel"):
        latest_seqs.pop(("timer", node, id), None)
    elif kind in ("state", "disk", "error") or kind in SETTING_KINDS:
        latest_seqs[kind, node] = seq
    elif kind == "start":
        latest_seqs["start", node] = seq
        for undone_kind in ("crash", "error", "state"):
            latest_seqs.pop((undone_kind, node), None)
    elif kind == "crash":
        latest_seqs["crash", node] = seq
        latest_seqs.pop(("pause", node), None)
        timers = [subject for subject in latest_seqs if subject[:2] == ("timer", node)]
        for timer in timers:
            del latest_seqs[timer]
    elif kind in PAUSED_AFTER:
        latest_seqs["pause", node] = seq


def _merged_values(columns: dict[str, list[Any]]) -> dict[tuple[str, str], dict[str, Any]]:
    """Return each node's final attributes and disk, under ("state", node) and ("disk", node)."""
    values: dict[tuple[str, str], dict[str, Any]] = {}
    kind: EventKind
    for kind, node, data in zip(columns["kind"], columns["node"], columns["data"], strict=True):
        if kind in ("state", "disk"):
            values.setdefault((kind, node), {}).update(data)
        elif kind == "start":
            values.pop(("state", node), None)
        elif kind == "damage" and ("disk", node) in values:
            values["disk", node].update(data["disk"])
    return values
