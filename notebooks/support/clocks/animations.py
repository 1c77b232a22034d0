"""The animations of the unit "Physical and logical clocks".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Element, Focus, Item, Label, NarratedStep, Records, SendRecord, Tag

TEXT_COLOURS = {"milk": "tint1", "oat milk": "tint2", "milk, eggs": "tint3", "milk, beer": "tint4"}
COLUMNS = ("Ann ann", "Bob bob")  # each owner above their phone
PICTOGRAMS = {"ann bob cleo": "smartphone"}


def milk(cluster: Cluster) -> Replay:
    """A later write loses to an earlier one with a higher timestamp."""
    return _replay_phones(cluster, "Does the later change win?", 0.001)


def clash(cluster: Cluster) -> Replay:
    """Two concurrent writes get the same number."""
    last_edit = max(event.time for event in cluster.trace.select("invoke"))
    return _replay_phones(cluster, "Which of two simultaneous changes wins?", last_edit)


def label_phone(node: str, state: Mapping[str, Any]) -> Label:
    return ("", None) if "text" in state else None


def draw_phone(node: str, state: Mapping[str, Any]) -> list[Element]:
    if "text" not in state:
        return []
    if not state["text"]:
        return [Records([], title="list")]
    text = Item(state["text"], colour=TEXT_COLOURS.get(state["text"]))
    return [Records([text, f"stamp {state['stamp']:.0f}"], title="list")]


def tag_note(flight: SendRecord) -> Tag:
    text = flight.message["text"]
    if flight.name == "Typed":
        return Tag(text if flight.sender.istitle() else "ok")  # Ann types at the phone "ann"
    return Tag(f"{text}: stamp {flight.message['stamp']:.0f}", colour=TEXT_COLOURS.get(text))


def _replay_phones(cluster: Cluster, title: str, start: float) -> Replay:
    def caption_typing(step: NarratedStep) -> str | None:
        if step.kind != "deliver" or not step.sent:
            return None
        return (
            f"{step.sender} types “{step.message['text']}”. It gets the stamp "
            f"{step.changed.get('stamp', 0):.0f}."
        )

    def caption_note(step: NarratedStep) -> str | None:
        phone = f"{step.node.title()}'s phone"
        text = step.message["text"]
        if "text" in step.changed:
            return f"{phone} accepts “{text}”."
        own_stamp = cluster.trace.at(step.time).state[step.node]["stamp"]
        stamp = step.message["stamp"]
        return f"{phone} ignores “{text}”: {stamp:.0f} is not above {own_stamp:.0f}."

    ann_text = cluster.nodes["ann"].text
    bob_text = cluster.nodes["bob"].text
    if ann_text == bob_text:
        outcome = f"Both phones say “{ann_text}”."
    else:
        outcome = f"Ann's phone says “{ann_text}”, but Bob's says “{bob_text}”."
    return Replay(
        cluster,
        title=title,
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=label_phone,
        draw=draw_phone,
        messages=tag_note,
        says={"Typed": caption_typing, "Note": caption_note},
        start=start,
        outcome=outcome,
    )


def _quote_versions(notes: Mapping[str, str]) -> str:
    return " and ".join(f"“{text}”" for text in notes.values())


def _label_versions(node: str, state: Mapping[str, Any]) -> Label:
    notes = state.get("notes", {})
    if len(notes) > 1:
        return f"{len(notes)} versions", "amber"
    return _quote_versions(notes), None


def _tag_change(flight: SendRecord) -> Tag:
    return Tag(flight.message["text"]) if flight.name == "Change" else tag_note(flight)


def _caption_versions(step: NarratedStep) -> str | None:
    if not step.changed["notes"]:
        return None
    texts = _quote_versions(step.changed["notes"])
    return f"{step.node.title()}'s phone now shows {texts}."


VERSIONS = Focus(
    columns=("Ann Bob Cleo", "ann bob cleo"),
    pictograms=PICTOGRAMS,
    watch=_label_versions,
    messages=_tag_change,
    says={"notes": _caption_versions},
    outcome="Ann and Bob each added an item without seeing the other's. Both versions were kept.",
)
