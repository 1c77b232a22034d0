"""Explains a wrong or missing reply by what happened to the request's messages."""

from __future__ import annotations

import math
from typing import NamedTuple

from labkit.authoring import Call, Envelope, Past, Step
from labkit.authoring.key_value import Anomaly, describe

SERVER = "server"
GAVE_UP = 3.0  # seconds without an attempt, after which a client has stopped retrying
Explanation = tuple[str, str] | None  # a diagnosis and a hint, or None if the cause is unknown


class RequestId(NamedTuple):
    """The identity of a request: its client, and the number that the client gave it."""

    client: str
    number: int


def request_id(request: Envelope) -> RequestId:
    return RequestId(request.sender, request["number"])


def attempts(past: Past, call: Call) -> list[Envelope]:
    """Return the Requests that a client has sent for this call."""
    end = call.ended or math.inf
    requests = [
        request
        for request in past.sent(call.node, "Request", since=call.time)
        if request.time <= end
        and request["command"] == call.request
        and type(request["number"]) is int
    ]

    def is_concurrent_twin(other: Call) -> bool:
        if other is call or (other.node, other.request) != (call.node, call.request):
            return False
        return other.time <= end and (other.ended or math.inf) >= call.time

    if not any(is_concurrent_twin(other) for other in past.calls):
        return requests

    # Another user sent the same command at the same time. Keep only the numbers that the client
    # used while it was handling a message from this call's user.
    numbers = [
        request["number"]
        for request in requests
        if request.cause and request.cause.sender == call.client
    ]
    return [request for request in requests if request["number"] in numbers]


def arrivals(past: Past, call: Call, server: str = SERVER) -> list[Step]:
    """Return the steps in which a server received one of the call's attempts, or a copy of one."""
    sent = attempts(past, call)
    steps = past.steps(server, call.time)
    return [
        step for step in steps if step.message and (step.message.original or step.message) in sent
    ]


def _restarted_between(past: Past, node: str, first_seq: int, last_seq: int) -> bool:
    return any(first_seq < boot.seq < last_seq for boot in past.boots(node))


def _highest_received(past: Past, client: str, field: str, before: float = math.inf) -> int:
    """Return the highest value of `field` in the messages from a client to the server.

    Only the messages that arrived before the event with the sequence number `before` count.
    """
    values = [
        step.message[field]
        for step in past.steps(SERVER)
        if step.seq < before and step.message and step.message.sender == client
    ]
    return max((value for value in values if type(value) is int), default=0)


def _why_number_reused(past: Past, call: Call) -> Explanation:
    """Detect that the call's number is one that its client has used before."""
    sent_attempts = attempts(past, call)
    if not sent_attempts:
        return None
    first_attempt = sent_attempts[0]
    earlier_uses = [
        request
        for request in past.sent(call.node, "Request")
        if request.seq < first_attempt.seq
        and request.time < call.time
        and request["number"] == first_attempt["number"]
    ]
    if not earlier_uses:
        return None

    fact = f"{call.node} already used the number {first_attempt['number']} for an earlier request"
    if _restarted_between(past, call.node, earlier_uses[-1].seq, first_attempt.seq):
        hint = f"{fact}, before it restarted. Numbers must stay unique across a crash"
        return "number-not-durable", hint
    return "number-reused", f"{fact}. The server can tell requests apart only by client and number"


def why_unanswered(past: Past, call: Call) -> Explanation:
    """Explain why a request has no reply, although the network is stable."""
    client = call.node
    if not past.sent(client, to=SERVER, since=call.time):
        hint = f"{client} has sent the server nothing since then. What is it waiting for?"
        return "not-sent", hint

    sent = attempts(past, call)
    if not sent:
        return None
    if explanation := _why_number_reused(past, call):
        return explanation

    arrival_steps = arrivals(past, call)
    if any(reply.delivered for step in arrival_steps for reply in step.sent):
        return "reply-ignored", f"A reply did reach {client}. Had its timeout already expired?"

    last_attempt = sent[-1]
    if past.now > last_attempt.time + GAVE_UP:
        advice = f"last at {last_attempt.time:.3f} s. Keep retrying, at least every 2 s"
        if len(sent) == 1:
            return "no-retry", f"{client} sent it once, {advice}"
        return "gave-up", f"{client} sent it {len(sent)} times, {advice}"

    if arrival_steps and not arrival_steps[-1].sent:
        return _why_server_is_silent(past, request_id(last_attempt), arrival_steps)
    return None


