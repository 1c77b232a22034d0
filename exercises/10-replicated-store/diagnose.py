"""Finds the causes of wrong and missing answers in the replicated store.

Each function returns a diagnosis and a hint, or None if the trace does not show the cause.
"""

from __future__ import annotations

import math
import re
from typing import Any

from labkit.authoring import Call, Envelope, Explanation, Fields, Past
from labkit.authoring.key_value import Anomaly

SERVERS = ("n1", "n2", "n3", "n4", "n5")
LATELY = 2.0  # seconds before a deadline in which to look for the reason


def _entries(state: Fields) -> list[dict[str, Any]]:
    """The entries that a server's Raft knows to be committed."""
    log = state["raft.log"]
    index = state["raft.commit_index"]
    return (
        [one for one in log[:index] if type(one) is dict]
        if type(log) is list and type(index) is int
        else []
    )


def _times(state: Fields, request: Envelope) -> int:
    """How often a request is among the entries that a server knows to be committed."""
    commands = (entry.get("command") for entry in _entries(state))
    name = (request["client"], request["number"])
    return sum(
        type(one) is dict and (one.get("client"), one.get("number")) == name for one in commands
    )


def _tries(past: Past, call: Call) -> list[Envelope]:
    """The Requests that a clerk has sent for this call."""
    steps = (
        step
        for step in past.steps(call.node, call.time)
        if step.message and step.message.sender == call.client
    )
    first = next((step for step in steps if step.seq > call.seq), None)
    numbers = [one["number"] for one in first.sent if one.kind == "Request"] if first else []
    return [
        one for one in past.sent(call.node, "Request", since=call.time) if one["number"] in numbers
    ]


def _source(call: Call) -> Envelope | None:
    """The server's message that the clerk passed on as the reply to this call."""
    message = call.answer.cause if call.answer else None
    return message if message and message.sender in SERVERS and message.step else None


def wrong_answer(past: Past, anomaly: Anomaly) -> Explanation:
    """Why a reply is not linearizable."""
    call = anomaly.call
    reply = _source(anomaly.call)
    tries = _tries(past, anomaly.call)
    if reply is None or reply.step is None or not tries:
        return None
    server = reply.sender
    state = reply.step.after
    if reply.kind != "Reply":
        return "not-a-reply", (
            f"{server} replied with {reply.kind}, and the clerk passed that on. A server that "
            "cannot serve a request returns nothing; `self.send(sender, ...)` notifies a clerk "
            "without replying to it"
        )
    if reply["number"] != tries[0]["number"]:
        return "another-request", (
            f"{server} answered request {tries[0]['number']} with the reply to a request numbered "
            f"{reply['number']}. A request is identified by its client and number together, not "
            "by its log index"
        )
    writes = _tries(past, anomaly.write) if anomaly.write else []
    if anomaly.kind == "applied-twice" and writes and _times(state, writes[0]) > 1:
        return "twice-in-the-log", (
            "The clerk retried, so that request is in the log twice. How does each Store "
            "recognize the second copy?"
        )
    if anomaly.kind in ("stale", "lost") and anomaly.write and writes:
        return _uncommitted(past, call) or _missed(past, anomaly, reply, tries[0], writes[0])
    if anomaly.kind == "reordered":
        return _uncommitted(past, call)
    if anomaly.kind == "wrong-reply" and _times(state, tries[0]) > 1:
        return (
            "retry",
            "This request is in the log twice. Does a retry get the result of the first execution?",
        )
    return None


