"""Explains a wrong or missing reply by what happened to the request's messages."""

from __future__ import annotations

import math

from labkit.authoring import Call, Envelope, Past, Step
from labkit.authoring.key_value import Anomaly, describe

SERVER = "server"
GAVE_UP = 3.0  # seconds without an attempt, after which a client has stopped retrying
Explanation = tuple[str, str] | None  # a diagnosis and a hint
RequestId = tuple[str, int]  # a client and a request number


def attempts(past: Past, call: Call) -> list[Envelope]:
    """The Requests that a client has sent for this call.

    Empty if an equal call at the same time makes that unclear.
    """
    end = call.ended or math.inf
    sent = past.sent(call.node, "Request", since=call.time)
    sent = [
        one
        for one in sent
        if one.time <= end and one["command"] == call.request and type(one["number"]) is int
    ]
    equal = [
        one
        for one in past.calls
        if one is not call and (one.node, one.request) == (call.node, call.request)
    ]
    if not any(one.time <= end and (one.ended or math.inf) >= call.time for one in equal):
        return sent
    numbers = [one["number"] for one in sent if one.cause and one.cause.sender == call.client]
    return [one for one in sent if one["number"] in numbers]


def arrivals(past: Past, call: Call, server: str = SERVER) -> list[Step]:
    """The steps in which a server received one of the call's attempts, or a duplicate of one."""
    sent = attempts(past, call)
    steps = past.steps(server, call.time)
    return [
        step for step in steps if step.message and (step.message.original or step.message) in sent
    ]


def _answers(*steps: Step) -> list[str]:
    return [
        str(message["answer"]) for step in steps for message in step.sent if message.kind == "Reply"
    ]


def _restarted(past: Past, node: str, after: int, before: int) -> bool:
    return any(after < boot.seq < before for boot in past.boots(node))


def _done(past: Past, client: str, before: float = math.inf) -> int:
    """The highest `done` that a client had sent to the server before this event."""
    steps = (
        step
        for step in past.steps(SERVER)
        if step.seq < before and step.message and step.message.sender == client
    )
    return max(
        (done for step in steps if step.message and type(done := step.message["done"]) is int),
        default=0,
    )


def _reused_number(past: Past, call: Call) -> Explanation:
    """Whether the call's number is one that its client has used before."""
    for first in attempts(past, call)[:1]:
        for old in reversed(past.sent(call.node, "Request")):
            if old.seq < first.seq and old["number"] == first["number"] and old.time < call.time:
                fact = (
                    f"{call.node} already used the number {first['number']} for an earlier request"
                )
                if _restarted(past, call.node, old.seq, first.seq):
                    return (
                        "number-not-durable",
                        f"{fact}, before it restarted. Numbers must stay unique across a crash",
                    )
                return (
                    "number-reused",
                    f"{fact}. The server can tell requests apart only by client and number",
                )
    return None


def why_unanswered(past: Past, call: Call) -> Explanation:
    """Why a request has no reply, although the network is stable."""
    client = call.node
    sent = attempts(past, call)
    arrived = arrivals(past, call)
    if not any(message.receiver == SERVER for message in past.sent(client, since=call.time)):
        return (
            "not-sent",
            f"{client} has sent the server nothing since then. What is it waiting for?",
        )
    if not sent:
        return None
    number = sent[-1]["number"]
    replies = [message for step in arrived for message in step.sent]
    if reused := _reused_number(past, call):
        return reused
    if any(reply.delivered for reply in replies):
        return "reply-ignored", f"A reply did reach {client}. Had its timeout already expired?"
    if past.now > sent[-1].time + GAVE_UP:
        times = "once" if len(sent) == 1 else f"{len(sent)} times"
        hint = (
            f"{client} sent it {times}, last at {sent[-1].time:.3f} s. Keep retrying, at least "
            "every 2 s"
        )
        return "no-retry" if len(sent) == 1 else "gave-up", hint
    if not arrived or arrived[-1].sent:
        return None
    if (done := _done(past, client)) >= number:
        fact = f"{client} sent done={done} while its request {number} was pending"
        return (
            "done-too-high",
            f"{fact}. `done` may include a number only when all requests up to that number are "
            "complete",
        )
    if replies:
        fact = (
            f"The server's reply to Request {number} was lost, and it does not reply to the retries"
        )
        return "silent-on-retry", f"{fact}. Resend the saved reply"
    if any(
        type(other := step.message["number"]) is int and other > number
        for step in past.steps(SERVER)
        if step.seq < arrived[0].seq and step.message and step.message.sender == client
    ):
        fact = (
            f"Request {number} arrived after one with a higher number, and the server has never "
            "replied to it"
        )
        return "overtaken", f"{fact}. Does it assume that requests arrive in order?"
    return (
        "server-silent",
        f"The server receives Request {number} but does not reply. Which condition rejects it?",
    )