def _why_server_is_silent(past: Past, id: RequestId, arrival_steps: list[Step]) -> Explanation:
    """Explain why the server did not reply in the last of the steps in which a request arrived."""
    client, number = id
    highest_done = _highest_received(past, client, "done")
    if highest_done >= number:
        return "done-too-high", (
            f"{client} sent done={highest_done} while its request {number} was pending. "
            "`done` may include a number only when all requests up to that number are complete"
        )
    if any(step.sent for step in arrival_steps):
        return "silent-on-retry", (
            f"The server's reply to Request {number} was lost, "
            "and it does not reply to the retries. Resend the saved reply"
        )
    if _highest_received(past, client, "number", before=arrival_steps[0].seq) > number:
        return "overtaken", (
            f"Request {number} arrived after one with a higher number, and the server has never "
            "replied to it. Does it assume that requests arrive in order?"
        )
    hint = f"The server receives Request {number} but does not reply. Which condition rejects it?"
    return "server-silent", hint


def why_wrong(past: Past, anomaly: Anomaly) -> Explanation:
    """Explain why a reply is not linearizable."""
    call = anomaly.call
    write = anomaly.write
    assert call.reply is not None and call.end_seq is not None
    to_server = past.sent(call.node, to=SERVER, since=call.time)
    if not any(message.seq < call.end_seq for message in to_server):
        return "answered-locally", (
            f"{call.node} replied without contacting the server, but other clients may have "
            "written since"
        )
    if anomaly.kind == "applied-twice" and write is not None:
        return _why_executed_again(past, write)
    if explanation := _why_number_reused(past, call) or _why_reply_mismatched(past, anomaly):
        return explanation

    # A Put that is executed twice makes no value appear twice, but it undoes the writes in between.
    # So look for any write to this key that was repeated.
    for other in reversed(past.calls):
        writes_same_key = other.kind != "Get" and other.request["key"] == call.request["key"]
        if not writes_same_key or other.seq >= call.end_seq:
            continue
        if explanation := _why_executed_again(past, other):
            return explanation

    if write is None:
        return None
    arrival_steps = arrivals(past, write)
    if arrival_steps and _restarted_between(past, SERVER, arrival_steps[0].seq, call.end_seq):
        return "lost-in-crash", (
            f"The server restarted after receiving {describe(write)}. "
            "Do its effect and its saved reply reach the disk in one write, before the reply?"
        )
    return None


def _changes_data(past: Past, step: Step) -> bool:
    """Return whether a step changed the store's data.

    If a crash interrupted the step, the next boot shows what had reached the disk.
    """
    state_after = step.after
    if step.interrupted and (later_boots := past.boots(step.node, step.time)):
        state_after = later_boots[0].after
    return bool(step.before["store.data"] != state_after["store.data"])


def _why_executed_again(past: Past, write: Call) -> Explanation:
    """Detect that two copies of a write changed the data, and say in which circumstances."""
    executions = [step for step in arrivals(past, write) if _changes_data(past, step)]
    if len(executions) < 2:
        return None
    first, second = executions[:2]
    assert first.message is not None and second.message is not None

    number = first.message["number"]
    second_number = second.message["number"]
    if number != second_number:
        return "new-number", (
            f"{write.node} sent {describe(write)} as Request {number} and {second_number}. "
            "A retry must keep the same number"
        )

    fact = (
        f"The server executed {describe(write)} again when a copy of Request {number} arrived at "
        f"{second.time:.3f} s"
    )
    highest_done = _highest_received(past, write.node, "done", before=second.seq)
    if highest_done >= number:
        question = "Does it reject a request whose reply it has discarded?"
        return "late-duplicate", f"{fact}, after done={highest_done}. {question}"
    if _restarted_between(past, SERVER, first.seq, second.seq):
        question = "Are the effect and the saved reply stored in a single disk write?"
        return "duplicate-after-crash", f"{fact}, after a restart. {question}"
    advice = "Recognize a duplicate by client and number, and send the saved reply"
    return "duplicate-executed", f"{fact}. {advice}"


