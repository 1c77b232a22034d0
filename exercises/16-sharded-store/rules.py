"""Rules for transactions over replicated shards.

Those on progress and on the controller are the lab shards'.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, field
from statistics import fmean
from typing import Any

from labkit import Trace
from labkit.authoring import Call, Envelope, Fields, Finding, Past, Rule, plain
from labkit.protocols.sharded_store.invariants import strict_serializability

from ..shards.rules import CONTROLLER, ORDERS
from . import diagnose

GROUPS = {group: tuple(f"{group}{number}" for number in (1, 2, 3)) for group in "abc"}
SERVERS = tuple(server for group in GROUPS.values() for server in group)
IN_FLIGHT = 0.02  # seconds from a leader to a client, by way of another server

obeys_controller = Rule(
    "Read-only configuration", "Servers read configurations; only the administrator changes them."
)


@obeys_controller.on_send(*ORDERS)
def _gives_orders(past: Past, message: Envelope) -> Finding | None:
    if message.receiver == CONTROLLER:
        return Finding(
            f"{message.sender} sends the controller a {message.kind}",
            [message.sender],
            "Send it only GetConfig",
        )
    return None


outcomes = Rule(
    "Well-formed outcomes",
    "The reply is an Outcome. If the transaction commits, it contains one string per command.",
)


@outcomes.on_reply("Transact")
def _malformed(past: Past, call: Call) -> Finding | None:
    reply = call.reply or Fields()
    count = len(call.request["commands"])
    if reply.get("$") != "Outcome" or not isinstance(reply.get("committed"), bool):
        return Finding(
            f"the reply to {call.client}'s transaction is not an Outcome",
            [call.node],
            "",
            "no-outcome",
        )
    answers = reply.get("answers")
    if reply["committed"] and not (
        isinstance(answers, list) and [*map(type, answers)] == [str] * count
    ):
        text = f"{call.client}'s transaction has {count} commands, but its answers are {answers!r}"
        return Finding(
            text,
            [call.node],
            "Is there one answer for each command, in the same order?",
            "wrong-answers",
        )
    return None


@dataclass(eq=False)
class Transaction:
    """All attempts at one transaction.

    word: what it writes, which no other does. written, claims: keys. replied: the first attempt
    that got a reply. seen: the words in each key after the transaction, if it committed.
    """

    first: Call
    word: str
    written: list[str]
    claims: list[str]
    replied: Call | None = None
    seen: dict[str, list[str]] = field(default_factory=dict)

    def __str__(self) -> str:
        return f"{self.first.client}'s transaction {self.first.request['serial']}"

    @property
    def aborted(self) -> bool:
        return self.replied is not None and not self.seen

    def precedes(self, other: Transaction) -> bool:
        return self.replied is not None and (self.replied.end_seq or 0) < other.first.seq


def _meaning(request: Any, reply: Any) -> dict[str, Any] | None:
    """A transaction as the appends and reads of a history."""
    asked = plain(request)
    outcome = plain(reply)
    if asked["$"] != "Transact":
        return None
    committed = outcome is not None and outcome["committed"]
    value: list[Any] = []
    result: list[Any] = []
    for place, command in enumerate(asked["commands"]):
        append = [["append", command["key"], word] for word in command.get("value", "").split()]
        value += [*append, ["r", command["key"], None]]
        result += [
            *append,
            ["r", command["key"], outcome["answers"][place].split() if committed else []],
        ]
    return {"f": "txn", "value": value, "result": result} | (
        {} if committed or outcome is None else {"type": "fail"}
    )


# the handlers below find the common anomalies sooner, and name them
serializable = strict_serializability(_meaning)


@serializable.on_request("Transact")
def _begins(past: Past, call: Call) -> None:
    writes = [command for command in call.request["commands"] if command.get("value")]
    claims = [command["key"] for command in writes if command["$"] == "Claim"]
    new = Transaction(
        call, writes[0]["value"].strip() if writes else "", [one["key"] for one in writes], claims
    )
    past.memory.setdefault((call.client, call.request["serial"]), new)


@serializable.on_reply("Transact")
def _ends(past: Past, call: Call) -> Finding | None:
    this = past.memory[call.client, call.request["serial"]]
    reply = call.reply or Fields()
    this.replied = this.replied or call
    if reply["committed"]:
        pairs = zip(call.request["commands"], reply["answers"], strict=True)
        this.seen = {command["key"]: answer.split() for command, answer in pairs}
    everything = list(past.memory.values())
    if (found := _anomaly(this, everything) if this.seen else _needless_abort(everything)) is None:
        return None
    kind, text, other, key = found
    diagnosis, hint = diagnose.anomaly(past, kind, other.first, key)
    return Finding(text, [call.client, call.node], hint, diagnosis)


# its kind, a text, and the transaction and the key concerned
Anomaly = tuple[str, str, Transaction, str]


def _needless_abort(everything: list[Transaction]) -> Anomaly | None:
    for one in everything:
        rivals = (other for other in everything if not other.aborted and not one.precedes(other))
        if one.aborted and not any({*one.claims} & {*other.written} for other in rivals):
            return (
                "needless-abort",
                f"{one} was aborted, although no other transaction had taken a key that it claims",
                one,
                "",
            )
    return None


def _anomaly(this: Transaction, everything: list[Transaction]) -> Anomaly | None:
    """What a committed transaction has seen that no serial order explains."""
    for key, words in this.seen.items():
        if key in this.claims and {*words} != {this.word}:
            return (
                "claim-ignored",
                f"{this} committed, although its Claim of {key} returned {words}",
                this,
                key,
            )
        for other in (one for one in everything if key in one.written):
            if words.count(other.word) > 1:
                return (
                    "applied-twice",
                    f"{other} appended {other.word!r} to {key} once, but it appears twice",
                    other,
                    key,
                )
            if other.word in words and other.aborted:
                return (
                    "aborted-write",
                    f"{other} was aborted, but {this} reads its {other.word!r} in {key}",
                    other,
                    key,
                )
            if other.word in words:
                continue
            if other.seen and other.precedes(this):
                return (
                    "lost",
                    f"{other} committed {other.word!r} to {key}, but {this}, which started later, "
                    "does not see it",
                    other,
                    key,
                )
            if there := [name for name in other.written if other.word in this.seen.get(name, ())]:
                return (
                    "fractured",
                    f"{this} sees the write by {other} in {there[0]}, but not in {key}",
                    other,
                    key,
                )
    return None


def entries_per_transaction(trace: Trace) -> float:
    """The entries in the logs of all groups, divided by the transactions that were answered."""
    past = Past.of(trace)
    entries = sum(
        max(len(past.state[id]["raft.log"] or ()) for id in group) for group in GROUPS.values()
    )
    answered = sum(call.kind == "Transact" and call.reply is not None for call in past.calls)
    return entries / answered if answered else math.inf


def time_to_recover(trace: Trace) -> float:
    """The mean time from a crash to the next reply that was not in flight by then."""
    past = Past.of(trace)
    replies = sorted(
        call.ended or 0.0 for call in past.calls if call.kind == "Transact" and call.reply
    )
    crashes = [fault.time for fault in past.faults if fault.kind == "crash"]
    return fmean(
        next((time for time in replies if time > crash + IN_FLIGHT), math.inf) - crash
        for crash in crashes
    )
