"""A whole history along a time axis, as SVG. Marks that touch are merged, so that any length stays
readable.
"""

from __future__ import annotations

import math
from collections import Counter
from html import escape

from labkit.check.history import History
from labkit.check.operation import Op
from labkit.display import SVG_STYLE, ink
from labkit.engine.descriptions import brief

WIDTH = 860
RIGHT = 24
ROW = 30
LINE = 17
LETTER = 6.6
ROWS = 16  # with more processes, each kind of operation gets a row instead
LANES = 4  # lines for the labels of faults
# of an operation that is not at fault, by its type
STATUS = {"ok": "ok", "fail": "failed", "info": "unknown"}
# For each status, in drawing order: its colour, its bar's top and height in the row, and its words
# in the legend.
LOOKS = {
    "ok": ("blue", 6, 12, "ok"),
    "failed": ("muted", 20, 3, "failed: did not happen"),
    "unknown": ("amber", 20, 5, "unknown: no answer"),
    "stale": ("fault", 6, 12, "stale"),
    "lost": ("fault", 6, 12, "acknowledged, then lost"),
    "anomaly": ("fault", 6, 12, "in an anomaly"),
}
# So that colour is not the only difference: a dot, a cross and a triangle above the bar.
SIGNS = {
    "stale": "m-2.5 0a2.5 2.5 0 1 0 5 0a2.5 2.5 0 1 0 -5 0",
    "lost": "m-3 -3l6 6m0 -6l-6 6",
    "anomaly": "m-3 -2.5h6l-3 5z",
}


class Clock:
    """The time of each event of a history: in seconds, or the event's number if the history has no
    times.
    """

    def __init__(self, history: History):
        times = [event.get("time") for event in history.events]
        known = [time for time in times if isinstance(time, int | float)]
        self.timed = (
            bool(known) and all(op.time is not None for op in history) and max(known) > min(known)
        )
        whole = all(isinstance(time, int) for time in known)
        # Jepsen counts nanoseconds
        scale = 1e-9 if whole and self.timed and max(known) - min(known) > 1e6 else 1
        self.unit = " s" if self.timed and (scale != 1 or not whole) else ""
        # a calendar's or a machine's clock
        origin = min(known) if self.timed and min(known) * scale > 1e6 else 0
        self.at: list[float] = []
        for number, time in enumerate(times):
            last = self.at[-1] if self.at else (min(known) - origin) * scale if self.timed else 0
            self.at.append(
                ((time - origin) * scale if time is not None else last) if self.timed else number
            )
        self.origin = origin
        self.scale = scale
        span = max(self.at, default=1) - min(self.at, default=0)
        self.digits = max(1, 2 - math.floor(math.log10(span))) if self.unit else 0

    def span(self, op: Op) -> tuple[float, float | None]:
        """When an operation began, and when it ended or its client gave up; None if it is still
        pending.
        """
        if op.completed is not None:
            return self.at[op.invoked], self.at[op.completed]
        return self.at[op.invoked], (
            op.end - self.origin
        ) * self.scale if self.timed and op.end is not None else None

    def words(self, first: int, last: int | None = None) -> str:
        """The time of one event, or from one to another: "at 1.5 s", "from 1.5 to 2.0 s"."""
        start, end = (
            f"{self.at[number]:.{self.digits}f}"
            for number in (first, first if last is None else last)
        )
        name = "" if self.unit else "time " if self.timed else "event "
        return (
            f"at {name}{start}{self.unit}"
            if start == end
            else f"from {name}{start} to {end}{self.unit}"
        )


