"""The animations of the unit "Consensus in shared memory".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.shared_memory.picture import draw_memory, tag_access
from labkit.view import Replay
from labkit.view.director import Label, NarratedStep
from notebooks.support.shared_memory.stepping import COLUMNS, PICTOGRAMS


def crash(cluster: Cluster) -> Replay:
    """A process crashes while it holds the lock."""

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        if node == "memory":
            return ("locked", "amber") if state["busy"] else ("unlocked", None)
        if "result" in state:
            return f"decides {state['result']}", "green"
        if state["next"] == "busy.test_and_set()":
            return "waiting", "amber"
        return "running", None

    def caption_attempt(step: NarratedStep) -> str | None:
        return f"{step.node} finds the lock taken." if step.message["value"] is True else None

    says: dict[str, Any] = {
        "busy": "{sender} takes the lock.",
        "track": "{sender} writes track {track}.",
        "Value": caption_attempt,
        "crash": "{node} crashes.",
    }
    return Replay(
        cluster,
        title="What if the lock holder crashes?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=watch,
        draw=draw_memory,
        messages=tag_access,
        says=says,
        outcome=("p1 is still waiting.", "Only p0 could have released the lock."),
    )
