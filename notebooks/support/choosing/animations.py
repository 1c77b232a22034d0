"""The animation of the unit "Design trade-offs"."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit.view import Replay
from labkit.view.director import Element, Item, Label, NarratedStep, Records, SendRecord, Tag

from .choice import Choice
from .experiments import simulate
from .workload import Workload


def fire(choice: Choice, workload: Workload) -> Replay:
    """A primary acknowledges a write, and is destroyed before its backup has it."""
    cluster, outcome = simulate(choice, workload, "disaster", choice.replicas[0], trace=True)
    primary, backup, *_ = choice.groups[0]
    acknowledged_count = sum(write.start < outcome.struck for write in outcome.writes)
    promotion_time = next(
        event.time
        for event in cluster.trace.select("state", node=backup)
        if event.data.get("role") == "primary"
    )

    def caption_write(step: NarratedStep) -> str | None:
        if step.node == primary and step.changed["writes"] == acknowledged_count:
            return (
                f"The primary confirms order {acknowledged_count} at once. "
                "Its copy must wait until the heartbeat is answered."
            )
        return None

    def caption_takeover(step: NarratedStep) -> str | None:
        if step.time == promotion_time:
            return "The backup takes over."
        return None

    kept_count = acknowledged_count - len(outcome.lost)
    summary = f"The backup has {kept_count} of the {acknowledged_count} confirmed orders."
    return Replay(
        cluster.fork(at=promotion_time + 0.001),
        title="Does the backup have every order?",
        columns=("*-writer *-reader", " ".join(choice.groups[0])),
        pictograms={"*": "database", "*-writer *-reader": "user"},
        watch=_label,
        draw=_draw_orders,
        messages=_tag,
        says={"writes": caption_write, "role": caption_takeover},
        start=outcome.struck - 0.002,
        outcome=summary,
    )


def _label(node: str, state: Mapping[str, Any]) -> Label:
    if "role" not in state:
        return "", None
    return state["role"], "blue" if state["role"] == "primary" else None


def _draw_orders(node: str, state: Mapping[str, Any]) -> list[Element]:
    if "confirmed" in state:
        numbers = [str(number) for number in range(1, state["confirmed"] + 1)]
        return [Records([Item(number, colour="green") for number in numbers], title="confirmed")]
    if "writes" not in state:
        return []
    numbers = [str(number) for number in range(1, state["writes"] + 1)]
    # They stay in the picture after the fire, so that the reader can compare the two logs.
    return [Records(numbers, title="stored", durable=True)]


def _tag(flight: SendRecord) -> Tag | None:
    match flight.name:
        case "Append":
            return Tag(f"order {flight.message['serial']}")
        case "Ship":
            return Tag("copy" if flight.message["entries"] else "heartbeat")
        case "Get":
            return Tag("read")
        case "Done":
            return Tag("confirmed", colour="green")
    return None
