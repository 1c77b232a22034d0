"""Atomicity, liveness and cost of transfers between banks (Bernstein, Hadzilacos and Goodman 1987,
section 7.3).

A transaction's outcome is read from its effects: a bank commits it by changing its accounts, and
aborts it by taking it out of `in_doubt` without that change. The coordinator's reply to the client
counts as well.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import partial
from itertools import combinations

from labkit import Trace
from labkit.authoring import Call, Envelope, Fields, Finding, Past, Rule, Step

from .diagnose import COORDINATOR, contradiction, decisions, unexplained, unresolved

OPENING = {"ann": 500, "bob": 500, "eve": 500}
ANSWER = 1.0  # seconds in which the coordinator answers, whatever the banks do
RESOLVE = 2.5  # seconds of a stable period after which no bank is in doubt without need
# seconds after a fault or a conflicting transfer in which a transfer may still be aborted
QUIET = 0.5
KEPT = 600  # bytes on the coordinator's disk when it is idle
Changes = dict[str, dict[str, int]]  # bank, account: the amount to add


def in_doubt(state: Fields) -> list[str]:
    """The names of the transactions that a bank shows as in doubt."""
    return [str(name) for name in state["in_doubt"] or ()]


attributes = Rule(
    "Required attributes",
    "A bank has the attributes accounts and in_doubt, from the moment it boots.",
)


@attributes.on_boot
@attributes.on_change("accounts", "in_doubt")
def _shows(past: Past, step: Step) -> Finding | None:
    node = step.node
    accounts = step.after["accounts"]
    if node == COORDINATOR or step.interrupted:
        return None
    if not isinstance(accounts, dict) or not all(
        type(amount) is int for amount in accounts.values()
    ):
        return Finding(
            f"{node}'s accounts are {accounts!r}",
            [node],
            "Start with a copy of OPENING",
            "accounts",
        )
    if not isinstance(doubt := step.after["in_doubt"], dict | list):
        return Finding(
            f"{node}'s in_doubt is {doubt!r}",
            [node],
            "Make it a dict or a list of names",
            "in_doubt",
        )
    return None


# --- safety


@dataclass(eq=False)
class Transaction:
    """A transfer under one name.

    votes: the banks that have voted yes. applied: those whose accounts include it. dropped: those
    that have aborted it. outcomes: the first step that committed it (True), and that aborted it.
    """

    name: str
    changes: Changes
    seq: int
    votes: set[str] = field(default_factory=set)
    applied: set[str] = field(default_factory=set)
    dropped: set[str] = field(default_factory=set)
    outcomes: dict[bool, Step] = field(default_factory=dict)


class Ledger:
    """The transactions of a run, and each bank's balances and unfinished transactions."""

    def __init__(self) -> None:
        self.all: dict[str, Transaction] = {}
        self.balances: dict[str, dict[str, int]] = defaultdict(lambda: OPENING)
        # voted yes, and neither applied nor dropped
        self.open: dict[str, dict[str, Transaction]] = defaultdict(dict)

    def attempts(self, changes: Changes) -> list[Transaction]:
        """The transactions for one transfer: a coordinator may try again under a new name."""
        return [one for one in self.all.values() if one.changes == changes]


def _total(
    bank: str, added: Iterable[Transaction], undone: Iterable[Transaction] = ()
) -> dict[str, int]:
    total = Counter[str]()
    for sign, transactions in ((1, added), (-1, undone)):
        for one in transactions:
            total.update({account: sign * amount for account, amount in one.changes[bank].items()})
    return {account: amount for account, amount in total.items() if amount}


atomicity = Rule(
    "Atomicity",
    "A transfer takes effect exactly once at all of its banks or at none. "
    "It commits only if all of them voted yes, and its client is told the actual outcome.",
    memory=Ledger,
)


@atomicity.on_send("Prepare")
def _begins(past: Past, prepare: Envelope) -> Finding | None:
    name = str(prepare["transaction"])
    changes = prepare["changes"]
    known = past.memory.all.get(name)
    if known is None and not any(
        call.request["changes"] == changes for call in reversed(past.calls)
    ):
        text = (
            f"{prepare.sender} asks {prepare.receiver} about changes that no client has requested"
        )
        return Finding(
            text, [prepare.sender], "A Prepare carries the changes at all banks", "unknown-changes"
        )
    if known is None:
        past.memory.all[name] = Transaction(name, changes, prepare.seq)
    elif known.changes != changes:
        text = f"two different transfers are both named {name}"
        if past.boots(COORDINATOR)[-1].seq > known.seq:
            return Finding(
                text,
                [COORDINATOR],
                "It has restarted. How does it know which names it has used?",
                "name-reused",
            )
        return Finding(
            text, [COORDINATOR], "How does the coordinator choose a new name?", "same-name"
        )
    return None


