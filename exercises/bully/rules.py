"""Rules of the bully lab.

They read the attribute `leader`; only the diagnoses read the names of messages.
"""

from __future__ import annotations

from collections import deque

from labkit import Trace
from labkit.authoring import (
    Amount,
    Envelope,
    MessageCount,
    Past,
    Rule,
    Step,
    Violation,
    cite,
    cite_traffic,
)
from labkit.protocols.bully.invariants import rank

from .diagnose import why_usurped

SETTLE = 1.0  # seconds after the last crash or restart in which all nodes must agree
# For this many seconds, a node may be unaware that another has restarted or stepped down.
MAX_STALENESS = 0.25
# An idle cluster may send this many messages per follower in each window. For comparison, a Ping
# and a Pong every 0.1 s amount to 5.
MAX_IDLE_MESSAGES = 16
RATE_WINDOW = 0.25

valid_leader = Rule(
    "Valid leader", "A node follows only a node that has declared itself the leader."
)


@valid_leader.on_step
def _check_followed_leader(past: Past, step: Step) -> Violation | None:
    """Check that a node's new leader has recently declared itself the leader.

    The memory maps each node to the last time at which it may have been the leader.
    """
    node = step.node
    leader = step.changed.get("leader")
    # A step that a crash has interrupted may have announced a win without showing it.
    if step.interrupted or node in (step.before["leader"], leader):
        past.memory[node] = past.now
    if leader in (None, node):
        return None
    if leader not in past.nodes:
        text = f"{node}'s leader is {leader!r}"
        hint = "It must be the id of a node, or None"
        evidence = [cite(step, text, attribute="leader")]
        return Violation(text, [node], hint, "not-an-id", evidence=evidence)

    last_led_at = past.memory.get(leader)
    if past.state[leader]["leader"] == leader:
        last_led_at = past.now if leader in past.up else past.crashed[leader]
    if last_led_at is not None and last_led_at >= past.now - MAX_STALENESS:
        return None

    text = f"{node} regards {leader} as the leader, but {leader} is not the leader"
    evidence = [
        cite(step, f"{node}'s leader becomes {leader}", attribute="leader"),
        past.cite(leader, "leader", f"{leader}'s own `leader` is {past.state[leader]['leader']}"),
    ]
    if step.message and step.message.kind == "Answer" and step.message.sender == leader:
        hint = (
            "An Answer says only that a higher node is up. Does the node take it for a Coordinator?"
        )
        return Violation(text, [node, leader], hint, "follows-answer", evidence=evidence)
    return Violation(text, [node, leader], diagnosis="unannounced", evidence=evidence)


no_usurpation = Rule(
    "No usurpation",
    "A node does not declare itself the leader while a higher node is up, unless the higher node "
    f"booted after it did, and either less than {MAX_STALENESS:g} s ago or after the last Election "
    "sent to it in this election.",
)


@no_usurpation.on_change("leader")
def _check_new_leader(past: Past, step: Step) -> Violation | None:
    """Check a node that wins. The memory maps each node to the event that ended its election."""
    node = step.node
    if step.after["leader"] == node:
        for other in sorted(past.up, key=rank, reverse=True):
            if rank(other) > rank(node) and (finding := _check_higher_node(past, node, other)):
                return finding
    if step.after["leader"] is not None:
        past.memory[node] = step.first
    return None


def _check_higher_node(past: Past, winner: str, higher: str) -> Violation | None:
    """Report a running higher node, unless the winner cannot know that it is up."""
    boot_time = past.up[higher]
    if boot_time > max(past.up[winner], past.now - MAX_STALENESS):
        return None
    elections = past.sent(winner, "Election", to=higher, since=past.up[winner])
    asked_in_this_election = elections and elections[-1].seq > past.memory.get(winner, -1)
    if not asked_in_this_election:
        elections = [message for message in elections if message.time > past.now - MAX_STALENESS]
    elif elections[-1].time < boot_time:
        return None  # the higher node was still down when it was asked

    cause = why_usurped(past, winner, higher, elections)
    text = (
        f"{winner} declares itself the leader, although {higher} has been up since {boot_time:.3f} "
        "s"
    )
    evidence = [past.cite(winner, "leader", f"{winner} declares itself the leader")]
    if elections:
        evidence.append(cite(elections[-1], f"{winner} sends {higher} an Election"))
    else:
        evidence.append(past.cite(winner, "leader", f"It has not asked {higher} in this election"))
        evidence.append(
            cite(past.boots(higher)[-1], f"the higher node {higher} is up from here on")
        )
    return cause.violation(text, [winner, higher], evidence)


few_probes = Rule(
    "Message rate",
    f"With a stable leader, the cluster sends at most {MAX_IDLE_MESSAGES} messages per follower in "
    f"{RATE_WINDOW:g} s. Heartbeats and their replies count.",
    "cost",
    memory=deque,
)


@few_probes.on_send()
def _check_message_rate(past: Past, message: Envelope) -> Violation | None:
    if past.stable_for <= SETTLE:
        return None
    send_times = past.memory
    send_times.append(past.now)
    while send_times[0] <= past.now - RATE_WINDOW:
        send_times.popleft()
    limit = MAX_IDLE_MESSAGES * max(1, len(past.nodes) - 1)
    if len(send_times) <= limit:
        return None
    text = (
        f"the nodes sent {len(send_times)} messages within {RATE_WINDOW:g} s, although all agree "
        "on the leader"
    )
    messages = [sent for sent in past.sent(since=send_times[0]) if sent.seq <= message.seq]
    evidence = cite_traffic(messages)
    amount = Amount.of_count(send_times, limit, "messages")
    return Violation(
        text, [message.sender], diagnosis="too-frequent", evidence=evidence, amount=amount
    )


def election_messages(trace: Trace) -> MessageCount:
    """Count the messages of a run, except those between a node and the leader that it follows."""
    leaders: dict[str, object] = {}
    messages = []
    for step in Past.of(trace).steps():
        node = step.node
        leaders[node] = step.after["leader"]
        for message in step.sent:
            if leaders[node] != message.receiver and leaders.get(message.receiver) != node:
                messages.append(message)
    return MessageCount(messages)
