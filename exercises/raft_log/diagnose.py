"""Finds the causes of violations in the Raft log lab.

Most functions return a `Cause`. It has a hint only if the run shows what the hint says.
"""

from __future__ import annotations

from typing import Any

from labkit.authoring import (
    Cause,
    Envelope,
    Evidence,
    Fields,
    Past,
    Step,
    cite,
    cite_stall,
    show,
)
from labkit.protocols.raft.invariants import cite_commit, cite_entry, command_in_words

# The key in `past.shared` under which the lab raft-snapshots keeps the latest leader's whole log.
LEADERS_LOG = "leader's log"
# A leader is taken to have stopped sending a follower entries, or its snapshot, if it has sent none
# for this many seconds.
ENTRIES_WINDOW = 0.3
SNAPSHOT_WINDOW = 1.0


def whole_log(past: Past, state: Fields) -> list[Any]:
    """Return the log of a server in this state.

    In the lab raft-snapshots, the entries that it has discarded are restored from the latest
    leader's log, which a rule of that lab provides.
    """
    leaders_log = past.shared.get(LEADERS_LOG)
    log = state["log"] or []
    if leaders_log and state["discarded"]:
        return leaders_log[: state["discarded"]] + log
    return log


def log_of(past: Past, node: str) -> list[Any]:
    """Return a server's whole log, as of its last recorded state."""
    return whole_log(past, past.state[node])


def leads(past: Past, node: str, term: int) -> bool:
    """Return whether this server is running and leads this term."""
    if node not in past.up:
        return False
    state = past.state[node]
    return bool(state["role"] == "leader" and state["term"] == term)


def crashed_in_a_step(past: Past, node: str) -> bool:
    """Return whether a server crashed in mid-step, so its disk may hold unrecorded entries."""
    return any(step.interrupted for step in past.steps(node, past.crashed.get(node, 0.0)))


def _last_index(request: Envelope) -> int:
    """Return the index up to which an AppendEntries describes the leader's log."""
    return request["previous_index"] + len(request["entries"])


def false_acknowledgement(past: Past, reply: Envelope) -> Cause:
    """Explain why a follower acknowledged entries that differ from the leader's."""
    assert reply.step is not None
    request = reply.cause
    if request is not None and request.kind == "AppendEntries":
        previous_index = request["previous_index"]
        log = whole_log(past, reply.step.before)
        is_missing = previous_index > len(log)
        if is_missing or (
            previous_index and log[previous_index - 1]["term"] != request["previous_term"]
        ):
            hint = (
                "It lacks the entry that precedes the new ones. Does it check that entry's index "
                "and term first?"
            )
            return Cause("no-consistency-check", hint)
        if reply["index"] > _last_index(request):
            hint = f"The message confirms the leader's log only up to index {_last_index(request)}"
            return Cause("beyond-the-message", hint)
    elif request is not None and request.kind == "InstallSnapshot":
        last_index = request["last_index"]
        if reply["index"] > last_index:
            hint = f"The snapshot confirms the leader's log only up to index {last_index}"
            return Cause("beyond-the-snapshot", hint)
    return Cause("mismatch")


def false_commit(step: Step) -> Cause:
    """Explain why a server treats an entry as committed that is not."""
    index = step.after["commit_index"]
    request = step.message
    if request is not None and request.kind == "AppendEntries":
        if index > request["commit_index"]:
            hint = f"The leader's commit index in that message is {request['commit_index']}"
            return Cause("beyond-the-leader", hint)
        if any(reply.kind == "Appended" and not reply["success"] for reply in step.sent):
            hint = (
                "It rejected that message, so the leader's commit index says nothing about its log"
            )
            return Cause("refused-message", hint)
        if index > _last_index(request):
            hint = (
                f"That message shows that the logs match only up to index {_last_index(request)}. "
                "Later entries may come from an earlier leader"
            )
            return Cause("beyond-the-message", hint)
    return Cause("not-committed")


