"""What became of the transfers in a run: what each bank has promised, heard and done, and who said what of them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import chain, combinations
from typing import Any

from labkit import Event, Trace
from labkit.authoring import plain
from labkit.check import DISTURBANCES, events

COORDINATOR = "coordinator"
KINDS = tuple(sorted({*DISTURBANCES, "state", "send", "deliver", "invoke", "ok", "info"}))
AT_ONCE = 3  # transfers that a bank may carry out in one step

Changes = dict[str, dict[str, int]]  # bank -> account -> what to add to it


@dataclass
class Transaction:
    """A transfer under the name that the coordinator gave it."""

    name: str
    changes: Changes
    yes: set[str] = field(default_factory=set)  # whose yes the coordinator has heard
    no: set[str] = field(default_factory=set)
    said: dict[bool, Event] = field(default_factory=dict)  # who first said that it is done (True), or off (False)

    def missing(self) -> list[str]:
        """The banks whose yes the coordinator hasn't heard."""
        return [bank for bank in self.changes if bank not in self.yes]


@dataclass
class Bank:
    """A participant: what it shows, and what it has said and heard of each transaction."""

    id: str
    accounts: dict[str, int] = field(default_factory=dict)  # as it last showed them
    in_doubt: Any = None  # what it shows; None while it is down
    promised: set[str] = field(default_factory=set)  # by its yes
    owes: dict[str, Event] = field(default_factory=dict)  # of these, what is neither done nor off, and its vote
    heard: dict[str, set[bool]] = field(default_factory=lambda: defaultdict(set))  # decisions
    refused: set[str] = field(default_factory=set)  # said to be off, before anybody had decided
    done: dict[str, float] = field(default_factory=dict)  # its part of a transaction: when
    acknowledged: set[str] = field(default_factory=set)
    started: float = 0.0

    def knows(self, name: Any) -> bool:
        """Whether it has done its part of this. While it is down, its word counts."""
        return name in self.done or (name in self.acknowledged and self.in_doubt is None)


class Transfers:
    """Follows a run. `follow` gives each event of these kinds, before it is taken in."""

    def __init__(self, trace: Trace):
        self.trace = trace
        self.all: dict[str, Transaction] = {}
        self.banks: dict[str, Bank] = {id: Bank(id) for id in trace.nodes if id != COORDINATOR}
        self.asked: list[tuple[str, Changes]] = []  # by customers: who, and what
        self.boots: list[Event] = []  # of the coordinator

    def follow(self) -> Iterator[Event]:
        for event in events(self.trace, *KINDS):
            yield event
            self._take(event)

    def _take(self, event: Event) -> None:
        kind, message = event.kind, event.data
        if kind == "invoke":
            self.asked.append((str(event.node), plain(event.data)["changes"]))
        elif kind in ("start", "crash", "state"):
            self._shown(event)
        elif kind == "send":
            self._said(event, message)
        elif kind == "deliver" and message.get("$") == "Vote" and event.node == COORDINATOR:
            if found := self.all.get(message["transaction"]):
                (found.yes if message["yes"] else found.no).add(str(event.peer))
        elif kind == "deliver" and message.get("$") == "Decision" and event.node in self.banks:
            bank = self.banks[event.node]
            bank.heard[message["transaction"]].add(message["commit"])
            if not message["commit"]:
                bank.owes.pop(message["transaction"], None)

    def _shown(self, event: Event) -> None:
        if event.node == COORDINATOR:
            self.boots += [event] if event.kind == "start" else []
            return
        bank = self.banks[str(event.node)]
        if event.kind == "state":
            for name in self.explained(bank, event) or ():
                bank.done[name] = event.time
                bank.owes.pop(name, None)
            bank.accounts = event.data.get("accounts", bank.accounts)
            bank.in_doubt = event.data.get("in_doubt", bank.in_doubt)
        else:
            bank.in_doubt = None
            bank.started = event.time

    def _said(self, event: Event, message: dict[str, Any]) -> None:
        name = message.get("transaction")
        if message.get("$") == "Prepare":
            self.all.setdefault(str(name), Transaction(str(name), plain(message["changes"])))
        elif message.get("$") == "Vote" and message["yes"] and event.node in self.banks:
            self._promised(self.banks[event.node], str(name), event)
        elif message.get("$") == "Acknowledged" and event.node in self.banks:
            self.banks[event.node].acknowledged.add(str(name))
        elif (statement := self.statement(event)) is not None:
            found, done = statement
            found.said.setdefault(done, event)
            if not done and event.node in self.banks and not self.banks[event.node].heard[found.name]:
                self.banks[event.node].refused.add(found.name)

    def _promised(self, bank: Bank, name: str, vote: Event) -> None:
        bank.promised.add(name)
        if name not in bank.done and False not in bank.heard[name]:
            bank.owes.setdefault(name, vote)

    def statement(self, event: Event) -> tuple[Transaction, bool] | None:
        """What a message says of a transaction: that it is done (True), or off (False). It doesn't matter what a bank
        is told that has done its part: a late question of its own brings a late answer."""
        message, peer = event.data, self.banks.get(str(event.peer))
        if event.kind != "send" or (peer is not None and peer.knows(message.get("transaction"))):
            return None
        if message.get("$") == "Decision" and message["transaction"] in self.all:
            return self.all[message["transaction"]], message["commit"]
        if message.get("$") == "Outcome" and event.node == COORDINATOR:
            found = self.asked_by(str(event.peer))
            return None if found is None else (found, message["committed"])
        return None

    def asked_by(self, user: str) -> Transaction | None:
        """What a customer asked last, under the name that the coordinator gave it. No two ask the same."""
        changes = next((changes for name, changes in reversed(self.asked) if name == user), None)
        return next((each for each in reversed(self.all.values()) if each.changes == changes), None)

    def change(self, bank: Bank, event: Event) -> dict[str, int]:
        """By how much the accounts change that a bank shows."""
        now = event.data.get("accounts", bank.accounts)
        if not bank.accounts:
            return {}
        return {one: now.get(one, 0) - old for one, old in bank.accounts.items() if now.get(one, 0) != old}

    def explained(self, bank: Bank, event: Event) -> tuple[str, ...] | None:
        """The transfers that a bank has just carried out; None if its accounts changed in any other way."""
        change = self.change(bank, event)
        if not change:
            return ()
        left = [each.name for each in self.all.values() if bank.id in each.changes and each.name not in bank.done]
        told = [name for name in left if True in bank.heard[name]]
        several = (names for number in range(1, AT_ONCE + 1) for names in combinations(told, number))
        return next((names for names in chain(several, zip(left)) if self.total(bank, names) == change), None)

    def total(self, bank: Bank, names: tuple[str, ...]) -> dict[str, int]:
        """What these transfers change together at a bank."""
        total: dict[str, int] = defaultdict(int)
        for name in names:
            for account, amount in self.all[name].changes[bank.id].items():
                total[account] += amount
        return {account: amount for account, amount in total.items() if amount}
