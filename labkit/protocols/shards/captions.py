"""Captions for sharding: which server owns each shard, and how shards move."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Annotated, Any

from msgspec import Meta

from labkit.view.director import (
    HEADLINE,
    Caption,
    Element,
    NarratedStep,
    Narrator,
    Phrase,
    Records,
    labels_only,
)


def _owner_lists(configurations: Any) -> list[list[str | None]]:
    """Return, for each configuration, the list of the shards' owners."""
    if isinstance(configurations, Mapping):
        configurations = configurations.values()
    return [
        configuration["owners"]
        for configuration in configurations
        if isinstance(configuration, Mapping) and isinstance(configuration.get("owners"), list)
    ]


class ShardControllerNarrator(Narrator):
    """A shard controller, which decides which server owns each shard."""

    names = {"configs": ("configs", "configurations", "history")}
    needs = ("configs",)
    types = {"configs": list | dict}
    minor = ("configs",)  # too long for a cell, and the servers show their shards

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        configs = self.get(node, "configs", attributes)
        return isinstance(configs, list | Mapping) and len(_owner_lists(configs)) == len(configs)

    def status(self, node: str, state: Mapping[str, Any]) -> tuple[str, str | None] | None:
        configs = self.get(node, "configs", state)
        return (f"config {len(configs) - 1}", None) if configs else None

    def tell(self, step: NarratedStep) -> Iterable[Caption] | None:
        change = self.change(step, "configs")
        if step.kind == "start" or change is None:
            return None
        history = _owner_lists(change[1])
        if len(history) < 2:
            return None

        config_number = len(history) - 1
        old_owners, new_owners = history[-2:]
        moving_shards = [
            shard
            for shard, owner in enumerate(new_owners)
            if old_owners[shard] not in (None, owner)
        ]
        receivers = list(dict.fromkeys(str(new_owners[shard]) for shard in moving_shards))

        words: Phrase
        if len(moving_shards) == 1:
            words = (
                "Configuration {}: shard {} goes to {}.",
                config_number,
                moving_shards[0],
                receivers,
            )
        elif moving_shards:
            words = (
                "Configuration {}: {} shards go to {}.",
                config_number,
                len(moving_shards),
                receivers,
            )
        elif None not in old_owners:
            words = ("Configuration {} begins, and no shard has to move.", config_number)
        elif None not in new_owners:
            owners = sorted(str(owner) for owner in set(new_owners))
            words = ("Configuration {}: all shards start on {}.", config_number, owners)
        else:
            words = ("Configuration {} begins.", config_number)
        chapter = ("Configuration {}", config_number)
        return [Caption(words, nodes=[step.node, *receivers], weight=HEADLINE, chapter=chapter)]


class ShardServerNarrator(Narrator):
    """Servers that hold shards, and give them to each other."""

    names = {"stores": ("stores", "shards"), "config": ("config",)}
    needs = ("stores",)
    # The keys must be shard numbers, which JSON has turned into strings.
    types = {"stores": dict[Annotated[str, Meta(pattern=r"^\d+$")], Any]}
    minor = ("config", "state", "before", "copies", "thanks", "asked")

    def draw(self, node: str, state: Mapping[str, Any]) -> list[Element]:
        stores = self.get(node, "stores", state)
        return [Records(list(stores))] if isinstance(stores, Mapping) else []

    def wants(self, message: Mapping[str, Any]) -> bool:
        """Recognize a message that transfers a shard: it has a shard number and a dict of data."""
        has_data = any(isinstance(value, Mapping) for value in message.values())
        return has_data and isinstance(message.get("shard"), int)

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return "" if message["$"].lower() in ("config", "getconfig") else None

    def tell(self, step: NarratedStep) -> Iterable[Caption] | None:
        if step.kind in ("start", "crash"):
            return None
        transfers = [flight for flight in step.sent if self.wants(flight.message)]
        labels = {flight.id: f"shard {flight.message['shard']}" for flight in transfers}

        before, after = self.change(step, "stores") or ({}, {})
        before = before or {}
        gained_shards = sorted(int(shard) for shard in after if shard not in before)
        if gained_shards:
            return [self._caption_gained_shards(step, gained_shards, labels)]
        dropped_shards = sorted(int(shard) for shard in before if shard not in after)
        if dropped_shards:
            return [self._caption_dropped_shards(step, dropped_shards, labels)]

        if transfers:
            shards = sorted({int(flight.message["shard"]) for flight in transfers})
            receivers = list(dict.fromkeys(flight.receiver for flight in transfers))
            template = (
                "{} sends shards {} to {}." if len(shards) > 1 else "{} sends shard {} to {}."
            )
            words = (template, step.node, shards, receivers)
            return [Caption(words, nodes=[step.node, *receivers], labels=labels)]
        return labels_only(labels) if self.change(step, "config") else None

    def _caption_gained_shards(
        self, step: NarratedStep, shards: list[int], labels: dict[int, str]
    ) -> Caption:
        template = "{} now has shards {}." if len(shards) > 1 else "{} now has shard {}."
        why: Phrase = ()
        if step.flight and step.flight.sender in self.members:
            why = ("{} sent it.", step.flight.sender)
        return Caption((template, step.node, shards), why, [step.node], labels=labels)

    def _caption_dropped_shards(
        self, step: NarratedStep, shards: list[int], labels: dict[int, str]
    ) -> Caption:
        template = "{} drops shards {}." if len(shards) > 1 else "{} drops shard {}."
        holders = [
            node
            for node in self.members
            if node != step.node and str(shards[0]) in (self.get(node, "stores") or {})
        ]
        why: Phrase = ()
        if holders and len(shards) == 1:
            why = ("{} has it now.", holders[0])
        return Caption((template, step.node, shards), why, [step.node, *holders[:1]], labels=labels)
