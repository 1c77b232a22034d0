"""The animations of the unit "Paxos", and how the unit draws its acceptors and proposers.

Each animation is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import (
    Element,
    Item,
    Label,
    NarratedStep,
    Records,
    SendRecord,
    Tag,
    Tally,
    join_names,
)

ACCEPTORS = ("alpha", "beta", "gamma")
QUORUM = 2
VALUE_COLOURS = {"left": "tint1", "right": "tint2", "middle": "tint3"}


def stuck(cluster: Cluster) -> Replay:
    """Each acceptor accepts a different proposal."""

    def caption_acceptance(step: NarratedStep) -> str:
        return f"{step.node.title()} accepts “{step.changed['accepted_value']}”, for good."

    says = {"accepted_value": caption_acceptance}
    return _replay_morning(cluster, "What if each clerk keeps the first proposal?", says)


def newest(cluster: Cluster) -> Replay:
    """Acceptors change their minds after a value was chosen."""

    def caption_acceptance(step: NarratedStep) -> str:
        old_value = step.before["accepted_value"]
        value = step.changed["accepted_value"]
        if old_value is None:
            return f"A clerk accepts “{value}”."
        return f"A clerk gives up “{old_value}” for “{value}”."

    says = {"accepted_value": caption_acceptance}
    return _replay_morning(cluster, "What if clerks accept any higher number?", says)


def label_sign(node: str, state: Mapping[str, Any]) -> Label:
    if node in ACCEPTORS:
        return "clerk", None
    if state["chosen"] is None:
        return "no sign", None
    return state["chosen"], VALUE_COLOURS[state["chosen"]]


def draw_islander(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw the proposal that an acceptor has accepted, or who has accepted a proposer's."""
    if node not in ACCEPTORS:
        acceptors = sorted(state["accepted_by"])
        return [Tally(acceptors, needed=QUORUM, out_of=len(ACCEPTORS), title="accepted by")]
    value = state["accepted_value"]
    if value is None:
        return [Records([], title="accepted")]
    proposal = Item(f"{state['accepted_n']}: {value}", colour=VALUE_COLOURS[value])
    return [Records([proposal], title="accepted")]


def tag_proposal(flight: SendRecord) -> Tag | None:
    if flight.name != "Accept":
        return None
    value = flight.message["value"]
    return Tag(f"{flight.message['n']}: {value}", colour=VALUE_COLOURS[value])


def caption_sign(step: NarratedStep) -> str:
    return f"{step.node.title()} has a majority, and puts up the sign “{step.changed['chosen']}”."


def _replay_morning(cluster: Cluster, title: str, says: dict[str, Any]) -> Replay:
    proposers = [id for id in cluster.ids if id not in ACCEPTORS]
    values = {cluster.nodes[id].chosen for id in proposers}
    signs = sorted(f"“{value}”" for value in values if value)
    if len(signs) > 1:
        outcome = f"The signs disagree: {join_names(signs)}."
    elif signs:
        outcome = f"{signs[0]} is chosen."
    else:
        outcome = "No proposal has a majority, so nothing is chosen."
    return Replay(
        cluster,
        title=title,
        watch=label_sign,
        draw=draw_islander,
        messages=tag_proposal,
        groups={"Proposers": proposers, "Acceptors": ACCEPTORS},
        says=says | {"chosen": caption_sign},
        outcome=outcome,
    )
