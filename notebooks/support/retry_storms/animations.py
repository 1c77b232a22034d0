"""The animations and the timeline of the unit "Overload and retry storms"."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import (
    Chart,
    Countdown,
    Element,
    Gauge,
    Item,
    Label,
    NarratedStep,
    Queue,
    SendRecord,
    Series,
    Tag,
)
from labkit.view.figures.style import LINES, axes, use_style

from .service import CAPACITY, TIMEOUT, Customers

BIN_SECONDS = 4  # seconds over which the timeline averages
# The sending rate at the top of the chart. A storm at the normal load reaches about 24.
FULL_SENDING_RATE = 3 * CAPACITY
CHART_SECONDS = 32  # enough for the longest game
LEAD_SECONDS = 1.0  # of normal service, before the pause
COLUMNS = ("apps", "server")
PICTOGRAMS = {"apps": "tablet-smartphone"}


def label(node: str, state: Mapping[str, Any]) -> Label:
    """Say how many customers were served, and what the server is doing."""
    if "line" not in state:
        return f"{state['served']} served", None
    if state["pause"]:
        return "paused", None
    if not state["active"]:
        return "idle", None
    if state["is_too_late"]:
        return "wasted work", "red"
    return "serving", "green"


def draw(node: str, state: Mapping[str, Any], room: int | None = None) -> list[Element]:
    """Draw the server's queue, with its `room` if limited, and what the customers send and get."""
    if "line" in state:
        return _draw_server(state, room)
    return _draw_customers(state)


def _draw_server(state: Mapping[str, Any], room: int | None) -> list[Element]:
    waiting = [Item(since=sent_at, retry=is_retry) for sent_at, is_retry in state["line"]]
    queue = Queue(
        waiting, title=f"queue: serves {CAPACITY} a second", patience=TIMEOUT, capacity=room
    )
    elements: list[Element] = [queue]
    if state["pause"]:
        start, end = state["pause"]
        elements.append(Countdown("pause", start=start, end=end))
    return elements


def _draw_customers(state: Mapping[str, Any]) -> list[Element]:
    chart = Chart(
        [
            Series("requests went out", state["sent_each_second"], colour="amber"),
            Series("replies came back in time", state["served_each_second"], colour="green"),
        ],
        maximum=FULL_SENDING_RATE,
        capacity=CHART_SECONDS,
        title="each second; dashed line: capacity",
        threshold=CAPACITY,
    )
    elements: list[Element] = [chart]
    if state["budget"] is not None:
        tokens = round(state["budget"], 3)
        budget = Gauge(tokens, maximum=Customers.BURST, title="retry budget", threshold=1)
        elements.append(budget)
    return elements


def tag(flight: SendRecord) -> Tag | None:
    """Mark the retries, and the replies that nobody waits for."""
    if flight.name == "TimedRequest":
        return Tag(retry=flight.message["is_retry"])
    if flight.name != "TimedResponse" or flight.due is None:
        return None
    if flight.due >= flight.message["sent_at"] + TIMEOUT:
        return Tag("too late", colour="red")
    return Tag(colour="green")


def caption_pause(step: NarratedStep) -> str:
    """Caption the start or the end of the server's pause."""
    if step.changed["pause"]:
        return "The server pauses. Requests keep coming."
    return "The server resumes, with the oldest request."


def outage(cluster: Cluster, title: str) -> Replay:
    """The service, from just before the server's pause to the end of the run."""
    states = cluster.trace.select("state", node="server")
    paused_at, resumed_at = next(event.data["pause"] for event in states if event.data.get("pause"))

    def caption_success(step: NarratedStep) -> str | None:
        return "Replies arrive in time again." if step.time > resumed_at else None

    backlog = cluster.trace.at(resumed_at).state["server"]["queue"]
    final_length = cluster.nodes["server"].queue
    verb = "grown" if final_length > backlog else "shrunk"
    outcome = (
        f"The queue has {verb} from {backlog} to {final_length}.",
        f"The pause ended {cluster.now - resumed_at:.0f} s ago.",
    )
    says = {
        "pause": caption_pause,
        "retries": "A request times out, and is retried.",
        "refused_retries": "The budget is used up: a retry is refused.",
        "late_replies": "Its reply is too late: that work was wasted.",
        "served": caption_success,
    }
    return Replay(
        cluster,
        title=title,
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=label,
        draw=draw,
        messages=tag,
        says=says,  # type: ignore[arg-type]
        start=paused_at - LEAD_SECONDS,
        outcome=outcome,
    )


def timeline(counts: Mapping[str, list[int]], pause: tuple[float, float]) -> Any:
    """Draw rates over time.

    Args:
        counts: For each curve, a running total after each second, from 0 on.
        pause: The start and the end of the server's pause, in seconds.
    """
    use_style()
    ax = axes(None, 7.0, 3.2)
    ax.axvspan(*pause, color="#cccccc", label="pause")
    for (name, totals), line in zip(counts.items(), LINES, strict=False):
        ends = range(BIN_SECONDS, len(totals), BIN_SECONDS)
        rates = [(totals[end] - totals[end - BIN_SECONDS]) / BIN_SECONDS for end in ends]
        ax.plot([end - BIN_SECONDS / 2 for end in ends], rates, linestyle=line, label=name)
    ax.set(xlabel="time (s)", ylabel="requests a second")
    ax.legend(frameon=False, loc="lower center", bbox_to_anchor=(0.5, 1.0), ncols=4)
    return ax.figure
