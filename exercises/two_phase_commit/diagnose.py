"""Find the cause of a violation in the trace."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from labkit.authoring import Cause, Envelope, Evidence, Past, Step, Violation, cite

COORDINATOR = "coordinator"


def about(name: str, messages: Iterable[Envelope]) -> list[Envelope]:
    """Select the messages that concern the transaction `name`."""
    return [message for message in messages if str(message["transaction"]) == name]


def decisions(past: Past, bank: str, name: str, *, commit: bool) -> list[Envelope]:
    """Return the messages that have told a bank this decision."""
    received = about(name, past.received(bank, "Decision"))
    return [message for message in received if bool(message["commit"]) == commit]


def _earlier_decisions(past: Past, name: str, step: Step, *, commit: bool) -> list[Step]:
    """Return the steps before `step` that sent this decision to its node."""
    messages = decisions(past, step.node, name, commit=commit)
    return [message.step for message in messages if message.step and message.step.seq < step.seq]


def _decision_origin(past: Past, name: str, step: Step, *, commit: bool) -> Step:
    """Follow Decision messages back from `step` to the step that first stated the decision."""
    while earlier_steps := _earlier_decisions(past, name, step, commit=commit):
        step = earlier_steps[0]
    return step


def _yes_votes(past: Past, name: str, before: Step) -> dict[str, Envelope]:
    """Return each bank's yes vote that had reached the coordinator by the step `before`."""
    votes = about(name, past.received(COORDINATOR, "Vote"))
    return {
        vote.sender: vote for vote in votes if vote["yes"] and (vote.delivered or 0) <= before.time
    }


def cite_vote(vote: Envelope) -> Evidence:
    answer = "yes" if vote["yes"] else "no"
    return cite(vote, f"{vote.sender} votes {answer} on transaction {vote['transaction']}")


def cite_first_vote(past: Past, bank: str, name: str) -> list[Evidence]:
    """Cite a bank's first vote on a transaction, if it has voted."""
    return [cite_vote(vote) for vote in about(name, past.sent(bank, "Vote"))[:1]]


def cite_doubt(past: Past, bank: str, name: str, text: str = "") -> Evidence:
    """Cite the step since which a bank has had a transaction in doubt, by default as just that."""
    text = text or f"{bank} is in doubt about transaction {name} from here on"
    if isinstance(past.state[bank]["in_doubt"], dict):
        return past.cite(bank, "in_doubt", text, key=name)
    return past.cite(bank, "in_doubt", text, element=name)


def cite_outcome(past: Past, name: str, step: Step, *, commit: bool) -> list[Evidence]:
    """Cite a step that commits or aborts a transaction, and where that decision came from."""
    verb = "commit" if commit else "abort"
    attribute = "accounts" if commit else "in_doubt"
    if step.node == COORDINATOR:
        attribute = ""
    text = f"{step.node} {verb}s transaction {name}"
    if step.cause == "boot" and attribute == "in_doubt":
        text = f"{step.node} restarts, and transaction {name} is missing from its `in_doubt`"
    evidence = [cite(step, text, attribute=attribute)]
    origin = _decision_origin(past, name, step, commit=commit)
    if origin is not step:
        evidence.append(cite(origin, f"The decision to {verb} comes from {origin.node}"))
    return evidence


def contradiction(
    past: Past, name: str, banks: Collection[str], commit: Step, abort: Step | None
) -> Cause:
    """Explain why a transaction commits although it also aborts.

    If `abort` is None, explain why it commits although a vote is missing.
    """
    commit = _decision_origin(past, name, commit, commit=True)
    if commit.node != COORDINATOR:
        hint = f"No Decision had told {commit.node} to commit. How can it know the other votes?"
        return Cause("commits-alone", hint)
    yes_votes = _yes_votes(past, name, commit)
    if abort is None or len(yes_votes) < len(banks):
        hint = (
            "The coordinator commits without a yes vote from every bank. What does it base its "
            "decision on?"
        )
        votes = [vote for bank in banks for vote in cite_first_vote(past, bank, name)]
        return Cause("missing-vote", hint, votes)

    for message in about(name, past.sent(abort.node, "Acknowledged")):
        if message.step is not abort and message.seq < abort.seq:
            hint = f"{abort.node} had acknowledged it. Was its commit on the disk by then?"
            text = f"{abort.node} acknowledges transaction {name}"
            return Cause("acknowledged-early", hint, [cite(message, text)])

    abort = _decision_origin(past, name, abort, commit=False)
    if abort.node == COORDINATOR:
        return _why_coordinator_aborted(past, commit, abort)
    return _why_bank_aborted(past, name, banks, abort)


