"""Captions for a sharded store: shard moves and transactions."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from string import digits
from typing import Any

from labkit.view.director import (
    Caption,
    Element,
    NarratedStep,
    Narrator,
    Phrase,
    Records,
    labels_only,
)


class ShardGroupNarrator(Narrator):
    """Servers whose groups own shards."""

    names = {"owns": ("owns",), "config": ("config",)}
    needs = ("owns", "config")
    types = {"owns": list[int]}
    tells_clients = True  # to suppress their default captions

    def draw(self, node: str, state: Mapping[str, Any]) -> list[Element]:
        shards = self.get(node, "owns", state)
        if not isinstance(shards, list):
            return []
        return [Records([str(shard) for shard in shards], title="shards")]

    def wants(self, message: Mapping[str, Any]) -> bool:
        return message["$"] in ("Transact", "Prepare", "Vote", "Decision", "Outcome", "Install")

    def tell(self, step: NarratedStep) -> Iterable[Caption] | None:
        if step.kind in ("start", "crash"):
            return None
        labels = {flight.id: label for flight in step.sent if (label := _label(flight.message))}
        caption = self._shard_move_caption(step) or self._transaction_caption(step)
        if caption:
            caption.labels = labels
            return [caption]
        return labels_only(labels) if labels else ()

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return "" if message["$"].startswith("raft.") else None

    def _shard_move_caption(self, step: NarratedStep) -> Caption | None:
        """Caption the first server of a group to learn that the group has gained or lost shards."""
        change = self.change(step, "owns")
        if change is None:
            return None
        group = _group_of(step.node)
        group_peers = [
            node for node in self.members if _group_of(node) == group and node != step.node
        ]
        if any(self.get(node, "owns") == change[1] for node in group_peers):
            return None

        before = set(change[0] or ())
        after = set(change[1])
        if lost_shards := [str(shard) for shard in sorted(before - after)]:
            if len(lost_shards) == 1:
                words: Phrase = ("Group {} hands off shard {}.", group, lost_shards)
            else:
                words = ("Group {} hands off shards {}.", group, lost_shards)
            why = ("No group serves a moving shard until its new owner has all the data.",)
            return Caption(words, why, nodes=[step.node])
        if gained_shards := [str(shard) for shard in sorted(after - before)]:
            if len(gained_shards) == 1:
                words = ("Group {} now owns shard {}.", group, gained_shards)
            else:
                words = ("Group {} now owns shards {}.", group, gained_shards)
            return Caption(words, nodes=[step.node])
        return None

    def _transaction_caption(self, step: NarratedStep) -> Caption | None:
        """Caption the beginning or the end of a transaction on several shards."""
        received = step.message
        for flight in step.sent:
            sent = flight.message
            nodes = [step.node, flight.receiver]
            is_beginning = sent["$"] == "Prepare" and received.get("$") == "Transact"
            if is_beginning and len(received["commands"]) > 1:
                client = sent["transaction"]["client"]
                words = ("{} coordinates {}'s transaction.", step.node, client)
                return Caption(words, ("It asks the owner of each shard to prepare.",), nodes=nodes)
            if sent["$"] == "Outcome" and received.get("$") == "Done":
                if sent["committed"]:
                    return Caption(("{}'s transaction is committed.", flight.receiver), nodes=nodes)
                return Caption(("{}'s transaction is aborted.", flight.receiver), nodes=nodes)
        return None


def _group_of(server: str) -> str:
    """Return a server's group. The servers of the group "a" are called a1, a2 and a3."""
    return server.rstrip(digits)


def _label(message: Mapping[str, Any]) -> str:
    """Return the text to write on a message, or "" for none."""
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
