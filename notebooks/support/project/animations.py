"""The animations of the unit "Final project"."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Element, Item, NarratedStep, Records, SendRecord, Tag, plain

from .kafka import BROKERS

COLUMNS = ("ann", "b1 b2", "controller")
PICTOGRAMS = {"controller": "radar"}


def lag(cluster: Cluster) -> Replay:
    """The last record is acknowledged before the follower knows that it is committed."""
    *_, last_request = cluster.trace.select("invoke")
    last_arrival = next(
        event
        for event in cluster.trace.select("deliver")
        if event.peer == "ann" and event.seq > last_request.seq
    )
    follower: Any = cluster.nodes["b2"]
    return Replay(
        cluster,
        title="Who knows that a record is committed?",
        columns=("ann", "b1 b2"),
        watch=label,
        draw=draw_log,
        messages=tag,
        says={"log": caption_log, "watermark": _caption_watermark},
        start=last_arrival.time,
        outcome=(
            f"The high watermark of b2 is {follower.watermark}.",
            f"Ann has {len(cluster.history)} acknowledgements. The controller is left out.",
        ),
    )


def label(node: str, state: Mapping[str, Any]) -> tuple[str, str | None]:
    if state.get("role") == "leader":
        return "leader", "blue"
    return state.get("role", ""), None


def draw_log(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node not in BROKERS:
        return []
    items = []
    for offset, record in enumerate(plain(state["log"])):
        if offset < state["watermark"]:
            items.append(Item(record["value"], colour="green"))
        else:
            items.append(Item(record["value"], colour="amber", tentative=True))
    return [Records(items, title=f"high watermark {state['watermark']}", durable=True)]


def tag(flight: SendRecord) -> Tag | None:
    match flight.name:
        case "Produce":
            return Tag(flight.message["value"])
        case "Fetch":
            return Tag(f"I have {flight.message['offset']}")
        case "Fetched":
            values = [record["value"] for record in plain(flight.message["records"])]
            return Tag(", ".join([*values, f"watermark {flight.message['watermark']}"]))
        case "Stored":
            return Tag("stored", colour="green")
    return None


def caption_log(step: NarratedStep) -> str | None:
    log = plain(step.changed["log"])
    if len(log) <= len(step.before["log"]):
        return f"{step.node} truncates its log."
    return f"{step.node} appends “{log[-1]['value']}”."


def _caption_watermark(step: NarratedStep) -> str:
    return f"{step.node} sets its high watermark to {step.changed['watermark']}."
