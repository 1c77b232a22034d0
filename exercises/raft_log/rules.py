"""The rules of Raft's log replication, besides the invariants in Figure 3 of the paper.

Each one detects its mistake long before two servers apply different commands.

Source: Ongaro and Ousterhout 2014, sections 5.3, 5.4 and 8, and Figure 2.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from typing import Any

from labkit.authoring import (
    Amount,
    Cause,
    Envelope,
    Evidence,
    Past,
    Rule,
    Step,
    Violation,
    cite,
    cite_stall,
    count_of,
    describe_step,
    describe_value,
    hash_key,
    show,
)
from labkit.protocols.raft.invariants import (
    cite_commit,
    cite_entry,
    cite_last_write,
    cite_logs,
    command_in_words,
)

from ..raft_election.checks import is_from_idle_leader
from . import diagnose
from .diagnose import log_of, whole_log

REPLY_TIME = 0.1  # seconds in which a leader answers Propose
# How often a follower may reject entries while the leader searches for the point where their logs
# diverge. The count restarts only when the follower's log changes.
MAX_REJECTIONS = 12
# Seconds in which a new leader commits the commands in its log. That takes a few round trips, so
# the leader has time to wait a little for a client's command first.
TAKEOVER_TIME = 1.0
# A message of more bytes than this is no heartbeat, which takes about 100.
MAX_HEARTBEAT_SIZE = 500
# How often an idle leader may send a follower the same entries, although it has them. Their
# acknowledgement is in flight for no longer than two heartbeats.
MAX_REPEATS = 4


def describe_entry(log: list[Any], index: int) -> str:
    """Describe an entry, as in "“milk” (index 3)"."""
    command = log[index - 1]["command"] if 0 < index <= len(log) else None
    if command is None:
        return f"index {index}"
    return f"{command_in_words(command)} (index {index})"


def cite_change(step: Step, attribute: str, outcome: str) -> Evidence:
    """Cite a step with what began it, and with what came of it for an attribute."""
    if step.message is not None:
        trigger = f"{step.node} gets {step.message.sender}'s {step.message.written_name}"
    else:
        trigger = describe_step(step)
    return cite(step, f"{trigger}, and {outcome}", attribute=attribute)


def last_term(log: list[Any]) -> int:
    """Return the term of a log's last entry, or 0 if it is empty."""
    return log[-1]["term"] if log else 0


def entry_at(log: list[Any], index: int) -> Any:
    """Return the entry at an index, counted from 1, or None if there is none."""
    return log[index - 1] if 0 < index <= len(log) else None


def _holds_command(log: list[Any], index: int, command: Any) -> bool:
    """Return whether a log has this command at this index. Unlike `==`, it tells 0 from False."""
    return 0 < index <= len(log) and hash_key(log[index - 1]["command"]) == hash_key(command)


well_formed = Rule(
    "Required attributes", "The log holds Entry objects, and applied holds pairs (index, command)."
)


def _is_entry(value: Any) -> bool:
    return type(value) is dict and type(value.get("term")) is int and "command" in value


def _is_applied_pair(value: Any) -> bool:
    return type(value) is list and len(value) == 2 and type(value[0]) is int


def _hint_on_dummy(past: Past, node: str) -> str:
    """Return a hint if a server's log was not empty when it first booted."""
    if not past.boots(node)[0].after["log"]:
        return ""
    return "Its log began with a dummy entry. In this lab it begins empty, and log[0] has index 1"


@well_formed.on_change("log", "applied")
def _malformed(past: Past, step: Step) -> Violation | None:
    if not all(map(_is_entry, step.changed.get("log", ()))):
        text = f"{step.node}'s log holds something that is not an Entry"
        fact = cite(step, text, attribute="log")
        return Violation(text, [step.node], _hint_on_dummy(past, step.node), "log", evidence=[fact])
    if not all(map(_is_applied_pair, step.changed.get("applied", ()))):
        text = f"{step.node}'s applied holds something that is not a pair (index, command)"
        fact = cite(step, text, attribute="applied")
        return Violation(text, [step.node], diagnosis="applied", evidence=[fact])
    return None


true_candidacy = Rule(
    "Indexes and terms", "A RequestVote has the index and the term of its sender's last entry."
)


