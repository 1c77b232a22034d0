"""A whole run in one small picture, with a strip for each node.

A strip shows when the node was up, how busy it was, and its faults. Faults of the network are
above the strips. The number of shapes does not grow with the number of messages.
"""

from __future__ import annotations

import math
from collections import Counter
from typing import Any, NamedTuple

from markupsafe import Markup

from labkit.display import SVG_STYLE, ink, markup
from labkit.engine.data.kinds import SIGNS, EventKind
from labkit.engine.trace.descriptions import brief
from labkit.engine.trace.trace import WIDTH as VALUES_PER_EVENT
from labkit.engine.trace.trace import Trace
from labkit.view.pictures import Picture

# Sizes in pixels.
WIDTH = 620
ROW_HEIGHT = 18
BAR_HEIGHT = 13
TOP_MARGIN = 26
RIGHT_MARGIN = 16
BOTTOM_MARGIN = 24
CHARACTER_WIDTH = 6.3
MIN_SIGN_DISTANCE = 10  # signs that are closer would overlap

MAX_NAME_LENGTH = 20
MAX_ROWS = 24
MAX_FAULTS_IN_TEXT = 8
TIME_BINS = 110  # a node's events are counted in this many equal periods
NETWORK_ROW = -1

# The singular and the plural for each kind of event that `tally` counts.
NOUNS: dict[EventKind, tuple[str, str]] = {
    "send": ("message", "messages"),
    "drop": ("lost", "lost"),
    "timer": ("timer", "timers"),
    "crash": ("crash", "crashes"),
    "error": ("error", "errors"),
    "partition": ("partition", "partitions"),
    "invoke": ("client request", "client requests"),
    "note": ("note", "notes"),
}

_SVG = """
<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {{ width }} {{ height }}" \
    width="{{ width }}" height="{{ height }}" role="img" aria-label="{{ description }}" \
    font-family="system-ui, sans-serif" font-size="11">
  {{ style|safe }}
  <rect width="{{ width }}" height="{{ height }}" rx="8" {{ ink(fill="page")|safe }}/>
  {% for row in rows %}
    <text x="{{ "%.0f" % (left - 8) }}" y="{{ row.top + 12 }}" text-anchor="end" \
        {{ ink(fill="text")|safe }}>{{ row.name }}</text>
    {% for x, span_width in row.uptimes %}
      <rect x="{{ "%.1f" % x }}" y="{{ row.top + 2 }}" width="{{ "%.1f" % span_width }}" \
          height="{{ bar_height }}" {{ ink(fill="soft")|safe }}/>
    {% endfor %}
  {% endfor %}
  {{ activity_shapes|safe }}
  {% for x, top, fault in signs %}
    <text x="{{ "%.1f" % x }}" y="{{ top + 12 }}" text-anchor="middle" font-weight="700" \
        paint-order="stroke" stroke-width="3" {{ ink(fill="fault", stroke="page")|safe }}>
      <title>{{ "%.3f" % fault.time }} s: {{ fault.kind }} {{ fault.node or "" }}</title>
      {{ symbols[fault.kind] }}
    </text>
  {% endfor %}
  <text x="{{ "%.0f" % left }}" y="{{ height - 10 }}" {{ ink(fill="muted")|safe }}>0 s</text>
  <text x="{{ right }}" y="{{ height - 10 }}" text-anchor="end" {{ ink(fill="muted")|safe }}>
    {{ "%g" % end }} s
  </text>
</svg>
"""


class _Change(NamedTuple):
    """An event that has a sign: a fault, or the start of a node."""

    time: float
    kind: EventKind
    node: str | None
    is_fault: bool  # false only for a node's first start


def tally(trace: Trace) -> str:
    """Count the events of each kind, as in "12 messages, 1 crash"."""
    counts_by_kind: Counter[str] = Counter()
    for _, values in trace.raw():
        counts_by_kind.update(values[1::VALUES_PER_EVENT])
    if not counts_by_kind:
        return "no events yet"
    parts = []
    for kind, (singular, plural) in NOUNS.items():
        if count := counts_by_kind[kind]:
            parts.append(f"{count:,} {singular if count == 1 else plural}")
    return ", ".join(parts) or "no messages"


