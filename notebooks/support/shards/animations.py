"""The animations of the unit "Sharding".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import groupby
from typing import Any

from labkit import Cluster
from labkit.authoring import count_of
from labkit.view import Replay
from labkit.view.director import Element, Item, Label, NarratedStep, Records, SendRecord, Tag

from .ring import KEYS, NEW_SERVER, baskets_given


def ring(cluster: Cluster) -> Replay:
    """A fifth server takes its arcs of the ring, and then the keys on them."""
    sizes = [len(node.keys) for node in cluster.nodes.values()]
    token_count = len(cluster.nodes[NEW_SERVER].tokens)
    tokens = "one token" if token_count == 1 else f"{token_count} tokens"

    def caption_baskets(step: NarratedStep) -> str:
        return f"{step.sender} has sent {len(step.message['keys'])} baskets to {step.node}."

    outcome = (
        f"{sum(baskets_given(cluster).values())} of {len(KEYS)} baskets have moved.",
        f"The fullest server has {max(sizes)}, and the emptiest {min(sizes)}.",
    )
    return Replay(
        cluster,
        views=["ring"],
        layout="minimal",
        title=f"Whose baskets does {NEW_SERVER} take with {tokens}?",
        says={"tokens": "{node} joins. The circled keys must move.", "Baskets": caption_baskets},
        outcome=outcome,
    )


def ann(cluster: Cluster) -> Replay:
    """The old server goes on accepting writes after it has handed over its shard."""
    start = next(cluster.trace.select("send", node="boss")).time
    deliveries = cluster.trace.select("deliver")
    handover_time = next(event.time for event in deliveries if event.peer == "boss")

    kept_items = cluster.nodes["new"].basket or ()

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        return ("", None) if state.get("basket") is None else ("owner", "blue")

    def draw(node: str, state: Mapping[str, Any]) -> list[Element]:
        basket = state.get("basket")
        if basket is None:
            return []
        return [
            Records(_item_ranges(basket), title="items in the basket", stacked=True, durable=True)
        ]

    def tag(flight: SendRecord) -> Tag | None:
        if flight.name == "Basket":
            return Tag(
                f"{count_of(len(flight.message['things']), 'item')}",
                colour="amber",
                pictogram="shopping-basket",
            )
        if flight.name == "Add":
            return Tag(f"add {flight.message['thing']}")
        return None

    def caption_copy(step: NarratedStep) -> str | None:
        return (
            "The new server stores the copy, which has "
            f"{count_of(len(step.message['things']), 'item')}."
        )

    def caption_addition(step: NarratedStep) -> str | None:
        if step.time > handover_time and "basket" in step.changed:
            return f"Ann adds items to the basket on the {step.node} server."
        return None

    says = {
        "HandOver": "The old server sends a copy of the basket.",
        "Basket": caption_copy,
        "Add": caption_addition,
        "crash": "The {node} server is switched off.",
    }
    outcome = f"The new server has {len(kept_items)} of Ann's 100 items."
    return Replay(
        cluster,
        title="Is it enough to send a copy?",
        columns=("ann", "old new", "boss"),
        pictograms={"ann": "user", "old new": "database", "boss": "radar"},
        watch=watch,
        draw=draw,
        messages=tag,
        says=says,
        start=start,
        outcome=outcome,
    )


def _item_ranges(basket: list[int]) -> list[Item]:
    """Summarize a basket as ranges of consecutive items, and the gaps between them."""
    ranges = []
    all_items = range(1, max(basket, default=0) + 1)
    for is_present, group in groupby(all_items, key=lambda item: item in basket):
        items = list(group)
        span = str(items[0])
        if len(items) > 1:
            span += f" to {items[-1]}"
        if is_present:
            ranges.append(Item(span, colour="green"))
        else:
            ranges.append(Item(f"{span} missing", colour="red"))
    return ranges
