"""The properties of atomic commitment (Bernstein, Hadzilacos and Goodman 1987, section 7.3).

Nodes have a public attribute `decision` ({transaction: "commit" or "abort"}), and vote with messages named
`Vote(transaction, yes)`.
"""

from __future__ import annotations

from collections.abc import Callable

from labkit import Event, Trace
from labkit.check import StablePeriod, Violation, events


def _decisions(event: Event) -> list[tuple[str, str, str]]:
    """What a node decides at this event: (node, transaction, decision)."""
    made = event.data.get("decision") if event.kind == "state" else None
    return [(str(event.node), str(t), how) for t, how in made.items() if how] if isinstance(made, dict) else []


def _vote(event: Event) -> tuple[str, bool] | None:
    """The vote that this event is the sending of: (transaction, whether it is Yes)."""
    if event.kind != "send" or event.data.get("$") != "Vote":
        return None
    return str(event.data.get("transaction")), event.data.get("yes") is True


def same_decision(trace: Trace) -> Violation | None:
    """AC1: all processes that reach a decision reach the same one."""
    first: dict[str, tuple[str, str]] = {}
    for event in events(trace, "state"):
        for node, transaction, made in _decisions(event):
            other, decision = first.setdefault(transaction, (node, made))
            if decision != made and other != node:
                what = f"of transaction {transaction}, {other} decided to {decision} and {node} to {made}"
                return Violation.at(event, "AC1, one decision", what, other, node)
    return None


def decisions_stand(trace: Trace) -> Violation | None:
    """AC2: a process cannot reverse its decision after it has reached one, also across crashes."""
    made_by: dict[tuple[str, str], str] = {}
    for event in events(trace, "state"):
        for node, transaction, made in _decisions(event):
            before = made_by.setdefault((node, transaction), made)
            if before != made:
                what = f"{node} decided to {before} transaction {transaction}, and then to {made} it"
                return Violation.at(event, "AC2, decisions stand", what, node)
    return None


def commit_needs_all_votes(trace: Trace, participants: Callable[[str], bool] | None = None) -> Violation | None:
    """AC3: the decision can be to commit only if all processes voted Yes. Who votes: every node that ever votes in the
    run, or those for which `participants(node)` is true."""
    votes: dict[str, dict[str, bool]] = {}
    if participants is None:
        voters = {str(event.node) for event in events(trace, "send") if _vote(event)}
    else:
        voters = {node for node in trace.nodes if participants(node)}
    for event in events(trace, "send", "state"):
        if vote := _vote(event):
            votes.setdefault(vote[0], {}).setdefault(str(event.node), vote[1])
        for node, transaction, made in _decisions(event):
            given = votes.get(transaction, {})
            against = sorted(voter for voter in voters if given.get(voter) is not True)
            if made == "commit" and against:
                how = "voted No" if given.get(against[0]) is False else "had not voted"
                what = f"{node} decided to commit transaction {transaction}, though {against[0]} {how}"
                return Violation.at(event, "AC3, commit needs every Yes", what, node, against[0])
    return None


def no_trivial_abort(trace: Trace) -> Violation | None:
    """AC4: if there are no failures and all processes voted Yes, then the decision will be to commit. Judged for runs
    without any fault."""
    faults = ("crash", "pause", "slow", "faulty", "partition", "link", "drop", "error", "clock")
    if next(events(trace, *faults), None) is not None:
        return None
    refused: set[str] = set()
    for event in events(trace, "send", "state"):
        if (vote := _vote(event)) and not vote[1]:
            refused.add(vote[0])
        for node, transaction, made in _decisions(event):
            if made == "abort" and transaction not in refused:
                what = f"{node} decided to abort transaction {transaction}, though nothing failed and nobody voted No"
                return Violation.at(event, "AC4, no trivial abort", what, node)
    return None


def all_decide(trace: Trace, seconds: float = 2.0) -> Violation | None:
    """AC5: if all failures are repaired and no new ones occur for long enough (`seconds`), all processes that voted
    reach a decision."""
    stability = StablePeriod.at_end(trace)
    stable_from = stability.stable_since()
    if stable_from is None:
        return None
    voted: dict[tuple[str, str], float] = {}
    for event in events(trace, "send", "state"):
        if vote := _vote(event):
            voted.setdefault((str(event.node), vote[0]), event.time)
        for node, transaction, _ in _decisions(event):
            voted.pop((node, transaction), None)
    for (node, transaction), since in sorted(voted.items(), key=lambda item: item[1]):
        known = stability.moment.state.get(node, {}).get("decision") or {}
        long = trace.now - max(stable_from, since)
        if transaction not in map(str, known) and long >= seconds:
            what = f"{node} voted on transaction {transaction} and never decided, in {long:.2f} s without any failure"
            return Violation.at_end(trace, "AC5, all decide", what, node)
    return None


def one_books_alone(trace: Trace) -> Violation | None:
    """Of two participants that show their `state`, none is "committed" while the other is "aborted"."""
    states: dict[str, object] = {}
    for event in events(trace, "state"):
        states[str(event.node)] = event.data.get("state", states.get(str(event.node)))
        ended = {state: node for node, state in states.items()}
        if {"committed", "aborted"} <= ended.keys():
            one, other = ended["committed"], ended["aborted"]
            return Violation.at(event, "All or nothing", f"{one} books, and {other} calls it off", one, other)
    return None