def _why_coordinator_aborted(past: Past, commit: Step, abort: Step) -> Cause:
    if abort.seq < commit.seq:
        hint = "The coordinator sent abort, and later commit. When is a transaction decided?"
        return Cause("abort-not-final", hint)
    for boot in past.boots(COORDINATOR):
        if commit.seq < boot.seq <= abort.seq:
            hint = "" if commit.written else "Was the commit on its disk before it sent it?"
            return Cause("coordinator-restarted", hint, [cite(boot, "The coordinator restarts")])
    hint = "The coordinator sent commit, and later abort. When may it forget a commit?"
    return Cause("forgets-early", hint)


def _why_bank_aborted(past: Past, name: str, banks: Collection[str], abort: Step) -> Cause:
    bank = abort.node
    if bank not in banks:
        hint = (
            f"The abort comes from {bank}, which is not a participant. Which nodes may a bank ask?"
        )
        return Cause("asks-outsider", hint)
    yes_votes = [vote for vote in about(name, past.sent(bank, "Vote")) if vote["yes"]]
    first_yes = [cite_vote(vote) for vote in yes_votes[:1]]
    if yes_votes and yes_votes[0].seq > abort.seq:
        hint = (
            f"{bank} replied abort, and then voted yes. Does it remember that, even across a crash?"
        )
        return Cause("yes-after-abort", hint, first_yes)
    if _earlier_decisions(past, name, abort, commit=True):
        hint = f"{bank} had been told to commit, but now replies abort. Who may still ask it?"
        decision = decisions(past, bank, name, commit=True)[0]
        text = f"{decision.sender} tells {bank} to commit transaction {name}"
        return Cause("forgets-outcome", hint, [cite(decision, text)])
    if abort.cause == "boot":
        hint = f"{bank} has restarted. What must be on its disk before it votes?"
        return Cause("vote-not-durable", hint, first_yes)
    hint = f"{bank} had voted yes, and no Decision had told it to abort"
    return Cause("aborts-after-yes", hint, first_yes)


def _amounts_text(change: Mapping[str, int]) -> str:
    return ", ".join(f"{account} {amount:+}" for account, amount in change.items())


def balance_change(old: Mapping[str, int], new: Mapping[str, int]) -> dict[str, int]:
    """Return what has been added to each account whose balance differs."""
    differences = {account: new.get(account, 0) - old.get(account, 0) for account in {**old, **new}}
    return {account: amount for account, amount in differences.items() if amount}


def _cite_earlier_change(past: Past, step: Step, repeated: dict[str, int] | None) -> list[Evidence]:
    """Cite a bank's last change of accounts before a step, if possible the one that is repeated."""
    last_change: list[Evidence] = []
    for earlier in reversed(past.steps(step.node)):
        if earlier.seq >= step.seq or earlier.interrupted or not earlier.before["accounts"]:
            continue
        change = balance_change(earlier.before["accounts"], earlier.after["accounts"])
        if not change:
            continue
        text = f"{step.node}'s accounts change: {_amounts_text(change)}"
        fact = cite(earlier, text, attribute="accounts")
        if change == repeated:
            return [fact]
        if not last_change:
            last_change = [fact]
    return last_change


def _cite_repeated_prepare(past: Past, bank: str, name: str) -> list[Evidence]:
    """Cite the last arrival of a transaction's Prepare at a bank, unless that is the only one."""
    prepares = about(name, past.received(bank, "Prepare"))
    steps = [step for step in past.steps(bank) if step.message in prepares[1:]]
    return [
        cite(step, f"{bank} gets the Prepare of transaction {name} again") for step in steps[-1:]
    ]