@true_candidacy.on_send("RequestVote")
def _misstates_own_log(past: Past, request: Envelope) -> Violation | None:
    step = request.step
    if step is None or step.interrupted:
        return None
    claim = (request["last_index"], request["last_term"])
    # A candidate may repeat a request that it made before its log changed.
    for own_step in reversed(past.steps(step.node)):
        log = own_step.after["log"] or []
        if claim == (len(log), last_term(log)):
            return None
        if (own_step.after["term"] or 0) < request["term"]:
            break

    log = step.after["log"]
    text = (
        f"{step.node}'s RequestVote says that its log ends at index {claim[0]} in term {claim[1]}, "
        f"but it ends at index {len(log)} in term {last_term(log)}"
    )
    evidence = [
        cite(step, f"{step.node} sends {describe_value(request.message)}", attribute="log"),
        *cite_entry(past, step.node, len(log)),
    ]
    if hint := _hint_on_dummy(past, step.node):
        return Violation(text, [step.node], hint, "dummy-entry", evidence=evidence)
    diagnosis = "wrong-term" if claim[0] == len(log) else "wrong-index"
    return Violation(text, [step.node], diagnosis=diagnosis, evidence=evidence)


known_leader = Rule(
    "Known leader",
    "The attribute leader names the leader of a server's current term, or is None. A leader knows "
    "itself, and a follower knows the leader whose AppendEntries it accepts.",
    memory=set,  # (server, term) for each leader so far
)


@known_leader.on_receive("AppendEntries")
def _ignores_leader(past: Past, step: Step) -> Violation | None:
    request = step.message
    assert request is not None
    # If the sender crashed in the step in which it won, only its message shows that it has led.
    sending_step = (request.original or request).step
    if sending_step is None or sending_step.interrupted:
        past.memory.add((request.sender, request["term"]))
    if step.interrupted or step.after["leader"] is not None:
        return None
    if not any(reply.kind == "Appended" and reply["success"] for reply in step.sent):
        return None
    return _unknown_leader(step, f"accepted {request.sender}'s AppendEntries")


def _unknown_leader(step: Step, occasion: str) -> Violation:
    state = "its attribute leader is None" if "leader" in step.after else "has no attribute leader"
    text = f"{step.node} {occasion}, but {state}"
    fact = cite_change(step, "leader", "does not note who leads")
    return Violation(text, [step.node], diagnosis="unknown", evidence=[fact])


@known_leader.on_change("leader", "role", "term")
def _names_wrong_leader(past: Past, step: Step) -> Violation | None:
    if step.interrupted:
        return None
    node = step.node
    term = step.after["term"]
    leader = step.after["leader"]
    if step.after["role"] == "leader":
        past.memory.add((node, term))
        if leader is None:
            return _unknown_leader(step, f"is the leader of term {term}")
    if leader is None or (isinstance(leader, str) and (leader, term) in past.memory):
        return None

    text = f"{node}'s leader is {show(leader)} in term {term}, but that is not this term's leader"
    if "leader" in step.changed:
        evidence = [cite_change(step, "leader", f"sets leader to {show(leader)}")]
        message = step.message
        if message and message.step and not message.step.interrupted:
            role = message.step.after["role"]
            evidence.append(
                cite(message, f"{message.sender} sends {message.written_name} as a {role}")
            )
        return Violation(text, [node], diagnosis="wrong", evidence=evidence)
    evidence = [
        cite_change(step, "term", f"enters term {term}"),
        past.cite(node, "leader", f"{node} sets leader to {show(leader)}"),
    ]
    hint = "It kept that value from an earlier term. Set leader to None whenever the term changes"
    return Violation(text, [node], hint, "stale", evidence=evidence)


rejects_stale_leaders = Rule(
    "Stale leaders", "A server rejects AppendEntries from a term lower than its own."
)


@rejects_stale_leaders.on_receive("AppendEntries")
def _obeys_stale_leader(past: Past, step: Step) -> Violation | None:
    request = step.message
    assert request is not None
    term = step.before["term"]
    if request["term"] >= term:
        return None
    if "log" not in step.changed and not any(reply["success"] for reply in step.sent):
        return None
    text = (
        f"{step.node} is in term {term}, and accepted "
        f"{request.sender}'s AppendEntries from term {request['term']}"
    )
    hint = "A deposed leader's entries may conflict with committed ones"
    evidence = [
        cite_change(step, "log", "accepts it"),
        past.cite(
            step.node, "term", f"{step.node} enters term {term}", at=past.steps(step.node)[-2]
        ),
    ]
    return Violation(text, [step.node, request.sender], hint, evidence=evidence)


