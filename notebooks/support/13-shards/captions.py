"""Captions for sharding: which server owns each shard, and how shards move."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Annotated, Any

from msgspec import Meta

from labkit.view.director import HEADLINE, Caption, Narrator, Phrase, Step, labels_only


def owners_of(configurations: Any) -> list[list[str | None]]:
    """The owner of each shard, in one configuration after the other."""
    found = configurations.values() if isinstance(configurations, Mapping) else configurations
    return [
        one["owners"]
        for one in found
        if isinstance(one, Mapping) and isinstance(one.get("owners"), list)
    ]


class ShardControllerNarrator(Narrator):
    """A shard controller, which decides who owns what."""

    names = {"configs": ("configs", "configurations", "history")}
    needs = ("configs",)
    types = {"configs": list | dict}

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        found = self.get(node, "configs", attributes)
        return isinstance(found, list | Mapping) and len(owners_of(found)) == len(found)

    def tell(self, step: Step) -> Iterable[Caption] | None:
        change = self.change(step, "configs")
        if step.kind == "start" or change is None:
            return None
        new = owners_of(change[1])
        if len(new) < 2:
            return None
        number = len(new) - 1
        old = new[-2]
        now = new[-1]
        moving = [shard for shard, owner in enumerate(now) if owner != old[shard] is not None]
        to = list(dict.fromkeys(str(now[shard]) for shard in moving))
        words: Phrase = "Configuration {} begins.", number
        if moving:
            words = "Configuration {}: {} shards go to {}.", number, len(moving), to
            if len(moving) == 1:
                words = "Configuration {}: shard {} goes to {}.", number, moving[0], to
        elif None not in now and None in old:
            words = "Configuration {}: all shards start on {}.", number, sorted(map(str, {*now}))
        elif None not in old:
            words = "Configuration {} begins, and no shard has to move.", number
        return [
            Caption(words, (), [step.node, *to], HEADLINE, chapter=("Configuration {}", number))
        ]


class ShardServerNarrator(Narrator):
    """Servers that hold shards, and give them to each other."""

    names = {"stores": ("stores", "shards"), "config": ("config",)}
    needs = ("stores",)
    # by the number of the shard
    types = {"stores": dict[Annotated[str, Meta(pattern=r"^\d+$")], Any]}
    minor = ("config", "state", "before", "copies", "thanks", "asked")

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "cells", of="stores")

    def wants(self, message: Mapping[str, Any]) -> bool:
        return isinstance(message.get("shard"), int) and any(
            isinstance(one, Mapping) for one in message.values()
        )

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return "" if message["$"].lower() in ("config", "getconfig") else None

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.kind in ("start", "crash"):
            return None
        sent = [flight for flight in step.sent if self.wants(flight.message)]
        labels = {flight.id: f"shard {flight.message['shard']}" for flight in sent}
        before, now = self.change(step, "stores") or ({}, {})
        if gained := sorted(int(shard) for shard in now if shard not in (before or {})):
            words: Phrase = (
                "{} now has shards {}." if len(gained) > 1 else "{} now has shard {}.",
                step.node,
                gained,
            )
            why: Phrase = (
                ("{} sent it.", step.flight.sender)
                if step.flight and step.flight.sender in self.members
                else ()
            )
            return [Caption(words, why, [step.node], labels=labels)]
        if gone := sorted(int(shard) for shard in before or {} if shard not in now):
            others = [
                node for node in self.members if node != step.node and self._has(node, gone[0])
            ]
            why = ("{} has it now.", others[0]) if others and len(gone) == 1 else ()
            words = (
                "{} drops shards {}." if len(gone) > 1 else "{} drops shard {}.",
                step.node,
                gone,
            )
            return [Caption(words, why, [step.node, *others[:1]], labels=labels)]
        if sent:
            shards = sorted({int(flight.message["shard"]) for flight in sent})
            to = list(dict.fromkeys(flight.receiver for flight in sent))
            words = (
                "{} sends shards {} to {}." if len(shards) > 1 else "{} sends shard {} to {}.",
                step.node,
                shards,
                to,
            )
            return [Caption(words, (), [step.node, *to], labels=labels)]
        return labels_only(labels) if self.change(step, "config") else None

    def _has(self, node: str, shard: int) -> bool:
        return str(shard) in (self.get(node, "stores") or {})


# Chinese translations of the templates above; {} stands for a value, in order or by number.
ZH = {
    "Configuration {}": "配置 {}",
    "Configuration {} begins.": "配置 {} 开始。",
    "Configuration {}: all shards start on {}.": "配置 {}：{} 拥有全部分片。",
    "Configuration {}: {} shards go to {}.": "配置 {}：{} 个分片移到 {}。",
    "Configuration {}: shard {} goes to {}.": "配置 {}：分片 {} 移到 {}。",
    "Configuration {} begins, and no shard has to move.": "配置 {} 开始，没有分片需要移动。",
    "{} now has shard {}.": "{} 现在有分片 {}。",
    "{} now has shards {}.": "{} 现在有分片 {}。",
    "{} drops shards {}.": "{} 丢弃分片 {}。",
    "{} sends shards {} to {}.": "{} 把分片 {} 发给 {}。",
    "{} sent it.": "由 {} 发来。",
    "{} has it now.": "{} 已经有了。",
    "{} drops shard {}.": "{} 丢弃分片 {}。",
    "{} sends shard {} to {}.": "{} 把分片 {} 发给 {}。",
}
