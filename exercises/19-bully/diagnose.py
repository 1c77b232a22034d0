"""Explain violations in the bully lab. Each function returns a diagnosis and a hint."""

from __future__ import annotations

from labkit.authoring import Envelope, Past
from labkit.protocols.bully.invariants import rank

MAX_DELAY = 0.025  # the seconds that a message takes at most
RECENT_SECONDS = 0.5  # a message that is older than this many seconds does not explain the present


def why_usurped(past: Past, node: str, other: str, elections: list[Envelope]) -> tuple[str, str]:
    """Explain why a node declared itself the leader while the higher node `other` was up.

    `elections` are the Election messages that it has sent to `other`.
    """
    if not elections or elections[-1].time < past.now - RECENT_SECONDS:
        return "did-not-ask", (
            f"{node} has not sent {other} an Election recently. First send an Election to every "
            "higher node"
        )
    asked_at = elections[-1].time
    if announcements := past.received(node, "Coordinator", other, since=asked_at):
        return "ignored-coordinator", (
            f"{other}'s Coordinator arrived at {announcements[-1].delivered:.3f} s. Was the "
            "election's timer still running?"
        )
    if len(elections) > 1 and elections[-2].time > past.now - 3 * MAX_DELAY:
        hint = (
            f"{node} started two elections in a row. Is the first election's timer still running?"
        )
        return "two-elections", hint
    if answers := past.received(node, "Answer", other, since=asked_at):
        return "ignored-answer", (
            f"{other}'s Answer arrived at {answers[-1].delivered:.3f} s. A node that gets an "
            "Answer must not win"
        )
    round_trip = 2 * MAX_DELAY
    if past.now <= asked_at + round_trip + 1e-9:  # allows for rounding
        return "too-soon", (
            f"It waited {(past.now - asked_at) * 1000:.0f} ms, but an Election and its Answer may "
            f"take {round_trip * 1000:g} ms"
        )
    if not past.sent(other, "Answer", node, since=asked_at):
        hint = (
            f"{other} received its Election but sent no Answer. A node always answers a lower node"
        )
        return "no-answer", hint
    return "unknown", "How long can the Answer to an Election take to arrive?"


def why_not_following(past: Past, node: str, highest: str) -> tuple[str, str]:
    """Explain why a node does not follow the highest running node."""
    elections = past.sent(node, "Election", since=past.up[node])
    if any(rank(message.receiver) < rank(node) for message in elections):
        hint = f"{node} sent an Election to a lower node. Send it only to higher nodes"
        return "asks-lower", hint
    step = past.steps(node)[-1]
    if step.time == past.now and step.before["leader"] == highest:
        return "abandons-leader", (
            f"It followed {highest} until now. Did a timer expire that a Pong or a Coordinator "
            "should have cancelled?"
        )

    leader = past.state[node]["leader"]
    if leader is None:
        return _why_leaderless(past, node, highest)
    if leader in past.crashed and leader not in past.up:
        return _why_follows_crashed(past, node, leader)
    if node == highest:
        return "follows-lower", (
            "Does a node hold an election when it boots, and when a lower node claims to be the "
            "leader?"
        )
    return _why_follows_lower(past, node, leader, highest)


def _why_follows_crashed(past: Past, node: str, leader: str) -> tuple[str, str]:
    crash_text = f"{leader} crashed at {past.crashed[leader]:.3f} s"
    if not past.sent(node, to=leader, since=past.crashed[leader]):
        hint = f"{crash_text}, and {node} has sent it nothing since. Only a probe reveals a crash"
        return "never-probes", hint
    hint = (
        f"{crash_text}, and has not replied to {node} since. What must a node do when no Pong "
        "arrives?"
    )
    return "ignores-silence", hint


def _why_follows_lower(past: Past, node: str, leader: str, highest: str) -> tuple[str, str]:
    announcements = past.received(node, "Coordinator", highest, since=past.up[highest])
    if not announcements:
        return "not-told", (
            f"No Coordinator from {highest} has reached {node}. Does the winner notify every "
            "lower node?"
        )
    last_announcement = announcements[-1]
    if leader == node or not past.received(
        node, "Coordinator", leader, last_announcement.delivered or 0.0
    ):
        hint = (
            f"{highest} announced itself at {last_announcement.time:.3f} s. Why does {node} not "
            "follow it?"
        )
        return "keeps-lower", hint

    fact = f"{leader}'s Coordinator arrived after {highest}'s"
    has_stepped_down = past.state[leader]["leader"] != leader
    if has_stepped_down and past.received(node, "Pong", leader, since=past.now - RECENT_SECONDS):
        return "stale-leader", f"{fact}. {leader} is no longer the leader, but it still sends Pongs"
    return "stale-coordinator", f"{fact}. How can {node} find that out?"


def _why_leaderless(past: Past, node: str, highest: str) -> tuple[str, str]:
    boot_time = past.up[node]
    elections = past.sent(node, "Election", since=boot_time)
    answers = past.received(node, "Answer", since=elections[-1].time) if elections else []
    if answers and all(past.crashed.get(answer.sender, -1.0) >= answer.time for answer in answers):
        return "waits-forever", (
            f"{answers[-1].sender} answered it and then crashed. After an Answer, wait for the "
            "Coordinator only for a limited time, and then hold another election"
        )
    if node == highest:
        if not elections and len(past.boots(node)) > 1:
            hint = "It has not won since it restarted. Does it hold an election at every boot?"
            return "idle-after-restart", hint
        hint = "No higher node is up. Which timer makes it the leader, and is that timer running?"
        return "never-wins", hint
    waiting_since = elections[-1].time if elections else boot_time
    if not past.sent(highest, "Coordinator", node, since=waiting_since):
        return "not-told", (
            f"{node} is still waiting for a Coordinator from {highest}. Does the winner notify "
            "every lower node, and does it resend the announcement to a node that asks later?"
        )
    return "unknown", f"{highest} has announced itself to {node}. What did {node} do then?"