election_restriction = Rule(
    "Election restriction",
    "A server votes only for a candidate whose log is at least as up to date as its own.",
    memory=set,  # (voter, term) for each vote so far
)


@election_restriction.on_receive("RequestVote")
def _votes_for_outdated_log(past: Past, step: Step) -> Violation | None:
    request = step.message
    assert request is not None
    if not any(reply.kind == "Vote" and reply["granted"] for reply in step.sent):
        return None
    vote = (step.node, request["term"])
    if vote in past.memory:
        return None  # the server only repeats a vote, and its log may have grown since
    past.memory.add(vote)

    log = whole_log(past, step.before)
    if (request["last_term"], request["last_index"]) >= (last_term(log), len(log)):
        return None

    text = (
        f"{step.node} voted for {request.sender}, whose log ends at index {request['last_index']} "
        f"in term {request['last_term']}. "
        f"{step.node}'s own log ends at index {len(log)} in term {last_term(log)}"
    )
    candidacy = (
        f"{request.sender} asks for votes. Its log ends at index {request['last_index']} in term "
        f"{request['last_term']}"
    )
    evidence = [
        cite(step, f"{step.node} votes for {request.sender}, whose log is behind", attribute="log"),
        cite(request.original or request, candidacy),
        *cite_entry(past, step.node, len(log)),
    ]
    if discarded_count := step.before.get("discarded"):
        hint = ""
        fact = f"{step.node} discards its log up to index {discarded_count}"
        evidence.append(past.cite(step.node, "discarded", fact))
    else:
        hint = (
            "Does it compare the terms of the last entries first, and the lengths only if those "
            "are equal?"
        )
    diagnosis = "older-term" if request["last_term"] < last_term(log) else "shorter"
    return Violation(text, [step.node, request.sender], hint, diagnosis, evidence=evidence)


@dataclass
class Acknowledged:
    """The memory of the rule on acknowledgements.

    Attributes:
        leader_logs: For each term, the log of its leader.
        by_follower: For each follower, the term and the entries of its highest acknowledgement.
        replies: For each follower, that acknowledgement.
    """

    leader_logs: dict[int, list[Any]] = field(default_factory=dict)
    by_follower: dict[str, tuple[int, list[Any]]] = field(default_factory=dict)
    replies: dict[str, Envelope] = field(default_factory=dict)


acknowledgements = Rule(
    "Acknowledgements",
    "Entries acknowledged by a successful Appended are in the log and stay there, even across a "
    "crash, until a later leader replaces them.",
    memory=Acknowledged,
)


def _first_difference(log: list[Any], other: list[Any], limit: int) -> int:
    """Return the first index below `limit` at which two logs differ, or else `limit`."""
    for index in range(1, limit):
        if entry_at(log, index) != entry_at(other, index):
            return index
    return limit


def _replaced_during_crash(past: Past, node: str, index: int) -> bool:
    """Return whether a server may have crashed just after it overwrote an entry on its disk.

    The new log then shows only at its next boot.
    """
    memory: Acknowledged = past.memory
    term, entries = memory.by_follower[node]
    later_logs = [log for leader_term, log in memory.leader_logs.items() if leader_term > term]
    has_rival = any(entry_at(log, index) != entry_at(entries, index) for log in later_logs)
    return has_rival and diagnose.crashed_in_a_step(past, node)


