"""The animations of the unit "Shards".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Label, NarratedStep


def ann(cluster: Cluster) -> Replay:
    """The old server goes on accepting writes after it has handed over its shard."""
    start = next(cluster.trace.select("send", node="boss")).time
    deliveries = cluster.trace.select("deliver")
    handover_time = next(event.time for event in deliveries if event.peer == "boss")

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        basket = state.get("basket")
        if basket is None:
            return None
        return f"{len(basket)} things", "amber" if node == "old" else "green"

    def caption_copy(step: NarratedStep) -> str | None:
        return f"The new server stores the copy, which has {len(step.message['things'])} items."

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
    outcome = f"The new server has {len(cluster.nodes['new'].basket or ())} of Ann's 100 items."
    return Replay(
        cluster,
        title="Is it enough to send a copy?",
        watch=watch,
        says=says,
        start=start,
        outcome=outcome,
    )
