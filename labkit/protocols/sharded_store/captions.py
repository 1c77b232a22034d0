"""Captions for a sharded store: configurations, shard moves and transactions."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, TypedDict

from labkit.protocols.sharded_store.nodes.group import group_of
from labkit.view.director import HEADLINE, Caption, Narrator, Phrase, Step, labels_only


class Configuration(TypedDict):
    """The fields of a configuration that the captions read."""

    number: int
    owners: dict[str, Any]


class ControllerNarrator(Narrator):
    """The shard controller."""

    names = {"configurations": ("configurations",)}
    needs = ("configurations",)
    types = {"configurations": list[Configuration]}

    def tell(self, step: Step) -> Iterable[Caption] | None:
        change = self.change(step, "configurations")
        if step.kind == "crash":
            return None
        known = [
            len(self.get(node, "configurations") or ())
            for node in self.members
            if node != step.node
        ]
        if change is None or step.kind == "start" or len(change[1]) <= max(known, default=0):
            return ()
        old, new = change[1][-2:] if len(change[1]) > 1 else ({"owners": {}}, change[1][-1])
        moved = [
            shard for shard, group in new["owners"].items() if old["owners"].get(shard) != group
        ]
        words: Phrase = "Configuration {} is decided.", new["number"]
        why: Phrase = ("{} of {} shards get a new owner.", len(moved), len(new["owners"]))
        return [
            Caption(words, why, [step.node], HEADLINE, chapter=("Configuration {}", new["number"]))
        ]


class ShardGroupNarrator(Narrator):
    """Servers whose groups own shards."""

    names = {"owns": ("owns",), "config": ("config",)}
    needs = ("owns", "config")
    types = {"owns": list[int]}
    fields = {"Transact": ("commands",), "Prepare": ("transaction",), "Outcome": ("committed",)}

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "log", of="owns")

    def wants(self, message: Mapping[str, Any]) -> bool:
        return message["$"] in ("Transact", "Prepare", "Vote", "Decision", "Outcome", "Install")

    def tell(self, step: Step) -> Iterable[Caption] | None:
        if step.kind in ("start", "crash"):
            return None
        labels = {flight.id: label for flight in step.sent if (label := said(flight.message))}
        return (
            self.moved(step, labels)
            or self.transaction(step, labels)
            or (labels_only(labels) if labels else ())
        )

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return "" if message["$"].startswith("raft.") else None

    def moved(self, step: Step, labels: dict[int, str]) -> list[Caption]:
        """The first server of a group to know that its group has more shards now, or fewer."""
        change = self.change(step, "owns")
        group = group_of(step.node)
        others = [
            self.get(node, "owns")
            for node in self.members
            if group_of(node) == group and node != step.node
        ]
        if change is None or change[1] in others:
            return []
        old = set(change[0] or ())
        new = set(change[1])
        if gone := [str(shard) for shard in sorted(old - new)]:
            why: Phrase = ("No group serves a moving shard until its new owner has all the data.",)
            words: Phrase = (
                "Group {} hands off shard {}."
                if len(gone) == 1
                else "Group {} hands off shards {}.",
                group,
                gone,
            )
            return [Caption(words, why, [step.node], labels=labels)]
        if come := [str(shard) for shard in sorted(new - old)]:
            words = (
                "Group {} now owns shard {}." if len(come) == 1 else "Group {} now owns shards {}.",
                group,
                come,
            )
            return [Caption(words, (), [step.node], labels=labels)]
        return []

    def transaction(self, step: Step, labels: dict[int, str]) -> list[Caption]:
        """A transaction on several shards begins or ends."""
        heard = step.flight.message if step.flight else {}
        for flight in step.sent:
            if (
                flight.message["$"] == "Prepare"
                and heard.get("$") == "Transact"
                and len(heard["commands"]) > 1
            ):
                words: Phrase = (
                    "{} coordinates {}'s transaction.",
                    step.node,
                    flight.message["transaction"]["client"],
                )
                why: Phrase = ("It asks the owner of each shard to prepare.",)
                return [Caption(words, why, [step.node, flight.receiver], labels=labels)]
            if flight.message["$"] == "Outcome" and heard.get("$") == "Done":
                committed = flight.message["committed"]
                words = (
                    "{}'s transaction is committed."
                    if committed
                    else "{}'s transaction is aborted.",
                    flight.receiver,
                )
                return [Caption(words, (), [step.node, flight.receiver], labels=labels)]
        return []


def said(message: Mapping[str, Any]) -> str:
    """What a message says, in a word or two."""
    match message:
        case {"$": "Prepare", "shard": shard}:
            return f"shard {shard}?"
        case {"$": "Vote", "yes": yes}:
            return "yes" if yes else "no"
        case {"$": "Decision", "commit": commit}:
            return "commit" if commit else "abort"
        case {"$": "Install", "shard": shard}:
            return f"shard {shard}"
    return ""
