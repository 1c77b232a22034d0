"""Captions for Multi-Paxos: who leads, and which command is chosen next."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit.protocols.raft.captions import entry_words
from labkit.view.director import HEADLINE, Caption, Narrator, Step, labels_only


class MultiPaxosNarrator(Narrator):
    """A log of chosen commands, and a leader that proposes the next ones."""

    names = {
        "log": ("log",),
        "role": ("role",),
        "promised": ("promised",),
        "proposals": ("proposals",),
    }
    needs = ("log", "role", "promised", "proposals")
    types = {"log": list}
    minor = (
        "accepted",
        "ahead",
        "promises",
        "proposals",
        "last",
        "sessions",
        "store",
        "n",
        "leader",
    )

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "log", of="log")

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return {"Heartbeat": "heartbeats", "Accepted": ""}.get(message["$"])

    def tell(self, step: Step) -> Iterable[Caption] | None:
        node = step.node
        if step.kind in ("invoke", "ok", "crash", "start"):
            return None
        role = self.change(step, "role")
        log = self.change(step, "log")
        if role and role[1] == "candidate":
            why = ("It runs phase 1 once for all future commands.",)
            return [
                Caption(
                    ("{} tries to become the leader.", node),
                    why,
                    [node],
                    chapter=("{} tries to become the leader", node),
                )
            ]
        if role and role[1] == "leader":
            title = ("{} leads", node)
            return [
                Caption(
                    ("{} leads.", node),
                    ("It has promises from a majority.",),
                    [node],
                    HEADLINE,
                    title=title,
                )
            ]
        if log and log[1] and self.get(node, "role") == "leader":
            said = entry_words(log[1][-1]) or "a no-op"
            return [Caption(("Command {} is chosen: {}.", len(log[1]), said), (), [node], HEADLINE)]
        return labels_only({})
