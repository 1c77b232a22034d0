"""Captions for two-phase commit: vote requests, votes, decisions, and participants in doubt."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from labkit.engine.data.values import is_number
from labkit.view.director import (
    HEADLINE,
    Caption,
    Element,
    Item,
    NarratedStep,
    Narrator,
    Phrase,
    Records,
    RunState,
    Tally,
    cell_records,
    labels_only,
    short,
)
from labkit.view.director.differences import changed_keys

# In a transfer between banks, the node with this id is the coordinator, whatever its attributes.
COORDINATOR = "coordinator"

_VOTING_RULE = (
    "A single no vote aborts the transaction. A {} that votes yes must wait for the decision."
)


@dataclass
class _Poll:
    """The vote on one transaction."""

    coordinator: str
    subject: str  # the transaction in a few words, such as "x = 7"
    participant_count: int
    yes_voters: list[str] = field(default_factory=list)
    no_voters: list[str] = field(default_factory=list)


def _tallies(poll: _Poll | None) -> list[Element]:
    """Return the tally of a coordinator's latest vote, if it has held one."""
    if poll is None:
        return []
    voters = list(dict.fromkeys(poll.yes_voters))  # a vote may arrive twice
    return [Tally(voters, poll.participant_count, poll.participant_count, title="yes votes")]


