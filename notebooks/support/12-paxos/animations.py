"""The animations of the unit "Paxos".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Label, NarratedStep, join_names

COLOURS = {"left": "tint1", "right": "tint2", "middle": "tint3"}


def stuck(cluster: Cluster) -> Replay:
    """Each acceptor accepts a different proposal."""
    return _replay_morning(
        cluster,
        "What if each clerk keeps the first proposal?",
        {"accepted_value": "{node} accepts “{value}” from {sender}."},
    )


def newest(cluster: Cluster) -> Replay:
    """Acceptors change their minds after a value was chosen."""
    return _replay_morning(
        cluster, "What if clerks accept any higher number?", {"accepted_value": _caption_acceptance}
    )


def late(cluster: Cluster) -> Replay:
    """An older proposal is accepted after the acceptors have reported to a newer one."""
    winners = [id for id, node in cluster.nodes.items() if getattr(node, "chosen", None)]

    def caption_prepare(step: NarratedStep) -> str | None:
        if step.sender != winners[-1] or not step.sent:
            return None
        if step.sent[0].message["accepted_value"] is None:
            return f"A clerk tells {step.sender.title()} that it has accepted nothing."
        return None

    return _replay_morning(
        cluster,
        "Is it enough to ask first?",
        {"Prepare": caption_prepare, "accepted_value": _caption_acceptance},
    )


def _caption_acceptance(step: NarratedStep) -> str | None:
    return f"A clerk accepts proposal {step.message['n']}: “{step.message['value']}”."


def _replay_morning(cluster: Cluster, title: str, says: dict[str, Any]) -> Replay:
    def watch(node: str, state: Mapping[str, Any]) -> Label:
        value = state.get("accepted_value") or state.get("chosen")
        return (value, COLOURS.get(value)) if value else None

    def caption_sign(step: NarratedStep) -> str | None:
        value = step.changed["chosen"]
        if not value:
            return None
        return f"{step.node.title()} has a majority, and puts up the sign “{value}”."

    values = {getattr(node, "chosen", None) for node in cluster.nodes.values()}
    signs = sorted(f"“{value}”" for value in values if value)
    if len(signs) > 1:
        outcome = f"The signs disagree: {join_names(signs)}."
    elif signs:
        outcome = f"{signs[0]} is chosen."
    else:
        outcome = "No proposal has a majority, so nothing is chosen."
    return Replay(
        cluster, title=title, watch=watch, says=says | {"chosen": caption_sign}, outcome=outcome
    )
