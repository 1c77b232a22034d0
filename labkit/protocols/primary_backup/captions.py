"""Captions for a primary with a backup: who is the primary, and what it forwards."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import (
    HEADLINE,
    Caption,
    NarratedStep,
    Narrator,
    Phrase,
    duration,
    labels_only,
)
from labkit.view.director.value_items import write_text


class ViewServiceNarrator(Narrator):
    """A service that decides who is the primary and who the backup."""

    names = {
        "primary": ("primary",),
        "backup": ("backup",),
        "number": ("number", "view", "view_number"),
    }
    needs = ("primary", "backup", "number")
    types = {"primary": str | None, "backup": str | None}
    minor = ("acknowledged", "members", "boots", "heard", "asked", "boot", "number")
    watch = "primary"

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return "" if message["$"].lower() == "view" else None

    def tell(self, step: NarratedStep) -> Iterable[Caption] | None:
        primary_change = self.change(step, "primary")
        if step.kind == "start" or not (primary_change or self.change(step, "backup")):
            return None
        primary = self.get(step.node, "primary")
        backup = self.get(step.node, "backup")
        if primary is None:
            return [Caption(("There is no primary now.",), nodes=[step.node], weight=HEADLINE)]

        why: Phrase = ("{} assigns the roles.", step.node)
        words: Phrase
        if not primary_change:
            if backup:
                words = ("{} becomes the backup for {}.", backup, primary)
            else:
                words = ("{} has no backup now.", primary)
            return [Caption(words, why, [primary, backup or primary])]

        old_primary = primary_change[0]
        last_heard = self.run.heard.get((step.node, old_primary))
        if last_heard is not None and last_heard < step.time:
            silence = duration(step.time - last_heard)
            why = ("{} hasn't heard from {} for {}.", step.node, old_primary, silence)
        if backup:
            words = ("{} becomes the primary, with {} as its backup.", primary, backup)
        else:
            words = ("{} becomes the primary.", primary)
        chapter = ("{} becomes the primary", primary)
        return [Caption(words, why, [primary], weight=HEADLINE, chapter=chapter)]


class PrimaryBackupNarrator(Narrator):
    """The servers: the primary replies to a request only after its backup has executed it too."""

    names = {
        "role": ("role",),
        "backup": ("backup",),
        "view": ("view",),
        "store": ("store", "data", "value"),
    }
    needs = ("role", "backup", "view")
    holds = "store"

    def wants(self, message: Mapping[str, Any]) -> bool:
        return message["$"].lower() in ("forward", "copy", "done")

    def tell(self, step: NarratedStep) -> Iterable[Caption] | None:
        node = step.node
        sent = {flight.name.lower(): flight for flight in step.sent}
        if step.kind == "start":
            return None
        if "copy" in sent:
            copy = sent["copy"]
            words = ("{} sends {} a full copy of its state.", node, copy.receiver)
            why = ("Only then can it take over.",)
            return [Caption(words, why, [node, copy.receiver], labels={copy.id: "everything"})]
        if "forward" in sent:
            forward = sent["forward"]
            match forward.message:
                case {"request": {"command": {"key": _, "value": _} as command}}:
                    label = write_text(command, 8)
                case _:
                    label = "do this"
            words = ("{} forwards the request to {}.", node, forward.receiver)
            why = ("Only an up-to-date backup can take over.",)
            return [Caption(words, why, [node, forward.receiver], labels={forward.id: label})]
        if "done" in sent:
            return labels_only({sent["done"].id: "done"})
        if any(self.change(step, item) for item in ("role", "view", "store")):
            return []  # these changes need no caption, not even the default one
        return None
