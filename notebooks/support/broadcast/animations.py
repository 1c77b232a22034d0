"""The animations of the unit "Broadcast protocols".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Element, Focus, Item, Label, NarratedStep, Records, SendRecord, Tag

TINTS = {
    "Come at 7": "tint1",
    "for Ann": "tint1",
    "for Bob": "tint2",
    "Pizza?": "tint1",
    "Yes!": "tint2",
}
PICTOGRAMS = {"ann bob cleo dan": "smartphone"}


def ticket(cluster: Cluster) -> Replay:
    """Two concurrent posts are delivered in different orders."""
    at_ann = cluster.nodes["ann"].shown[0]
    at_bob = cluster.nodes["bob"].shown[0]
    outcome = f"Ann sees “{at_ann}” first, and Bob sees “{at_bob}” first."
    return Replay(
        cluster,
        title="Whose claim comes first?",
        ring=True,
        pictograms=PICTOGRAMS,
        watch=no_label,
        draw=_draw_screen,
        messages=_tag_claim,
        says={"shown": _caption_delivery},
        outcome=outcome,
    )


def no_label(node: str, state: Mapping[str, Any]) -> Label:
    return "", None


def screen_items(state: Mapping[str, Any]) -> list[Item]:
    return [Item(text, colour=TINTS.get(text)) for text in state["shown"]]


def caption_first_delivery(step: NarratedStep) -> str | None:
    if step.before.get("shown") or not step.changed["shown"]:
        return None
    return f"{step.node.capitalize()}'s phone delivers “{step.changed['shown'][0]}”."


def _caption_delivery(step: NarratedStep) -> str | None:
    if not step.changed["shown"]:
        return None
    return f"{step.node.capitalize()}'s phone delivers “{step.changed['shown'][-1]}”."


def _draw_screen(node: str, state: Mapping[str, Any]) -> list[Element]:
    if "shown" not in state:
        return []
    return [Records(screen_items(state), title="screen")]


def tag_post(flight: SendRecord) -> Tag | None:
    if flight.name != "Post":
        return None
    text = flight.message["text"]
    return Tag(text, colour=TINTS.get(text))


def _tag_claim(flight: SendRecord) -> Tag | None:
    """Colour only the author's own copies, since the relayed ones come too late to matter."""
    if flight.sender != flight.message["origin"]:
        return Tag("relayed")
    return tag_post(flight)


def _caption_question_or_answer(step: NarratedStep) -> str | None:
    origin = step.message.get("origin")
    if origin == "ann" and step.node == "bob":
        return f"Bob's phone delivers Ann's question, “{step.message['text']}”."
    if origin == "bob" and step.node == "cleo":
        return f"Cleo's phone delivers Bob's answer, “{step.message['text']}”."
    return None


def _tag_question_or_answer(flight: SendRecord) -> Tag | None:
    """Tag the question on its two ways to Cleo, and the answer that must overtake it on both."""
    origin = flight.message.get("origin")
    if origin == "ann" and flight.sender != "cleo" and flight.receiver != "ann":
        return Tag(flight.message["text"], colour="tint1")
    if origin == "bob" and flight.sender == "bob" and flight.receiver == "cleo":
        return Tag(flight.message["text"], colour="tint2")
    return None


CONFUSION = Focus(
    columns=("Ann Bob", "ann bob", "cleo"),
    pictograms=PICTOGRAMS,
    watch=no_label,
    draw=_draw_screen,
    messages=_tag_question_or_answer,
    says={"shown": _caption_question_or_answer},
)