def minority_commit(past: Past, step: Step, holders: list[str]) -> Cause:
    """Explain why a leader committed an entry that only the minority `holders` have."""
    reply = step.message
    if reply is not None and reply.kind == "Appended" and reply.sender not in holders:
        if reply["term"] < step.after["term"]:
            hint = (
                f"It acted on {reply.sender}'s reply from term {reply['term']}, "
                "which describes a different log"
            )
            text = f"{reply.sender} replies with the index {reply['index']} in term {reply['term']}"
            return Cause("stale-reply", hint, [cite(reply.original or reply, text)])
        if reply["success"] and reply["index"] < step.after["commit_index"]:
            hint = (
                f"It acted on a reply in which {reply.sender} confirmed only index {reply['index']}"
            )
            return Cause("match-too-high", hint)

    # The leader may count a server without the entry because of that server's last success.
    successes = {
        arrival.message.sender: arrival
        for arrival in past.steps(step.node)
        if arrival.message and arrival.message.kind == "Appended" and arrival.message["success"]
    }
    facts = [
        cite(arrival, f"{step.node} gets the last success from {sender}, which lacks the entry")
        for sender, arrival in successes.items()
        if sender not in holders
    ]
    facts.sort(key=lambda fact: fact.seq, reverse=True)
    return Cause("minority", evidence=facts)


def has_applied(past: Past, node: str, index: int) -> bool:
    """Return whether a server has applied the entry at this index, or a later one."""
    return any(applied_index >= index for applied_index, _ in past.state[node]["applied"])


def not_applied(past: Past, node: str, index: int) -> Cause:
    """Explain why a server has not applied a committed entry."""
    command = log_of(past, node)[index - 1]["command"]
    last_boot = past.boots(node)[-1]
    steps_since_boot = [step for step in past.steps(node) if step.seq >= last_boot.seq]
    commits = [step for step in steps_since_boot if step.after["commit_index"] >= index]
    text = f"{node} commits index {index}, but does not apply {command_in_words(command)}"
    facts = [cite(step, text, attribute="applied") for step in commits[:1]]
    facts += cite_entry(past, node, index)
    if not command:
        hint = (
            f"{show(command)} is falsy in Python, but it is a valid command. "
            "Do you test entries with `is None`?"
        )
        return Cause("falsy-command", hint, facts)
    has_restarted = len(past.boots(node)) > 1
    if has_restarted and all(
        applied_index > index for applied_index, _ in past.state[node]["applied"]
    ):
        hint = f"{node} has restarted. Does it apply the log again from its first entry?"
        restart = cite(past.boots(node)[-1], f"{node} restarts after a crash")
        return Cause("after-restart", hint, [restart, *facts])
    return Cause("not-applied", evidence=facts)


def stalled(past: Past, leader: str, node: str, index: int) -> Cause:
    """Explain why a server has not applied an entry that the leader accepted long ago."""
    if past.state[node]["commit_index"] >= index:
        return not_applied(past, node, index)

    entries = log_of(past, leader)[:index]
    connected_servers = past.majority()
    lagging_servers = [
        server for server in connected_servers if log_of(past, server)[:index] != entries
    ]
    if node != leader:
        if node in lagging_servers:
            return _not_replicated(past, leader, node)
        hint = f"The entry is committed, and {node} holds it, but its commit index is lower"
        return Cause("commit-unknown", hint, cite_unknown_commit(past, leader, node, index))
    if 2 * (len(connected_servers) - len(lagging_servers)) > len(past.nodes):
        hint = f"A majority holds the entry, and {leader} has not committed it"
        facts = cite_confirmations(past, leader, index)
        return Cause("not-committed", hint, facts or cite_stall(past, leader))
    return _not_replicated(past, leader, lagging_servers[0])


def cite_confirmations(past: Past, leader: str, index: int) -> list[Evidence]:
    """Cite the step in which a leader got each follower's first confirmation of an index."""
    facts: dict[str, Evidence] = {}
    for step in past.steps(leader):
        if step.message and _confirms(step.message, past.state[leader]["term"], index):
            follower = step.message.sender
            text = (
                f"{leader} gets {follower}'s confirmation of index {index}. Its commit index is "
                f"then {step.after['commit_index']}"
            )
            facts.setdefault(follower, cite(step, text, attribute="commit_index"))
    return list(reversed(facts.values()))


def _appends_from(past: Past, leader: str, follower: str) -> list[tuple[Step, Envelope]]:
    """Return the steps in which a follower got a leader's AppendEntries, with the messages."""
    return [
        (step, message)
        for step in past.steps(follower)
        if (message := step.message) and (message.kind, message.sender) == ("AppendEntries", leader)
    ]