@atomicity.on_step
def _bank_step(past: Past, step: Step) -> Finding | None:
    ledger = past.memory
    bank = step.node
    for vote in step.sent:
        one = (
            ledger.all.get(str(vote["transaction"]))
            if vote.kind == "Vote" and vote["yes"]
            else None
        )
        if one is not None and bank in one.changes:
            one.votes.add(bank)
            if bank not in one.applied | one.dropped:
                ledger.open[bank][one.name] = one
    if bank == COORDINATOR or step.interrupted:
        return None
    if step.after["accounts"] != ledger.balances[bank] and (found := _applies(past, step)):
        return found
    for name in [name for name in ledger.open[bank] if name not in in_doubt(step.after)]:
        one = ledger.open[bank].pop(name)
        one.dropped.add(bank)
        if found := _decides(past, step, one, False) or _unilateral(past, step, one):
            return found
    return None


def _applies(past: Past, step: Step) -> Finding | None:
    """Attribute a change of a bank's accounts to transactions."""
    ledger = past.memory
    bank = step.node
    doubt = in_doubt(step.after)
    old = ledger.balances[bank]
    new = step.after["accounts"]
    change = {
        name: new.get(name, 0) - old.get(name, 0)
        for name in old | new
        if new.get(name, 0) != old.get(name, 0)
    }
    ledger.balances[bank] = new
    known = [one for one in ledger.all.values() if bank in one.changes]
    ended = [one for name, one in ledger.open[bank].items() if name not in doubt]
    ended.sort(key=lambda one: one.outcomes.get(True) is None)
    groups = [
        group
        for size in (*range(min(len(ended), 4) + 1), len(ended))
        for group in combinations(ended, size)
    ]
    groups += [(one,) for one in reversed(known) if bank not in one.applied]
    # A bank may write a commit lazily, if it is in doubt again after a restart and has not
    # acknowledged it.
    lazy = [
        one for one in known if step.cause == "boot" and bank in one.applied and one.name in doubt
    ]
    acknowledged = [one["transaction"] for one in past.sent(bank, "Acknowledged")] if lazy else []
    for undone in ([], [one for one in lazy if one.name not in acknowledged]):
        if (
            group := next(
                (group for group in groups if _total(bank, group, undone) == change), None
            )
        ) is not None:
            for one in undone:
                one.applied.remove(bank)
                ledger.open[bank][one.name] = one
            for one in group:
                one.applied.add(bank)
                ledger.open[bank].pop(one.name, None)
            return next(filter(None, (_decides(past, step, one, True) for one in group)), None)
    return unexplained(
        past, step, change, {one.name: one.changes[bank] for one in known if bank in one.applied}
    )


def _decides(past: Past, step: Step, one: Transaction, commit: bool) -> Finding | None:
    """AC1 and AC3, for a step that commits or aborts a transaction."""
    first = commit not in one.outcomes
    one.outcomes.setdefault(commit, step)
    text = f"{step.node} {'commits' if commit else 'aborts'} transaction {one.name}"
    if commit and (missing := [bank for bank in one.changes if bank not in one.votes]):
        text += f", although {missing[0]} has not voted yes"
        diagnosis, hint = contradiction(past, one.name, one.changes, step, None)
        return Finding(text, [step.node, missing[0]], hint, diagnosis)
    if other := one.outcomes.get(not commit):
        text += (
            f", although {other.node} {'aborted' if commit else 'committed'} it at "
            f"{other.time:.3f} s"
        )
        diagnosis, hint = contradiction(
            past, one.name, one.changes, one.outcomes[True], one.outcomes[False]
        )
        return Finding(text, [step.node, other.node], hint, diagnosis)
    if (
        commit
        and first
        and sum(True in each.outcomes for each in past.memory.attempts(one.changes)) > 1
    ):
        text += ", and the same transfer is already committed under another name"
        return Finding(
            text, [step.node], "When may the coordinator retry a transfer?", "committed-twice"
        )
    return None


def _unilateral(past: Past, step: Step, one: Transaction) -> Finding | None:
    """A bank that has voted yes may not abort by itself.

    A message of the learner's own may carry a decision.
    """
    bank = step.node
    given = ("Prepare", "Decision", "DecisionRequest")
    if one.outcomes[False] is not step or decisions(past, bank, one.name, False):
        return None
    if any(message.kind not in given for message in past.received(bank)):
        return None
    text = (
        f"{bank} has voted yes on transaction {one.name}, and has neither applied it nor kept it "
        "in doubt"
    )
    if step.cause == "boot":
        return Finding(
            text,
            [bank],
            "It has restarted. What must be on its disk before it votes?",
            "vote-not-durable",
        )
    return Finding(
        text, [bank], "Nobody has told it to abort. May it abort unilaterally?", "aborts-alone"
    )


