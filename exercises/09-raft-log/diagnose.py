"""Finds the causes of violations in the Raft log lab.

Most functions return a diagnosis and a hint.
"""

from __future__ import annotations

from typing import Any

from labkit.authoring import Envelope, Fields, Past, Step, show


def whole_log(past: Past, state: Fields) -> list[Any]:
    """The log of a server in this state.

    In the lab raft-snapshots, the entries that it has discarded are restored from the latest
    leader's log, which a rule of that lab provides.
    """
    known = past.shared.get("leader's log")
    log = state["log"] or []
    return known[: state["discarded"]] + log if known and state["discarded"] else log


def leads(past: Past, node: str, term: int) -> bool:
    """Whether this server is running and leads this term."""
    return node in past.up and (past.state[node]["role"], past.state[node]["term"]) == (
        "leader",
        term,
    )


def crashed_in_a_step(past: Past, node: str) -> bool:
    """Whether this server crashed in its last step, so that its disk may hold entries that it never
    showed.
    """
    return any(step.interrupted for step in past.steps(node, past.crashed.get(node, 0.0)))


def false_acknowledgement(past: Past, answer: Envelope) -> tuple[str, str]:
    """Why a follower acknowledged entries that differ from the leader's."""
    if (
        (request := answer.cause) is not None
        and request.kind == "AppendEntries"
        and answer.step is not None
    ):
        previous = request["previous_index"]
        log = whole_log(past, answer.step.before)
        if previous > len(log) or (
            previous and log[previous - 1]["term"] != request["previous_term"]
        ):
            return (
                "no-consistency-check",
                "It lacks the entry that precedes the new ones. Check that entry's index and "
                "term first",
            )
        if answer["index"] > (end := previous + len(request["entries"])):
            return (
                "beyond-the-message",
                f"The message confirms the leader's log only up to index {end}",
            )
    if (
        request is not None
        and request.kind == "InstallSnapshot"
        and answer["index"] > request["last_index"]
    ):
        return (
            "beyond-the-snapshot",
            f"The snapshot confirms the leader's log only up to index {request['last_index']}",
        )
    return "mismatch", "Where did the follower put the entries from that message?"


def false_commit(step: Step) -> tuple[str, str]:
    """Why a server took an entry as committed that is not."""
    index = step.after["commit_index"]
    request = step.message
    if request is not None and request.kind == "AppendEntries":
        if index > request["commit_index"]:
            return (
                "beyond-the-leader",
                f"The leader's commit index in that message is {request['commit_index']}",
            )
        if any(one.kind == "Appended" and not one["success"] for one in step.sent):
            return (
                "refused-message",
                "It rejected that message, so the leader's commit index says nothing about its log",
            )
        if index > (end := request["previous_index"] + len(request["entries"])):
            hint = (
                f"That message shows that the logs match only up to index {end}. Later entries "
                "may come from an earlier leader"
            )
            return "beyond-the-message", hint
    return "not-committed", "How does a server learn that an entry in its own log is committed?"


def minority_commit(past: Past, step: Step, holders: list[str]) -> tuple[str, str]:
    """Why a leader committed an entry that no majority holds."""
    index = step.after["commit_index"]
    term = step.after["term"]
    answer = step.message
    if answer is not None and answer.kind == "Appended" and answer.sender not in holders:
        if answer["term"] < term:
            return (
                "stale-reply",
                f"It acted on {answer.sender}'s reply from term {answer['term']}, which describes "
                "a different log",
            )
        if answer["success"] and answer["index"] < index:
            return (
                "match-too-high",
                f"It acted on a reply in which {answer.sender} confirmed only index "
                f"{answer['index']}",
            )
    return (
        "minority",
        f"It needs {len(past.nodes) // 2 + 1}. Which servers does the leader count, and on what "
        "evidence?",
    )


def not_applied(past: Past, node: str, index: int) -> tuple[str, str]:
    """Why a server has not applied a committed entry."""
    if not (command := whole_log(past, past.state[node])[index - 1]["command"]):
        return (
            "falsy-command",
            f"{show(command)} is falsy in Python, but it is a valid command. Do you test entries "
            "with `is None`?",
        )
    if len(past.boots(node)) > 1 and all(place > index for place, _ in past.state[node]["applied"]):
        return (
            "after-restart",
            f"{node} has restarted. A restarted server reapplies the log from its first entry",
        )
    return "not-applied", "When the commit index grows, is every entry up to it applied?"


def stalled(past: Past, leader: str, node: str, index: int) -> tuple[str, str]:
    """Why a server has not applied an entry that the leader has had for long."""
    log = whole_log(past, past.state[leader])
    state = past.state[node]
    lacking = [
        id for id in past.majority() if whole_log(past, past.state[id])[:index] != log[:index]
    ]
    if state["commit_index"] >= index:
        return not_applied(past, node, index)
    if node != leader and node not in lacking:
        return (
            "commit-unknown",
            f"The entry is committed, and {node} holds it. From which message does it learn that?",
        )
    if node == leader and 2 * (len(past.majority()) - len(lacking)) > len(past.nodes):
        return (
            "not-committed",
            f"A majority holds the entry, and {leader} has not committed it. What is it waiting "
            "for?",
        )
    follower = lacking[0] if node == leader else node
    discarded = past.state[leader]["discarded"] if past.shared else 0
    if whole_log(past, past.state[follower])[:discarded] != log[:discarded]:
        if past.sent(leader, "InstallSnapshot", follower, past.now - 1.0):
            return (
                "snapshot-ignored",
                f"{leader} keeps sending {follower} its snapshot. Why does the follower not catch "
                "up?",
            )
        return (
            "no-snapshot",
            f"{follower} needs entries that {leader} has discarded. When does it send its "
            "snapshot?",
        )
    sent = past.sent(leader, "AppendEntries", follower, past.now - 0.3)
    if not any(message["entries"] for message in sent):
        return (
            "not-sent",
            f"{follower} lacks the entry, and {leader} has stopped sending it entries. When does "
            "it resend?",
        )
    return (
        "not-accepted",
        f"{follower} lacks the entry, although {leader} keeps sending entries. Where should they "
        "begin?",
    )
