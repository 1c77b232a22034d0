"""Draws a load test as SVG that follows the theme: throughput and latency over time, with kills.

All coordinates are in pixels, and y grows downwards.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from labkit.check.history import History
from labkit.check.operation import Op
from labkit.course.load_testing.timing import Outage, format_duration, latency, percentile
from labkit.display import SVG_STYLE, ink, markup

# The throughput plot is above the latency plot, and both share the time axis.
WIDTH = 760.0
PLOT_LEFT = 58.0
PLOT_RIGHT = WIDTH - 14
THROUGHPUT_TOP = 44.0
THROUGHPUT_BOTTOM = THROUGHPUT_TOP + 74
LATENCY_TOP = THROUGHPUT_BOTTOM + 34
LATENCY_BOTTOM = LATENCY_TOP + 180
LEGEND_BASELINE = LATENCY_BOTTOM + 44
HEIGHT = LEGEND_BASELINE + 14
OUTAGE_LABEL_WIDTH = 110  # a label that has less room on its right extends to the left instead

# Time is divided into windows, each with its own throughput and percentiles. A window is not made
# shorter than the minimum, because it would hold too few requests.
MAX_WINDOWS = 40
MIN_WINDOW_SECONDS = 0.5
MAX_TIME_TICKS = 8
THROUGHPUT_HEADROOM = 1.15  # leaves room above the highest bar
MIN_LATENCY_RANGE = 0.05  # seconds; keeps the jitter of a fast service from looking dramatic
# The latency axis ends at one of these factors times a power of ten. The factors are close
# together, so that the data fills most of the plot.
LATENCY_RANGE_FACTORS = (1, 1.2, 1.6, 2, 3, 4, 6, 8)

_TEXT_SVG = '<text x="{{ x }}" y="{{ y }}" {{ attributes|safe }} {{ ink|safe }}>{{ text }}</text>'


class _Curve(NamedTuple):
    """How one percentile of the latencies is drawn."""

    share: float
    label: str
    colour: str
    attributes: str


MEDIAN = _Curve(0.5, "p50 (median)", "text", 'stroke-width="2"')
P99 = _Curve(0.99, "p99 (99th percentile)", "amber", 'stroke-width="2" stroke-dasharray="6 3"')


@dataclass(frozen=True)
class _Scale:
    """Maps the values from 0 to `maximum` to the coordinates from `start` to `end`."""

    maximum: float
    start: float
    end: float

    def __call__(self, value: float) -> float:
        share = min(value, self.maximum) / (self.maximum or 1.0)
        return self.start + share * (self.end - self.start)


def draw(history: History, outages: Sequence[Outage], rate: float, seconds: float) -> str:
    """Draw the chart. Each request is a dot at the time when it was made.

    Args:
        history: The requests, timed in seconds from the start.
        outages: When servers were down.
        rate: The offered load, in requests per second.
        seconds: How long requests were sent.
    """
    operations = [op for op in history if op.time is not None]
    answered_ops = [op for op in operations if op.type == "ok"]
    window_seconds = max(MIN_WINDOW_SECONDS, seconds / MAX_WINDOWS)
    by_request_time = _latencies_by_window(answered_ops, window_seconds, time_of=lambda op: op.time)
    by_reply_time = _latencies_by_window(answered_ops, window_seconds, time_of=lambda op: op.end)
    throughputs = {
        window_index: len(replies) / window_seconds
        for window_index, replies in by_reply_time.items()
    }

    max_time = max([seconds, *(op.end or 0.0 for op in answered_ops)])
    max_throughput = max([rate, *throughputs.values()]) * THROUGHPUT_HEADROOM
    max_latency = max([MIN_LATENCY_RANGE, *(latency(op) for op in answered_ops)])
    time_scale = _Scale(max_time, start=PLOT_LEFT, end=PLOT_RIGHT)
    throughput_scale = _Scale(max_throughput, start=THROUGHPUT_BOTTOM, end=THROUGHPUT_TOP)
    latency_scale = _Scale(
        _round_up(max_latency, LATENCY_RANGE_FACTORS), start=LATENCY_BOTTOM, end=LATENCY_TOP
    )

    elements = [
        *(_draw_outage(outage, time_scale) for outage in outages),
        *_draw_axis(throughput_scale, "replies per second"),
        *_draw_axis(latency_scale, "latency"),
        *_latency_grid(latency_scale),
        *_time_ticks(time_scale),
        *_throughput_bars(throughputs, window_seconds, time_scale, throughput_scale),
        *_offered_load(rate, throughput_scale),
        *_request_dots(operations, time_scale, latency_scale),
        *_percentile_curves(by_request_time, window_seconds, time_scale, latency_scale),
        *_legend(),
    ]
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH:.0f} {HEIGHT:.0f}" '
        f'width="{WIDTH:.0f}" font-family="system-ui, sans-serif" font-size="12">{SVG_STYLE}'
        f'<rect width="{WIDTH:.0f}" height="{HEIGHT:.0f}" rx="8" {ink(fill="page")}/>'
        f"{''.join(elements)}</svg>"
    )


def _latencies_by_window(
    answered_ops: Iterable[Op], window_seconds: float, time_of: Callable[[Op], float | None]
) -> dict[int, list[float]]:
    """Group the latencies by the number of the window that contains `time_of(op)`."""
    latencies: dict[int, list[float]] = defaultdict(list)
    for op in answered_ops:
        window_index = int((time_of(op) or 0.0) / window_seconds)
        latencies[window_index].append(latency(op))
    return latencies


def _round_up(value: float, factors: Sequence[float] = (1, 2, 5)) -> float:
    """Round up to one of the factors times a power of ten. The result is at least 0.001."""
    power_of_ten = 1e-3
    while True:
        for factor in factors:
            if power_of_ten * factor >= value:
                return power_of_ten * factor
        power_of_ten *= 10


# --- The parts of the chart


def _draw_outage(outage: Outage, time_scale: _Scale) -> str:
    """Shade the time in which a server was down, and label its start."""
    left = time_scale(outage.start)
    right = time_scale(outage.end)
    top = THROUGHPUT_TOP - 8
    shade = (
        f'<rect x="{left:.1f}" y="{top:.0f}" width="{right - left:.1f}" '
        f'height="{LATENCY_BOTTOM - top:.0f}" opacity=".6" {ink(fill="fault-soft")}/>'
    )
    edge = _svg_line((left, top), (left, LATENCY_BOTTOM), "fault", 'stroke-width="1.5"')

    label = f"✗ {outage.server}, the leader" if outage.was_leader else f"✗ {outage.server}"
    anchor = 'text-anchor="end"' if left > WIDTH - OUTAGE_LABEL_WIDTH else ""
    return shade + edge + _svg_text(left, top - 6, label, "fault", f'font-weight="600" {anchor}')


def _draw_axis(scale: _Scale, title: str) -> Iterator[str]:
    yield _horizontal_line(scale.start, "line")
    yield _svg_text(6, scale.end - 6, title)


def _latency_grid(scale: _Scale) -> Iterator[str]:
    # The top label sits below its line, to stay clear of the axis title.
    for value, label_offset in ((scale.maximum / 2, 4), (scale.maximum, 10)):
        y = scale(value)
        yield _horizontal_line(y, "line", 'opacity=".35"')
        yield _svg_text(
            PLOT_LEFT - 6, y + label_offset, format_duration(value), attributes='text-anchor="end"'
        )


def _time_ticks(scale: _Scale) -> Iterator[str]:
    interval = _round_up(scale.maximum / MAX_TIME_TICKS)
    for tick_index in range(int(scale.maximum / interval) + 1):
        time = tick_index * interval
        label = f"{time:g} s"
        yield _svg_text(scale(time), LATENCY_BOTTOM + 16, label, attributes='text-anchor="middle"')


def _throughput_bars(
    throughputs: dict[int, float],
    window_seconds: float,
    time_scale: _Scale,
    throughput_scale: _Scale,
) -> Iterator[str]:
    for window_index, throughput in throughputs.items():
        left = time_scale(window_index * window_seconds)
        right = time_scale((window_index + 1) * window_seconds)
        width = max(right - left - 1, 0.5)  # a gap of one pixel separates the bars
        top = throughput_scale(throughput)
        yield (
            f'<rect x="{left:.1f}" y="{top:.1f}" width="{width:.1f}" '
            f'height="{THROUGHPUT_BOTTOM - top:.1f}" opacity=".75" {ink(fill="blue")}/>'
        )


def _offered_load(rate: float, throughput_scale: _Scale) -> Iterator[str]:
    y = throughput_scale(rate)
    yield _horizontal_line(y, "text", 'stroke-dasharray="2 3"')
    yield _svg_text(PLOT_LEFT - 6, y + 4, f"{rate:g}", attributes='text-anchor="end"')


def _request_dots(
    operations: Iterable[Op], time_scale: _Scale, latency_scale: _Scale
) -> Iterator[str]:
    """Draw a dot for each answered request, and a cross at the top for each unanswered one."""
    for op in operations:
        x = time_scale(op.time or 0.0)
        if op.type == "ok":
            y = latency_scale(latency(op))
            yield f'<circle cx="{x:.1f}" cy="{y:.1f}" r="1.8" opacity=".55" {ink(fill="blue")}/>'
        else:
            yield _svg_text(x, LATENCY_TOP + 8, "×", "fault", 'text-anchor="middle"')


def _percentile_curves(
    latencies: dict[int, list[float]],
    window_seconds: float,
    time_scale: _Scale,
    latency_scale: _Scale,
) -> Iterator[str]:
    for curve in (P99, MEDIAN):
        points = []
        for window_index, values in sorted(latencies.items()):
            x = time_scale((window_index + 0.5) * window_seconds)
            y = latency_scale(percentile(sorted(values), curve.share))
            points.append(f"{x:.1f},{y:.1f}")
        style = f"{curve.attributes} {ink(stroke=curve.colour)}"
        yield f'<polyline points="{" ".join(points)}" fill="none" {style}/>'


def _legend() -> Iterator[str]:
    symbol_y = LEGEND_BASELINE - 4
    yield f'<circle cx="{PLOT_LEFT + 4}" cy="{symbol_y}" r="2.5" {ink(fill="blue")}/>'
    yield _svg_text(PLOT_LEFT + 14, LEGEND_BASELINE, "one request")
    for curve, x in ((MEDIAN, PLOT_LEFT + 110), (P99, PLOT_LEFT + 290)):
        yield _svg_line((x, symbol_y), (x + 26, symbol_y), curve.colour, curve.attributes)
        yield _svg_text(x + 34, LEGEND_BASELINE, curve.label)
    yield _svg_text(PLOT_LEFT + 506, LEGEND_BASELINE, "× no reply", "fault")


# --- SVG elements


def _svg_text(x: float, y: float, text: str, colour: str = "muted", attributes: str = "") -> str:
    svg = markup(
        _TEXT_SVG,
        x=f"{x:.1f}",
        y=f"{y:.1f}",
        attributes=attributes,
        ink=ink(fill=colour),
        text=text,
    )
    return str(svg)


def _svg_line(
    start: tuple[float, float], end: tuple[float, float], colour: str, attributes: str = ""
) -> str:
    x1, y1 = start
    x2, y2 = end
    coordinates = f'x1="{x1:.1f}" y1="{y1:.1f}" x2="{x2:.1f}" y2="{y2:.1f}"'
    return f"<line {coordinates} {attributes} {ink(stroke=colour)}/>"


def _horizontal_line(y: float, colour: str, attributes: str = "") -> str:
    return _svg_line((PLOT_LEFT, y), (PLOT_RIGHT, y), colour, attributes)
