"""Explains violations in the bully lab. Each function returns a diagnosis and a hint."""

from __future__ import annotations

from labkit.authoring import Envelope, Past
from labkit.protocols.bully.invariants import rank

DELAY = 0.025  # seconds that a message may take


def usurped(past: Past, node: str, other: str, asked: list[Envelope]) -> tuple[str, str]:
    """Why a node declared itself the leader while a higher one was up.

    asked: its Elections to that node.
    """
    if not asked or asked[-1].time < past.now - 0.5:
        return (
            "did-not-ask",
            f"{node} has not sent {other} an Election recently. First send an Election to every "
            "higher node",
        )
    last = asked[-1].time
    if told := past.received(node, "Coordinator", other, last):
        return "ignored-coordinator", (
            f"{other}'s Coordinator arrived at {told[-1].delivered:.3f} s. Was the election's "
            "timer still running?"
        )
    if len(asked) > 1 and asked[-2].time > past.now - 3 * DELAY:
        return (
            "two-elections",
            f"{node} started two elections in a row. Is the first election's timer still running?",
        )
    if answers := past.received(node, "Answer", other, last):
        return "ignored-answer", (
            f"{other}'s Answer arrived at {answers[-1].delivered:.3f} s. A node that gets an "
            "Answer must not win"
        )
    if past.now <= last + 2 * DELAY + 1e-9:
        return "too-soon", (
            f"It waited {(past.now - last) * 1000:.0f} ms, but an Election and its Answer may "
            f"take {2000 * DELAY:g} ms"
        )
    if not past.sent(other, "Answer", node, last):
        return (
            "no-answer",
            f"{other} received its Election but sent no Answer. A node always answers a lower node",
        )
    return "unknown", "How long can the Answer to an Election take to arrive?"


def astray(past: Past, node: str, highest: str) -> tuple[str, str]:
    """Why a node does not follow the highest running node."""
    leader = past.state[node]["leader"]
    boot = past.up[node]
    if any(
        rank(message.receiver) < rank(node) for message in past.sent(node, "Election", since=boot)
    ):
        return (
            "asks-lower",
            f"{node} sent an Election to a lower node. Send it only to higher nodes",
        )
    step = past.steps(node)[-1]
    if step.time == past.now and step.before["leader"] == highest:
        return "abandons-leader", (
            f"It followed {highest} until now. Did a timer expire that a Pong or a Coordinator "
            "should have cancelled?"
        )
    if leader in past.crashed and leader not in past.up:
        crash = f"{leader} crashed at {past.crashed[leader]:.3f} s"
        if not past.sent(node, to=leader, since=past.crashed[leader]):
            return (
                "never-probes",
                f"{crash}, and {node} has sent it nothing since. Only a probe reveals a crash",
            )
        return (
            "ignores-silence",
            f"{crash}, and has not replied to {node} since. What must a node do when no Pong "
            "arrives?",
        )
    if leader is None:
        return _leaderless(past, node, highest)
    if node == highest:
        return (
            "follows-lower",
            "Does a node hold an election when it boots, and when a lower node claims to be the "
            "leader?",
        )
    if not (told := past.received(node, "Coordinator", highest, past.up[highest])):
        return (
            "not-told",
            f"No Coordinator from {highest} has reached {node}. Does the winner notify every "
            "lower node?",
        )
    if leader != node and past.received(node, "Coordinator", leader, told[-1].delivered or 0.0):
        if past.state[leader]["leader"] != leader and past.received(
            node, "Pong", leader, past.now - 0.5
        ):
            return "stale-leader", (
                f"{leader}'s Coordinator arrived after {highest}'s. {leader} is no longer the "
                "leader, but it still sends Pongs"
            )
        return (
            "stale-coordinator",
            f"{leader}'s Coordinator arrived after {highest}'s. How can {node} find that out?",
        )
    return (
        "keeps-lower",
        f"{highest} announced itself at {told[-1].time:.3f} s. Why does {node} not follow it?",
    )


def _leaderless(past: Past, node: str, highest: str) -> tuple[str, str]:
    boot = past.up[node]
    elections = past.sent(node, "Election", since=boot)
    answers = past.received(node, "Answer", since=elections[-1].time) if elections else []
    if answers and all(past.crashed.get(answer.sender, -1.0) >= answer.time for answer in answers):
        return "waits-forever", (
            f"{answers[-1].sender} answered it and then crashed. After an Answer, wait for the "
            "Coordinator only for a limited time, and then hold another election"
        )
    if node == highest:
        if not elections and len(past.boots(node)) > 1:
            return (
                "idle-after-restart",
                "It has not won since it restarted. Does it hold an election at every boot?",
            )
        return (
            "never-wins",
            "No higher node is up. Which timer makes it the leader, and is that timer running?",
        )
    if not past.sent(highest, "Coordinator", node, elections[-1].time if elections else boot):
        return "not-told", (
            f"{node} is still waiting for a Coordinator from {highest}. Does the winner notify "
            "every lower node, and does it resend the announcement to a node that asks later?"
        )
    return "unknown", f"{highest} has announced itself to {node}. What did {node} do then?"
