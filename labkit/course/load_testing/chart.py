"""The picture of a load test: throughput and latency over time, with the kills, in SVG that follows
the theme.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from html import escape

from labkit.check.history import History
from labkit.check.operation import Op
from labkit.course.load_testing.timing import Outage, brief, latency, percentile
from labkit.display import SVG_STYLE, ink

WIDTH = 760.0
LEFT = 58.0
RIGHT = 14.0
# heights: of throughput, of latency, between them, and above
HIGH = 74.0
LOW = 180.0
GAP = 34.0
TOP = 44.0
# in the picture, of half a second at least: each has its throughput and its percentiles
WINDOWS = 40
WORST = 'stroke-width="2" stroke-dasharray="6 3"'
TYPICAL = 'stroke-width="2"'


def draw(history: History, outages: Sequence[Outage], rate: float, seconds: float) -> str:
    """The chart as SVG. Each request is a dot at its start time.

    rate: requests per second. seconds: the duration.
    """
    operations = [op for op in history if op.time is not None]
    answered = [op for op in operations if op.type == "ok"]
    window = max(0.5, seconds / WINDOWS)
    across = _Scale(0.0, max([seconds, *(op.end or 0.0 for op in answered)]), LEFT, WIDTH - RIGHT)
    served = _windows(answered, window, ends=True)
    most = max([rate, *(len(part) / window for part in served.values())]) * 1.15
    speed = _Scale(0.0, most, TOP + HIGH, TOP)
    bottom = TOP + HIGH + GAP + LOW
    slow = _Scale(
        0.0,
        _round(max([0.05, *map(latency, answered)]), (1, 1.2, 1.6, 2, 3, 4, 6, 8)),
        bottom,
        bottom - LOW,
    )
    parts = [
        _frame(bottom + 58),
        *(_outage(outage, across, bottom) for outage in outages),
        *_axes(across, speed, slow),
        *_throughput(served, window, rate, across, speed),
        *_dots(operations, across, slow),
        *_percentiles(_windows(answered, window), window, across, slow),
        *_legend(bottom + 44),
    ]
    return "".join([*parts, "</svg>"])


class _Scale:
    """From a value to a place on the picture."""

    def __init__(self, first: float, last: float, start: float, end: float):
        self.first = first
        self.last = last
        self.start = start
        self.end = end

    def __call__(self, value: float) -> float:
        share = (min(value, self.last) - self.first) / ((self.last - self.first) or 1.0)
        return self.start + share * (self.end - self.start)


def _windows(answered: Iterable[Op], window: float, ends: bool = False) -> dict[int, list[float]]:
    """Latencies by window: of the time when a request was due, or (ends) answered."""
    found = defaultdict[int, list[float]](list)
    for op in answered:
        found[int(((op.end if ends else op.time) or 0.0) / window)].append(latency(op))
    return found


def _frame(height: float) -> str:
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH:.0f} {height:.0f}" width="{WIDTH:.0f}" '
        f'font-family="system-ui, sans-serif" font-size="12">{SVG_STYLE}'
        f'<rect width="{WIDTH:.0f}" height="{height:.0f}" rx="8" {ink(fill="page")}/>'
    )


def _text(x: float, y: float, text: str, colour: str = "muted", more: str = "") -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" {more} {ink(fill=colour)}>{escape(text)}</text>'


def _line(x1: float, y1: float, x2: float, y2: float, colour: str, more: str = "") -> str:
    return f'<line x1="{x1:.1f}" y1="{y1:.1f}" x2="{x2:.1f}" y2="{y2:.1f}" {more} {ink(stroke=colour)}/>'


def _outage(outage: Outage, across: _Scale, bottom: float) -> str:
    """The time in which a server was down."""
    start = across(outage.start)
    end = across(outage.end)
    who = f"✗ {outage.server}" + (", the leader" if outage.led else "")
    anchor = 'text-anchor="end"' if start > WIDTH - 110 else ""
    return (
        f'<rect x="{start:.1f}" y="{TOP - 8:.0f}" width="{end - start:.1f}" height="{bottom - TOP + 8:.0f}" '
        f'opacity=".6" {ink(fill="fault-soft")}/>'
        + _line(start, TOP - 8, start, bottom, "fault", 'stroke-width="1.5"')
        + _text(start, TOP - 14, who, "fault", f'font-weight="600" {anchor}')
    )


def _axes(across: _Scale, speed: _Scale, slow: _Scale) -> Iterable[str]:
    step = _round(across.last / 8)
    for scale, words in ((speed, "replies per second"), (slow, "latency")):
        yield _line(LEFT, scale.start, WIDTH - RIGHT, scale.start, "line")
        yield _text(6, scale.end - 6, words)
        for share in (0.5, 1.0) if scale is slow else ():
            value = scale.last * share
            yield _line(LEFT, scale(value), WIDTH - RIGHT, scale(value), "line", 'opacity=".35"')
            yield _text(
                LEFT - 6,
                scale(value) + 4 + 6 * (share == 1),
                brief(value),
                more='text-anchor="end"',
            )
    for number in range(int(across.last / step) + 1):
        yield _text(
            across(number * step),
            slow.start + 16,
            f"{number * step:g} s",
            more='text-anchor="middle"',
        )


def _throughput(
    served: dict[int, list[float]], window: float, rate: float, across: _Scale, speed: _Scale
) -> Iterable[str]:
    for number, part in served.items():
        x = across(number * window)
        y = speed(len(part) / window)
        width = across((number + 1) * window) - x - 1
        yield (
            f'<rect x="{x:.1f}" y="{y:.1f}" width="{max(width, 0.5):.1f}" height="{speed.start - y:.1f}" '
            + (f'opacity=".75" {ink(fill="blue")}/>')
        )
    yield _line(LEFT, speed(rate), WIDTH - RIGHT, speed(rate), "text", 'stroke-dasharray="2 3"')
    yield _text(LEFT - 6, speed(rate) + 4, f"{rate:g}", more='text-anchor="end"')


def _dots(operations: Iterable[Op], across: _Scale, slow: _Scale) -> Iterable[str]:
    for op in operations:
        x = across(op.time or 0.0)
        if op.type == "ok":
            yield f'<circle cx="{x:.1f}" cy="{slow(latency(op)):.1f}" r="1.8" opacity=".55" {ink(fill="blue")}/>'
        else:
            yield _text(x, slow.end + 8, "×", "fault", 'text-anchor="middle"')


def _percentiles(
    parts: dict[int, list[float]], window: float, across: _Scale, slow: _Scale
) -> Iterable[str]:
    for share, colour, look in ((0.99, "amber", WORST), (0.5, "text", TYPICAL)):
        points = [
            f"{across((number + 0.5) * window):.1f},{slow(percentile(sorted(part), share)):.1f}"
            for number, part in sorted(parts.items())
        ]
        yield f'<polyline points="{" ".join(points)}" fill="none" {look} {ink(stroke=colour)}/>'


def _legend(y: float) -> Iterable[str]:
    yield f'<circle cx="{LEFT + 4}" cy="{y - 4}" r="2.5" {ink(fill="blue")}/>' + _text(
        LEFT + 14, y, "one request"
    )
    for x, colour, look, words in (
        (LEFT + 110, "text", TYPICAL, "p50 (median)"),
        (LEFT + 290, "amber", WORST, "p99 (99th percentile)"),
    ):
        yield _line(x, y - 4, x + 26, y - 4, colour, look) + _text(x + 34, y, words)
    yield _text(LEFT + 506, y, "× no reply", "fault")


def _round(value: float, factors: Sequence[float] = (1, 2, 5)) -> float:
    """A round number that is no smaller."""
    size = 1e-3
    while True:
        for factor in factors:
            if size * factor >= value:
                return size * factor
        size *= 10
