"""Captions for primary-backup replication: who is the primary, and what it forwards to the backup."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.view.director import (
    HEADLINE,
    Caption,
    Narrator,
    Phrase,
    RunState,
    Step,
    duration,
    labels_only,
    short,
)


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

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "text", of="primary")

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return "" if message["$"].lower() == "view" else None

    def tell(self, step: Step) -> Iterable[Caption] | None:
        primary = self.change(step, "primary")
        if step.kind == "start" or not (primary or self.change(step, "backup")):
            return None
        node = step.node
        now = self.get(step.node, "primary")
        backup = self.get(step.node, "backup")
        old = primary[0] if primary else None
        if now is None:
            return [Caption(("There is no primary now.",), (), [node], HEADLINE)]
        why: Phrase = ("{} assigns the roles.", node)
        heard = self.run.heard.get((node, old)) if old else None
        if heard is not None and heard < step.time:
            why = ("{} hasn't heard from {} for {}.", node, old, duration(step.time - heard))
        if not primary:
            words: Phrase = "{} becomes the backup for {}.", backup, now
            return [
                Caption(
                    words if backup else ("{} has no backup now.", now), why, [now, backup or now]
                )
            ]
        words = "{} becomes the primary.", now
        if backup:
            words = "{} becomes the primary, with {} as its backup.", now, backup
        return [Caption(words, why, [now], HEADLINE, chapter=("{} becomes the primary", now))]


class PrimaryBackupNarrator(Narrator):
    """The servers: the primary answers only what its backup has done too."""

    names = {
        "role": ("role",),
        "backup": ("backup",),
        "view": ("view",),
        "store": ("store", "data", "value"),
    }
    needs = ("role", "backup", "view")

    def __init__(self, run: RunState):
        super().__init__(run)
        self._asked: Phrase = ()

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "cells", of="store")

    def wants(self, message: Mapping[str, Any]) -> bool:
        return message["$"].lower() in ("forward", "copy", "done")

    def tell(self, step: Step) -> Iterable[Caption] | None:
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
            copy = sent["forward"]
            match copy.message:
                case {"request": {"command": {"key": key, "value": value}}}:
                    said = f"{key} = {short(value, 8)}"
                case _:
                    said = "do this"
            words = "{} forwards the request to {}.", node, copy.receiver
            why = ("Only an up-to-date backup can take over.",)
            return [Caption(words, why, [node, copy.receiver], labels={copy.id: said})]
        if "done" in sent:
            return labels_only({sent["done"].id: "done"})
        return (
            ()
            if self.change(step, "role") or self.change(step, "view") or self.change(step, "store")
            else None
        )


# Chinese translations of the templates above; {} stands for a value, in order or by number.
ZH = {
    "{} assigns the roles.": "{} 决定由谁服务。",
    "{} becomes the primary.": "{} 成为主节点。",
    "{} hasn't heard from {} for {}.": "{1} 已有 {3} 没有收到 {2} 的消息。",
    "{} becomes the backup for {}.": "{} 成为 {} 的备份。",
    "{} becomes the primary, with {} as its backup.": "{} 成为主节点，{} 成为备份。",
    "do this": "执行这个",
    "{} forwards the request to {}.": "{} 转给 {}。",
    "Only an up-to-date backup can take over.": "只有拥有全部数据的备份才能接管。",
    "{} sends {} a full copy of its state.": "{} 把全部数据复制给 {}。",
    "Only then can it take over.": "之后它才能接管。",
    "There is no primary now.": "现在没有主节点。",
    "{} becomes the primary": "{} 成为主节点",
    "{} has no backup now.": "{} 现在没有备份。",
    "everything": "全部数据",
}
