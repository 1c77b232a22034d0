"""Finds the causes of violations in the Raft log lab.

Most functions return a diagnosis and a hint.
"""

from __future__ import annotations

from typing import Any

from labkit.authoring import Envelope, Fields, Past, Step, show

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


def false_acknowledgement(past: Past, reply: Envelope) -> tuple[str, str]:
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
            return "no-consistency-check", (
                "It lacks the entry that precedes the new ones. "
                "Check that entry's index and term first"
            )
        if reply["index"] > _last_index(request):
            hint = f"The message confirms the leader's log only up to index {_last_index(request)}"
            return "beyond-the-message", hint
    elif request is not None and request.kind == "InstallSnapshot":
        last_index = request["last_index"]
        if reply["index"] > last_index:
            hint = f"The snapshot confirms the leader's log only up to index {last_index}"
            return "beyond-the-snapshot", hint
    return "mismatch", "Where did the follower put the entries from that message?"


def false_commit(step: Step) -> tuple[str, str]:
    """Explain why a server treats an entry as committed that is not."""
    index = step.after["commit_index"]
    request = step.message
    if request is not None and request.kind == "AppendEntries":
        if index > request["commit_index"]:
            hint = f"The leader's commit index in that message is {request['commit_index']}"
            return "beyond-the-leader", hint
        if any(reply.kind == "Appended" and not reply["success"] for reply in step.sent):
            return "refused-message", (
                "It rejected that message, so the leader's commit index says nothing about its log"
            )
        if index > _last_index(request):
            return "beyond-the-message", (
                f"That message shows that the logs match only up to index {_last_index(request)}. "
                "Later entries may come from an earlier leader"
            )
    return "not-committed", "How does a server learn that an entry in its own log is committed?"


def minority_commit(past: Past, step: Step, holders: list[str]) -> tuple[str, str]:
    """Explain why a leader committed an entry that only the minority `holders` have."""
    reply = step.message
    if reply is not None and reply.kind == "Appended" and reply.sender not in holders:
        if reply["term"] < step.after["term"]:
            return "stale-reply", (
                f"It acted on {reply.sender}'s reply from term {reply['term']}, "
                "which describes a different log"
            )
        if reply["success"] and reply["index"] < step.after["commit_index"]:
            return "match-too-high", (
                f"It acted on a reply in which {reply.sender} confirmed only index {reply['index']}"
            )
    majority = len(past.nodes) // 2 + 1
    hint = f"It needs {majority}. Which servers does the leader count, and on what evidence?"
    return "minority", hint


def has_applied(past: Past, node: str, index: int) -> bool:
    """Return whether a server has applied the entry at this index, or a later one."""
    return any(applied_index >= index for applied_index, _ in past.state[node]["applied"])


def not_applied(past: Past, node: str, index: int) -> tuple[str, str]:
    """Explain why a server has not applied a committed entry."""
    command = log_of(past, node)[index - 1]["command"]
    if not command:
        return "falsy-command", (
            f"{show(command)} is falsy in Python, but it is a valid command. "
            "Do you test entries with `is None`?"
        )
    has_restarted = len(past.boots(node)) > 1
    if has_restarted and all(
        applied_index > index for applied_index, _ in past.state[node]["applied"]
    ):
        hint = f"{node} has restarted. A restarted server reapplies the log from its first entry"
        return "after-restart", hint
    return "not-applied", "When the commit index grows, is every entry up to it applied?"


def stalled(past: Past, leader: str, node: str, index: int) -> tuple[str, str]:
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
        return "commit-unknown", (
            f"The entry is committed, and {node} holds it. From which message does it learn that?"
        )
    if 2 * (len(connected_servers) - len(lagging_servers)) > len(past.nodes):
        return "not-committed", (
            f"A majority holds the entry, and {leader} has not committed it. "
            "What is it waiting for?"
        )
    return _not_replicated(past, leader, lagging_servers[0])


def _not_replicated(past: Past, leader: str, follower: str) -> tuple[str, str]:
    """Explain why a follower does not catch up with its leader."""
    discarded_count = past.state[leader]["discarded"] if past.shared else 0
    if log_of(past, follower)[:discarded_count] != log_of(past, leader)[:discarded_count]:
        if past.sent(leader, "InstallSnapshot", to=follower, since=past.now - SNAPSHOT_WINDOW):
            return "snapshot-ignored", (
                f"{leader} keeps sending {follower} its snapshot. "
                "Why does the follower not catch up?"
            )
        return "no-snapshot", (
            f"{follower} needs entries that {leader} has discarded. When does it send its snapshot?"
        )

    recent_appends = past.sent(
        leader, "AppendEntries", to=follower, since=past.now - ENTRIES_WINDOW
    )
    if not any(message["entries"] for message in recent_appends):
        return "not-sent", (
            f"{follower} lacks the entry, and {leader} has stopped sending it entries. "
            "When does it resend?"
        )
    return "not-accepted", (
        f"{follower} lacks the entry, although {leader} keeps sending entries. "
        "Where should they begin?"
    )