def cite_missing_copy(past: Past, leader: str, follower: str) -> list[Evidence]:
    """Cite the last entries that a lagging follower has got, or else its last heartbeat."""
    appends = _appends_from(past, leader, follower)
    if not appends:
        return cite_stall(past, leader, to=follower)
    with_entries = [(step, message) for step, message in appends if message["entries"]]
    step, message = (with_entries or appends)[-1]
    cargo = "a heartbeat, but never any entries"
    if with_entries:
        cargo = f"{leader}'s entries after index {message['previous_index']}"
    length = len(step.after["log"] or [])
    outcome = f"ends at index {length}" if length else "is empty"
    text = f"{follower} gets {cargo}. Its log {outcome}"
    return [cite(step, text, attribute="log")]


def cite_unknown_commit(past: Past, leader: str, follower: str, index: int) -> list[Evidence]:
    """Cite a leader's commit of an index, and what it last told a follower about its commits."""
    facts = [
        cite(
            step,
            f"{follower} is told the commit index {message['commit_index']}. Its own is then "
            f"{step.after['commit_index']}",
            attribute="commit_index",
        )
        for step, message in _appends_from(past, leader, follower)[-1:]
    ]
    return [*(facts or cite_stall(past, leader, to=follower)), *cite_commit(past, index, leader)]


def slow_takeover(past: Past, leader: str) -> Cause:
    """Explain why a leader has not committed the entries of earlier terms."""
    term = past.state[leader]["term"]
    log = log_of(past, leader)
    if log[-1]["term"] == term:
        hint = f"It has appended an entry in term {term}, but has not committed that one either"
        return Cause("own-entry-uncommitted", hint, cite_entry(past, leader, len(log)))
    hint = (
        f"Its log has no entry of term {term}, and it may count replicas only for such an entry. "
        "What can a leader append when no client sends a command?"
    )
    restarts = [cite(boot, f"{leader} restarts after a crash") for boot in past.boots(leader)[1:]]
    no_entry = past.cite(leader, "role", f"{leader} appends no entry in term {term}")
    confirmations = cite_confirmations(past, leader, len(log))
    return Cause("no-own-entry", hint, [no_entry, *confirmations[:1], *restarts[-1:]])


def _confirms(reply: Envelope | None, term: int, index: int) -> bool:
    """Return whether a message tells the leader of a term that its sender holds an index."""
    if reply is None or reply.kind != "Appended" or not reply["success"]:
        return False
    return reply["term"] == term and isinstance(reply["index"], int) and reply["index"] >= index


def _not_replicated(past: Past, leader: str, follower: str) -> Cause:
    """Explain why a follower does not catch up with its leader."""
    discarded_count = past.state[leader]["discarded"] if past.shared else 0
    if log_of(past, follower)[:discarded_count] != log_of(past, leader)[:discarded_count]:
        if past.sent(leader, "InstallSnapshot", to=follower, since=past.now - SNAPSHOT_WINDOW):
            facts = cite_stall(past, leader, kind="InstallSnapshot", to=follower)
            return Cause("snapshot-ignored", evidence=facts)
        hint = f"{follower} needs entries that {leader} has discarded, and gets no snapshot"
        facts = [
            *cite_stall(past, leader, to=follower),
            past.cite(leader, "discarded", f"{leader} discards up to index {discarded_count}"),
        ]
        return Cause("no-snapshot", hint, facts)

    recent_appends = past.sent(
        leader, "AppendEntries", to=follower, since=past.now - ENTRIES_WINDOW
    )
    facts = cite_stall(past, leader, to=follower)
    if not any(message["entries"] for message in recent_appends):
        hint = f"{follower} lacks the entry, and {leader} has stopped sending it entries"
        appends = past.sent(leader, "AppendEntries", to=follower)
        appends_with_entries = [message for message in appends if message["entries"]]
        if appends_with_entries:
            facts = cite_stall(past, appends_with_entries[-1]) + facts
        return Cause("not-sent", hint, facts)
    hint = f"{follower} lacks the entry, although {leader} keeps sending entries"
    return Cause("not-accepted", hint, facts)