def strips(trace: Trace) -> Markup:
    """Draw a run as an HTML image with a text alternative. An empty run gives no image."""
    if not len(trace) or not trace.now:
        return Markup()
    rows = {node: row for row, node in enumerate(trace.nodes[:MAX_ROWS])}
    activity, changes = _read_events(trace, rows)
    faults = [change for change in changes if change.is_fault]
    description = f"{tally(trace)}; {_describe_faults(faults)}"

    longest_name = max(min(MAX_NAME_LENGTH, len(node)) for node in rows)
    left = 18 + CHARACTER_WIDTH * max(4, longest_name)
    bin_width = (WIDTH - left - RIGHT_MARGIN) / TIME_BINS
    pixels_per_second = TIME_BINS / trace.now * bin_width

    row_data = []
    for node, row in rows.items():
        uptimes = [
            (left + start * pixels_per_second, max(1.0, (end - start) * pixels_per_second))
            for start, end in _uptimes(node, changes, trace.now)
        ]
        row_data.append(
            {"name": brief(node, MAX_NAME_LENGTH), "top": _row_top(row), "uptimes": uptimes}
        )

    svg = markup(
        _SVG,
        width=WIDTH,
        height=_row_top(len(rows)) + BOTTOM_MARGIN,
        left=left,
        right=WIDTH - RIGHT_MARGIN,
        bar_height=BAR_HEIGHT,
        description=description,
        rows=row_data,
        activity_shapes=_activity_shapes(activity, left, bin_width),
        signs=_place_signs(faults, rows, left, pixels_per_second),
        symbols=SIGNS,
        end=trace.now,
        style=SVG_STYLE,
        ink=ink,
    )
    if len(trace.nodes) > MAX_ROWS:
        description += f" ({MAX_ROWS} of {len(trace.nodes)} nodes)"
    return Picture(svg, description).html()


def _row_top(row: int) -> int:
    return TOP_MARGIN + ROW_HEIGHT * row


def _read_events(
    trace: Trace, rows: dict[str, int]
) -> tuple[Counter[tuple[int, int]], list[_Change]]:
    """Return the number of events by row and time bin, and the events that have a sign."""
    bins_per_second = TIME_BINS / trace.now
    activity: Counter[tuple[int, int]] = Counter()
    changes = []
    # The raw values are much faster to read than `Event` objects, and a run may have millions.
    for _, values in trace.raw():
        times = values[0::VALUES_PER_EVENT]
        kinds: list[EventKind] = values[1::VALUES_PER_EVENT]
        nodes = values[2::VALUES_PER_EVENT]
        ids = values[4::VALUES_PER_EVENT]
        for time, kind, node, id in zip(times, kinds, nodes, ids, strict=True):
            if kind in SIGNS:
                # The id of a "start" counts how often the node has started.
                is_first_start = kind == "start" and (id or 0) <= 1
                changes.append(_Change(time, kind, node, is_fault=not is_first_start))
            row = rows.get(node)
            if row is not None:
                activity[row, min(TIME_BINS - 1, int(time * bins_per_second))] += 1
    return activity, changes


def _activity_shapes(activity: Counter[tuple[int, int]], left: float, bin_width: float) -> str:
    """Draw a bar for each time bin of each row, the darker the more events it has.

    There are thousands of bars, and they hold only numbers, so this does not use a template.
    """
    max_event_count = max(activity.values(), default=1)
    size = f'width="{bin_width - 0.8:.1f}" height="{BAR_HEIGHT}"'
    colour = ink(fill="blue")
    bars = []
    for (row, time_bin), count in sorted(activity.items()):
        position = f'x="{left + time_bin * bin_width:.1f}" y="{_row_top(row) + 2}"'
        # The square root keeps a quiet period visible next to a burst.
        opacity = 0.25 + 0.75 * math.sqrt(count / max_event_count)
        bars.append(f'<rect {position} {size} opacity="{opacity:.2f}" {colour}/>')
    return "".join(bars)


def _uptimes(node: str, changes: list[_Change], end: float) -> list[tuple[float, float]]:
    """Return the periods in which a node was running."""
    periods = []
    up_since: float | None = None
    for change in changes:
        if change.node != node or change.kind not in ("start", "crash"):
            continue
        if up_since is not None:
            periods.append((up_since, change.time))
        up_since = change.time if change.kind == "start" else None
    if up_since is not None:
        periods.append((up_since, end))
    return periods


def _place_signs(
    faults: list[_Change], rows: dict[str, int], left: float, pixels_per_second: float
) -> list[tuple[Any, ...]]:
    """Return the x coordinate, the top of the row, and the fault for each sign that has room."""
    signs = []
    last_x: dict[int, float] = {}  # by row
    for fault in faults:
        row = NETWORK_ROW if fault.node is None else rows.get(fault.node)
        if row is None:
            continue
        x = left + fault.time * pixels_per_second
        if x - last_x.get(row, -math.inf) >= MIN_SIGN_DISTANCE:
            last_x[row] = x
            signs.append((x, _row_top(row), fault))
    return signs


def _describe_faults(faults: list[_Change]) -> str:
    if not faults:
        return "no faults"
    parts = []
    for fault in faults[:MAX_FAULTS_IN_TEXT]:
        name: str = "restart" if fault.kind == "start" else fault.kind
        if fault.node:
            name += f" of {fault.node}"
        parts.append(f"{name} at {fault.time:.3f} s")
    text = ", ".join(parts)
    if len(faults) > MAX_FAULTS_IN_TEXT:
        text += f" and {len(faults) - MAX_FAULTS_IN_TEXT} more"
    return text