@acknowledgements.on_change("log", "role")
def _acknowledged_entry_lost(past: Past, step: Step) -> Violation | None:
    memory: Acknowledged = past.memory
    node = step.node
    log = whole_log(past, step.after)
    if step.after["role"] == "leader":
        memory.leader_logs[step.after["term"]] = log
    term, entries = memory.by_follower.get(node, (0, []))
    if log[: len(entries)] == entries:
        return None

    index = _first_difference(log, entries, limit=len(entries))
    may_be_replaced = step.cause != "boot" or _replaced_during_crash(past, node, index)
    if may_be_replaced and step.after["term"] != term:
        # A later leader has replaced the entries from this index on, which it may do.
        memory.by_follower[node] = (term, entries[: index - 1])
        return None

    fact = f"{node} acknowledged {describe_entry(entries, index)} in term {term}"
    reply = memory.replies[node]
    evidence = [
        cite_change(step, "log", f"its entry {index} is gone"),
        *cite_entry(past, node, index, at=reply.step),
        cite(reply, f"{node} acknowledges the log up to index {reply['index']}"),
    ]
    if step.cause == "boot":
        evidence += cite_last_write(past, node, before=step)
        text = f"{fact}, but lost it in a restart"
        holding_steps = [
            own for own in past.steps(node) if len(whole_log(past, own.after)) >= index
        ]
        hint = ""
        if holding_steps and not any(own.written for own in holding_steps):
            hint = "It wrote nothing to its disk while it held that entry"
        return Violation(text, [node], hint, "not-durable", evidence=evidence)

    hint = ""
    if step.message is not None and step.message.kind == "AppendEntries":
        hint = (
            "A message may be stale or carry only some entries. Does it delete an entry only if "
            "the message has a conflicting one at its index?"
        )
    text = f"{fact}, but deleted it in the same term"
    return Violation(text, [node], hint, "truncates", evidence=evidence)


@acknowledgements.on_send("Appended")
def _false_acknowledgement(past: Past, reply: Envelope) -> Violation | None:
    step = reply.step
    if not reply["success"] or step is None:
        return None
    memory: Acknowledged = past.memory
    follower = reply.sender
    leader = reply.receiver
    index = reply["index"]
    term = reply["term"]
    leader_entries = memory.leader_logs.get(term, [])[:index]

    if step.interrupted:
        entries = leader_entries  # the crash hides the follower's new log, so assume the best
    else:
        entries = whole_log(past, step.after)[:index]
        differs = len(entries) != index or entries[: len(leader_entries)] != leader_entries
        # A leader that has crashed may have sent entries that its recorded log lacks.
        exceeds_leader = len(leader_entries) < index and diagnose.leads(past, leader, term)
        if differs or exceeds_leader:
            text = (
                f"{follower} told {leader} that their logs match up to index {index}, "
                "but they do not"
            )
            differing_index = _first_difference(entries, leader_entries, limit=index)
            logs = {follower: whole_log(past, step.after), leader: log_of(past, leader)}
            evidence = [
                cite_change(step, "log", f"acknowledges index {index}"),
                *cite_entry(past, follower, differing_index),
                *cite_entry(past, leader, differing_index),
                cite_logs(step, logs, differing_index),
            ]
            cause = diagnose.false_acknowledgement(past, reply)
            return cause.violation(text, [follower, leader], evidence)

    highest_term, highest_entries = memory.by_follower.get(follower, (0, []))
    if (term, index) > (highest_term, len(highest_entries)):
        memory.by_follower[follower] = (term, entries)
        memory.replies[follower] = reply
    return None


commit_rule = Rule(
    "Commit rule",
    "A leader commits only up to an entry of its own term that a majority holds. Committed "
    "entries stay committed.",
    memory=list,  # the entries that are committed so far
)


@commit_rule.on_change("commit_index")
def _wrong_commit_index(past: Past, step: Step) -> Violation | None:
    node = step.node
    index = step.after["commit_index"]
    old_index = step.before["commit_index"]
    if step.cause != "boot" and index < old_index:
        text = f"{node}'s commit index decreased from {old_index} to {index}"
        hint = "Committed entries stay committed, regardless of late messages or new terms"
        evidence = [_cite_new_commit_index(step), *cite_commit(past, old_index, node)]
        return Violation(text, [node], hint, "decreases", evidence=evidence)

    log = whole_log(past, step.after)
    committed_entries = past.memory
    overlap = min(index, len(committed_entries))
    contradicts = index > len(log) or log[:overlap] != committed_entries[:overlap]
    commits_more = index > len(committed_entries)
    if contradicts or (commits_more and not _may_be_first_to_commit(past, step, log[:index])):
        wrong_index = _first_difference(log, committed_entries, limit=index)
        entry = describe_entry(log, wrong_index)
        text = f"{node} treats {entry} as committed, but no leader has committed that entry"
        evidence = [_cite_new_commit_index(step), *cite_entry(past, node, wrong_index)]
        if step.message is not None and step.message.sender in past.nodes:
            evidence += cite_entry(past, step.message.sender, wrong_index)
        if wrong_index <= len(committed_entries):
            evidence += cite_commit(past, wrong_index)
        return diagnose.false_commit(step).violation(text, [node], evidence)

    if commits_more:
        if finding := _premature_commit(past, step, log):
            return finding
        committed_entries[:] = log[:index]
    return None


