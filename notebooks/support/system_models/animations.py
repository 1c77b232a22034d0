"""The animations of the unit "System models and consensus", and how the unit draws its generals."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from labkit import Cluster, Node
from labkit.view import Replay
from labkit.view.director import (
    Countdown,
    Element,
    Focus,
    Label,
    NarratedStep,
    Records,
    SendRecord,
    Tag,
    join_names,
)

from .valley import DAWN, Valley, attackers, describe_dawn, messengers

ROUND_SECONDS = 0.5  # of the unit's `Flooding`
HOUR_COLOURS: dict[int, Any] = {5: "tint1", 6: "tint2", 7: "tint3", 8: "tint4"}
EARLIEST_HOUR = min(HOUR_COLOURS)  # n1 proposes it
FIRST_ROUND = "Only round 2 is shown. In round 1, n1 told n2 of 5, and then crashed."
PICTOGRAMS = {"*": "tent"}  # every node is a general in a camp


def defeat(ann: type[Node], bob: type[Node]) -> Replay:
    """Find and show a run in which these two generals break one of their requirements."""
    night = Valley(ann, bob).counterexample()
    sent = messengers(night)
    arrived_count = sum(messenger.delivered is not None for messenger in sent)
    detail = f"Messengers who arrived: {arrived_count} of {len(sent)}."
    if not attackers(night):
        detail = "No messenger was captured, so both should."
    elif not arrived_count:
        detail = "No messenger arrived, so neither should."
    focus = replace(VALLEY_FOCUS, outcome=(f"{describe_dawn(night)}.", detail))
    return Replay(night, **vars(focus))


def _label_intention(node: str, state: Mapping[str, Any]) -> Label:
    return ("attacks", "tint1") if state.get("attacks") else ("stays", None)


def _caption_intention(step: NarratedStep) -> str:
    intention = "attack" if step.changed["attacks"] else "stay"
    return f"{step.node.title()} now intends to {intention}."


def _caption_capture(step: NarratedStep) -> str:
    return f"A messenger from {step.sent[0].sender.title()} is captured."


VALLEY_FOCUS = Focus(
    title="Will they attack together?",
    pictograms=PICTOGRAMS,
    watch=_label_intention,
    draw=lambda node, state: [Countdown("until dawn", 0.0, DAWN)],
    messages=lambda flight: Tag(flight.name),
    says={"attacks": _caption_intention, "drop": _caption_capture},
)


def council(cluster: Cluster) -> Replay:
    """The second round of flooding, with the hours that each general knows."""
    outcome = (describe_decisions(cluster), FIRST_ROUND)
    return Replay(cluster, **vars(replace(COUNCIL_FOCUS, outcome=outcome)))


def _caption_earliest_hour(step: NarratedStep) -> str | None:
    if not step.sender or EARLIEST_HOUR in step.before["known"]:
        return None
    if EARLIEST_HOUR in step.changed["known"]:
        return f"{step.node} learns of {EARLIEST_HOUR} o'clock from {step.sender}."
    return None


def label_decision(node: str, state: Mapping[str, Any]) -> Label:
    decision = state.get("decision")
    if decision is None:
        return "undecided", None
    return f"at {decision}", HOUR_COLOURS[decision]


def draw_known_hours(node: str, state: Mapping[str, Any]) -> list[Element]:
    hours = [str(hour) for hour in sorted(state["known"])]
    return [Records(hours, title="hours known", capacity=4)]


def tag_hours(flight: SendRecord) -> Tag:
    return Tag(" ".join(map(str, sorted(flight.message["hours"]))))


def _label_earliest_hour(node: str, state: Mapping[str, Any]) -> Label:
    """Colour a general who knows of the earliest hour, so that the eye can follow that hour."""
    if state.get("decision") is not None:
        return label_decision(node, state)
    if EARLIEST_HOUR in state["known"]:
        return f"knows of {EARLIEST_HOUR}", HOUR_COLOURS[EARLIEST_HOUR]
    return "", None


def _tag_earliest_hour(flight: SendRecord) -> Tag:
    if EARLIEST_HOUR in flight.message["hours"]:
        return Tag(tag_hours(flight).text, colour=HOUR_COLOURS[EARLIEST_HOUR])
    return tag_hours(flight)


def have_all_decided(cluster: Cluster) -> bool:
    """Return whether every running general has decided."""
    return all(getattr(general, "decision", None) is not None for general in cluster.nodes.values())


def deciders(cluster: Cluster) -> dict[int, list[str]]:
    """Return each hour that a running general has decided, with those generals."""
    by_hour: dict[int, list[str]] = {}
    for id, general in cluster.nodes.items():
        if general.decision is not None:
            by_hour.setdefault(general.decision, []).append(id)
    return by_hour


def describe_decisions(cluster: Cluster) -> str:
    """Say in a sentence what the running generals have decided."""
    clauses = [
        f"{join_names(ids)} will attack at {hour}" for hour, ids in deciders(cluster).items()
    ]
    if not clauses:
        return "No running general has decided."
    return f"{', but '.join(clauses)}."


COUNCIL_FOCUS = Focus(
    title="Round 2: do the survivors choose the same hour?",
    ring=True,
    pictograms=PICTOGRAMS,
    watch=_label_earliest_hour,
    draw=draw_known_hours,
    messages=_tag_earliest_hour,
    says={"known": _caption_earliest_hour, "drop": lambda step: None},
    start=ROUND_SECONDS,  # the arrows of both rounds would hide the few that matter
)