class _Canvas:
    def __init__(self, history: History, clock: Clock):
        self.clock = clock
        self.by_process = len({op.process for op in history}) <= ROWS
        names = list(dict.fromkeys(map(self.row_name, history)))
        self.rows = {name: row for row, name in enumerate(sorted(names, key=_natural))}
        self.left = 24 + LETTER * max([6, *map(len, names)])
        times = [time for op in history for time in clock.span(op) if time is not None] or [0.0]
        times += [
            clock.at[fault.start] for fault in history.faults if clock.at[fault.start] < max(times)
        ][-1:]
        self.first = min(times)
        self.last = max(times) if max(times) > min(times) else min(times) + 1
        self.parts: list[str] = []

    def row_name(self, op: Op) -> str:
        return brief(process_name(op.process) if self.by_process else f"every {op.f}", 24)

    def x(self, time: float | None) -> float:
        share = 1.0 if time is None else (time - self.first) / (self.last - self.first)
        return self.left + min(1.0, max(0.0, share)) * (WIDTH - RIGHT - self.left)

    def text(self, x: float, y: float, words: str, colour: str = "text", more: str = "") -> None:
        self.parts.append(
            f'<text x="{x:.1f}" y="{y:.0f}" {more} {ink(fill=colour)}>{escape(words)}</text>'
        )

    def box(
        self, x: float, y: float, width: float, height: float, colour: str, more: str = ""
    ) -> None:
        place = f'x="{x:.1f}" y="{y:.0f}" width="{width:.1f}" height="{height:.0f}"'
        self.parts.append(f"<rect {place} {more} {ink(fill=colour)}/>")

    def sign(self, x: float, y: float, status: str) -> None:
        colours = ink(fill="fault", stroke="fault")
        self.parts.append(
            f'<path d="M{x:.1f} {y:.0f}{SIGNS[status]}" stroke-width="1.5" {colours}/>'
        )


def process_name(process: str | int) -> str:
    """A process in words: Jepsen's are mere numbers."""
    return process if isinstance(process, str) else f"process {process}"


def _natural(name: str) -> tuple[str, int, str]:
    return name.rstrip("0123456789"), len(name), name


def draw(history: History, statuses: dict[Op, str], numbered: list[Op], words: str) -> str:
    """The picture. statuses: a key of `LOOKS` for each operation.

    numbered: those to label 1, 2, …. words: its text alternative.
    """
    canvas = _Canvas(history, Clock(history))
    top = _faults(canvas, history)
    bottom = top + ROW * len(canvas.rows)
    _axis(canvas, top, bottom)
    _operations(canvas, statuses, top)
    taken: dict[int, list[float]] = {}
    for number, op in enumerate(numbered, 1):
        row = canvas.rows[canvas.row_name(op)]
        x = canvas.x(canvas.clock.span(op)[0])
        y = top + ROW * row + 25
        while any(abs(x - other) < 14 for other in taken.setdefault(row, [])):
            x += 7
        taken[row].append(x)
        canvas.box(x - 7, y - 7, 14, 14, "text", 'rx="7"')
        canvas.text(
            x, y + 4, str(number), "page", 'text-anchor="middle" font-size="10" font-weight="700"'
        )
    x = 12.0
    counts = Counter(statuses.values())
    for status, (colour, _, height, legend) in LOOKS.items():
        if counts[status]:
            canvas.box(x, bottom + 42 - height / 2, 12, height, colour)
            if status in SIGNS:
                canvas.sign(x + 6, bottom + 31, status)
            canvas.text(x + 17, bottom + 46, said := f"{counts[status]:,} {legend}")
            x += 36 + LETTER * len(said)
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {bottom + 58}" width="{WIDTH}" role="img" '
        f'aria-label="{escape(words)}" font-family="system-ui, sans-serif" font-size="12">{SVG_STYLE}'
        f'<rect width="{WIDTH}" height="{bottom + 58}" rx="8" {ink(fill="page")}/>{"".join(canvas.parts)}</svg>'
    )