def _cite_new_commit_index(step: Step) -> Evidence:
    outcome = f"its commit index is then {step.after['commit_index']}"
    reply = step.message
    if reply is not None and reply.kind == "Appended" and reply["term"] != step.after["term"]:
        text = f"{step.node} gets {reply.sender}'s reply of term {reply['term']}, and {outcome}"
        return cite(step, text, attribute="commit_index")
    return cite_change(step, "commit_index", outcome)


def _may_be_first_to_commit(past: Past, step: Step, entries: list[Any]) -> bool:
    """Return whether a server may be the first to show these entries as committed.

    A leader always may. A follower may only if a leader that held them crashed in mid-step: that
    leader may have committed them without the trace recording it.
    """
    if step.after["role"] == "leader":
        return True
    states = [earlier_step.before for earlier_step in past.steps() if earlier_step.interrupted]
    return any(
        state["role"] == "leader" and whole_log(past, state)[: len(entries)] == entries
        for state in states
    )


def _premature_commit(past: Past, step: Step, log: list[Any]) -> Violation | None:
    """Check that a newly committed entry can no longer be overwritten."""
    node = step.node
    index = step.after["commit_index"]
    holders = [server for server in past.nodes if log_of(past, server)[:index] == log[:index]]
    possible_holders = [
        server
        for server in past.nodes
        if server in holders or (server not in past.up and diagnose.crashed_in_a_step(past, server))
    ]
    if 2 * len(possible_holders) <= len(past.nodes):
        text = (
            f"{node} committed {describe_entry(log, index)}, "
            f"which only {len(holders)} of {len(past.nodes)} servers hold"
        )
        evidence = [_cite_new_commit_index(step), *cite_entry(past, node, index)]
        return diagnose.minority_commit(past, step, holders).violation(text, [node], evidence)

    # An entry from an earlier term is safe only if all servers hold it.
    term = step.after["term"]
    entry_term = log[index - 1]["term"]
    is_old_entry = step.after["role"] == "leader" and entry_term != term
    if is_old_entry and len(possible_holders) < len(past.nodes):
        text = (
            f"{node}, the leader of term {term}, committed {describe_entry(log, index)} "
            f"of term {entry_term} by counting replicas"
        )
        hint = (
            "A later leader may still overwrite it (Figure 8). "
            "Count replicas only for entries of the current term"
        )
        evidence = [
            _cite_new_commit_index(step),
            *cite_entry(past, node, index),
            past.cite(node, "role", f"{node} becomes the leader of term {term}"),
        ]
        return Violation(text, [node], hint, "old-term", evidence=evidence)
    return None


applies_in_order = Rule(
    "State Machine Safety", "Every server applies the committed commands, each once, in log order."
)


@applies_in_order.on_change("applied")
def _misapplied(past: Past, step: Step) -> Violation | None:
    applied = step.after["applied"]
    applied_before = [] if step.cause == "boot" else step.before["applied"]
    if applied[: len(applied_before)] != applied_before:
        text = f"{step.node} changed commands in applied"
        cause = Cause("rewritten", "Only apply may append to it")
        return cause.violation(
            text, [step.node], [cite_change(step, "applied", "rewrites applied")]
        )

    previous_index = applied_before[-1][0] if applied_before else 0
    for index, command in applied[len(applied_before) :]:
        if finding := _wrong_application(past, step, index, command, previous_index):
            return finding
        previous_index = index
    return None


