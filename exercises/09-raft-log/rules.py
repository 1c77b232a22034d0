"""The rules of Raft's log replication (Ongaro and Ousterhout 2014, sections 5.3 and 5.4, and Figure
2), besides the invariants of Figure 3.

Each one detects its mistake long before two servers apply different commands.
"""

from __future__ import annotations

from collections import Counter
from typing import Any

from labkit.authoring import Envelope, Finding, Past, Rule, Step, brief, show

from . import diagnose
from .diagnose import whole_log

ANSWER = 0.1  # seconds in which a leader answers Propose
# without a change of the log, while a leader searches for the point where two logs diverge
REFUSALS = 12


def named(log: list[Any], index: int) -> str:
    """An entry, as "“milk” (index 3)"."""
    command = log[index - 1]["command"] if 0 < index <= len(log) else None
    return f"index {index}" if command is None else f"{brief(show(command), 24)} (index {index})"


def last(log: list[Any]) -> tuple[int, int]:
    """The term and the index of a log's last entry."""
    return log[-1]["term"] if log else 0, len(log)


well_formed = Rule(
    "Required attributes", "The log holds Entry objects, and applied holds pairs (index, command)."
)


@well_formed.on_change("log", "applied")
def _malformed(past: Past, step: Step) -> Finding | None:
    if not all(
        type(one) is dict and type(one.get("term")) is int and "command" in one
        for one in step.changed.get("log", ())
    ):
        return Finding(
            f"{step.node}'s log holds something that is not an Entry", [step.node], "", "log"
        )
    if not all(
        type(one) is list and len(one) == 2 and type(one[0]) is int
        for one in step.changed.get("applied", ())
    ):
        return Finding(
            f"{step.node}'s applied holds something that is not a pair (index, command)",
            [step.node],
            "",
            "applied",
        )
    return None


rejects_stale_leaders = Rule(
    "Stale leaders", "A server rejects AppendEntries from a term lower than its own."
)


@rejects_stale_leaders.on_receive("AppendEntries")
def _obeys(past: Past, step: Step) -> Finding | None:
    message = step.message
    assert message is not None
    if message["term"] < step.before["term"] and (
        "log" in step.changed or any(one["success"] for one in step.sent)
    ):
        text = f"{step.node} is in term {step.before['term']}, and accepted"
        text += f" {message.sender}'s AppendEntries from term {message['term']}"
        return Finding(
            text,
            [step.node, message.sender],
            "A deposed leader's entries may conflict with committed ones",
        )
    return None


election_restriction = Rule(
    "Election restriction",
    "A server votes only for a candidate whose log is at least as up to date as its own.",
)


@election_restriction.on_receive("RequestVote")
def _votes_for_less(past: Past, step: Step) -> Finding | None:
    request = step.message
    assert request is not None
    granted = any(one.kind == "Vote" and one["granted"] for one in step.sent)
    if (
        not granted or past.memory.setdefault((step.node, request["term"]), step) is not step
    ):  # a repeated vote is no new one
        return None
    mine = last(whole_log(past, step.before))
    theirs = (request["last_term"], request["last_index"])
    if theirs < mine:
        text = (
            f"{step.node} voted for {request.sender}, whose log ends at index {theirs[1]} in term "
            f"{theirs[0]}. Its own log ends at index {mine[1]} in term {mine[0]}"
        )
        hint = (
            "Compare the terms of the last entries first. If they are equal, the longer log is "
            "more up to date"
        )
        if step.before["discarded"]:
            hint = (
                "Does the comparison include the discarded entries, both their count and their "
                "last term?"
            )
        return Finding(
            text,
            [step.node, request.sender],
            hint,
            "older-term" if theirs[0] < mine[0] else "shorter",
        )
    return None


acknowledgements = Rule(
    "Acknowledgements",
    "Entries acknowledged by a successful Appended are in the log and stay there, even across a "
    "crash, until a later leader replaces them.",
)


@acknowledgements.on_change("log", "role")
def _acknowledged_entry_lost(past: Past, step: Step) -> Finding | None:
    node = step.node
    log = whole_log(past, step.after)
    if step.after["role"] == "leader":
        past.memory[step.after["term"]] = log
    term, promised = past.memory.get(node, (0, []))
    if log[: len(promised)] == promised:
        return None
    index = next(
        index for index, entry in enumerate(promised, 1) if log[index - 1 : index] != [entry]
    )
    text = f"{node} acknowledged {named(promised, index)} in term {term}"
    if step.cause == "boot":
        hint = "Entries must be on disk before they are acknowledged"
        if step.after["discarded"]:
            hint = (
                "Which snapshot and which log did it find on its disk, and how much of them did "
                "it keep?"
            )
        return Finding(f"{text}, but lost it in a restart", [node], hint, "not-durable")
    if step.after["term"] == term:
        hint = (
            "A message may be stale or carry only some entries. Delete an entry only if the "
            "message has a conflicting one at its index"
        )
        return Finding(f"{text}, but deleted it in the same term", [node], hint, "truncates")
    past.memory[node] = term, promised[: index - 1]
    return None


