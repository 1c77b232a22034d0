"""Captions for two-phase commit: vote requests, votes, decisions, and participants in doubt."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from labkit.view.director import (
    HEADLINE,
    Caption,
    Narrator,
    Phrase,
    RunState,
    Step,
    labels_only,
    short,
)


def fresh(change: tuple[Any, Any] | None) -> dict[str, Any]:
    """What is new in a record of transactions."""
    old, new = change or ({}, {})
    if not isinstance(new, Mapping):
        return {}
    return {
        str(key): value
        for key, value in new.items()
        if not isinstance(old, Mapping) or old.get(key) != value
    }


# the id under which a coordinator is recognised whatever its attributes
COORDINATOR = "coordinator"


@dataclass
class Ballot:
    """What a coordinator has asked, and who has answered."""

    coordinator: str
    said: str  # what is to be written
    asked: int
    yes: list[str] = field(default_factory=list)
    no: list[str] = field(default_factory=list)


class TwoPhaseCommitNarrator(Narrator):
    """A coordinator that asks for votes, and participants that wait for its decision."""

    names = {
        "log": ("log", "records"),
        "decision": ("decision", "decisions", "outcome"),
        "votes": ("votes",),
    }
    needs = ("log", "decision")
    minor = ("last", "unacknowledged", "writes")

    def __init__(self, run: RunState):
        super().__init__(run)
        self._ballots: dict[str, Ballot] = {}  # by transaction
        self._asked: set[str] = set()  # participants that asked what was decided

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        return super().knows(node, attributes) and isinstance(
            self.get(node, "log", attributes), Mapping
        )

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "transaction" in message

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return {"decisionrequest": "decision requests", "acknowledged": ""}.get(
            message["$"].lower()
        )

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "cells", of="decision")

    def votes(self) -> dict[str, tuple[list[str], int]]:
        return {ballot.coordinator: (ballot.yes, ballot.asked) for ballot in self._ballots.values()}

    def tell(self, step: Step) -> Iterable[Caption] | None:
        node = step.node
        labels = {flight.id: self.label(flight.message) for flight in step.sent}
        if step.kind == "crash":
            return self.crash(step)
        if step.kind == "invoke" and step.sent and "key" in step.sent[0].message:
            to = step.sent[0].receiver
            said = self.label(step.sent[0].message).removesuffix("?")
            return [
                Caption(
                    ("{} asks {} to write {}.", node, to, said),
                    (),
                    [node, to],
                    labels=labels,
                    chapter=("{}", said),
                )
            ]
        if step.kind in ("start", "invoke"):
            return None
        requests = [
            flight
            for flight in step.sent
            if "key" in flight.message and "transaction" in flight.message
        ]
        if requests:
            return [self.begin(step, requests[0].message, len(requests), labels)]
        heard = step.flight.message if step.flight else {}
        if step.flight is not None and "yes" in heard and "transaction" in heard:
            ballot = self._ballots.get(str(heard["transaction"]))
            voters = [] if ballot is None else ballot.yes if heard["yes"] else ballot.no
            if step.flight.sender not in voters:
                voters.append(step.flight.sender)
        decided = fresh(self.change(step, "decision"))
        if decided and any(flight.message.get("decision") for flight in step.sent):
            return [self.decide(step, *next(iter(decided.items())), labels)]
        asks = [flight for flight in step.sent if flight.name.lower() == "decisionrequest"]
        if asks:
            self._asked.add(node)
            words: Phrase = "{} asks the others for the decision.", node
            why: Phrase = ("It has voted yes, so it can neither commit nor abort on its own.",)
            return [Caption(words, why, [node], labels=labels)]
        if decided and node in self._asked and step.flight is not None:
            self._asked.discard(node)
            number, decision = next(iter(decided.items()))
            words = (
                "{} learns that transaction {} {}.",
                node,
                number,
                "commits" if decision == "commit" else "aborts",
            )
            told = {step.flight.id: str(decision)}
            return [
                Caption(
                    words,
                    ("{} knew the decision.", step.flight.sender),
                    [node, step.flight.sender],
                    labels=told | labels,
                )
            ]
        return labels_only(labels)

    def label(self, message: Mapping[str, Any]) -> str:
        if "yes" in message:
            return "yes" if message["yes"] else "no"
        if "key" in message:
            return f"{short(message['key'], 8)} = {short(message.get('value'), 8)}?"
        return str(
            message.get(
                "decision", {"decisionrequest": "decision?"}.get(message["$"].lower(), "done")
            )
        )

    def begin(
        self, step: Step, message: Mapping[str, Any], asked: int, labels: dict[int, str]
    ) -> Caption:
        node = step.node
        said = self.label(message).removesuffix("?")
        self._ballots[str(message["transaction"])] = Ballot(node, said, asked)
        words: Phrase = "{} asks the participants to prepare {}.", node, said
        why: Phrase = (
            "A single no vote aborts the transaction. A participant that votes yes must wait for "
            "the decision.",
        )
        return Caption(words, why, [node], labels=labels, chapter=("{}", said))

    def decide(self, step: Step, number: str, decision: str, labels: dict[int, str]) -> Caption:
        ballot = self._ballots.pop(number, Ballot(step.node, number, 0))
        commits = "commit" in str(decision)
        why: Phrase = ()
        if commits and len(ballot.yes) == ballot.asked:
            why = ("All {} participants voted yes.", ballot.asked)
        elif not commits and ballot.no:
            why = ("{} voted no.", ballot.no)
        elif not commits and len(ballot.yes) < ballot.asked:
            why = ("Not all votes arrived before the timeout.",)
        words: Phrase = ("Transaction {} commits." if commits else "Transaction {} aborts.", number)
        title = ("{} is committed" if commits else "{} is aborted", ballot.said)
        nodes = [step.node, *ballot.yes]
        return Caption(
            words, why, nodes, HEADLINE, labels=labels, chapter=("{}", ballot.said), title=title
        )

    def crash(self, step: Step) -> Iterable[Caption] | None:
        """Without its coordinator, a participant that has voted yes is in doubt."""
        self._ballots = {
            number: one for number, one in self._ballots.items() if one.coordinator != step.node
        }
        if self.name(step.node, "votes", step.before) is None:
            return None
        logs = {node: self.get(node, "log") for node in self.run.state}
        doubt = [
            node for node, log in logs.items() if isinstance(log, Mapping) and "yes" in log.values()
        ]
        why: Phrase = (
            ("{} voted yes and cannot decide without the coordinator.", doubt)
            if len(doubt) > 1
            else ()
        )
        words = ("{}, the coordinator, crashes.", step.node)
        chapter = ("{} crashes", step.node)
        return [Caption(words, why, [step.node, *doubt], HEADLINE, "fault", chapter=chapter)]


class BankTransferNarrator(Narrator):
    """Banks that promise their part of a transfer, and the coordinator that asks them."""

    names = {"accounts": ("accounts",), "in_doubt": ("in_doubt",)}
    needs = ("accounts", "in_doubt")
    fields = {
        "Prepare": ("transaction", "changes"),
        "Vote": ("transaction", "yes"),
        "Decision": ("transaction", "commit"),
        "DecisionRequest": ("transaction",),
        "Outcome": ("committed",),
    }

    def __init__(self, run: RunState):
        super().__init__(run)
        self._ballots: dict[str, Ballot] = {}  # by transaction
        self._asked: set[tuple[str, str]] = set()

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        return super().knows(node, attributes) or node == COORDINATOR

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "transaction" in message

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "cells", of="accounts", open="in_doubt")

    def votes(self) -> dict[str, tuple[list[str], int]]:
        return {ballot.coordinator: (ballot.yes, ballot.asked) for ballot in self._ballots.values()}

    def tell(self, step: Step) -> Iterable[Caption] | None:
        node = step.node
        labels = {flight.id: said_of(flight.message) for flight in step.sent}
        sent = {flight.name: flight for flight in reversed(step.sent)}
        heard = step.flight.message if step.flight else {}
        if step.kind == "crash":
            return self.crash(step) if node == COORDINATOR else None
        if step.kind == "invoke" and "Transfer" in sent:
            said = said_of(sent["Transfer"].message)
            words: Phrase = "{} requests a transfer of {}.", node, said
            return [Caption(words, (), [node, COORDINATOR], labels=labels, chapter=("{}", said))]
        if step.kind == "ok" and heard.get("$") == "Outcome":
            words = (
                "{} learns that the transfer committed."
                if heard["committed"]
                else "{} learns that the transfer aborted.",
                node,
            )
            return [Caption(words, (), [node])]
        messages = [heard, *(flight.message for flight in step.sent)]
        if step.kind in ("start", "invoke") or not any(
            "transaction" in message for message in messages
        ):
            return None
        if heard.get("$") == "Vote":
            ballot = self._ballots.get(str(heard["transaction"]))
            if ballot is not None and step.flight is not None:
                (ballot.yes if heard["yes"] else ballot.no).append(step.flight.sender)
        if "Prepare" in sent and str(sent["Prepare"].message["transaction"]) not in self._ballots:
            return [self.begin(step, sent["Prepare"].message, labels)]
        if "Decision" in sent and str(sent["Decision"].message["transaction"]) in self._ballots:
            return [self.decide(step, sent["Decision"].message, labels)]
        if "DecisionRequest" in sent:
            return self.doubt(step, str(sent["DecisionRequest"].message["transaction"]), labels)
        if "Vote" in sent and not sent["Vote"].message["yes"]:
            words = "{} votes no on transaction {}.", node, sent["Vote"].message["transaction"]
            return [Caption(words, (), [node], labels=labels)]
        return labels_only(labels)

    def begin(self, step: Step, message: Mapping[str, Any], labels: dict[int, str]) -> Caption:
        name = str(message["transaction"])
        said = said_of(message)
        banks = list(message["changes"])
        self._ballots[name] = Ballot(step.node, said, len(banks))
        words: Phrase = "{} asks {} to prepare transaction {}.", step.node, banks, name
        why: Phrase = (
            "A single no vote aborts the transaction. A bank that votes yes must wait for the "
            "decision.",
        )
        return Caption(words, why, [step.node, *banks], labels=labels, chapter=("{}", said))

    def decide(self, step: Step, message: Mapping[str, Any], labels: dict[int, str]) -> Caption:
        name = str(message["transaction"])
        commit = message["commit"]
        ballot = self._ballots.pop(name)
        why: Phrase = ()
        if commit and len(set(ballot.yes)) == ballot.asked:
            why = ("All banks voted yes.",)
        elif not commit and ballot.no:
            why = ("{} voted no.", ballot.no[0])
        elif not commit and len(set(ballot.yes)) < ballot.asked:
            why = ("Not all votes arrived before the timeout.",)
        words: Phrase = (
            "Transaction {} is committed." if commit else "Transaction {} is aborted.",
            name,
        )
        title = ("Transfer of {} committed" if commit else "Transfer of {} aborted", ballot.said)
        return Caption(
            words,
            why,
            [step.node],
            HEADLINE,
            labels=labels,
            chapter=("{}", ballot.said),
            title=title,
        )

    def doubt(self, step: Step, name: str, labels: dict[int, str]) -> Iterable[Caption]:
        if (step.node, name) in self._asked:
            return labels_only(labels)
        self._asked.add((step.node, name))
        words: Phrase = "{} asks for the decision on transaction {}.", step.node, name
        return [
            Caption(
                words,
                ("It has voted yes, so it cannot decide on its own.",),
                [step.node],
                labels=labels,
            )
        ]

    def crash(self, step: Step) -> Iterable[Caption] | None:
        """Without the coordinator, somebody may stay in doubt."""
        self._ballots.clear()
        doubt = [node for node in self.run.state if self.get(node, "in_doubt")]
        if not doubt:
            return None
        why: Phrase = ("{} are in doubt: they voted yes and do not know the decision.", doubt)
        if len(doubt) == 1:
            why = ("{} is in doubt: it voted yes and does not know the decision.", doubt[0])
        chapter = ("{} crashes", step.node)
        return [
            Caption(
                ("The coordinator crashes.",),
                why,
                [step.node, *doubt],
                HEADLINE,
                "fault",
                chapter=chapter,
            )
        ]


def said_of(message: Mapping[str, Any]) -> str:
    """What a message between banks says, in a few words."""
    if "changes" in message:
        amounts = [amount for changes in message["changes"].values() for amount in changes.values()]
        return f"{sum(amount for amount in amounts if amount > 0)} euros"
    if "yes" in message:
        return "yes" if message["yes"] else "no"
    if "commit" in message:
        return "commit" if message["commit"] else "abort"
    if "committed" in message:
        return "done" if message["committed"] else "abort"
    return {"decisionrequest": "decision?", "acknowledged": "done"}.get(message["$"].lower(), "")