class TwoPhaseCommitNarrator(Narrator):
    """A coordinator that asks for votes, and participants that wait for its decision."""

    names = {
        "log": ("log", "records"),
        "decision": ("decision", "decisions", "outcome"),
        "votes": ("votes",),
    }
    needs = ("log", "decision")
    minor = ("last", "unacknowledged", "writes")
    tells_clients = True
    holds = "decision"
    looks = (
        Item("yes", colour="amber", tentative=True),
        Item("commit", colour="green"),
        Item("abort"),
        Item("end"),
    )

    def __init__(self, run: RunState):
        super().__init__(run)
        self._polls: dict[str, _Poll] = {}  # by transaction
        self._latest_polls: dict[str, _Poll] = {}  # by coordinator, also after its decision
        self._inquirers: set[str] = set()  # the participants that have asked for a decision

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        if not super().knows(node, attributes):
            return False
        return isinstance(self.get(node, "log", attributes), Mapping)

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "transaction" in message

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        names = {"decisionrequest": "decision requests", "acknowledged": ""}
        return names.get(message["$"].lower())

    def draw(self, node: str, state: Mapping[str, Any]) -> list[Element]:
        poll = self._latest_polls.get(node)
        if self.run.has_tables and poll not in self._polls.values():
            poll = None  # The tables show the decision, and old votes would seem to be awaited.
        return [*super().draw(node, state), *_tallies(poll)]

    def status(self, node: str, state: Mapping[str, Any]) -> tuple[str, str | None] | None:
        if node in self._latest_polls or "unacknowledged" in state:
            return "coordinator", "blue"
        log = self.get(node, "log", state)
        if isinstance(log, Mapping) and "yes" in log.values():
            return "uncertain", "amber"
        return None

    def tell(self, step: NarratedStep) -> Iterable[Caption] | None:
        if step.kind == "crash":
            return self._tell_crash(step)
        if step.kind == "invoke" and step.sent and "key" in step.sent[0].message:
            caption: Caption | None = self._client_request_caption(step)
        elif step.kind in ("start", "invoke"):
            return None
        else:
            caption = self._protocol_step_caption(step)

        labels = {flight.id: self._label(flight.message) for flight in step.sent}
        if caption is None:
            return labels_only(labels)
        caption.labels |= labels
        return [caption]

    def _protocol_step_caption(self, step: NarratedStep) -> Caption | None:
        node = step.node
        sent = [flight.message for flight in step.sent]
        vote_requests = [message for message in sent if {"key", "transaction"} <= message.keys()]
        if vote_requests:
            return self._first_phase_caption(node, vote_requests)
        self._count_vote(step)

        new_decision = self._new_decision(step)
        if new_decision and any(message.get("decision") for message in sent):
            return self._second_phase_caption(node, *new_decision)
        if any(flight.name.lower() == "decisionrequest" for flight in step.sent):
            self._inquirers.add(node)
            why = ("It has voted yes, so it can neither commit nor abort on its own.",)
            return Caption(("{} asks the others for the decision.", node), why, nodes=[node])
        if new_decision and node in self._inquirers and step.flight is not None:
            self._inquirers.discard(node)
            transaction, decision = new_decision
            outcome_verb = "commits" if decision == "commit" else "aborts"
            words = ("{} learns that transaction {} {}.", node, transaction, outcome_verb)
            labels = {step.flight.id: str(decision)}
            source = self._source_of_decision(step.sender, transaction, decision)
            return Caption(words, source, nodes=[node, step.sender], labels=labels)
        return None

    def _source_of_decision(self, informant: str, transaction: str, decision: Any) -> Phrase:
        decisions = self.get(informant, "decision")
        if not isinstance(decisions, Mapping):
            return ()
        if transaction in map(str, decisions):
            return ("{} knew the decision.", informant)
        if decision == "abort":
            return ("{} has no record of a commit, so it presumes an abort.", informant)
        return ()

    def _new_decision(self, step: NarratedStep) -> tuple[str, Any] | None:
        """Return a transaction that the node has decided in this step, with the decision."""
        before, after = self.change(step, "decision") or ({}, {})
        if not isinstance(after, Mapping):
            return None
        written, _ = changed_keys(before if isinstance(before, Mapping) else {}, after)
        for transaction in written:
            if not isinstance(before, Mapping) or before.get(transaction) != after[transaction]:
                return str(transaction), after[transaction]
        return None

    def _count_vote(self, step: NarratedStep) -> None:
        vote = step.message
        if not {"yes", "transaction"} <= vote.keys():
            return
        if poll := self._polls.get(str(vote["transaction"])):
            voters = poll.yes_voters if vote["yes"] else poll.no_voters
            if step.sender not in voters:
                voters.append(step.sender)

    def _label(self, message: Mapping[str, Any]) -> str:
        if "yes" in message:
            return "yes" if message["yes"] else "no"
        if "key" in message:
            return f"{_describe_write(message)}?"
        if "decision" in message:
            return str(message["decision"])
        if "result" in message:
            return short(message["result"])
        return "decision?" if message["$"].lower() == "decisionrequest" else "done"

    def _client_request_caption(self, step: NarratedStep) -> Caption:
        coordinator = step.sent[0].receiver
        write = _describe_write(step.sent[0].message)
        words = ("{} asks {} to write {}.", step.node, coordinator, write)
        return Caption(words, nodes=[step.node, coordinator], chapter=("{}", write))

    def _first_phase_caption(self, node: str, requests: list[dict[str, Any]]) -> Caption:
        write = _describe_write(requests[0])
        poll = _Poll(node, write, len(requests))
        self._polls[str(requests[0]["transaction"])] = poll
        self._latest_polls[node] = poll
        words = ("{} asks the participants to prepare {}.", node, write)
        why = (_VOTING_RULE.format("participant"),)
        return Caption(words, why, nodes=[node], chapter=("{}", write))

    def _second_phase_caption(self, node: str, transaction: str, decision: Any) -> Caption:
        poll = self._polls.pop(
            transaction, _Poll(node, f"Transaction {transaction}", participant_count=0)
        )
        why: Phrase = ()
        if "commit" in str(decision):
            words = ("Transaction {} commits.", transaction)
            title = ("{} is committed", poll.subject)
            if len(poll.yes_voters) == poll.participant_count:
                why = ("All {} participants voted yes.", poll.participant_count)
        else:
            words = ("Transaction {} aborts.", transaction)
            title = ("{} is aborted", poll.subject)
            if poll.no_voters:
                why = ("{} voted no.", poll.no_voters)
            elif len(poll.yes_voters) < poll.participant_count:
                why = ("Not all votes arrived before the timeout.",)
        chapter = ("{}", poll.subject)
        return Caption(
            words,
            why,
            nodes=[node, *poll.yes_voters],
            weight=HEADLINE,
            chapter=chapter,
            title=title,
        )

    def _tell_crash(self, step: NarratedStep) -> Iterable[Caption] | None:
        """Caption the crash of a coordinator, which leaves those who voted yes in doubt."""
        node = step.node
        self._latest_polls.pop(node, None)
        self._polls = {
            transaction: poll
            for transaction, poll in self._polls.items()
            if poll.coordinator != node
        }
        is_coordinator = self.name(node, "votes", step.before) is not None
        if not is_coordinator:
            return None

        in_doubt = [other for other in self.run.state if self._is_in_doubt(other)]
        why: Phrase = ()
        if len(in_doubt) > 1:
            why = ("{} voted yes and cannot decide without the coordinator.", in_doubt)
        words = ("{}, the coordinator, crashes.", node)
        chapter = ("{} crashes", node)
        return [
            Caption(
                words, why, nodes=[node, *in_doubt], weight=HEADLINE, kind="fault", chapter=chapter
            )
        ]

    def _is_in_doubt(self, node: str) -> bool:
        log = self.get(node, "log")
        return isinstance(log, Mapping) and "yes" in log.values()


