"""Captions for two-phase commit: vote requests, votes, decisions, and participants in doubt."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from labkit.view.director import HEADLINE, Caption, Narrator, Phrase, RunState, Step, labels_only, short


def fresh(change: tuple[Any, Any] | None) -> dict[str, Any]:
    """What is new in a record of transactions."""
    old, new = change or ({}, {})
    if not isinstance(new, Mapping):
        return {}
    return {str(key): value for key, value in new.items() if not isinstance(old, Mapping) or old.get(key) != value}


COORDINATOR = "coordinator"  # the id under which a coordinator is recognised whatever its attributes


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

    names = {"log": ("log", "records"), "decision": ("decision", "decisions", "outcome"), "votes": ("votes",)}
    needs = ("log", "decision")
    minor = ("last", "unacknowledged", "writes")

    def __init__(self, run: RunState):
        super().__init__(run)
        self._ballots: dict[str, Ballot] = {}  # by transaction
        self._asked: set[str] = set()  # participants that asked what was decided

    def knows(self, node: str, attributes: Mapping[str, Any]) -> bool:
        return super().knows(node, attributes) and isinstance(self.get(node, "log", attributes), Mapping)

    def wants(self, message: Mapping[str, Any]) -> bool:
        return "transaction" in message

    def name_of(self, message: Mapping[str, Any]) -> str | None:
        return {"decisionrequest": "“what was decided?”", "acknowledged": ""}.get(message["$"].lower())

    def carried(self, node: str) -> dict[str, Any] | None:
        return self.shows(node, "cells", of="decision")

    def votes(self) -> dict[str, tuple[list[str], int]]:
        return {ballot.coordinator: (ballot.yes, ballot.asked) for ballot in self._ballots.values()}

    def tell(self, step: Step) -> Iterable[Caption] | None:
        node, labels = step.node, {flight.id: self.label(flight.message) for flight in step.sent}
        if step.kind == "crash":
            return self.crash(step)
        if step.kind == "invoke" and step.sent and "key" in step.sent[0].message:
            to, said = step.sent[0].receiver, self.label(step.sent[0].message).removesuffix("?")
            return [
                Caption(
                    ("{} asks {} to write {}.", node, to, said), (), [node, to], labels=labels, chapter=("{}", said)
                )
            ]
        if step.kind in ("start", "invoke"):
            return None
        requests = [flight for flight in step.sent if "key" in flight.message and "transaction" in flight.message]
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
            words: Phrase = "{} asks the others what was decided.", node
            why: Phrase = ("It has voted yes, so it can neither commit nor abort by itself.",)
            return [Caption(words, why, [node], labels=labels)]
        if decided and node in self._asked and step.flight is not None:
            self._asked.discard(node)
            number, decision = next(iter(decided.items()))
            words = "{} learns that transaction {} {}.", node, number, "commits" if decision == "commit" else "aborts"
            told = {step.flight.id: str(decision)}
            return [
                Caption(words, ("{} knew it.", step.flight.sender), [node, step.flight.sender], labels=told | labels)
            ]
        return labels_only(labels)

    def label(self, message: Mapping[str, Any]) -> str:
        if "yes" in message:
            return "yes" if message["yes"] else "no"
        if "key" in message:
            return f"{short(message['key'], 8)} = {short(message.get('value'), 8)}?"
        return str(message.get("decision", {"decisionrequest": "what now?"}.get(message["$"].lower(), "done")))

    def begin(self, step: Step, message: Mapping[str, Any], asked: int, labels: dict[int, str]) -> Caption:
        node, said = step.node, self.label(message).removesuffix("?")
        self._ballots[str(message["transaction"])] = Ballot(node, said, asked)
        words: Phrase = "{} asks all: can you write {}?", node, said
        why: Phrase = ("One no is enough to abort. Whoever says yes must wait for the decision.",)
        return Caption(words, why, [node], labels=labels, chapter=("{}", said))

    def decide(self, step: Step, number: str, decision: str, labels: dict[int, str]) -> Caption:
        ballot = self._ballots.pop(number, Ballot(step.node, number, 0))
        commits = "commit" in str(decision)
        why: Phrase = ()
        if commits and len(ballot.yes) == ballot.asked:
            why = ("All {} have voted yes.", ballot.asked)
        elif not commits and ballot.no:
            why = ("{} said no.", ballot.no)
        elif not commits and len(ballot.yes) < ballot.asked:
            why = ("Not all votes have come in time.",)
        words: Phrase = ("Transaction {} commits." if commits else "Transaction {} aborts.", number)
        title = ("{} is committed" if commits else "{} is aborted", ballot.said)
        nodes = [step.node, *ballot.yes]
        return Caption(words, why, nodes, HEADLINE, labels=labels, chapter=("{}", ballot.said), title=title)

    def crash(self, step: Step) -> Iterable[Caption] | None:
        """Without its coordinator, a participant that has voted yes is in doubt."""
        self._ballots = {number: one for number, one in self._ballots.items() if one.coordinator != step.node}
        if self.name(step.node, "votes", step.before) is None:
            return None
        logs = {node: self.get(node, "log") for node in self.run.state}
        doubt = [node for node, log in logs.items() if isinstance(log, Mapping) and "yes" in log.values()]
        why: Phrase = ("{} have voted yes, and can't decide without it.", doubt) if len(doubt) > 1 else ()
        words, chapter = ("{}, the coordinator, crashes.", step.node), ("{} crashes", step.node)
        return [Caption(words, why, [step.node, *doubt], HEADLINE, "fault", chapter=chapter)]


class BankTransferNarrator(Narrator):
    """Banks that promise their part of a transfer, and the coordinator that asks them."""

    names = {"accounts": ("accounts",), "in_doubt": ("in_doubt",)}
    needs = ("accounts", "in_doubt")
    fields = {
        "Prepare": ("transaction", "changes"), "Vote": ("transaction", "yes"), "Decision": ("transaction", "commit"),
        "DecisionRequest": ("transaction",), "Outcome": ("committed",),
    }  # fmt: skip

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
        node, labels = step.node, {flight.id: said_of(flight.message) for flight in step.sent}
        sent = {flight.name: flight for flight in reversed(step.sent)}
        heard = step.flight.message if step.flight else {}
        if step.kind == "crash":
            return self.crash(step) if node == COORDINATOR else None
        if step.kind == "invoke" and "Transfer" in sent:
            said = said_of(sent["Transfer"].message)
            words: Phrase = "{} wants to move {}.", node, said
            return [Caption(words, (), [node, COORDINATOR], labels=labels, chapter=("{}", said))]
        if step.kind == "ok" and heard.get("$") == "Outcome":
            words = ("{} hears that it's done." if heard["committed"] else "{} hears that it's off.", node)
            return [Caption(words, (), [node])]
        messages = [heard, *(flight.message for flight in step.sent)]
        if step.kind in ("start", "invoke") or not any("transaction" in message for message in messages):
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
        name, said, banks = str(message["transaction"]), said_of(message), list(message["changes"])
        self._ballots[name] = Ballot(step.node, said, len(banks))
        words: Phrase = "{} asks {}: can you do your part of transaction {}?", step.node, banks, name
        why: Phrase = ("One no is enough to call it off. Whoever says yes must wait for the decision.",)
        return Caption(words, why, [step.node, *banks], labels=labels, chapter=("{}", said))

    def decide(self, step: Step, message: Mapping[str, Any], labels: dict[int, str]) -> Caption:
        name, commit = str(message["transaction"]), message["commit"]
        ballot = self._ballots.pop(name)
        why: Phrase = ()
        if commit and len(set(ballot.yes)) == ballot.asked:
            why = ("All banks have voted yes.",)
        elif not commit and ballot.no:
            why = ("{} said no.", ballot.no[0])
        elif not commit and len(set(ballot.yes)) < ballot.asked:
            why = ("Not all votes have come in time.",)
        words: Phrase = ("Transaction {} is committed." if commit else "Transaction {} is off.", name)
        title = ("{} moved" if commit else "{} not moved", ballot.said)
        return Caption(words, why, [step.node], HEADLINE, labels=labels, chapter=("{}", ballot.said), title=title)

    def doubt(self, step: Step, name: str, labels: dict[int, str]) -> Iterable[Caption]:
        if (step.node, name) in self._asked:
            return labels_only(labels)
        self._asked.add((step.node, name))
        words: Phrase = "{} asks what became of transaction {}.", step.node, name
        return [Caption(words, ("It has voted yes, so it can't decide by itself.",), [step.node], labels=labels)]

    def crash(self, step: Step) -> Iterable[Caption] | None:
        """Without the coordinator, somebody may stay in doubt."""
        self._ballots.clear()
        doubt = [node for node in self.run.state if self.get(node, "in_doubt")]
        if not doubt:
            return None
        why: Phrase = ("{} have promised something, and don't know what was decided.", doubt)
        if len(doubt) == 1:
            why = ("{} has promised something, and doesn't know what was decided.", doubt[0])
        chapter = ("{} crashes", step.node)
        return [Caption(("The coordinator crashes.",), why, [step.node, *doubt], HEADLINE, "fault", chapter=chapter)]


def said_of(message: Mapping[str, Any]) -> str:
    """What a message between banks says, in a few words."""
    if "changes" in message:
        amounts = [amount for changes in message["changes"].values() for amount in changes.values()]
        return f"{sum(amount for amount in amounts if amount > 0)} euros"
    if "yes" in message:
        return "yes" if message["yes"] else "no"
    if "commit" in message:
        return "do it" if message["commit"] else "it's off"
    if "committed" in message:
        return "done" if message["committed"] else "it's off"
    return {"decisionrequest": "what now?", "acknowledged": "done"}.get(message["$"].lower(), "")


# Chinese translations of the templates above; {} stands for a value, in order or by number.
ZH = {
    "{} asks all: can you write {}?": "{} 询问所有节点：能写入 {} 吗？",
    "One no is enough to abort. Whoever says yes must wait for the decision.": (
        "一个“否”就足以中止。说“是”的必须等待决定。"
    ),
    "{} asks the others what was decided.": "{} 询问其他节点决定是什么。",
    "It has voted yes, so it can neither commit nor abort by itself.": "它已投赞成票，所以自己既不能提交也不能中止。",
    "{} learns that transaction {} {}.": "{} 得知事务 {} 的结果：{}。",
    "All {} have voted yes.": "全部 {} 个都投了赞成票。",
    "Transaction {} commits.": "事务 {} 提交。",
    "Transaction {} aborts.": "事务 {} 中止。",
    "{} is committed": "{} 已提交",
    "{} is aborted": "{} 已中止",
    "{} have voted yes, and can't decide without it.": "{} 已投赞成票，没有它无法决定。",
    "{}, the coordinator, crashes.": "协调者 {} 崩溃。",
    "“what was decided?”": "“决定是什么？”",
    "{} said no.": "{} 说否。",
    "{} knew it.": "{} 知道。",
    "Not all votes have come in time.": "投票没有全部按时到达。",
    "what now?": "现在怎么办？",
    "{} asks {} to write {}.": "{} 请 {} 写入 {}。",
    "{} wants to move {}.": "{} 想转账 {}。",
    "{} hears that it's done.": "{} 得知已完成。",
    "{} hears that it's off.": "{} 得知已取消。",
    "All banks have voted yes.": "所有银行都投了赞成票。",
    "The coordinator crashes.": "协调者崩溃。",
    "{} votes no on transaction {}.": "{} 对事务 {} 投反对票。",
    "{} asks {}: can you do your part of transaction {}?": "{} 询问 {}：能完成事务 {} 中你的部分吗？",
    "One no is enough to call it off. Whoever says yes must wait for the decision.": (
        "一个“否”就足以取消。说“是”的必须等待决定。"
    ),
    "Transaction {} is committed.": "事务 {} 已提交。",
    "Transaction {} is off.": "事务 {} 已取消。",
    "{} moved": "已转账 {}",
    "{} not moved": "未转账 {}",
    "{} asks what became of transaction {}.": "{} 询问事务 {} 的结果。",
    "It has voted yes, so it can't decide by itself.": "它已投赞成票，所以不能自己决定。",
    "{} have promised something, and don't know what was decided.": "{} 已作出承诺，却不知道决定是什么。",
    "{} has promised something, and doesn't know what was decided.": "{} 已作出承诺，却不知道决定是什么。",
    "do it": "执行",
    "it's off": "取消",
    "done": "完成",
}
