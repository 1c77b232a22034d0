"""Captions for causal broadcast: which messages are held back, and which are delivered."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import (
    Caption,
    Element,
    NarratedStep,
    Narrator,
    Phrase,
    labels_only,
    log_records,
    short,
)


def _describe(message: Any) -> str:
    """Return a short label for a message's content. Of a list, only the last item counts."""
    if isinstance(message, list) and message:
        return _describe(message[-1])
    if not isinstance(message, Mapping):
        return f"“{short(message, 14)}”"
    if "key" in message and "value" in message:
        return f"{short(message['key'], 8)} = {short(message['value'], 10)}"
    if "text" in message:
        return f"“{short(message['text'], 14)}”"
    return str(message.get("$", "a message"))


def _on_screen(entry: Any) -> Any:
    """Reduce a chat message to its text, because its author and its timestamp would not fit."""
    if isinstance(entry, Mapping) and "text" in entry:
        return entry["text"] or "“”"  # `log_records` would leave out an empty text
    return entry


def _added_items(change: tuple[Any, Any] | None) -> list[Any]:
    """Return what a change added to a list, or to the values of a dict."""
    if change is None:
        return []
    before, after = change
    old_items = _items(before)
    return [item for item in _items(after) if item not in old_items]


def _items(collection: Any) -> list[Any]:
    if isinstance(collection, Mapping):
        return list(collection.values())
    return collection or []


class CausalDeliveryNarrator(Narrator):
    """Nodes that deliver a message only after its causes."""

    names = {
        "delivered": ("delivered", "shown"),
        "delayed": ("delayed", "held", "pending", "buffer", "waiting"),
    }
    needs = ("delivered",)
    types = dict.fromkeys(names, list | dict | None)
    minor = ("vt", "store", "relations")
    one_way = ("Say",)
    holds = "delivered"

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return "“Here is what I have”" if message["$"].lower() == "have" else None

    def draw(self, node: str, state: Mapping[str, Any]) -> list[Element]:
        entries = self.get(node, "delivered", state)
        if self.run.has_tables or not isinstance(entries, list):
            return []
        return [log_records([_on_screen(entry) for entry in entries])]

    def tell(self, step: NarratedStep) -> Iterable[Caption] | None:
        node = step.node
        if step.kind in ("start", "crash"):
            return None
        delivered = _added_items(self.change(step, "delivered"))
        held = _added_items(self.change(step, "delayed"))
        texts = [_describe(message) for message in delivered or held]

        sent_labels = {
            flight.id: _describe(flight.message)
            for flight in step.sent
            if flight.receiver in self.run.nodes
        }
        received_labels = {}
        if step.flight is not None:
            received_labels[step.flight.id] = _describe(step.flight.message)
        labels = received_labels | sent_labels

        if not texts:
            return labels_only(sent_labels) if step.changed else None
        if texts[0] in sent_labels.values():
            is_author = step.flight is None or step.flight.sender not in self.run.nodes
            template = "{} says {}." if is_author else "{} forwards {}."
            why: Phrase = ("It broadcasts it to the others.",)
            return [Caption((template, node, texts[0]), why, [node], labels=labels)]
        if not delivered:
            why = ("It waits for a message that has not arrived yet.",)
            return [Caption(("{} holds {} back.", node, texts[0]), why, [node], labels=labels)]

        releases_buffer = len(texts) > 1
        why = ("The buffered messages can now be delivered.",) if releases_buffer else ()
        words = ("{} delivers {}.", node, texts)
        key = f"deliver {releases_buffer}"
        return [Caption(words, why, [node], labels=received_labels, key=key)]