@acknowledgements.on_send("Appended")
def _false_acknowledgement(past: Past, answer: Envelope) -> Finding | None:
    node = answer.sender
    index = answer["index"]
    term = answer["term"]
    step = answer.step
    if not answer["success"] or step is None:
        return None
    theirs = past.memory.get(term, [])[:index]
    # a crash hides the new log
    mine = theirs if step.interrupted else whole_log(past, step.after)[:index]
    if not step.interrupted and (
        len(mine) != index
        or (mine[: len(theirs)] != theirs)
        or (
            len(theirs) < index
            and answer.receiver in past.up
            and diagnose.leads(past, answer.receiver, term)
        )
    ):
        text = (
            f"{node} told {answer.receiver} that their logs match up to index {index}, but they "
            "do not"
        )
        diagnosis, hint = diagnose.false_acknowledgement(past, answer)
        return Finding(text, [node, answer.receiver], hint, diagnosis)
    if (term, index) > ((known := past.memory.get(node, (0, [])))[0], len(known[1])):
        past.memory[node] = term, mine
    return None


commit_rule = Rule(
    "Commit rule",
    "A leader commits only up to an entry of its own term that a majority holds. Committed "
    "entries stay committed.",
    memory=list,
)


@commit_rule.on_change("commit_index")
def _commits_too_much(past: Past, step: Step) -> Finding | None:
    node = step.node
    log = whole_log(past, step.after)
    index = step.after["commit_index"]
    committed = past.memory
    if step.cause != "boot" and index < (old := step.before["commit_index"]):
        hint = "Committed entries stay committed, regardless of late messages or new terms"
        return Finding(
            f"{node}'s commit index decreased from {old} to {index}", [node], hint, "decreases"
        )
    known = min(index, len(committed))
    # unless a leader crashed as it committed
    if hearsay := index > known and step.after["role"] != "leader":
        unfinished = [one.before for one in past.steps() if one.interrupted]
        hearsay = not any(
            one["role"] == "leader" and whole_log(past, one)[:index] == log[:index]
            for one in unfinished
        )
    if index > len(log) or log[:known] != committed[:known] or hearsay:
        wrong = next((i for i in range(1, index) if log[i - 1 : i] != committed[i - 1 : i]), index)
        text = (
            f"{node} treats {named(log, wrong)} as committed, but no leader has committed that "
            "entry"
        )
        diagnosis, hint = diagnose.false_commit(step)
        return Finding(text, [node], hint, diagnosis)
    if index <= known:
        return None
    holders = [id for id in past.nodes if whole_log(past, past.state[id])[:index] == log[:index]]
    unseen = [
        id
        for id in past.nodes
        if id not in holders and id not in past.up and diagnose.crashed_in_a_step(past, id)
    ]
    if 2 * len(holders + unseen) <= len(past.nodes):
        text = (
            f"{node} committed {named(log, index)}, which only {len(holders)} of "
            f"{len(past.nodes)} servers hold"
        )
        diagnosis, hint = diagnose.minority_commit(past, step, holders)
        return Finding(text, [node], hint, diagnosis)
    old_term = (term := log[index - 1]["term"]) != step.after["term"] and step.after[
        "role"
    ] == "leader"
    if old_term and len(holders + unseen) < len(past.nodes):
        text = f"{node}, the leader of term {step.after['term']}, committed {named(log, index)}"
        text += f" of term {term} by counting replicas"
        hint = (
            "A later leader may still overwrite it (Figure 8). Count replicas only for entries "
            "of the current term"
        )
        return Finding(text, [node], hint, "old-term")
    committed[:] = log[:index]
    return None


applies_in_order = Rule(
    "State Machine Safety", "Every server applies the committed commands, each once, in log order."
)


@applies_in_order.on_change("applied")
def _misapplied(past: Past, step: Step) -> Finding | None:
    node = step.node
    log = whole_log(past, step.after)
    new = step.after["applied"]
    old = [] if step.cause == "boot" else step.before["applied"]
    previous = old[-1][0] if old else 0
    if new[: len(old)] != old:
        return Finding(
            f"{node} changed commands in applied",
            [node],
            "Only apply may append to it",
            "rewritten",
        )
    for index, command in new[len(old) :]:
        text = f"{node} applied {show(command)} as index {index}"
        if command is None:
            return Finding(
                f"{node} applied index {index}, which holds no command",
                [node],
                "Skip no-op entries",
                "no-op",
            )
        if index <= previous:
            return Finding(
                f"{text} after index {previous}",
                [node],
                "Keep track of the last applied index",
                "twice",
            )
        if index > (commit := step.after["commit_index"]):
            hint = "An entry that is not committed may still be overwritten"
            return Finding(f"{text}, but its commit index is {commit}", [node], hint, "uncommitted")
        if index > len(log) or repr(log[index - 1]["command"]) != repr(command):
            return Finding(
                f"{text}, but its log has a different entry there",
                [node],
                "Is your first index 1?",
                "wrong-index",
            )
        if skipped := [
            place for place in range(previous + 1, index) if log[place - 1]["command"] is not None
        ]:
            diagnosis, hint = diagnose.not_applied(past, node, skipped[0])
            return Finding(f"{text}, but not {named(log, skipped[0])}", [node], hint, diagnosis)
        previous = index
    return None