def unexplained(
    past: Past, step: Step, change: dict[str, int], applied: Mapping[str, dict[str, int]]
) -> Violation:
    """Describe a change of accounts that no pending transaction explains.

    `applied` maps each transaction that the bank has already applied to its changes at that bank.
    """
    bank = step.node
    amounts = _amounts_text(change)
    repeated_names = [name for name in applied if applied[name] == change]
    verb = "change again" if repeated_names else "change"
    evidence = [cite(step, f"{bank}'s accounts {verb}: {amounts}", attribute="accounts")]
    evidence += _cite_earlier_change(past, step, change if repeated_names else None)

    if repeated_names:
        name = repeated_names[-1]
        text = f"{bank} applies transaction {name} twice ({amounts})"
        for boot in past.boots(bank):
            still_in_doubt = name in (boot.after["in_doubt"] or ())
            if still_in_doubt and boot.before["accounts"] != boot.after["accounts"]:
                hint = (
                    "It restarted with the new balances, but still in doubt. Are both updated in a "
                    "single disk write?"
                )
                fact = f"{bank} restarts with transaction {name} in doubt"
                evidence.append(cite(boot, fact, attribute="in_doubt"))
                return Violation(text, [bank], hint, "torn-write", evidence=evidence)
        evidence += _cite_repeated_prepare(past, bank, name)
        return Violation(text, [bank], diagnosis="applied-twice", evidence=evidence)

    if step.cause == "boot" and step.before:
        text = f"{bank}'s accounts change across a restart ({amounts})"
        hint = (
            "Is a commit on disk before the bank acknowledges it or permanently removes it from "
            "in_doubt?"
        )
        return Violation(text, [bank], hint, "commit-not-durable", evidence=evidence)

    text = f"{bank}'s accounts change ({amounts}), and no transaction explains it"
    hint = "They must start as a copy of OPENING" if step.cause == "boot" else ""
    return Violation(text, [bank], hint, "unexplained", evidence=evidence)


def _cite_certainty(past: Past, bank: str, name: str) -> list[Evidence]:
    """Cite why a bank is not in doubt about a transaction, if the given messages show it."""
    received = about(name, past.received(bank, "Decision"))
    for step in past.steps(bank):
        if step.message in received:
            return [cite(step, f"{bank} is told the decision on transaction {name}")]
    if votes := about(name, past.sent(bank, "Vote")):
        return [cite_vote(vote) for vote in votes[:1] if not vote["yes"]]
    last_boot = past.boots(bank)[-1]
    return [cite(last_boot, f"{bank} starts. It never votes on transaction {name}")]


def unresolved(past: Past, bank: str, other: str, name: str, since: float) -> Cause:
    """Explain why a bank remains in doubt although it can reach `other`."""
    if received := about(name, past.received(bank, "Decision", since=since)):
        text = f"{received[-1].sender} tells {bank} the decision"
        return Cause("ignores-decision", evidence=[cite(received[-1], text)])

    requests = about(name, past.sent(bank, "DecisionRequest"))
    requests_to_other = [request for request in requests if request.receiver == other]
    recent_requests = [request for request in requests_to_other if request.time >= since]
    remark = "" if requests_to_other else f", but never {other}"
    evidence = [
        cite(request, f"{bank} asks {request.receiver} for the decision{remark}")
        for request in (requests_to_other or requests)[-1:]
    ]
    for decision in about(name, past.sent(kind="Decision", to=bank))[-1:]:
        if decision.dropped:
            text = f"{decision.sender} sends {bank} the decision, but the message is lost"
            evidence.append(cite(decision, text))
    if other != COORDINATOR:
        evidence += _cite_certainty(past, other, name)
    if recent_requests:
        hint = f"{bank} asks {other}, which sends no Decision. What can it say?"
        return Cause("no-answer", hint, evidence)
    hint = f"{bank} has never asked {other} for this decision"
    if requests_to_other:
        hint = f"{bank} last asked {other} for this decision at {requests_to_other[-1].time:.3f} s"
    return Cause("does-not-ask", hint, evidence)
