"""Packs a replay's data for its page. In a notebook, the result is limited in bytes.

A run that is too large loses its first events. If that is not enough, it loses its largest values
too. The picture still shows those, because the story has their tables. Either loss is stated.
"""

from __future__ import annotations

import json
from bisect import bisect_right
from itertools import accumulate
from typing import Any

from labkit.engine.data.kinds import KINDS_WITH_MESSAGE
from labkit.engine.data.large.lazy import LazyJson, held_items
from labkit.engine.data.large.transfer import KINDS_WITH_VALUES, values_in, with_values
from labkit.engine.data.large.versions import Version
from labkit.engine.trace.patch_column import with_patch_column
from labkit.view import assets
from labkit.view.big_integers import with_big_integers
from labkit.view.encoding import encoded, event_bytes
from labkit.view.window import cut

NOT_RECORDED = "<not recorded: too large>"
# The usual run shrinks to about a tenth when it is packed. One that shrinks far more would fit into
# a notebook, but take long to pack and to open.
MAX_COMPRESSION = 16
# The size is known only after packing, and each attempt tells how well the run compresses. The next
# one aims at this share of the limit. It nearly always fits, unless the run's end compresses worse.
_MARGINS = (0.85, 0.5, 0.1)
# An event that takes more than this share of a recording gives way to the events before it.
_MAX_EVENT_SHARE = 1 / 8
# Leaving out a smaller value would gain little.
_MIN_OMITTED_BYTES = 200
# An event with more values, such as all keys of a store on a disk, can only lose them all at once.
_MAX_SEPARATE_VALUES = 1_000
_KINDS_WITH_PROGRAM_DATA = {*KINDS_WITH_VALUES, *KINDS_WITH_MESSAGE, "invoke", "ok", "note"}


def packed(data: dict[str, Any]) -> str:
    """Return a replay's `player_data` as the text that its page holds."""
    return assets.pack(json.dumps(with_big_integers(_as_json(data)), separators=(",", ":")))


def packed_within(data: dict[str, Any], max_bytes: int) -> tuple[str, bool]:
    """Like `packed`, but return at most `max_bytes`, and whether all events are there.

    The text is empty if not even the run's last moment fits.
    """
    sizes = _event_sizes(data)
    budget = float(max_bytes * MAX_COMPRESSION)
    for margin in (*_MARGINS, 0):
        part = data if sum(sizes) <= budget else _reduced(data, sizes, budget)
        text = packed(part)
        if len(text) <= max_bytes:
            return text, part.get("left_out") == data.get("left_out")
        size = min(budget, sum(sizes), len(encoded(_as_json(part))))
        budget = size * margin * max_bytes / len(text)
    return "", False


def _as_json(data: dict[str, Any]) -> dict[str, Any]:
    return data | {"events": with_patch_column(data["events"])}


def _event_sizes(data: dict[str, Any]) -> list[int]:
    """Estimate each event's bytes before packing, with an equal share of the story."""
    column = data["events"]["data"]
    story_share = len(encoded(data["story"])) // max(1, len(column))
    return [story_share + event_bytes(event_data) for event_data in column]


def _reduced(data: dict[str, Any], sizes: list[int], budget: float) -> dict[str, Any]:
    """Return the end of a run, in about `budget` bytes before packing."""
    if not sizes:
        return data
    # The first events hold the nodes' values whole. Those are taken to be as large as at the end.
    last_moment = cut(data, len(sizes) - 1)
    state_size = len(encoded(with_patch_column(last_moment["events"])))
    room = budget - state_size if state_size < budget * 3 / 4 else budget / 2

    max_size = budget * _MAX_EVENT_SHARE
    kept_sizes = (size if size <= max_size else _MIN_OMITTED_BYTES for size in reversed(sizes))
    count = max(1, bisect_right(list(accumulate(kept_sizes)), room))
    part = data if count == len(sizes) else _from_event(data, len(sizes) - count)
    return _without_largest_values(part, budget)