proposals = Rule(
    "Proposals",
    "Only a leader accepts a command. It appends the command and replies immediately with its "
    "index.",
)


@proposals.on_reply("Propose")
def _false_promise(past: Past, call: Any) -> Finding | None:
    index = call.reply["index"]
    step = call.answer.step
    command = call.request["command"]
    if index is None or step.interrupted:
        return None
    text = f"{step.node} replied that {brief(show(command), 24)} has index {index}"
    log = whole_log(past, step.after)
    if step.after["role"] != "leader":
        hint = "Only a leader accepts commands. Other servers return None"
        return Finding(f"{text}, but it is a {step.after['role']}", [step.node], hint, "not-leader")
    if not (
        type(index) is int
        and 0 < index <= len(log)
        and repr(log[index - 1]["command"]) == repr(command)
    ):
        hint = (
            "Do the discarded entries count?"
            if step.after["discarded"]
            else "Is your first index 1?"
        )
        return Finding(
            f"{text}, but its log has a different entry there", [step.node], hint, "wrong-index"
        )
    return None


@proposals.on_receive("Propose")
def _proposed(past: Past, step: Step) -> None:
    request = step.message
    assert request is not None
    node = step.node
    command = request["command"]

    def unanswered() -> Finding | None:
        answers = past.sent(node, "Proposed", request.sender, step.time)
        if (
            any(one["index"] is not None for one in answers)
            or past.crashed.get(node, -1) >= step.time
        ):
            return None
        if past.state[node]["term"] != step.before["term"] and not answers:
            return None
        if any(
            repr(entry["command"]) == repr(command)
            for entry in whole_log(past, past.state[node])[len(whole_log(past, step.before)) :]
        ):
            hint = "Reply immediately. The index is provisional: the command may never be committed"
            return Finding(
                f"{node} appended {show(command)}, but has not replied with its index",
                [node],
                hint,
                "late",
            )
        hint = (
            "A leader appends every command. Only None means that there is no command"
            if not command
            else ""
        )
        return Finding(
            f"{node} is the leader, but did not accept {show(command)}", [node], hint, "refused"
        )

    if step.before["role"] == "leader":
        past.after(ANSWER, unanswered)


def applied_within(seconds: float) -> Rule:
    """The rule that a command that a leader has accepted is applied by the whole connected
    majority.
    """
    rule = Rule(
        "Progress",
        f"Without faults, a majority applies an accepted command within {seconds:g} s.",
        "liveness",
    )

    @rule.on_send("Proposed")
    def _accepted(past: Past, answer: Envelope) -> None:
        leader = answer.sender
        index = answer["index"]
        term = past.state[answer.sender]["term"]

        def behind() -> Finding | None:
            majority = past.majority()
            for node in sorted(majority, key=lambda id: id != leader) if leader in majority else ():
                if diagnose.leads(past, leader, term) and all(
                    place < index for place, _ in past.state[node]["applied"]
                ):
                    entry = named(whole_log(past, past.state[leader]), index)
                    text = (
                        f"{leader} accepted {entry} at {answer.time:.2f} s, but {node} has not "
                        "applied it"
                    )
                    diagnosis, hint = diagnose.stalled(past, leader, node, index)
                    return Finding(text, [node, leader], hint, diagnosis)
            return None

        if index is not None:
            past.when_stable(seconds, behind)

    return rule


fast_repair = Rule(
    "Fast repair",
    f"A follower rejects a leader's entries at most {REFUSALS} times before its log changes.",
    "cost",
    Counter,
)


@fast_repair.on_change("log")
def _repaired(past: Past, step: Step) -> None:
    for leader in past.nodes:
        past.memory[leader, step.node] = 0


@fast_repair.on_send("Appended")
def _refuses_again(past: Past, answer: Envelope) -> Finding | None:
    pair = answer.receiver, answer.sender
    past.memory[pair] += not answer["success"]
    if past.memory[pair] <= REFUSALS:
        return None
    hint = (
        "Can a rejection tell the leader where to resume: "
        "at the end of a short log, or before all entries of a conflicting term?"
    )
    return Finding(
        f"{answer.sender} has rejected {answer.receiver}'s entries {past.memory[pair]} times, and "
        "its log is unchanged",
        pair,
        hint,
    )