def _wrong_application(
    past: Past, step: Step, index: int, command: Any, previous_index: int
) -> Violation | None:
    """Check one command that a step has applied, after the one at the index `previous_index`."""
    node = step.node

    def violation(text: str, cause: Cause) -> Violation:
        application = cite_change(step, "applied", f"applies index {index}")
        return cause.violation(text, [node], [application, *cite_entry(past, node, index)])

    if command is None:
        text = f"{node} applied index {index}, which holds no command"
        return violation(text, Cause("no-op", "Skip no-op entries"))

    fact = f"{node} applied {show(command)} as index {index}"
    if index <= previous_index:
        cause = Cause("twice", evidence=cite_commit(past, index, node))
        return violation(f"{fact} after index {previous_index}", cause)

    commit_index = step.after["commit_index"]
    if index > commit_index:
        text = f"{fact}, but its commit index is {commit_index}"
        hint = "An entry that is not committed may still be overwritten"
        commit = past.cite(node, "commit_index", f"{node}'s commit index becomes {commit_index}")
        return violation(text, Cause("uncommitted", hint, [commit]))

    log = whole_log(past, step.after)
    if not _holds_command(log, index, command):
        text = f"{fact}, but its log has a different entry there"
        return violation(text, _wrong_index(step, log, index, command))

    for skipped_index in range(previous_index + 1, index):
        if log[skipped_index - 1]["command"] is not None:
            text = f"{fact}, but not {describe_entry(log, skipped_index)}"
            return violation(text, diagnose.not_applied(past, node, skipped_index))
    return None


def _wrong_index(step: Step, log: list[Any], index: Any, command: Any) -> Cause:
    """Explain why a step has given a command an index at which the log does not hold it."""
    if type(index) is not int:
        return Cause("wrong-index")
    discarded_count = step.after.get("discarded")
    if discarded_count and _holds_command(log, index + discarded_count, command):
        return Cause(
            "wrong-index",
            f"That index leaves out the {count_of(discarded_count, 'discarded entry')}",
        )
    if _holds_command(log, index + 1, command):
        return Cause("wrong-index", f"The command has index {index + 1}. The first index is 1")
    return Cause("wrong-index")


proposals = Rule(
    "Proposals",
    "Only a leader accepts a command. It appends the command and replies immediately with its "
    "index.",
)


@proposals.on_reply("Propose")
def _wrong_index_in_reply(past: Past, call: Any) -> Violation | None:
    index = call.reply["index"]
    step = call.answer.step
    command = call.request["command"]
    if index is None or step.interrupted:
        return None

    fact = f"{step.node} replied that {command_in_words(command)} has index {index}"
    role = step.after["role"]
    if role != "leader":
        hint = "Only a leader accepts commands. Other servers return None"
        evidence = [
            cite_change(step, "log", f"replies with the index {index}"),
            past.cite(step.node, "role", f"{step.node} becomes a {role}", at=step),
        ]
        text = f"{fact}, but it is a {role}"
        return Violation(text, [step.node], hint, "not-leader", evidence=evidence)
    log = whole_log(past, step.after)
    if type(index) is int and _holds_command(log, index, command):
        return None

    text = f"{fact}, but its log has a different entry there"
    evidence = [cite_change(step, "log", f"replies with the index {index}")]
    return _wrong_index(step, log, index, command).violation(text, [step.node], evidence)


@proposals.on_receive("Propose")
def _expect_acceptance(past: Past, step: Step) -> None:
    if step.before["role"] == "leader":
        past.after(REPLY_TIME, lambda: _not_accepted(past, step))


def _not_accepted(past: Past, step: Step) -> Violation | None:
    """Check that a leader has accepted the Propose that it received in this step."""
    request = step.message
    assert request is not None
    node = step.node
    replies = past.sent(node, "Proposed", to=request.sender, since=step.time)
    if any(reply["index"] is not None for reply in replies):
        return None
    has_crashed = past.crashed.get(node, -1) >= step.time
    was_deposed_first = not replies and past.state[node]["term"] != step.before["term"]
    if has_crashed or was_deposed_first:
        return None

    command = request["command"]
    evidence = [cite(step, f"{describe_step(step)}, as the leader", attribute="role")]
    new_entries = log_of(past, node)[len(whole_log(past, step.before)) :]
    if any(hash_key(entry["command"]) == hash_key(command) for entry in new_entries):
        text = f"{node} appended {show(command)}, but has not replied with its index"
        hint = "Reply immediately. The index is provisional: the command may never be committed"
        return Violation(text, [node], hint, "late", evidence=evidence)

    text = f"{node} is the leader, but did not accept {show(command)}"
    hint = ""
    if not command:
        hint = "Does a leader append every command, even one that is falsy in Python?"
    return Violation(text, [node], hint, "refused", evidence=evidence)


