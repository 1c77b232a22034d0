"""Cuts a long run down to its last events, for the recording that a saved notebook keeps."""

from __future__ import annotations

from bisect import bisect_left
from operator import itemgetter
from typing import Any

from labkit.engine.data.kinds import FAULT_KINDS, PAUSED_AFTER, SETTING_KINDS, EventKind
from labkit.engine.data.large.lazy import LazyJson, held_items
from labkit.engine.trace.trace import COLUMNS, WIDTH, Trace, as_shown
from labkit.view.director.drawing_rows import without_first_events

# These faults add up, so all are kept. Of the others the latest suffices, or the disk shows them.
_CUMULATIVE_KINDS = (FAULT_KINDS - {*SETTING_KINDS, *PAUSED_AFTER, "partition", "damage"}) | {
    "link"
}


def last(trace: Trace, events: int) -> dict[str, Any]:
    """Return the document of a run, `cut` down to its last `events` events."""
    if len(trace) <= events:
        return trace.document()

    # Only the events that remain are converted to JSON data.
    columns: dict[str, list[Any]] = {name: [] for name in COLUMNS}
    for _, values in trace.raw(exact=True):
        for offset, name in enumerate(COLUMNS):
            columns[name] += values[offset::WIDTH]
    document = cut(trace.header() | {"events": columns}, len(trace) - events)
    document["events"]["data"] = list(map(as_shown, document["events"]["data"]))
    trace.add_optional_columns(document["events"])
    return document


def cut(document: dict[str, Any], start: int) -> dict[str, Any]:
    """Return a run's document from the event `start` on, with its story if it has one.

    Of the earlier events it keeps those that are still in effect, such as the last start of each
    node, its state, the messages in flight and the partition. The document's "left_out" says how
    many are missing, and until when.
    """
    columns = document["events"]
    earlier_columns = {name: columns[name][:start] for name in ("kind", "node", "id", "data")}
    seqs = _seqs_in_effect(earlier_columns)
    events = {
        name: [column[seq] for seq in seqs] + column[start:] for name, column in columns.items()
    }
    values = _merged_values(earlier_columns)
    for index, seq in enumerate(seqs):
        owner = columns["kind"][seq], columns["node"][seq]
        if owner in values:  # The event stands for all earlier ones of its kind.
            pairs = values[owner].items()
            # None means "deleted".
            events["data"][index] = LazyJson(pair for pair in pairs if pair[1] is not None)

    offset = start - len(seqs)
    marks = [mark for mark in document.get("marks") or [] if mark["seq"] >= start]
    earlier_offset = document.get("left_out", {}).get("events", 0)
    result = document | {
        "events": events,
        "marks": [mark | {"seq": mark["seq"] - offset} for mark in marks],
        "left_out": {"events": earlier_offset + offset, "until": columns["time"][start]},
    }
    if "story" in document:
        result["story"] = story_after(document["story"], offset, columns["time"][start])
    return result


def story_after(story: dict[str, Any], offset: int, time: float) -> dict[str, Any]:
    """Fit a story to a run that lacks `offset` events before a virtual time."""
    captions = [dict(caption) for caption in story["captions"] if caption["to"] > time]
    for caption in captions:
        caption["from"] = max(caption["from"], time)  # The player begins with the first caption.
        if "seq" in caption:
            caption["seq"] = max(0, caption["seq"] - offset)
    drawings = without_first_events(story["drawings"], offset)
    # A recording hurries between its captions, where a name would only flash.
    window = story | {"captions": captions, "drawings": drawings, "names": []}
    for key in story.keys() & {"watched", "arrows"}:
        window[key] = {node: _rows_after(rows, offset) for node, rows in story[key].items()}
    return window


def _rows_after(rows: list[list[Any]], offset: int) -> list[list[Any]]:
    """Renumber a node's rows, and drop those that are replaced before the event `offset`."""
    first = max(0, bisect_left(rows, offset, key=itemgetter(0)) - 1)
    return [[max(0, seq - offset), *content] for seq, *content in rows[first:]]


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
    """Return each node's final attributes and disk, under ("state", node) and ("disk", node).

    A large value is left as its `Version`.
    """
    values: dict[tuple[str, str], dict[str, Any]] = {}
    kind: EventKind
    for kind, node, data in zip(columns["kind"], columns["node"], columns["data"], strict=True):
        if kind in ("state", "disk"):
            values.setdefault((kind, node), {}).update(held_items(data))
        elif kind == "start":
            values.pop(("state", node), None)
        elif kind == "damage" and ("disk", node) in values:
            values["disk", node].update(held_items(data["disk"]))
    return values