def why_wrong(past: Past, anomaly: Anomaly) -> Explanation:
    """Why a reply is not linearizable."""
    call = anomaly.call
    write = anomaly.write
    assert call.reply is not None and call.end_seq is not None
    if not any(
        one.receiver == SERVER and one.seq < call.end_seq
        for one in past.sent(call.node, since=call.time)
    ):
        return (
            "answered-locally",
            f"{call.node} replied without contacting the server, but other clients may have "
            "written since",
        )
    if anomaly.kind == "applied-twice" and write is not None:
        return _executed_again(past, write)
    if found := _reused_number(past, call) or _not_its_reply(past, anomaly):
        return found
    for other in reversed(past.calls):
        related = (
            other.kind != "Get"
            and other.request["key"] == call.request["key"]
            and other.seq < call.end_seq
        )
        if related and (found := _executed_again(past, other)):
            return found
    stored = arrivals(past, write) if write is not None else []
    if write is not None and stored and _restarted(past, SERVER, stored[0].seq, call.end_seq):
        fact = f"The server restarted after receiving {describe(write)}"
        return (
            "lost-in-crash",
            f"{fact}. Do its effect and its saved reply reach the disk in one write, before the "
            "reply?",
        )
    return None


def _changes_data(past: Past, step: Step) -> bool:
    """Whether a step changed the store's data, or was interrupted after it had changed them on the
    disk.
    """
    result = next(iter(past.boots(step.node, step.time)), step) if step.interrupted else step
    return bool(step.before["store.data"] != result.after["store.data"])


def _executed_again(past: Past, write: Call) -> Explanation:
    """Whether two copies of a write changed the data, and in which circumstances."""
    executions = [step for step in arrivals(past, write) if _changes_data(past, step)]
    if len(executions) < 2:
        return None
    before, again = executions[:2]
    number, second = (step.message["number"] if step.message else 0 for step in (before, again))
    if number != second:
        return (
            "new-number",
            f"{write.node} sent {describe(write)} as Request {number} and {second}. A retry must "
            "keep the same number",
        )
    fact = (
        f"The server executed {describe(write)} again when a copy of Request {number} arrived at "
        f"{again.time:.3f} s"
    )
    if (done := _done(past, write.node, again.seq)) >= number:
        return (
            "late-duplicate",
            f"{fact}, after done={done}. Does it reject a request whose reply it has discarded?",
        )
    if _restarted(past, SERVER, before.seq, again.seq):
        return (
            "duplicate-after-crash",
            f"{fact}, after a restart. Are the effect and the saved reply stored in a single disk "
            "write?",
        )
    return (
        "duplicate-executed",
        f"{fact}. Recognize a duplicate by client and number, and send the saved reply",
    )


def _not_its_reply(past: Past, anomaly: Anomaly) -> Explanation:
    """Whether the client got another reply than the server's first one to this request, or that of
    another client.
    """
    call = anomaly.call
    sent = attempts(past, anomaly.call)
    if not sent or call.reply is None or call.answer is None:
        return None
    answer = call.reply["answer"]
    number = sent[-1]["number"]
    cause = call.answer.cause
    if (
        cause is not None
        and cause.kind == "Reply"
        and cause.cause is not None
        and cause.cause["command"] != call.request
    ):
        return (
            "reply-mismatched",
            f"{call.node} returned the reply to a different request. Match replies by their number",
        )
    answers = _answers(*arrivals(past, call))
    if answer in answers[1:] and answer != answers[0]:
        fact = f"The server replied differently to two copies of Request {number}"
        return (
            "reply-changed",
            f"{fact}. A duplicate must get the saved reply, and must not be executed again",
        )
    for reply in past.sent(SERVER, "Reply") if answer or anomaly.kind == "wrong-reply" else ():
        if reply.receiver != call.node and (reply["number"], reply["answer"]) == (number, answer):
            fact = f"{reply.receiver} got the same answer to its own Request {number}"
            return (
                "ignores-client",
                f"{fact}. Does the server identify a request by both client and number?",
            )
    return None


def why_unexpected(past: Past, answer: object, expected: dict[RequestId, str]) -> tuple[str, str]:
    """Why the latest request got this wrong answer, in a part without a Client.

    expected: the correct answers.
    """
    *earlier, (client, number) = [
        (request.sender, request["number"]) for request in past.received(SERVER)
    ]
    written = past.received(SERVER)[-1]["command"].get("value", "").split()
    words = str(answer).split()
    correct = expected[client, number].split()
    restarted = len(past.boots(SERVER)) > 1
    if len(set(words)) < len(words):
        if earlier and (earlier[-1][0], earlier[-1][1] + 1) in earlier:
            fact = "A late duplicate arrived, and a value now appears twice"
            return (
                "late-duplicate",
                f"{fact}. Does the store reject a request whose reply it has discarded?",
            )
        if restarted:
            fact = "A value appears twice after a restart"
            return (
                "duplicate-after-crash",
                f"{fact}. Do the data and the saved replies reach the disk in one write?",
            )
        return "duplicate-executed", "A value appears twice. How does the store recognize a retry?"
    if restarted and set(written) <= set(words) and set(correct) - set(words):
        fact = "The server has restarted, and a value is missing"
        return (
            "lost-in-crash",
            f"{fact}. Is the whole store saved in one write before the reply, and loaded in "
            "`start`?",
        )
    if (client, number) in earlier:
        return (
            "reply-changed",
            "This request is a retry. Does it get the same reply as the first time?",
        )
    if any(
        other != client and (n, text) == (number, answer) for (other, n), text in expected.items()
    ):
        fact = f"That is the answer to another client's Request {number}"
        return (
            "ignores-client",
            f"{fact}. Does the store identify a request by both client and number?",
        )
    return (
        "wrong-reply",
        "Is the answer the key's value just after the command? An unwritten key has the value ''",
    )
