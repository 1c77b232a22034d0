"""Explain violations in the bully lab."""

from __future__ import annotations

from labkit.authoring import Cause, Envelope, Evidence, Past, cite
from labkit.protocols.bully.invariants import rank

MAX_DELAY = 0.025  # the seconds that a message takes at most
RECENT_SECONDS = 0.5  # a message that is older than this many seconds does not explain the present


def _cite_last(messages: list[Envelope]) -> list[Evidence]:
    """Cite the last of these messages, if there is one."""
    return [
        cite(message, f"{message.sender} sends its {message.written_name} to {message.receiver}")
        for message in messages[-1:]
    ]


def _cite_arrival(past: Past, message: Envelope, outcome: str = "") -> list[Evidence]:
    """Cite the step in which a message arrived. The `outcome` continues the sentence."""
    text = f"{message.receiver} gets {message.sender}'s {message.written_name}{outcome}"
    return [cite(step, text) for step in past.steps(message.receiver) if step.message is message]


def _cite_crash(past: Past, node: str, text: str) -> list[Evidence]:
    """Cite a node's last crash."""
    crashes = [fault for fault in past.faults if fault.kind == "crash" and fault.node == node]
    return [cite(crash, text) for crash in crashes[-1:]]


def why_usurped(past: Past, node: str, other: str, elections: list[Envelope]) -> Cause:
    """Explain why a node declared itself the leader while the higher node `other` was up.

    `elections` are the Election messages that it has sent to `other`.
    """
    if not elections or elections[-1].time < past.now - RECENT_SECONDS:
        hint = (
            f"{node} has not sent {other} an Election recently. Does it ask every higher node "
            "before it wins?"
        )
        return Cause("did-not-ask", hint)
    asked_at = elections[-1].time
    if announcements := past.received(node, "Coordinator", other, since=asked_at):
        hint = (
            f"{other}'s Coordinator arrived at {announcements[-1].delivered:.3f} s. Was the "
            "election's timer still running?"
        )
        return Cause("ignored-coordinator", hint, _cite_last(announcements))
    if len(elections) > 1 and elections[-2].time > past.now - 3 * MAX_DELAY:
        hint = (
            f"{node} started two elections in a row. Is the first election's timer still running?"
        )
        return Cause("two-elections", hint, _cite_last(elections[:-1]))
    if answers := past.received(node, "Answer", other, since=asked_at):
        hint = (
            f"{other}'s Answer arrived at {answers[-1].delivered:.3f} s. Can a node still win "
            "after an Answer?"
        )
        return Cause("ignored-answer", hint, _cite_last(answers))
    round_trip = 2 * MAX_DELAY
    if past.now <= asked_at + round_trip + 1e-9:  # allows for rounding
        hint = (
            f"It waited {(past.now - asked_at) * 1000:.0f} ms, but an Election and its Answer may "
            f"take {round_trip * 1000:g} ms"
        )
        return Cause("too-soon", hint)
    if late_answers := past.sent(other, "Answer", node, since=asked_at):
        return Cause("late-answer", evidence=_cite_last(late_answers))
    hint = f"{other} received its Election but sent no Answer. Does it always answer a lower node?"
    return Cause("no-answer", hint)


def why_not_following(past: Past, node: str, highest: str) -> Cause:
    """Explain why a node does not follow the highest running node."""
    elections = past.sent(node, "Election", since=past.up[node])
    if downward := [message for message in elections if rank(message.receiver) < rank(node)]:
        hint = f"{node} sent an Election to a lower node. Send it only to higher nodes"
        return Cause("asks-lower", hint, _cite_last(downward))
    step = past.steps(node)[-1]
    if step.time == past.now and step.before["leader"] == highest:
        evidence = _cite_last(past.received(node, sender=highest))
        return Cause("abandons-leader", f"It followed {highest} until now", evidence)

    leader = past.state[node]["leader"]
    if leader is None:
        return _why_leaderless(past, node, highest)
    if leader in past.crashed and leader not in past.up:
        return _why_follows_crashed(past, node, leader)
    if node == highest:
        return Cause("follows-lower", evidence=_cite_last(past.received(node, "Coordinator")))
    return _why_follows_lower(past, node, leader, highest)


