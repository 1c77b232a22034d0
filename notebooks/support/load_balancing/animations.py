"""The animations of the unit "Load balancing".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.protocols.load_balancing import Request
from labkit.view import Replay
from labkit.view.director import (
    Element,
    Item,
    Label,
    NarratedStep,
    Queue,
    Records,
    SendRecord,
    Tag,
)

LONG_QUEUE = 3  # the number of waiting orders from which a queue gets a caption
SECONDS_BEFORE_REPORT = 2.0  # in which the reader sees the herd follow the previous report
COLUMNS = ("crowd", "balancer", "s*")
PICTOGRAMS = {"crowd": "users", "balancer": "split"}


def label(node: str, state: Mapping[str, Any]) -> Label:
    """Say whether a server is working, and how many orders the balancer has open."""
    if "open" in state:
        return f"{sum(state['open'].values())} open", None
    if "queue" not in state:
        return "", None
    if not state["active"]:
        return "idle", None
    return "busy", "amber" if state["queue"] else None


def draw(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw each server's queue, and the orders that went wrong."""
    if "queue" in state:
        return [Queue([Item()] * state["queue"])]
    if "served" not in state:
        return []
    outcomes = [Item(f"{state['served']} served", colour="green")]
    if state["refused"]:
        outcomes.append(Item(f"{state['refused']} turned away", colour="red"))
    if state["failed"]:
        outcomes.append(Item(f"{state['failed']} failed", colour="red"))
    return [Records(outcomes, stacked=True)]


def tag(flight: SendRecord) -> Tag | None:
    """Mark the orders, and tell good replies from bad ones."""
    tags = {
        "Request": Tag(),
        "Response": Tag(colour="green"),
        "Busy": Tag("full", colour="red"),
        "Failed": Tag("error", colour="red"),
    }
    return tags.get(flight.name)


def stale(cluster: Cluster, reported_at: float) -> Replay:
    """Between two reports, all orders go to the server that had the shortest queue."""

    def draw_with_report(node: str, state: Mapping[str, Any]) -> list[Element]:
        if "reported" in state:
            return [_draw_counts(state["reported"], "latest report")]
        # With further texts, the queues would not fit beside the prediction.
        return [Queue([Item()] * state["queue"], title="")] if "queue" in state else []

    def caption_report(step: NarratedStep) -> str:
        lengths = step.changed["reported"]
        return f"A new report says that {min(lengths, key=lengths.get)} is idle."

    def caption_herd(step: NarratedStep) -> str | None:
        has_grown = step.changed["queue"] > max(step.before["queue"], LONG_QUEUE)
        return f"Every order goes to {step.node}." if has_grown else None

    orders_by_server = _count_dispatched_orders(cluster, reported_at)
    server, count = orders_by_server.most_common(1)[0]
    outcome = (
        f"{server} got {count} of the last {orders_by_server.total()} orders.",
        "Its queue was empty in the latest report.",
    )
    return Replay(
        cluster,
        title="Where does the herd go?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=label,
        draw=draw_with_report,
        messages=tag,
        says={"reported": caption_report, "queue": caption_herd},
        start=reported_at - SECONDS_BEFORE_REPORT,
        outcome=outcome,
    )


def faulty(cluster: Cluster, start: float) -> Replay:
    """A server that fails every order at once attracts more than its share."""

    def label_with_fault(node: str, state: Mapping[str, Any]) -> Label:
        return ("disk full", "red") if node == "s1" else label(node, state)

    def draw_with_counts(node: str, state: Mapping[str, Any]) -> list[Element]:
        if "open" in state:
            return [_draw_counts(state["open"], "unanswered orders")]
        return draw(node, state)

    def caption_failure(step: NarratedStep) -> str:
        if step.node == "balancer":
            return "s1 fails at once, so it never looks busy."
        return "The customer gets an error."

    orders_by_server = _count_dispatched_orders(cluster, 0.0)
    outcome = (
        f"The faulty server s1 got {orders_by_server['s1']} of {orders_by_server.total()} orders.",
        "A fair share is a quarter.",
    )
    return Replay(
        cluster,
        title="Which server looks least busy?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=label_with_fault,
        draw=draw_with_counts,
        messages=tag,
        says={"Failed": caption_failure, "queue": caption_queue},
        start=start,
        outcome=outcome,
    )


def _draw_counts(counts: Mapping[str, int], title: str) -> Records:
    """Draw the number of orders that the balancer believes each server to have."""
    return Records([f"{server}: {count}" for server, count in counts.items()], title=title)


def _count_dispatched_orders(cluster: Cluster, start: float) -> Counter[str | None]:
    """Count the orders that the balancer has sent to each server since `start`."""
    sent = cluster.trace.select("send", node="balancer")
    return Counter(
        event.peer for event in sent if event.time >= start and isinstance(event.data, Request)
    )


def caption_queue(step: NarratedStep) -> str | None:
    """Point out a long queue."""
    return f"A queue builds up at {step.node}." if step.changed["queue"] >= LONG_QUEUE else None
