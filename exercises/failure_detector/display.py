"""A figure of who suspects whom over time, and of who is really down."""

from __future__ import annotations

from itertools import pairwise
from typing import TYPE_CHECKING, Any, NamedTuple

from labkit import LabkitError, Trace
from labkit.protocols.failure_detector import invariants
from labkit.view.figures.style import COLOURS, FAULT, GREY, axes, rows, trace_of, use_style

if TYPE_CHECKING:
    from matplotlib.axes import Axes

# The layout of a node's lane, which is 1 high. Offsets count downwards from its centre.
LIFELINE_OFFSET = 0.3
DOWNTIME_HEIGHT = 0.17
FIRST_WATCHER_OFFSET = 0.12
WATCHERS_HEIGHT = 0.62  # shared by the bars of all other nodes

# A bar has room for a name only in a small cluster, and if it spans this share of the run.
MAX_LABELLED_NODES = 9
MIN_LABELLED_SHARE = 0.04

Interval = tuple[float, float]


class Segment(NamedTuple):
    """An interval of a suspicion in which the suspected node stays down or stays up."""

    start: float
    end: float
    is_right: bool


def suspicions(run: Any, *, ax: Axes | None = None) -> Axes:
    """Draw a lane for each node, hatched while it is down, with the suspicions of it above.

    Each suspicion is a bar, labelled with the suspecting node if there is room. It is blue where
    it is right, and orange where it is wrong.

    Args:
        run: A cluster or a trace, whose nodes have the public attribute `suspects`, a set of ids.
        ax: The axes to draw on; by default those of a new figure.

    Raises:
        LabkitError: No node has the attribute `suspects`.
    """
    trace = trace_of(run)
    if not any("suspects" in event.data for event in trace.select("state")):
        raise LabkitError("no node has the attribute suspects (the set of ids that it suspects)")

    lane_inches = min(0.25 + 0.11 * (len(trace.nodes) - 1), 0.9)
    use_style()
    ax = axes(ax, 7.0, 0.9 + lane_inches * len(trace.nodes))
    lanes = rows(ax, list(trace.nodes))
    downtimes = _downtimes(trace)
    for node, lane in lanes.items():
        _draw_lifeline(ax, lane + LIFELINE_OFFSET, trace.now, downtimes[node])

    for suspicion in invariants.suspicions(trace):
        watchers = [node for node in trace.nodes if node != suspicion.other]
        if suspicion.other not in lanes or suspicion.node not in watchers:
            continue
        height = WATCHERS_HEIGHT / len(watchers)
        y = lanes[suspicion.other] + FIRST_WATCHER_OFFSET - height * watchers.index(suspicion.node)
        segments = _segments(suspicion.since, suspicion.until, downtimes[suspicion.other])
        for start, end, is_right in segments:
            colour = COLOURS[0] if is_right else COLOURS[4]
            ax.barh(y, end - start, height=0.8 * height, left=start, color=colour, linewidth=0)

        is_long = suspicion.until - suspicion.since > MIN_LABELLED_SHARE * trace.now
        if is_long and len(trace.nodes) <= MAX_LABELLED_NODES:
            ax.text(
                suspicion.since + 0.006 * trace.now,
                y,
                suspicion.node,
                fontsize=min(9.0, max(5.0, 31 * height)),
                va="center_baseline",
                color="white" if segments[0].is_right else "black",
            )

    ax.set_xlim(0, trace.now)
    ax.set_xlabel("virtual time (s)")
    return ax


def _downtimes(trace: Trace) -> dict[str, list[Interval]]:
    """Return the intervals in which each node was down."""
    downtimes: dict[str, list[Interval]] = {node: [] for node in trace.nodes}
    down_since: dict[str, float] = {}
    for event in trace.select("crash", "start"):
        node = str(event.node)
        if event.kind == "crash":
            down_since.setdefault(node, event.time)
        elif node in down_since:
            downtimes[node].append((down_since.pop(node), event.time))
    for node, time in down_since.items():
        downtimes[node].append((time, trace.now))
    return downtimes


def _draw_lifeline(ax: Axes, y: float, duration: float, downtimes: list[Interval]) -> None:
    ax.plot([0, duration], [y, y], color=GREY, linewidth=1, zorder=1)
    for start, end in downtimes:
        ax.barh(
            y,
            end - start,
            height=DOWNTIME_HEIGHT,
            left=start,
            color="white",
            edgecolor=FAULT,
            hatch="////",
            linewidth=0.8,
        )


def _segments(start: float, end: float, downtimes: list[Interval]) -> list[Segment]:
    """Cut a suspicion wherever the suspected node crashes or restarts."""
    cuts = {time for interval in downtimes for time in interval if start < time < end}
    segments = []
    for left, right in pairwise(sorted({start, end, *cuts})):
        is_down = any(crash <= left and right <= restart for crash, restart in downtimes)
        segments.append(Segment(left, right, is_right=is_down))
    return segments
