"""Captions for chain replication: updates, acknowledgements, and repairs by the master."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import (
    HEADLINE,
    Caption,
    Narrator,
    Phrase,
    SendRecord,
    Step,
    duration,
    labels_only,
    short,
)


def said(message: Mapping[str, Any]) -> str:
    """What an update does: "x = 7", or "y + 7" for an element that is appended."""
    command = message["command"] if isinstance(message.get("command"), Mapping) else message
    key = command.get("key")
    value = short(command.get("value", command.get("new")), 8)
    return f"{short(key, 8)} {'+' if command.get('$', '').lower() == 'append' else '='} {value}"


class ChainMasterNarrator(Narrator):
    """A master that knows the chain."""

    names = {"chain": ("chain",)}
    needs = ("chain",)
    types = {"chain": list[str]}

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "text", of="chain")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        change = self.change(step, "chain")
        if change is None or step.kind == "start":
            return None
        old = change[0] or []
        new = change[1]
        captions = []
        for server in [server for server in old if server not in new]:
            heard = self.run.heard.get((step.node, server))
            why: Phrase = (
                ()
                if heard is None
                else (
                    "{} hasn't heard from {} for {}.",
                    step.node,
                    server,
                    duration(step.time - heard),
                )
            )
            chapter = ("{} leaves the chain", server)
            captions.append(
                Caption(
                    ("{} removes {} from the chain.", step.node, server),
                    why,
                    [server],
                    HEADLINE,
                    chapter=chapter,
                )
            )
        for server in [server for server in new if server not in old]:
            words = ("{} joins the end of the chain.", server)
            captions.append(
                Caption(words, (), [server], HEADLINE, chapter=("{} joins the chain", server))
            )
        return captions


class ChainServerNarrator(Narrator):
    """The servers of a chain: each knows its neighbours."""

    names = {
        "role": ("role",),
        "predecessor": ("predecessor",),
        "successor": ("successor",),
        "number": ("number", "received"),
        "store": ("store", "data"),
    }
    needs = ("role", "predecessor", "successor", "number")
    types = {"role": str}
    minor = ("predecessor", "successor", "sent")

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "cells", of="store")

    def wants(self, message: Mapping[str, Any]) -> bool:
        return message["$"].lower() in ("update", "ack", "copy")

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return {"alive": "heartbeats", "ack": "acknowledgements"}.get(message["$"].lower())

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.kind in ("start", "crash", "invoke", "ok", "info"):
            return None
        node = step.node
        labels = {flight.id: "done" for flight in step.sent if flight.name.lower() == "ack"}
        updates = [flight for flight in step.sent if flight.name.lower() == "update"]
        labels |= {flight.id: said(flight.message) for flight in updates}
        for copy in [flight for flight in step.sent if flight.name.lower() == "copy"]:
            words = ("{} transfers its state to {}.", node, copy.receiver)
            why = ("A new server needs this state to answer queries.",)
            return [
                Caption(words, why, [node, copy.receiver], labels={copy.id: "everything"} | labels)
            ]
        if caption := self.new_place(step, updates):
            caption.labels = labels
            return [caption]
        if updates:
            return [self.forward(node, updates[0], labels)]
        if (
            self.change(step, "number")
            and self.get(node, "successor") is None
            and step.flight is not None
        ):
            words = ("{} has reached the tail, {}.", said(step.flight.message), node)
            return [Caption(words, ("Queries can now see it.",), [node], labels=labels)]
        return labels_only(labels) if labels else ()

    def new_place(self, step: Step, updates: list[SendRecord]) -> Caption | None:
        """A server becomes the head or the tail, or gets another successor."""
        node = step.node
        before, now = self.change(step, "role") or ("", "")
        if "head" in now and "head" not in before:
            return Caption(
                ("{} is now the head.", node), ("Updates go to the head.",), [node], HEADLINE
            )
        if "tail" in now and "tail" not in before:
            return Caption(
                ("{} is now the tail.", node), ("Queries go to the tail.",), [node], HEADLINE
            )
        old, new = self.change(step, "successor") or (None, None)
        if old is None or new is None:
            return None
        because: Phrase = (
            ("It resends the updates that {} may not have forwarded.", old) if updates else ()
        )
        return Caption(("{}'s successor is now {}.", node, new), because, [node, new])

    def forward(self, node: str, update: SendRecord, labels: dict[int, str]) -> Caption:
        why = (
            ("The head decides the order of all updates.",)
            if self.get(node, "predecessor") is None
            else ()
        )
        return Caption(
            ("{} forwards the update to {}.", node, update.receiver),
            why,
            [node, update.receiver],
            labels=labels,
        )