def _why_reply_mismatched(past: Past, anomaly: Anomaly) -> Explanation:
    """Detect that a user got something other than the server's first reply to its request."""
    call = anomaly.call
    sent = attempts(past, call)
    if not sent or call.reply is None or call.answer is None:
        return None
    answer = call.reply["answer"]
    number = sent[-1]["number"]

    # Follow the causes back: from the user's answer to the server's Reply, and to its Request.
    server_reply = call.answer.cause
    if server_reply is not None and server_reply.kind == "Reply":
        request = server_reply.cause
        if request is not None and request["command"] != call.request:
            fact = f"{call.node} returned the reply to a different request"
            return "reply-mismatched", f"{fact}. Match replies by their number"

    replies = [message for step in arrivals(past, call) for message in step.sent]
    answers = [str(reply["answer"]) for reply in replies if reply.kind == "Reply"]
    if answer in answers[1:] and answer != answers[0]:
        return "reply-changed", (
            f"The server replied differently to two copies of Request {number}. "
            "A duplicate must get the saved reply, and must not be executed again"
        )

    if not answer and anomaly.kind != "wrong-reply":
        return None  # two clients can get an empty answer by coincidence
    for reply in past.sent(SERVER, "Reply"):
        if reply.receiver != call.node and (reply["number"], reply["answer"]) == (number, answer):
            return "ignores-client", (
                f"{reply.receiver} got the same answer to its own Request {number}. "
                "Does the server identify a request by both client and number?"
            )
    return None


def why_unexpected(past: Past, answer: object, expected: dict[RequestId, str]) -> tuple[str, str]:
    """Explain why the latest request got a wrong answer, in a part without a Client.

    Args:
        past: The run so far.
        answer: The wrong answer.
        expected: The correct answer to each request.
    """
    requests = past.received(SERVER)
    *earlier_ids, latest_id = [request_id(request) for request in requests]
    words = str(answer).split()
    restarted = len(past.boots(SERVER)) > 1
    if len(set(words)) < len(words):
        return _why_value_appears_twice(earlier_ids, restarted)

    written_words = set(requests[-1]["command"].get("value", "").split())
    missing_words = set(expected[latest_id].split()) - set(words)
    if restarted and written_words <= set(words) and missing_words:
        return "lost-in-crash", (
            "The server has restarted, and a value is missing. "
            "Is the whole store saved in one write before the reply, and loaded in `start`?"
        )
    if latest_id in earlier_ids:
        hint = "This request is a retry. Does it get the same reply as the first time?"
        return "reply-changed", hint
    for other, other_answer in expected.items():
        if other != latest_id and other.number == latest_id.number and other_answer == answer:
            return "ignores-client", (
                f"That is the answer to another client's Request {latest_id.number}. "
                "Does the store identify a request by both client and number?"
            )
    hint = "Is the answer the key's value just after the command? An unwritten key has the value ''"
    return "wrong-reply", hint


def _why_value_appears_twice(earlier_ids: list[RequestId], restarted: bool) -> tuple[str, str]:
    """Explain a repeated value by the requests that arrived before the latest one."""
    if earlier_ids:
        previous_id = earlier_ids[-1]
        if RequestId(previous_id.client, previous_id.number + 1) in earlier_ids:
            return "late-duplicate", (
                "A late duplicate arrived, and a value now appears twice. "
                "Does the store reject a request whose reply it has discarded?"
            )
    if restarted:
        return "duplicate-after-crash", (
            "A value appears twice after a restart. "
            "Do the data and the saved replies reach the disk in one write?"
        )
    return "duplicate-executed", "A value appears twice. How does the store recognize a retry?"