def applied_within(seconds: float) -> Rule:
    """Make the rule that the whole connected majority applies an accepted command in time."""
    rule = Rule(
        "Progress",
        f"Without faults, a majority applies an accepted command within {seconds:g} s.",
        "liveness",
    )

    @rule.on_send("Proposed")
    def _expect_application(past: Past, reply: Envelope) -> None:
        if reply["index"] is not None:
            term = past.state[reply.sender]["term"]
            past.when_stable(seconds, lambda: _not_applied_by_majority(past, reply, term))

    return rule


def applied_promptly(seconds: float) -> Rule:
    """Make the rule that a majority that has caught up is as fast as it was before any fault."""
    rule = Rule(
        "Progress",
        f"Once it has caught up, a majority applies an accepted command within {seconds:g} s.",
        "liveness",
    )

    @rule.on_send("Proposed")
    def _expect_application(past: Past, reply: Envelope) -> None:
        if reply["index"] is None or past.stable_for < seconds:
            return
        commit_indexes = {past.state[server]["commit_index"] for server in past.majority()}
        if commit_indexes != {reply["index"] - 1}:
            return
        term = past.state[reply.sender]["term"]
        stable_since = past.period.since

        def not_applied() -> Violation | None:
            if past.period.since != stable_since:
                return None
            return _not_applied_by_majority(past, reply, term)

        past.after(seconds, not_applied)

    return rule


def _not_applied_by_majority(past: Past, reply: Envelope, term: int) -> Violation | None:
    """Check the command that a leader accepted with this reply, if it still leads that term."""
    leader = reply.sender
    index = reply["index"]
    majority = past.majority()
    if leader not in majority or not diagnose.leads(past, leader, term):
        return None

    # The leader comes first, because the followers cannot apply what it has not committed.
    followers = [server for server in majority if server != leader]
    for node in [leader, *followers]:
        if not diagnose.has_applied(past, node, index):
            entry = describe_entry(log_of(past, leader), index)
            text = f"{leader} accepted {entry} at {reply.time:.2f} s"
            if past.state[leader]["commit_index"] >= index:
                text += " and has committed it"
            text += f", but {node} has not applied it"
            cause = diagnose.stalled(past, leader, node, index)
            evidence = [*cause.evidence, *cite_entry(past, leader, index)]
            return cause.violation(text, [node, leader], evidence)
    return None


fast_repair = Rule(
    "Fast repair",
    f"A follower rejects a leader's entries at most {MAX_REJECTIONS} times before its log changes.",
    "cost",
    memory=lambda: defaultdict(list),  # the rejections for each (leader, follower)
)


@fast_repair.on_change("log")
def _reset_rejections(past: Past, step: Step) -> None:
    for leader in past.nodes:
        past.memory.pop((leader, step.node), None)


def _cite_rejection(rejections: list[Envelope], number: int) -> Evidence:
    """Cite one of a follower's rejections, counted from 1."""
    rejection = rejections[number - 1]
    text = f"rejection {number} of {len(rejections)}: {rejection.sender} rejects entries"
    request = rejection.cause
    if request is not None and request.kind == "AppendEntries":
        text += f" after index {request.fields.get('previous_index')}"
    return cite(rejection.step or rejection, text)


def _is_rejection(past: Past, reply: Envelope) -> bool:
    """Return whether a message rejects entries, as an Appended or in place of one."""
    if reply.kind == "Appended":
        return not reply["success"]
    request = reply.cause
    if reply.step is None or request is None or request.kind != "AppendEntries":
        return False
    replies = [sent for sent in reply.step.sent if sent.receiver == request.sender]
    if replies[:1] != [reply] or any(sent.kind == "Appended" for sent in replies):
        return False
    log = whole_log(past, reply.step.before)
    index = request["previous_index"]
    return index > len(log) or last_term(log[:index]) != request["previous_term"]