def _from_event(data: dict[str, Any], start: int) -> dict[str, Any]:
    """Cut a run, and say what the reader would otherwise miss."""
    part = cut(data, start)
    until = part["left_out"]["until"]
    offset = len(data["events"]["time"]) - len(part["events"]["time"])
    seq = data["at"]["seq"]
    if seq is not None and seq >= start:
        part["at"] = data["at"] | {"seq": seq - offset}
    else:
        part["at"] = {"seq": None, "time": max(until, data["at"]["time"])}

    lost_marks = [mark for mark in data.get("marks") or [] if mark["seq"] < start]
    if lost_marks:
        first_mark = lost_marks[0]
        mark_text = f"{first_mark['time']:.3f} s: {first_mark['label']}"
        part = _with_notice(part, f"This recording begins after the mark at {mark_text}")
    if part.pop("verdict", None) is not None:  # It refers to operations all over the run.
        part = _with_notice(part, "This recording lacks the checker's verdict.")
    return part


def _without_largest_values(data: dict[str, Any], budget: float) -> dict[str, Any]:
    """Replace values by `NOT_RECORDED` until the rest takes about `budget` bytes before packing."""
    json_data = _as_json(data)
    excess = len(encoded(json_data)) - budget
    if excess <= 0:
        return data
    omitted: dict[int, set[str | None]] = {}
    for size, seq, name in sorted(_large_values(json_data["events"]), key=lambda row: -row[0]):
        if excess > 0:
            omitted.setdefault(seq, set()).add(name)
            excess -= size
    if not omitted:
        return data

    column = list(data["events"]["data"])
    omitted_series: set[Any] = set()  # A patch is of no use without the version before it.
    for seq, kind in enumerate(data["events"]["kind"]):
        if seq in omitted or kind in KINDS_WITH_VALUES:
            values = _without(values_in(kind, column[seq]), omitted.get(seq, set()), omitted_series)
            column[seq] = with_values(kind, column[seq], values)
    notice = f"This recording lacks the largest values, and has “{NOT_RECORDED}” in their place."
    return _with_notice(data | {"events": data["events"] | {"data": column}}, notice)


def _large_values(columns: dict[str, Any]) -> list[tuple[int, int, str | None]]:
    """Return the size, the event and the name of each. None names all of an event's values."""
    rows: list[tuple[int, int, str | None]] = []
    for seq, kind in enumerate(columns["kind"]):
        if kind not in _KINDS_WITH_PROGRAM_DATA:
            continue
        values = values_in(kind, columns["data"][seq])
        if isinstance(values, dict) and len(values) <= _MAX_SEPARATE_VALUES:
            patches = columns["patches"][seq] if "patches" in columns else None
            values = values | (patches or {})
            rows += [(len(encoded(value)), seq, name) for name, value in values.items()]
        else:
            rows.append((len(encoded(values)), seq, None))
    return [row for row in rows if row[0] >= _MIN_OMITTED_BYTES]


def _without(values: Any, names: set[str | None], omitted_series: set[Any]) -> Any:
    """Replace some of an event's values, and add those that are patched to `omitted_series`."""
    if not isinstance(values, dict):
        return NOT_RECORDED
    result = LazyJson(held_items(values))
    for name, value in held_items(values):
        series = value.series if type(value) is Version else None
        if name in names or None in names or series in omitted_series:
            result[name] = NOT_RECORDED
            if series is not None:
                omitted_series.add(series)
    if None in names:
        return {"…": NOT_RECORDED}
    return (
        result if any(type(value) is Version for _, value in held_items(result)) else dict(result)
    )


def _with_notice(data: dict[str, Any], notice: str) -> dict[str, Any]:
    advice = 'To keep the whole run, call save("run.html") on its trace.'
    problems = [problem for problem in data["story"].get("problems", []) if problem != advice]
    return data | {"story": data["story"] | {"problems": [*problems, notice, advice]}}
