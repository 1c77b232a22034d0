"""A run of the lab sharded-store, read once for all its rules: the transactions, and which group owned which shard."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from labkit import Event, Trace
from labkit.check import DISTURBANCES, events, read_once

from ..shards.observations import KEYS, shard_of

__all__ = ["ADMIN", "CONTROLLER", "GROUPS", "KEYS", "SERVERS", "Record", "Transaction", "record", "shard_of"]

CONTROLLER, ADMIN = "controller", "admin"
GROUPS = {group: tuple(f"{group}{number}" for number in (1, 2, 3)) for group in "abc"}
SERVERS = tuple(server for group in GROUPS.values() for server in group)


@dataclass
class Transaction:
    """What a customer wanted, all its tries together, and the first answer."""

    user: str
    serial: int
    commands: list[dict[str, Any]]
    tries: list[Event] = field(default_factory=list)
    told: Event | None = None

    @property
    def asked(self) -> float:
        return self.tries[0].time

    @property
    def done(self) -> bool:
        return self.told is not None and self.told.data.get("committed") is True

    @property
    def shards(self) -> list[int]:
        return sorted({shard_of(command["key"]) for command in self.commands})

    @property
    def word(self) -> str:
        """What it writes, into all of its keys; "" if it only reads."""
        return next((command["value"].strip() for command in self.commands if command["$"] != "Get"), "")

    @property
    def keys(self) -> list[str]:
        return [command["key"] for command in self.commands]

    @property
    def written(self) -> list[str]:
        return [command["key"] for command in self.commands if command["$"] != "Get"]

    def seen(self) -> Iterator[tuple[str, list[str]]]:
        """Each key that it was told of, and the words that were there."""
        if self.done and self.told is not None:
            for command, answer in zip(self.commands, self.told.data["answers"], strict=False):
                yield command["key"], str(answer).split()


class Record:
    """What happened in a run. All lists are in the order of time."""

    def __init__(self, trace: Trace):
        self.trace = trace
        self.transactions: list[Transaction] = []
        self.disturbed: list[Event] = []
        self.owners: list[tuple[Event, dict[str, frozenset[int]]]] = []  # what each group owns, after each change
        self.decided: list[tuple[float, list[str | None]]] = []  # when each configuration was told, and its owners
        latest: dict[str, Transaction] = {}
        tried: dict[tuple[str | None, int | None], Transaction] = {}
        self._shown: dict[str, dict[str, Any]] = {}
        self._applied: dict[str, int] = {}
        for event in events(trace, "invoke", "ok", "state", *DISTURBANCES):
            if event.kind == "invoke" and event.data["$"] == "Transact":
                name, serial = str(event.node), event.data["serial"]
                if name not in latest or latest[name].serial != serial:
                    latest[name] = Transaction(name, serial, event.data["commands"])
                    self.transactions.append(latest[name])
                latest[name].tries.append(event)
                tried[event.node, event.id] = latest[name]
            elif event.kind == "ok" and (event.node, event.id) in tried:
                found = tried[event.node, event.id]
                found.told = found.told or event
            elif event.kind == "ok" and event.node == ADMIN:
                self.decided.append((event.time, event.data["owners"]))
            elif event.kind == "state" and event.node in SERVERS:
                self._own(event)
            elif event.kind in DISTURBANCES:
                self.disturbed.append(event)
                if event.kind == "start":
                    self._shown[str(event.node)] = {}
        self.answered = sorted((each for each in self.transactions if each.told), key=lambda each: each.told.seq)  # type: ignore[union-attr]

    def _own(self, event: Event) -> None:
        """A group owns what those of its servers say that have applied most of its log."""
        server = str(event.node)
        shown = self._shown.setdefault(server, {})
        shown.update(event.data)
        index, group = shown.get("index", 0), server[0]
        before = self.owners[-1][1] if self.owners else {}
        if index >= self._applied.get(group, 0) and isinstance(shown.get("owns"), list | tuple | set):
            self._applied[group] = index
            owns = frozenset(shown["owns"])
            if owns != before.get(group, frozenset()):
                self.owners.append((event, before | {group: owns}))

    def owner(self, shard: int, time: float) -> str | None:
        """The group that answered for a shard at this time."""
        groups: dict[str, frozenset[int]] = next(
            (owners for event, owners in reversed(self.owners) if event.time <= time), {}
        )
        return next((group for group, shards in groups.items() if shard in shards), None)

    def had(self, shard: int, since: float, until: float) -> list[str]:
        """The groups that answered for a shard in this time, one after the other."""
        had = [self.owner(shard, since)]
        had += [
            next((group for group, shards in owners.items() if shard in shards), None)
            for event, owners in self.owners if since < event.time <= until
        ]  # fmt: skip
        groups = [group for group in had if group]
        return [group for place, group in enumerate(groups) if place == 0 or group != groups[place - 1]]

    def gone(self, shard: int, group: str, time: float) -> bool:
        """Whether a group had given a shard away by then."""
        return self.owner(shard, time) != group and group in self.had(shard, 0.0, time)

    def decree(self, shard: int, time: float) -> tuple[str | None, float]:
        """The group that has to have a shard at this time, as the controller decided, and since when."""
        owner, since = None, 0.0
        for decided, owners in self.decided:
            if decided <= time and owners[shard] != owner:
                owner, since = owners[shard], decided
        return owner, since

    def up(self, time: float) -> set[str]:
        """Which nodes are running at this time."""
        last = {str(e.node): e.kind for e in self.disturbed if e.kind in ("start", "crash") and e.time <= time}
        return {node for node, kind in last.items() if kind == "start"}

    def broken(self, group: str, time: float) -> float | None:
        """Since when a group has no majority; None if it has one at this time."""
        last = {e.node: e for e in self.disturbed if e.kind in ("start", "crash") and e.time <= time}
        down = sorted(e.time for e in last.values() if e.kind == "crash" and e.node in GROUPS[group])
        return down[1] if len(down) > 1 else None

    def lossy(self, time: float) -> bool:
        """Whether messages may get lost at this time."""
        links = [event.data for event in self.disturbed if event.kind == "link" and event.time <= time]
        return bool(next((data["loss"] for data in reversed(links) if "loss" in data), 0))

    def crashed(self, server: str | None, since: float, until: float) -> bool:
        return any(e.kind == "crash" and e.node == server and since <= e.time <= until for e in self.disturbed)

    def somebody_goes_on(self) -> bool:
        """Whether anybody has ever gone on with a transaction whose coordinator had crashed."""
        for each in self.transactions:
            peer, time = each.tries[0].peer, each.asked
            crash = next(
                (e.time for e in self.disturbed if e.kind == "crash" and e.node == peer and e.time > time), None
            )
            if (
                crash
                and each.told is None
                and len(each.tries) == 1
                and self.logged(each.user, crash + 0.1, self.trace.now)
            ):
                return True
        return False

    def done(self, asked: Event) -> float:
        """When a group had done what it was asked; for ever, if it never did, or `apply` returned None."""
        for event in events(self.trace, "send"):
            answers = event.seq > asked.seq and (event.node, event.peer) == (asked.peer, asked.node)
            if answers and event.data["$"] == "Done":
                return math.inf if event.data["result"] is None else event.time
        return math.inf

    def logged(self, word: str, since: float, until: float, by: str | None = None) -> list[Event]:
        """What groups were asked to put into their logs, if this word is in it; by one server, or by any."""
        return [
            event for event in events(self.trace, "send")
            if event.data.get("$") == "Do" and since <= event.time <= until and by in (None, event.node)
            and word in str(event.data["command"])
        ]  # fmt: skip


record = read_once(Record)