def _uncommitted(past: Past, last: Call) -> Explanation:
    """Whether an answer for the same key, up to this one, contained a write that no server had
    committed.
    """
    # for each written word, the event at which it was first committed
    committed: dict[str, int] = {}
    length = 0
    for step in past.steps():
        for entry in _entries(step.after)[length:] if "raft.commit_index" in step.changed else ():
            length += 1
            for word in re.findall(r"[\w-]+", str(entry.get("command"))):
                committed.setdefault(word, step.seq)
    for call in past.calls if committed else ():
        reply = (
            _source(call)
            if call.request["key"] == last.request["key"] and call.seq < (last.end_seq or 0)
            else None
        )
        for word in str(reply["answer"] or "").split() if reply else ():
            if reply and reply.step and reply.step.seq < committed.get(word, math.inf):
                return "not-committed", (
                    f"{reply.sender}'s reply at {reply.time:.3f} s contained {word!r}, which was "
                    "not committed. An entry may be lost until Raft calls `apply`: execute it "
                    "there, and nowhere else"
                )
    return None


def _missed(
    past: Past, anomaly: Anomaly, reply: Envelope, request: Envelope, write: Envelope
) -> Explanation:
    """Why a server's answer lacks an earlier write."""
    assert reply.step is not None
    server = reply.sender
    state = reply.step.after
    if anomaly.call.kind == "Get" and not _times(state, request):
        asked = [
            one
            for one in _tries(past, anomaly.call)
            if one.receiver == server and one.delivered is not None
        ]
        steps = [
            step
            for step in past.steps(server)
            if step.message in asked and step.seq <= reply.step.seq
        ]
        if reply.step in steps and not _times(state, write):
            return "local-read", (
                f"{server} served the read from its own store without contacting any other "
                "server. On its own, it cannot know whether it is stale or has been deposed. The "
                "simplest remedy is to put Gets in the log too"
            )
        then = steps[-1].after if steps else Fields()
        own = any(entry.get("term") == then["raft.term"] for entry in _entries(then))
        if then["raft.role"] == "leader" and not own and not _times(then, write):
            return "read-before-commit", (
                f"When the Get arrived, {server} had not yet committed an entry of its own term. "
                "Until then, a new leader does not know which entries are committed"
            )
    elif _times(state, write) and _times(state, request):
        fact = f"{server} has committed both requests, in that order"
        if len([step for step in past.boots(server) if step.seq < reply.seq]) > 1:
            return (
                "after-restart",
                f"{fact}, and has restarted. Is the whole log replayed into its Store?",
            )
        return (
            "not-applied",
            f"{fact}. Does its Store execute each committed request, whether or not it is the "
            "leader?",
        )
    return None


def no_answer(past: Past, call: Call) -> Explanation:
    """Where a request is stuck."""
    clerk = call.node
    tries = _tries(past, call)
    if not tries:
        return None
    asked = sorted(
        {one.receiver for one in past.sent(clerk, since=past.now - LATELY)} - {call.client}
    )
    recent = [one for one in tries if one.time > past.now - LATELY]
    if (
        not recent
        and not past.sent(clerk, to=tries[-1].receiver, since=past.now - LATELY)
        and len(tries) == 1
    ):
        hint = (
            f"{clerk} sent this request once, to {tries[0].receiver}. A clerk must retry until it "
            "gets a reply"
        )
        return "no-retry", hint
    whom = sorted({one.receiver for one in recent})
    if whom and not any(past.connected(clerk, id) for id in asked if id in SERVERS):
        hint = (
            f"{clerk} keeps trying {' and '.join(whom)}, which it cannot reach. After a timeout, "
            "try another server"
        )
        return "asks-the-dead", hint
    leader = next(
        (id for id in past.majority(SERVERS) if past.state[id]["raft.role"] == "leader"), None
    )
    if leader is None:
        return (
            "no-leader",
            "No server in the majority is the leader. Does every Server start its Raft part?",
        )
    if _times(past.state[leader], tries[0]):
        return "committed", (
            f"The request is committed, and {leader} is the leader. Who replies when it is "
            "applied, even if it is a duplicate?"
        )
    if whom and leader not in whom:
        hint = (
            f"{leader} is the leader, but {clerk} sends its request to {' and '.join(whom)}. "
            "How does the request reach the leader?"
        )
        return "leader-not-asked", hint
    return None