@fast_repair.on_send()
def _too_many_rejections(past: Past, reply: Envelope) -> Violation | None:
    if not _is_rejection(past, reply):
        return None
    leader = reply.receiver
    follower = reply.sender
    rejections = past.memory[leader, follower]
    rejections.append(reply)
    rejection_count = len(rejections)
    if rejection_count <= MAX_REJECTIONS:
        return None

    text = (
        f"{follower} has rejected {leader}'s entries {rejection_count} times, and its log is "
        "unchanged"
    )
    requests = [rejection.cause for rejection in rejections if rejection.cause]
    # The last two show how far the leader goes back after a rejection.
    evidence = [
        _cite_rejection(rejections, number) for number in (rejection_count, rejection_count - 1, 1)
    ]
    positions = {hash_key(request.fields.get("previous_index")) for request in requests}
    hint = ""
    if 2 * len(positions) > len(requests):
        hint = (
            f"{leader} has tried {len(positions)} positions. Can a rejection tell it where to "
            "resume: at the end of a short log, or before all entries of a conflicting term?"
        )
    rejection_times = [rejection.time for rejection in rejections]
    amount = Amount.of_count(rejection_times, MAX_REJECTIONS, "rejections")
    return Violation(text, [leader, follower], hint, evidence=evidence, amount=amount)


# This is a cost, like slow repairs, and no bug: the Raft of Figure 2, which waits for the next
# command, keeps all other guarantees and may still face the adversary.
fast_takeover = Rule(
    "Fast takeover",
    f"Without faults, a new leader commits all commands in its log within {TAKEOVER_TIME:g} s of "
    "its election, even if no further command arrives.",
    "cost",
)


@fast_takeover.on_change("role")
def _expect_takeover(past: Past, step: Step) -> None:
    if step.after["role"] == "leader":
        past.when_stable(TAKEOVER_TIME, lambda: _left_uncommitted(past, step))


def _left_uncommitted(past: Past, election: Step) -> Violation | None:
    """Check the commands that a server held when it was elected, if it still leads a majority."""
    leader = election.node
    term = election.after["term"]
    if leader not in past.majority() or not diagnose.leads(past, leader, term):
        return None

    log = election.after["log"]
    command_indexes = [index for index, entry in enumerate(log, 1) if entry["command"] is not None]
    last_index = max(command_indexes, default=0)
    commit_index = past.state[leader]["commit_index"]
    if commit_index >= last_index:
        return None

    text = (
        f"{leader} has led term {term} for {past.now - election.time:.1f} s, but its commit index "
        f"is still {commit_index}, although it holds {describe_entry(log, last_index)} "
        f"of term {log[last_index - 1]['term']}"
    )
    evidence = [
        cite(election, f"{leader} becomes the leader of term {term}", attribute="role"),
        *cite_entry(past, leader, last_index),
    ]
    return diagnose.slow_takeover(past, leader).violation(text, [leader], evidence)


no_resending = Rule(
    "Idle traffic",
    "An idle leader does not keep sending a follower what that follower has already.",
    "cost",
    # The times at which a leader has sent a follower the entries after an index.
    memory=lambda: defaultdict(list),
)


@no_resending.on_send()
def _keeps_resending(past: Past, message: Envelope) -> Violation | None:
    leader = message.sender
    follower = message.receiver
    if not is_from_idle_leader(past, message) or not past.connected(leader, follower):
        return None
    if message.kind != "InstallSnapshot" and message.size <= MAX_HEARTBEAT_SIZE:
        return None

    idle_period = (past.state[leader]["term"], past.period.since, len(past.calls))
    transfer = (leader, follower, idle_period, hash_key(message.fields.get("previous_index")))
    send_times = past.memory[transfer]
    send_times.append(past.now)
    if len(send_times) <= MAX_REPEATS:
        return None
    text = (
        f"{follower} has {leader}'s whole log, but {leader} has sent it {message.written_name} "
        f"with {message.size:,} bytes {len(send_times)} times"
    )
    evidence = [
        cite(message, f"{leader} sends {follower} {message.written_name} once more"),
        *cite_stall(past, leader, kind=message.kind, to=follower),
    ]
    amount = Amount.of_count(send_times, MAX_REPEATS, "copies")
    return Violation(text, [leader, follower], evidence=evidence, amount=amount)