@atomicity.on_reply("Transfer")
def _tells(past: Past, call: Call) -> Finding | None:
    assert call.reply is not None and call.answer is not None and call.answer.step is not None
    attempts = past.memory.attempts(call.request["changes"])
    commit = bool(call.reply["committed"])
    if call.reply["$"] != "Outcome":
        return Finding(
            f"the reply to {call.client}'s Transfer is not an Outcome",
            [COORDINATOR],
            "",
            "wrong-reply",
        )
    if commit and not attempts:
        text = f"{call.client} is told that the transfer is committed, although no bank was asked"
        return Finding(text, [COORDINATOR], "Who must agree before a commit?", "no-prepare")
    findings = (
        _decides(past, call.answer.step, one, commit)
        for one in (attempts[-1:] if commit else attempts)
    )
    return next(filter(None, findings), None)


no_overdraft = Rule(
    "No overdraft",
    "A bank votes yes only if no outcome of its pending transactions can overdraw an account.",
)


@no_overdraft.on_receive("Prepare")
def _asked(past: Past, step: Step) -> None:
    assert step.message is not None
    past.memory[step.node, str(step.message["transaction"])] = step.message["changes"].get(
        step.node, {}
    )


@no_overdraft.on_change("in_doubt", "accounts")
def _overdraws(past: Past, step: Step) -> Finding | None:
    bank = step.node
    doubt = in_doubt(step.after) if step.node != COORDINATOR else []
    new = (
        [name for name in doubt if name not in in_doubt(step.before)]
        if step.cause != "boot"
        else []
    )
    for account, balance in step.after["accounts"].items() if bank != COORDINATOR else ():
        if balance < 0:
            return Finding(
                f"{account} has {balance} at {bank}",
                [bank],
                "When is the balance checked?",
                "negative",
            )
        debits = {
            name: -amount
            for name in doubt
            if (amount := past.memory.get((bank, name), {}).get(account, 0)) < 0
        }
        if sum(debits.values()) > balance and debits.keys() & new:
            debits = {
                name: amount
                for name, amount in debits.items()
                if not decisions(past, bank, name, False)
            }
        if sum(debits.values()) > balance and debits.keys() & new:
            promised = " and ".join(
                f"{amount} for transaction {name}" for name, amount in debits.items()
            )
            text = f"{account} has {balance} at {bank}, which has promised to withdraw {promised}"
            if len(debits) == 1:
                return Finding(text, [bank], "When is the balance checked?", "not-covered")
            if debits.keys() & in_doubt(past.boots(bank)[-1].after):
                return Finding(
                    text,
                    [bank],
                    "It restarted in the meantime. Do its locks survive that?",
                    "locks-lost",
                )
            return Finding(
                text, [bank], "All of these may commit. What reserves the money?", "promised-twice"
            )
    return None


# --- liveness and cost

answered = Rule(
    "Progress", f"The coordinator replies within {ANSWER:g} s, whatever the banks do.", "liveness"
)


@answered.on_receive("Transfer")
def _requested(past: Past, step: Step) -> None:
    def overdue() -> Finding | None:
        client = step.message.sender if step.message else None
        if past.crashed.get(COORDINATOR, -1.0) >= step.time or past.sent(
            COORDINATOR, to=client, since=step.time
        ):
            return None
        text = (
            f"{client}'s transfer, which arrived at {step.time:.3f} s, has no reply after "
            f"{ANSWER:g} s"
        )
        return Finding(
            text,
            [COORDINATOR],
            "A vote may never arrive. How long does the coordinator wait?",
            "no-reply",
        )

    past.after(ANSWER + 0.05, overdue)


def _changes(past: Past, name: str) -> Changes:
    """The changes of a transaction, whichever node has sent its Prepare."""
    prepares = (one for node in (COORDINATOR, None) for one in past.sent(node, "Prepare"))
    return next((one["changes"] for one in prepares if str(one["transaction"]) == name), {})


termination = Rule(
    "Termination",
    f"Once the network is stable, a bank is in doubt for at most {RESOLVE:g} s if it can reach "
    "the coordinator, or another bank of the transaction that is not in doubt.",
    "liveness",
)