def _describe_write(message: Mapping[str, Any]) -> str:
    return f"{short(message['key'], 8)} = {short(message.get('value'), 8)}"


class BankTransferNarrator(Narrator):
    """Banks that promise their part of a transfer, and the coordinator that asks them."""

    names = {"accounts": ("accounts",), "in_doubt": ("in_doubt",)}
    needs = ("accounts", "in_doubt")
    minor = ("voting", "committed")  # the coordinator's tally shows more than these
    tells_clients = True

    def __init__(self, run: RunState):
        super().__init__(run)
        self._polls: dict[str, _Poll] = {}  # by transaction
        self._latest_polls: dict[str, _Poll] = {}  # by coordinator, also after its decision
        # Pairs of a bank and a transaction whose decision it has asked for.
        self._inquiries: set[tuple[str, str]] = set()

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        return super().knows(node, attributes) or node == COORDINATOR

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "transaction" in message

    def draw(self, node: str, state: Mapping[str, Any]) -> list[Element]:
        tallies = _tallies(self._latest_polls.get(node))
        accounts = self.get(node, "accounts", state)
        if accounts is None:
            return tallies
        balances = cell_records({"accounts": accounts})
        in_doubt = self.get(node, "in_doubt", state)
        if not isinstance(in_doubt, list | dict):
            in_doubt = []
        undecided = [Item(f"{short(transaction, 9)}?", tentative=True) for transaction in in_doubt]
        return [Records([*balances.items, *undecided], earlier=balances.earlier), *tallies]

    def tell(self, step: NarratedStep) -> Iterable[Caption] | None:
        node = step.node
        if self.known == {COORDINATOR}:
            return None  # This coordinator has no banks.
        if step.kind == "crash":
            return self._tell_crash(step) if node == COORDINATOR else None
        if step.kind == "ok" and _is_of_transfer(step.message) and step.message["$"] == "Outcome":
            if step.message["committed"]:
                return [Caption(("{} learns that the transfer committed.", node), nodes=[node])]
            return [Caption(("{} learns that the transfer aborted.", node), nodes=[node])]

        flights = [flight for flight in step.sent if _is_of_transfer(flight.message)]
        labels = {flight.id: _label_for_banks(flight.message) for flight in flights}
        # The first message of each class that the node has sent.
        sent = {flight.name: flight.message for flight in reversed(flights)}
        if step.kind == "invoke" and "Transfer" in sent:
            amount = _label_for_banks(sent["Transfer"])
            words = ("{} requests a transfer of {}.", node, amount)
            return [
                Caption(words, nodes=[node, COORDINATOR], labels=labels, chapter=("{}", amount))
            ]

        is_relevant = any(map(self.wants, [step.message, *sent.values()]))
        if step.kind in ("start", "invoke") or not is_relevant:
            return None
        self._count_vote(step)
        caption = self._protocol_step_caption(node, sent)
        if caption is None:
            return labels_only(labels)
        caption.labels = labels
        return [caption]

    def _count_vote(self, step: NarratedStep) -> None:
        vote = step.message
        is_vote = vote.get("$") == "Vote" and _is_of_transfer(vote)
        if is_vote and (poll := self._polls.get(str(vote["transaction"]))):
            voters = poll.yes_voters if vote["yes"] else poll.no_voters
            voters.append(step.sender)

    def _protocol_step_caption(self, node: str, sent: dict[str, dict[str, Any]]) -> Caption | None:
        if "Prepare" in sent and str(sent["Prepare"]["transaction"]) not in self._polls:
            return self._first_phase_caption(node, sent["Prepare"])
        if "Decision" in sent and str(sent["Decision"]["transaction"]) in self._polls:
            return self._second_phase_caption(node, sent["Decision"])
        if "DecisionRequest" in sent:
            return self._inquiry_caption(node, str(sent["DecisionRequest"]["transaction"]))
        if "Vote" in sent and not sent["Vote"]["yes"]:
            words = ("{} votes no on transaction {}.", node, sent["Vote"]["transaction"])
            return Caption(words, nodes=[node])
        return None

    def _first_phase_caption(self, node: str, prepare: Mapping[str, Any]) -> Caption:
        transaction = str(prepare["transaction"])
        amount = _label_for_banks(prepare)
        banks = list(prepare["changes"])
        self._polls[transaction] = _Poll(node, amount, len(banks))
        self._latest_polls[node] = self._polls[transaction]
        words = ("{} asks {} to prepare transaction {}.", node, banks, transaction)
        why = (_VOTING_RULE.format("bank"),)
        return Caption(words, why, nodes=[node, *banks], chapter=("{}", amount))

    def _second_phase_caption(self, node: str, decision: Mapping[str, Any]) -> Caption:
        transaction = str(decision["transaction"])
        poll = self._polls.pop(transaction)
        yes_count = len(set(poll.yes_voters))
        why: Phrase = ()
        if decision["commit"]:
            words = ("Transaction {} is committed.", transaction)
            title = ("Transfer of {} committed", poll.subject)
            if yes_count == poll.participant_count:
                why = ("All banks voted yes.",)
        else:
            words = ("Transaction {} is aborted.", transaction)
            title = ("Transfer of {} aborted", poll.subject)
            if poll.no_voters:
                why = ("{} voted no.", poll.no_voters[0])
            elif yes_count < poll.participant_count:
                why = ("Not all votes arrived before the timeout.",)
        return Caption(
            words, why, nodes=[node], weight=HEADLINE, chapter=("{}", poll.subject), title=title
        )

    def _inquiry_caption(self, node: str, transaction: str) -> Caption | None:
        """Caption a bank that asks for a decision, but not when it asks again."""
        if (node, transaction) in self._inquiries:
            return None
        self._inquiries.add((node, transaction))
        words = ("{} asks for the decision on transaction {}.", node, transaction)
        return Caption(words, ("It has voted yes, so it cannot decide on its own.",), nodes=[node])

    def _tell_crash(self, step: NarratedStep) -> Iterable[Caption] | None:
        """Caption the crash of the coordinator, if it leaves a bank in doubt."""
        self._polls.clear()
        self._latest_polls.clear()
        in_doubt = [node for node in self.run.state if self.get(node, "in_doubt")]
        if not in_doubt:
            return None
        if len(in_doubt) == 1:
            why: Phrase = (
                "{} is in doubt: it voted yes and does not know the decision.",
                in_doubt[0],
            )
        else:
            why = ("{} are in doubt: they voted yes and do not know the decision.", in_doubt)
        words = ("The coordinator crashes.",)
        chapter = ("{} crashes", step.node)
        return [
            Caption(
                words,
                why,
                nodes=[step.node, *in_doubt],
                weight=HEADLINE,
                kind="fault",
                chapter=chapter,
            )
        ]


def _is_of_transfer(message: Mapping[str, Any]) -> bool:
    """Return whether a message has the form that the captions of a transfer read."""
    match message:
        case {"$": "Transfer", "changes": changes}:
            return _are_changes(changes)
        case {"$": "Prepare", "transaction": _, "changes": changes}:
            return _are_changes(changes)
        case (
            {"$": "Vote", "transaction": _, "yes": _}
            | {"$": "Decision", "transaction": _, "commit": _}
            | {"$": "DecisionRequest" | "Acknowledged", "transaction": _}
            | {"$": "Outcome", "committed": _}
        ):
            return True
    return False


def _are_changes(changes: Any) -> bool:
    """Return whether a value maps each bank to the amounts by which its accounts change."""
    return isinstance(changes, Mapping) and all(
        isinstance(amounts, Mapping) and all(map(is_number, amounts.values()))
        for amounts in changes.values()
    )


def _label_for_banks(message: Mapping[str, Any]) -> str:
    """Return the text to write on a message of a transfer."""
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
