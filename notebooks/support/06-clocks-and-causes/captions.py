"""Captions for causal broadcast: which messages are held back, and which are delivered."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import Caption, Narrator, Phrase, Step, labels_only, short


def said(message: Any) -> str:
    """A message by what it says."""
    if isinstance(message, list) and message:
        return said(message[-1])
    if not isinstance(message, Mapping):
        return f"“{short(message, 14)}”"
    if "key" in message and "value" in message:
        return f"{short(message['key'], 8)} = {short(message['value'], 10)}"
    return (
        f"“{short(message['text'], 14)}”"
        if "text" in message
        else str(message.get("$", "a message"))
    )


def first_new(change: tuple[Any, Any] | None) -> list[Any]:
    """What was added to a list, or to the values of a dict."""
    if change is None:
        return []
    old, new = (
        list(value.values()) if isinstance(value, Mapping) else value or [] for value in change
    )
    return [item for item in new if item not in old]


class CausalDeliveryNarrator(Narrator):
    """Nodes that deliver a message only after its causes."""

    names = {
        "delivered": ("delivered", "shown", "log"),
        "delayed": ("delayed", "held", "pending", "buffer", "waiting"),
    }
    needs = ("delivered",)
    types = dict.fromkeys(names, list | dict | None)
    minor = ("vt", "store", "relations")

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        return ("delivered" in attributes or "shown" in attributes) and "role" not in attributes

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return {"have": "“Here is what I have”"}.get(message["$"].lower())

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "log", of="delivered")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        node = step.node
        if step.kind in ("start", "crash", "invoke", "ok"):
            return None
        delivered = first_new(self.change(step, "delivered"))
        held = first_new(self.change(step, "delayed"))
        labels = {
            flight.id: said(flight.message)
            for flight in step.sent
            if flight.receiver in self.run.nodes
        }
        arrived = {} if step.flight is None else {step.flight.id: said(step.flight.message)}
        texts = [said(message) for message in delivered or held]
        if texts and texts[0] in labels.values():
            own = step.flight is None or step.flight.sender not in self.run.nodes
            said_so = ("{} says {}." if own else "{} forwards {}.", node, texts[0])
            return [
                Caption(
                    said_so, ("It broadcasts it to the others.",), [node], labels=arrived | labels
                )
            ]
        if not delivered:
            if not held:
                return labels_only(labels) if step.changed else None
            why: Phrase = ("An earlier message has not arrived yet.",)
            words: Phrase = "{} holds {} back.", node, texts[0]
            return [Caption(words, why, [node], labels=arrived | labels)]
        words = "{} delivers {}.", node, texts
        late = len(texts) > 1
        why = ("The buffered messages can now be delivered.",) if late else ()
        return [Caption(words, why, [node], labels=arrived, key=f"deliver {late}")]


# Chinese translations of the templates above; {} stands for a value, in order or by number.
ZH = {
    "deliver {}": "交付 {}",
    "{} delivers {}.": "{} 交付 {}。",
    "a message": "一条消息",
    "{} holds {} back.": "{} 暂不交付 {}。",
    "The buffered messages can now be delivered.": "之前暂存的消息现在可以交付了。",
    "“Here is what I have”": "“我已有这些”",
    "{} says {}.": "{} 说 {}。",
    "{} forwards {}.": "{} 转发 {}。",
    "An earlier message has not arrived yet.": "它还没有看到在此之前的消息。",
    "It broadcasts it to the others.": "它告诉所有其他节点。",
}