@termination.on_change("in_doubt")
def _doubts(past: Past, step: Step) -> Finding | None:
    before, after = (
        (in_doubt(step.before), in_doubt(step.after)) if step.node != COORDINATOR else ([], [])
    )
    for name in (name for name in before + after if (name in before) != (name in after)):
        since = past.memory.get((step.node, name), 0.0)
        if name in after and step.cause != "boot" and not _was_asked(past, step.node, name, since):
            text = f"{step.node} lists transaction {name} in in_doubt without a new Prepare for it"
            hint = "A bank is in doubt only from its yes vote until it learns the decision"
            return Finding(text, [step.node], hint, "false-doubt")
        past.memory[step.node, name] = past.now
        if name in after:
            past.when_stable(RESOLVE, partial(_blocked, past, step.node, name, past.now))
    return None


def _was_asked(past: Past, bank: str, name: str, since: float) -> bool:
    return any(
        str(one["transaction"]) == name for one in past.received(bank, "Prepare", since=since)
    )


def _blocked(past: Past, bank: str, name: str, since: float) -> Finding | None:
    if past.memory[bank, name] != since or name not in in_doubt(past.state[bank]):
        return None
    certain = [id for id in _changes(past, name) if name not in in_doubt(past.state[id])]
    for other in (COORDINATOR, *certain):
        if (
            past.connected(bank, other)
            and past.memory.get((other, name), 0.0) <= past.now - RESOLVE
        ):
            text = (
                f"{bank} is still in doubt about transaction {name}, although it has been able to "
                f"reach {other}, "
            )
            diagnosis, hint = unresolved(past, bank, other, name, past.now - RESOLVE / 2)
            return Finding(
                text + f"which can resolve it, for {RESOLVE:g} s", [bank, other], hint, diagnosis
            )
    past.when_stable(RESOLVE, partial(_blocked, past, bank, name, since))
    return None


non_triviality = Rule(
    "Non-triviality",
    "A transfer commits if there is no fault, no conflicting transfer, and enough money.",
    "liveness",
)


@non_triviality.on_reply("Transfer")
def _aborted(past: Past, call: Call) -> Finding | None:
    changes = call.request["changes"]
    since = call.time - QUIET

    def conflicts(other: Changes) -> bool:
        return other != changes and any(
            changes[bank].keys() & other.get(bank, ()) for bank in changes
        )

    if (call.reply and call.reply["committed"]) or past.stable_for < past.now - since:
        return None
    rivals = (
        one for one in past.calls if (one.ended or past.now) >= since and one.time > since - ANSWER
    )
    if not past.connected(COORDINATOR, *changes) or any(
        conflicts(one.request["changes"]) for one in rivals
    ):
        return None
    for bank, amounts in changes.items():
        states = [past.state[bank], *(step.before for step in past.steps(bank, call.time))]
        if any(
            state["accounts"].get(name, 0) + amounts[name] < 0
            for state in states
            for name in amounts
        ):
            return None
        if any(
            conflicts(_changes(past, name))
            for name in {name for state in states for name in in_doubt(state)}
        ):
            return None
    text = (
        f"{call.client}'s transfer at {call.time:.3f} s was aborted although there was no fault, "
        "no conflict and enough money"
    )
    for vote in past.received(COORDINATOR, "Vote", since=call.time):
        if not vote["yes"] and _changes(past, str(vote["transaction"])) == changes:
            return Finding(text, [vote.sender], f"{vote.sender} voted no. Why?", "voted-no")
    return Finding(
        text,
        [COORDINATOR],
        "No bank voted no. Did the coordinator ask for their votes and wait for them?",
        "no-veto",
    )


forgetting = Rule(
    "Garbage collection", f"An idle coordinator has at most {KEPT} bytes on its disk.", "cost"
)


@forgetting.on_end
def _keeps(past: Past) -> Finding | None:
    if (size := past.disk_size(COORDINATOR)) <= KEPT:
        return None
    text = f"after {len(past.calls)} transfers, the coordinator's disk still holds {size:,} bytes"
    return Finding(
        text,
        [COORDINATOR],
        "Can anyone still ask about a decision that all banks have acknowledged?",
        "too-large",
    )


def per_commit(what: str, trace: Trace) -> float:
    """The "messages" between nodes, client "requests" or forced "writes" for each committed
    transfer.
    """
    past = Past.of(trace)
    counts = {
        "messages": sum(one.receiver in past.nodes for one in past.sent()),
        "requests": len(past.calls),
        "writes": sum(
            any(value is not None for value in one.data.values()) for one in trace.select("disk")
        ),
    }
    commits = sum(bool(call.reply and call.reply["committed"]) for call in past.calls)
    return counts[what] / commits if commits else math.inf
