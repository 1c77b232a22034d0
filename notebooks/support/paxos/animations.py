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
    Label,
    NarratedStep,
    SendRecord,
    Tag,
    Tally,
    join_names,
)

ACCEPTORS = ("alpha", "beta", "gamma")
QUORUM = 2
VALUE_COLOURS = {"left": "tint1", "right": "tint2", "middle": "tint3"}
COLUMNS = ("ann", "alpha beta gamma", "bob")
PICTOGRAMS = {"ann bob cho": "user", "alpha beta gamma": "scroll-text"}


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


def label_value(node: str, state: Mapping[str, Any]) -> Label:
    """Label an acceptor with the proposal that it has accepted, and a proposer with its sign."""
    if node in ACCEPTORS:
        value = state["accepted_value"]
        if value is None:
            return "nothing", None
        return f"{value} (#{state['accepted_n']})", VALUE_COLOURS[value]
    if state["chosen"] is None:
        return "undecided", None
    return f"sign: {state['chosen']}", VALUE_COLOURS[state["chosen"]]


def draw_acceptances(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Count the acceptors that have accepted a proposer's proposal."""
    if node in ACCEPTORS:
        return []
    acceptors = sorted(state["accepted_by"])
    return [Tally(acceptors, needed=QUORUM, out_of=len(ACCEPTORS), title="accepted by")]


def tag_proposal(flight: SendRecord) -> Tag:
    """Write the proposal on an Accept, and "yes" on its reply."""
    if flight.name == "Accepted":
        return Tag("yes")
    value = flight.message["value"]
    return Tag(f"{value} (#{flight.message['n']})", colour=VALUE_COLOURS[value])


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
        columns=COLUMNS if len(proposers) == 2 else ("ann bob cho", "alpha beta gamma"),
        pictograms=PICTOGRAMS,
        watch=label_value,
        draw=draw_acceptances,
        messages=tag_proposal,
        start=0.001,  # the proposals have just left
        says=says | {"chosen": caption_sign},
        outcome=outcome,
        protocol="paxos",
    )
