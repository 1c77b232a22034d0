"""A space-time diagram with your own labels, highlighted events and cut.

It follows Figures 1 and 2 of Leslie Lamport, "Time, Clocks, and the Ordering of Events in a
Distributed System", 1978.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

from labkit.engine.trace.trace import Event, Trace
from labkit.view.figures.style import COLOURS, GREY

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure


class _EventStyle(NamedTuple):
    marker: str
    colour: str
    filled: bool = True
    size: float = 5.5


# The styles differ in shape or filling too, so that their meaning does not depend on colour.
_EVENT_STYLES = {
    "plain": _EventStyle("o", COLOURS[0]),
    "here": _EventStyle("*", COLOURS[1], size=12.0),
    "past": _EventStyle("s", COLOURS[0]),
    "future": _EventStyle("D", COLOURS[2]),
    "neither": _EventStyle("o", GREY, filled=False),
}
_ARROW_STYLES = {
    "plain": {"color": "#5d6570", "linewidth": 0.9, "linestyle": "-"},
    "strong": {"color": COLOURS[1], "linewidth": 2.4, "linestyle": "-"},
    "dotted": {"color": "#8a929b", "linewidth": 0.9, "linestyle": ":"},
}
# A cut extends this far beyond the first and the last node's line, in rows.
_CUT_OVERHANG = 0.4


def event_diagram(
    trace: Trace,
    *,
    label: Callable[[Event], object] = lambda event: None,
    look: Callable[[Event], str] = lambda event: "plain",
    arrow: Callable[[Event], str] = lambda event: "plain",
    cut: Mapping[str, float] | None = None,
    since: float = 0.0,
    until: float | None = None,
    height: float = 3.4,
) -> Figure:
    """Draw the messages of a run as a space-time diagram.

    Args:
        trace: The run's trace.
        label: Returns what to write at a send or a receipt, or None for nothing.
        look: Returns how to draw such an event: "plain", "here", "past", "future" or "neither".
        arrow: Returns how to draw a message, given its send event: "plain", "strong" or "dotted".
        cut: A virtual time for each node. A line is drawn through these points.
        since: The start of the period to draw, in virtual seconds.
        until: Its end. The default is the end of the run.
        height: The figure's height in inches.

    Returns:
        The figure.
    """
    import matplotlib.pyplot as plt

    if until is None:
        until = trace.now
    # The first node is at the top.
    rows = {node: len(trace.nodes) - index for index, node in enumerate(trace.nodes)}
    figure, axes = plt.subplots(figsize=(8.0, height), layout="constrained")
    axes.hlines(list(rows.values()), since, until, color="#aab2bb", linewidth=1.2, zorder=1)
    if cut is not None:
        _draw_cut(axes, cut, rows)

    sends: dict[Any, tuple[Event, int]] = {}  # by message id, the send event and its row
    for event in trace.select("send", "deliver"):
        if event.node not in rows or event.peer not in rows or not since <= event.time <= until:
            continue
        row = rows[str(event.node)]
        if event.kind == "send":
            sends[event.id] = (event, row)
        elif event.id in sends:
            send, send_row = sends[event.id]
            style = {"arrowstyle": "->", "shrinkA": 3, "shrinkB": 3, **_ARROW_STYLES[arrow(send)]}
            axes.annotate("", (event.time, row), (send.time, send_row), arrowprops=style, zorder=3)
        _draw_event(axes, event, row, _EVENT_STYLES[look(event)], label(event))

    axes.set(
        xlim=(since, until),
        ylim=(0.4, len(rows) + 0.6),
        xlabel="virtual time (s)",
        yticks=list(rows.values()),
    )
    axes.set_yticklabels(list(rows), fontweight="bold")
    axes.spines["left"].set_visible(False)
    axes.tick_params(left=False)
    return figure


def _draw_cut(axes: Axes, cut: Mapping[str, float], rows: dict[str, int]) -> None:
    times = [cut[node] for node in rows]
    heights = list(rows.values())
    xs = [times[0], *times, times[-1]]
    ys = [heights[0] + _CUT_OVERHANG, *heights, heights[-1] - _CUT_OVERHANG]
    axes.plot(xs, ys, color=COLOURS[3], linewidth=7, alpha=0.45, zorder=2)
    top = (xs[0], ys[0])
    axes.annotate("cut", top, textcoords="offset points", xytext=(7, -6), color="#9c4d7f")


def _draw_event(axes: Axes, event: Event, row: int, style: _EventStyle, label: object) -> None:
    axes.plot(
        [event.time],
        [row],
        marker=style.marker,
        color=style.colour,
        markerfacecolor=style.colour if style.filled else "white",
        markersize=style.size,
        zorder=4,
    )
    if label is None:
        return
    # A send is labelled above the line and a receipt below, because they often coincide.
    offset = 6 if event.kind == "send" else -13
    axes.annotate(
        str(label),
        (event.time, row),
        textcoords="offset points",
        xytext=(0, offset),
        ha="center",
        fontsize=8.5,
        bbox={"facecolor": "white", "edgecolor": "none", "alpha": 0.8, "pad": 0.4},
        zorder=5,
    )
