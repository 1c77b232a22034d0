"""The animations of the unit "Raft for the long run".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Element, Item, Label, NarratedStep, Records, Tally, join_names

# A tint for the old and for the new configuration, by its size.
TINTS = {3: "tint1", 5: "tint2"}


def five(cluster: Cluster) -> Replay:
    """The old and the new configuration each have a majority."""

    def caption_new_members(step: NarratedStep) -> str | None:
        if cluster.trace.at(step.time).state[step.node]["role"] != "leader":
            return None
        size = len(step.changed["members"][-1])
        return f"{step.node} switches to a configuration of {size} servers."

    def caption_election(step: NarratedStep) -> str | None:
        if step.changed["role"] != "leader":
            return None
        size = len(cluster.trace.at(step.time).state[step.node]["members"][-1])
        return f"{step.node} is elected by a majority of {size} servers."

    leaders = [id for id, node in cluster.nodes.items() if node.role == "leader"]
    if len(leaders) == 2:
        outcome = f"{join_names(leaders)} are both leaders."
    else:
        outcome = f"{join_names(leaders) or 'No server'} leads."
    return Replay(
        cluster,
        title="Can the membership change in one step?",
        watch=_label,
        draw=_draw_configuration,
        outcome=outcome,
        says={
            "add": "Two new servers start.",
            "members": caption_new_members,
            "role": caption_election,
        },
        start=next(cluster.trace.select("add")).time,
    )


def _label(node: str, state: Mapping[str, Any]) -> Label:
    if "role" not in state:
        return None
    colours = {"leader": "blue", "candidate": "amber"}
    return state["role"], colours.get(state["role"])


def _draw_configuration(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw whom a server takes for the members, and which of them follow it if it leads."""
    members = state["members"][-1] if state.get("members") else []
    if node not in members or len(members) not in TINTS:
        return []
    items = [Item(member, colour=TINTS[len(members)]) for member in members]
    elements: list[Element] = [Records(items, title="members")]
    if state["role"] == "leader":
        up_to_date = [
            member
            for member in members
            if member == node or state["match_index"].get(member) == len(state["log"])
        ]
        quorum = len(members) // 2 + 1
        elements.append(Tally(up_to_date, needed=quorum, out_of=len(members), title="have its log"))
    return elements
