"""Rules of the bully lab.

They read the attribute `leader`; only the diagnoses read the names of messages.
"""

from __future__ import annotations

from collections import deque

from labkit import Trace
from labkit.authoring import Envelope, Finding, Past, Rule, Step
from labkit.protocols.bully.invariants import rank

from .diagnose import usurped

SETTLE = 1.0  # seconds after the last crash or restart in which all nodes must agree
FRESH = 0.25  # seconds for which a node may be unaware that another has restarted or stepped down
# messages per follower that an idle cluster may send in so many seconds; probes are 5
MESSAGES = 16
WINDOW = 0.25

valid_leader = Rule(
    "Valid leader", "A node follows only a node that has declared itself the leader."
)


@valid_leader.on_step
def _follows_a_non_leader(past: Past, step: Step) -> Finding | None:
    node = step.node
    leader = step.changed.get("leader")
    # an interrupted step may have announced a win
    if step.interrupted or node in (step.before["leader"], leader):
        past.memory[node] = past.now
    if leader in (None, node):
        return None
    if leader not in past.nodes:
        return Finding(
            f"{node}'s leader is {leader!r}",
            [node],
            "It must be the id of a node, or None",
            "not-an-id",
        )
    led = past.memory.get(leader, -FRESH - 1)
    if past.state[leader]["leader"] == leader:
        led = past.now if leader in past.up else past.crashed[leader]
    if led >= past.now - FRESH:
        return None
    text = f"{node} regards {leader} as the leader, but {leader} is not the leader"
    if step.message and (step.message.kind, step.message.sender) == ("Answer", leader):
        hint = (
            "An Answer says only that a higher node is up. The leader announces itself with a "
            "Coordinator"
        )
        return Finding(text, [node, leader], hint, "follows-answer")
    return Finding(
        text,
        [node, leader],
        f"Did {leader} announce itself, and call `take` when it did?",
        "unannounced",
    )


no_usurpation = Rule(
    "No usurpation",
    "A node does not declare itself the leader while a higher node is up, unless the higher node "
    f"booted after it did, and either less than {FRESH:g} s ago or after the last Election sent "
    "to it in this election.",
)


@no_usurpation.on_change("leader")
def _usurps(past: Past, step: Step) -> Finding | None:
    node = step.node
    for other in sorted(past.up, key=rank, reverse=True) if step.after["leader"] == node else ():
        if rank(other) > rank(node) and past.up[other] <= max(past.up[node], past.now - FRESH):
            asked = past.sent(node, "Election", other, past.up[node])
            current = asked and asked[-1].seq > past.memory.get(node, -1)
            if not current or asked[-1].time >= past.up[other]:
                asked = asked if current else [one for one in asked if one.time > past.now - FRESH]
                diagnosis, hint = usurped(past, node, other, asked)
                text = (
                    f"{node} declares itself the leader, although {other} has been up since "
                    f"{past.up[other]:.3f} s"
                )
                return Finding(text, [node, other], hint, diagnosis)
    if step.after["leader"] is not None:
        past.memory[node] = step.first  # its election has ended
    return None


few_probes = Rule(
    "Message rate",
    f"With a stable leader, the cluster sends at most {MESSAGES} messages per follower in "
    f"{WINDOW:g} s.",
    "cost",
    memory=deque,
)


@few_probes.on_send()
def _too_many(past: Past, message: Envelope) -> Finding | None:
    if past.stable_for <= SETTLE:
        return None
    times = past.memory
    times.append(past.now)
    while times[0] <= past.now - WINDOW:
        times.popleft()
    if len(times) <= MESSAGES * max(1, len(past.nodes) - 1):
        return None
    text = (
        f"the nodes sent {len(times)} messages within {WINDOW:g} s, although all agree on the "
        "leader"
    )
    hint = (
        "It is enough to probe just the leader, about every 0.1 s. Is a timer from an earlier "
        "election still running?"
    )
    return Finding(text, [message.sender], hint, "too-frequent")


def election_messages(trace: Trace) -> float:
    """The number of messages in a run, other than those between a node and the leader that it
    follows.
    """
    leaders: dict[str, object] = {}
    count = 0
    for step in Past.of(trace).steps():
        node = step.node
        leaders[node] = step.after["leader"]
        count += sum(
            leaders[node] != sent.receiver and leaders.get(sent.receiver) != node
            for sent in step.sent
        )
    return count
