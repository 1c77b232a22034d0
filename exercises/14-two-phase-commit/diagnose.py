"""Finds the cause of a violation in the trace. A cause is a diagnosis and a hint."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from labkit.authoring import Envelope, Finding, Past, Step

COORDINATOR = "coordinator"


def decisions(past: Past, bank: str, name: str, commit: bool) -> list[Envelope]:
    """The messages that have told a bank this decision."""
    told = past.received(bank, "Decision")
    return [
        one for one in told if str(one["transaction"]) == name and bool(one["commit"]) == commit
    ]


def _source(past: Past, name: str, step: Step, commit: bool) -> Step:
    """The step that first stated the decision on which this step acts."""
    while told := [
        one.step
        for one in decisions(past, step.node, name, commit)
        if one.step and one.step.seq < step.seq
    ]:
        step = told[0]
    return step


def contradiction(
    past: Past, name: str, banks: Collection[str], commit: Step, abort: Step | None
) -> tuple[str, str]:
    """Why a transaction commits although a vote is missing (`abort` is None), or although it also
    aborts.
    """
    commit = _source(past, name, commit, True)
    if commit.node != COORDINATOR:
        return (
            "commits-alone",
            f"Nobody had told {commit.node} to commit. How can it know the other votes?",
        )
    if abort is None or len({one.sender for one in _votes(past, name, commit) if one["yes"]}) < len(
        banks
    ):
        return (
            "missing-vote",
            "The coordinator commits without a yes vote from every bank. What does it base its "
            "decision on?",
        )
    if any(
        str(one["transaction"]) == name
        for one in past.sent(abort.node, "Acknowledged")
        if one.step is not abort and one.seq < abort.seq
    ):
        return (
            "acknowledged-early",
            f"{abort.node} had acknowledged it. Was its commit on the disk by then?",
        )
    abort = _source(past, name, abort, False)
    node, (first, last) = abort.node, sorted((commit.seq, abort.seq))
    restarted = [boot for boot in past.boots(node) if boot.seq > first or node != COORDINATOR]
    if node == COORDINATOR:
        if abort.seq < commit.seq:
            return (
                "abort-not-final",
                "The coordinator sent abort, and later commit. When is a transaction decided?",
            )
        if any(boot.seq <= last for boot in restarted):
            return (
                "coordinator-restarted",
                "The coordinator has restarted. Was its commit on the disk before it sent it?",
            )
        return (
            "forgets-early",
            "The coordinator sent commit, and later abort. When may it forget a commit?",
        )
    if node not in banks:
        return (
            "asks-outsider",
            f"The abort comes from {node}, which is not a participant. Which nodes may a bank ask?",
        )
    votes = [
        one for one in past.sent(node, "Vote") if str(one["transaction"]) == name and one["yes"]
    ]
    if votes and votes[0].seq > abort.seq:
        return (
            "yes-after-abort",
            f"{node} replied abort, and then voted yes. Does it remember that, even across a "
            "crash?",
        )
    if any(one.step and one.step.seq < abort.seq for one in decisions(past, node, name, True)):
        return (
            "forgets-outcome",
            f"{node} had been told to commit, but now replies abort. Who may still ask it?",
        )
    if abort.cause == "boot":
        return (
            "vote-not-durable",
            f"{node} has restarted. What must be on its disk before it votes?",
        )
    return (
        "aborts-after-yes",
        f"{node} had voted yes, and had not been told to abort. Why did it abort?",
    )


def _votes(past: Past, name: str, before: Step) -> list[Envelope]:
    received = past.received(COORDINATOR, "Vote")
    return [
        one
        for one in received
        if str(one["transaction"]) == name and (one.delivered or 0) <= before.time
    ]


def unexplained(
    past: Past, step: Step, change: dict[str, int], applied: Mapping[str, dict[str, int]]
) -> Finding:
    """The finding for a change of accounts that no pending transaction explains.

    applied: the bank's earlier ones.
    """
    bank = step.node
    amounts = ", ".join(f"{account} {amount:+}" for account, amount in change.items())
    if name := next((name for name in reversed(list(applied)) if applied[name] == change), None):
        text = f"{bank} applies transaction {name} twice ({amounts})"
        if any(
            name in (boot.after["in_doubt"] or ())
            and boot.before["accounts"] != boot.after["accounts"]
            for boot in past.boots(bank)
        ):
            hint = (
                "It restarted with the new balances, but still in doubt. Are both updated in a "
                "single disk write?"
            )
            return Finding(text, [bank], hint, "torn-write")
        return Finding(
            text,
            [bank],
            "How does it recognize a transaction that it has applied?",
            "applied-twice",
        )
    if step.cause == "boot" and step.before:
        hint = (
            "Is a commit on disk before the bank acknowledges it or permanently removes it from "
            "in_doubt?"
        )
        return Finding(
            f"{bank}'s accounts change across a restart ({amounts})",
            [bank],
            hint,
            "commit-not-durable",
        )
    text = f"{bank}'s accounts change ({amounts}), and no transaction explains it"
    return Finding(
        text,
        [bank],
        "Do they start as a copy of OPENING, and change only on a commit?",
        "unexplained",
    )


def unresolved(past: Past, bank: str, other: str, name: str, since: float) -> tuple[str, str]:
    """Why a bank remains in doubt although it can reach `other`."""
    if any(str(one["transaction"]) == name for one in past.received(bank, "Decision", since=since)):
        return "ignores-decision", f"{bank} has received a Decision. Why does it not act on it?"
    if any(
        str(one["transaction"]) == name for one in past.sent(bank, "DecisionRequest", other, since)
    ):
        return (
            "no-answer",
            f"{bank} asks {other}, which sends no Decision. What can it say, even if it never "
            "voted?",
        )
    return (
        "does-not-ask",
        f"{bank} has not sent {other} a DecisionRequest recently. Does it keep asking?",
    )
