"""The animations of the unit "Consensus numbers".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.shared_memory import Execution
from labkit.shared_memory.picture import draw_memory, tag_access
from labkit.view import Replay
from labkit.view.director import Label, NarratedStep

TRACK_TINTS = ("tint1", "tint2")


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
        watch=watch,
        draw=draw_memory,
        messages=tag_access,
        says=says,
        outcome=("p1 is still waiting.", "Only p0 could have released the lock."),
    )


def disagree(run: Execution) -> Replay:
    """One process decides before the other has announced a smaller value."""

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        if "result" in state:
            return f"decides {state['result']}", TRACK_TINTS[state["result"]]
        if node == "memory":
            return "", None
        process = int(node.removeprefix("p"))
        return f"proposes {run.inputs[process]}", None

    def caption_decision(step: NarratedStep) -> str:
        value = step.message["value"]
        proposal_text = "no other proposal" if value is None else f"the proposal {value}"
        return f"{step.node} sees {proposal_text}, and decides {step.changed['result']}."

    says: dict[str, Any] = {
        "result": caption_decision,
        "Done": "{node} has announced its proposal.",
    }
    outcome = ", and ".join(f"p{me} decides {value}" for me, value in run.results.items()) + "."
    return Replay(
        run.cluster(),
        title="Do both take the same track?",
        watch=watch,
        draw=draw_memory,
        messages=tag_access,
        says=says,
        outcome=outcome,
    )