def _why_follows_crashed(past: Past, node: str, leader: str) -> Cause:
    crash_text = f"{leader} crashed at {past.crashed[leader]:.3f} s"
    probes = past.sent(node, to=leader, since=past.crashed[leader])
    if not probes:
        evidence = _cite_crash(
            past, leader, f"{leader} crashes. From here on, {node} sends it nothing"
        )
        hint = f"{crash_text}, and {node} has sent it nothing since. How would it notice the crash?"
        return Cause("never-probes", hint, evidence)
    hint = (
        f"{crash_text}, and has not replied to {node} since. What must a node do when no Pong "
        "arrives?"
    )
    text = f"{node} sends {leader} {probes[0].written_name}, which cannot be answered"
    evidence = [cite(probes[0], text), *_cite_crash(past, leader, f"{leader} crashes")]
    return Cause("ignores-silence", hint, evidence)


def _why_follows_lower(past: Past, node: str, leader: str, highest: str) -> Cause:
    announcements = past.received(node, "Coordinator", highest, since=past.up[highest])
    if not announcements:
        hint = f"No Coordinator from {highest} has reached {node}"
        evidence = [past.cite(highest, "leader", f"{highest}'s own `leader` last changes here")]
        return Cause("not-told", hint, evidence)
    arrived_at = announcements[-1].delivered or 0.0
    later_announcements = past.received(node, "Coordinator", leader, since=arrived_at)
    if leader == node or not later_announcements:
        return Cause("keeps-lower", evidence=_cite_last(announcements))

    fact = f"{leader}'s Coordinator arrived after {highest}'s"
    evidence = [
        cite(later_announcements[-1], f"{leader} announces that it leads"),
        cite(announcements[-1], f"{highest} announces that it leads"),
        *_cite_arrival(past, announcements[-1], " first"),
    ]
    has_stepped_down = past.state[leader]["leader"] != leader
    recent_pongs = past.received(node, "Pong", leader, since=past.now - RECENT_SECONDS)
    pongs = [pong for pong in recent_pongs if pong.step and pong.step.after["leader"] != leader]
    if has_stepped_down and pongs:
        hint = f"{fact}. {leader} is no longer the leader, but it still sends Pongs"
        pong = cite(pongs[-1], f"{leader} no longer leads, but still sends {node} a Pong")
        return Cause("stale-leader", hint, [pong, *evidence])
    return Cause("stale-coordinator", f"{fact}. How can {node} find that out?", evidence)


def _why_leaderless(past: Past, node: str, highest: str) -> Cause:
    boot_time = past.up[node]
    elections = past.sent(node, "Election", since=boot_time)
    answers = past.received(node, "Answer", since=elections[-1].time) if elections else []
    if answers and all(past.crashed.get(answer.sender, -1.0) >= answer.time for answer in answers):
        hint = (
            f"{answers[-1].sender} answered it and then crashed. How long does a node wait for the "
            "Coordinator after an Answer, and what does it do then?"
        )
        answerer = answers[-1].sender
        evidence = [
            *_cite_arrival(past, answers[-1], ", and sends no Election after this step"),
            *_cite_crash(past, answerer, f"{answerer} crashes after its Answer"),
        ]
        return Cause("waits-forever", hint, evidence)
    if node == highest:
        if not elections and len(past.boots(node)) > 1:
            hint = "It has not won since it restarted. Does it hold an election at every boot?"
            return Cause(
                "idle-after-restart", hint, [cite(past.boots(node)[-1], f"{node} restarts")]
            )
        return Cause("never-wins", "No higher node is up", _cite_last(elections))
    waiting_since = elections[-1].time if elections else boot_time
    if announcements := past.sent(highest, "Coordinator", node, since=waiting_since):
        return Cause("ignores-coordinator", evidence=_cite_last(announcements))
    hint = f"{highest} has sent {node} no Coordinator since {waiting_since:.3f} s"
    to_highest = [message for message in elections if message.receiver == highest]
    return Cause("not-told", hint, _cite_last(to_highest))