def _faults(canvas: _Canvas, history: History) -> int:
    """Draw a band for each fault, with its label above the rows if there is room.

    Returns the y of the first row.
    """
    at = canvas.clock.at
    bands = []
    lanes: list[float] = []  # up to where each is occupied
    for fault in history.faults:
        if at[fault.start] >= canvas.last or (
            fault.end is not None and at[fault.end] < canvas.first
        ):
            continue
        start = canvas.x(at[fault.start])
        end = canvas.x(None if fault.end is None else at[fault.end])
        label = brief(fault.label, 60)
        x = min(start + 4, WIDTH - 6 - LETTER * len(label))
        lane = next((n for n, taken in enumerate(lanes) if taken <= min(x, start)), len(lanes))
        if lane < LANES:
            lanes[lane : lane + 1] = [max(end, x + LETTER * len(label))]
        bands.append((start, max(1.5, end - start - 1.5), lane, x, label))
    top = 16 + LINE * len(lanes)
    for start, width, lane, _, _ in bands:
        y = 8 + LINE * min(lane, LANES)
        canvas.box(
            start,
            y,
            width,
            top + ROW * len(canvas.rows) - y,
            "muted",
            f'opacity="{0.17 if width > 2 else 1}"',
        )
    for start, width, lane, x, label in bands:
        if lane < LANES:
            canvas.box(start, 8 + LINE * lane, width, 2, "muted")
            canvas.text(x, 22 + LINE * lane, label, more='font-weight="600"')
    return top


def _axis(canvas: _Canvas, top: int, bottom: int) -> None:
    for name, row in canvas.rows.items():
        canvas.text(canvas.left - 10, top + ROW * row + 16, name, more='text-anchor="end"')
        canvas.box(
            canvas.left,
            top + ROW * row + 12,
            WIDTH - RIGHT - canvas.left,
            1,
            "line",
            'opacity=".4"',
        )
    rough = max((canvas.last - canvas.first) / 10, 0 if canvas.clock.unit else 1)
    power = 10 ** math.floor(math.log10(rough))
    step = next(power * factor for factor in (1, 2, 5, 10) if power * factor >= rough)
    canvas.box(canvas.left, bottom, WIDTH - RIGHT - canvas.left, 1, "line")
    for tick in range(math.ceil(canvas.first / step), math.floor(canvas.last / step) + 1):
        canvas.box(x := canvas.x(tick * step), bottom, 1, 5, "line")
        canvas.text(
            x, bottom + 18, f"{tick * step:.9g}{canvas.clock.unit}", "muted", 'text-anchor="middle"'
        )
    canvas.text(8, bottom + 18, "time" if canvas.clock.timed else "event", "muted")


def _operations(canvas: _Canvas, statuses: dict[Op, str], top: int) -> None:
    groups: dict[tuple[str, int], list[tuple[float, float, Op]]] = {}
    for op, status in statuses.items():
        start, end = map(canvas.x, canvas.clock.span(op))
        groups.setdefault((status, canvas.rows[canvas.row_name(op)]), []).append(
            (start, max(end, start + 1.5), op)
        )
    for (status, row), spans in sorted(
        groups.items(), key=lambda group: list(LOOKS).index(group[0][0])
    ):
        colour, offset, height, _ = LOOKS[status]
        y = top + ROW * row
        signed = -math.inf
        bars: list[tuple[float, float, str]] = []
        for start, end, op in sorted(spans, key=lambda span: span[0]):
            if bars and start < bars[-1][1] - 0.8:
                bars[-1] = (bars[-1][0], max(end, bars[-1][1]), "")
            else:
                bars.append((start, end, op.call if end - start > 40 and height > 10 else ""))
            if status in SIGNS and start - signed >= 7:
                canvas.sign(start + 1, y + 1, status)
                signed = start
        shapes = (
            f"M{a:.1f} {y + offset}H{b - (b - a > 4):.1f}v{height}H{a:.1f}z" for a, b, _ in bars
        )
        canvas.parts.append(f'<path d="{"".join(shapes)}" {ink(fill=colour)}/>')
        for start, end, call in bars:
            if call and 5.8 * len(call) + 6 < end - start:
                canvas.text(start + 3, y + offset + 10, call, "on-blue", 'font-size="10"')
