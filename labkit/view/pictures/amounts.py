"""Draws a number against its limit, and the values of some runs against their target."""

from __future__ import annotations

import math
from statistics import fmean

from labkit.engine.data.shortening import number_text
from labkit.engine.data.violation import Amount
from labkit.tracing.diagram import Average
from labkit.view.layout.text import text_width, truncated
from labkit.view.pictures import svg
from labkit.view.pictures.clip import Scale
from labkit.view.pictures.picture import Picture
from labkit.view.pictures.svg import Box, Drawing

CURVE_HEIGHT = 72
BAR_HEIGHT = 14
VALUE_SIZE = 13
MIN_CHART_WIDTH = 100  # If the value's words leave less, they stand below the chart.
# The picture of an average, which stands where a run's diagram would.
AVERAGE_WIDTH = 560
AVERAGE_LEFT = 70
RUN_PITCH = 18


def draw_amount(amount: Amount, left: float, right: float) -> Drawing:
    """Draw an amount as a curve if its history is known, and otherwise as a bar.

    Args:
        amount: The amount.
        left: Where the labels of the axis end.
        right: Where the drawing ends.
    """
    words = f"{_number(amount.value)} {amount.unit}"
    end = right - text_width(words, VALUE_SIZE, bold=True) - 12
    draw = _curve if len(amount.history) > 1 else _bar
    if end - left < MIN_CHART_WIDTH:
        drawing, _ = draw(amount, left + 10, right - 10)
        y = drawing.height + VALUE_SIZE
        words = truncated(words, right - 10, VALUE_SIZE, bold=True)
        value = svg.text(words, (right, y), size=VALUE_SIZE, bold=True, colour="red", anchor="end")
        return Drawing(drawing.shapes + value, y + VALUE_SIZE / 2)
    drawing, y = draw(amount, left + 10, end)
    value = svg.text(words, (end + 12, y), size=VALUE_SIZE, bold=True, colour="red", anchor="start")
    return Drawing(drawing.shapes + value, drawing.height)


def _curve(amount: Amount, left: float, right: float) -> tuple[Drawing, float]:
    """Return the curve, and the y of its last value."""
    times, values = zip(*amount.history, strict=True)
    x = Scale([times[0], times[-1]], [left, right])
    y = Scale([0, max(*values, amount.limit)], [CURVE_HEIGHT, 14])
    steps = "".join(f"H{x(time):.0f}V{y(value):.0f}" for time, value in amount.history)
    path = f"M{left:.0f} {CURVE_HEIGHT}{steps}"
    limit_y = y(amount.limit)
    axis_y = CURVE_HEIGHT + 10
    shapes = [
        svg.tag("path", d=f"{path}V{CURVE_HEIGHT}z", fill="pale blue"),
        svg.tag("path", d=path, fill="none", stroke="blue", stroke_width=1.5),
        svg.lines([((left, CURVE_HEIGHT), (right, CURVE_HEIGHT))], stroke="line"),
        svg.lines([((left, limit_y), (right, limit_y))], stroke="red", stroke_dasharray="5 3"),
        svg.text("limit", (left - 8, limit_y - 7), colour="red", anchor="end"),
        svg.text(_number(amount.limit), (left - 8, limit_y + 7), colour="red", anchor="end"),
        svg.text(f"{times[0]:.3g} s", (left, axis_y), colour="muted", anchor="start"),
        svg.text(f"{times[-1]:.3g} s", (right, axis_y), colour="muted", anchor="end"),
        svg.dots([(right, y(amount.value))], 9, "red"),
    ]
    return Drawing("".join(shapes), axis_y + 2), y(amount.value)


def _bar(amount: Amount, left: float, right: float) -> tuple[Drawing, float]:
    """Return the bar, and the y of its middle."""
    x = Scale([0, max(amount.value, amount.limit)], [left, right])
    top = 18
    shapes = _split_bar(Box(left, top, x(amount.value), top + BAR_HEIGHT), x(amount.limit))
    words = f"limit {_number(amount.limit)}"
    shapes += _marker(words, x(amount.limit), top + BAR_HEIGHT + 4, "text")
    return Drawing(shapes, top + BAR_HEIGHT + 4), top + BAR_HEIGHT / 2


def average_picture(average: Average, width: int = AVERAGE_WIDTH) -> Picture:
    """Draw the values of some runs and their mean, each as a bar that is red beyond the target."""
    target = average.target
    values = [math.inf if value is None else value for value in average.values]
    rows = {f"run {number}": value for number, value in enumerate(values, 1)}
    rows["average"] = fmean(values)
    longest = max(value for value in (target * 1.5, *rows.values()) if math.isfinite(value))
    labels = {
        name: f"{_number(value)} {average.unit}" if math.isfinite(value) else "never"
        for name, value in rows.items()
    }
    label_width = max(text_width(label, VALUE_SIZE, bold=True) for label in labels.values())
    width = max(width, math.ceil(AVERAGE_LEFT + MIN_CHART_WIDTH + label_width + 24))
    x = Scale([0, longest], [AVERAGE_LEFT, width - label_width - 24])

    shapes = ""
    y = 8.0
    for name, value in rows.items():
        is_average = name == "average"
        y += RUN_PITCH + (8 if is_average else 0)
        bar = Box(AVERAGE_LEFT, y - BAR_HEIGHT / 2, x(value), y + BAR_HEIGHT / 2)
        colour = "red" if is_average else "muted"
        shapes += svg.tag("g", _split_bar(bar, x(target)), opacity=None if is_average else 0.6)
        shapes += svg.text(name, (AVERAGE_LEFT - 8, y), bold=is_average, anchor="end")
        place = (max(bar.right, x(target)) + 8, y)
        shapes += svg.text(
            labels[name], place, size=VALUE_SIZE, bold=is_average, colour=colour, anchor="start"
        )
    heading = f"full marks up to {_number(target)}"
    shapes += _marker(heading, x(target), y + BAR_HEIGHT, "green")
    alt = ", ".join(f"{name}: {label}" for name, label in labels.items())
    return svg.card(Drawing(shapes, y + BAR_HEIGHT), width, f"{alt}; {heading}.")


def _split_bar(bar: Box, limit_x: float) -> str:
    """Draw a bar that is red beyond a limit."""
    allowed = bar._replace(right=min(bar.right, limit_x))
    return svg.rectangle(bar, rx=3, fill="red") + svg.rectangle(allowed, rx=3, fill="link")


def _marker(words: str, x: float, bottom: float, colour: str) -> str:
    line = svg.lines([((x, 13), (x, bottom))], stroke=colour, stroke_width=1.5)
    return line + svg.text(words, (x, 4), colour=colour)


def _number(value: float) -> str:
    """Write a measured amount, with commas if it is a whole number."""
    return f"{value:,.0f}" if float(value).is_integer() else number_text(value)
