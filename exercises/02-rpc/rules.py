"""The guarantees of a store and its clients under message loss, duplication, delay and crashes
(Birrell and Nelson, "Implementing Remote Procedure Calls", TOCS 1984, section 3; Lee et al.,
"Implementing Linearizability at Large Scale and Low Latency", SOSP 2015, sections 3 and 4).
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable

from labkit.authoring import Envelope, Finding, Past, Rule, disk_limit, key_value, requests_answered

from .diagnose import SERVER, RequestId, why_unanswered, why_unexpected, why_wrong

PROGRESS = 5.0  # seconds of a stable period within which a request is answered
DISK = 1_000  # bytes; the reference answer needs about 250
# messages per second; a client that retries every 0.2 s sends 5 per request
IDLE = 10
PER_REQUEST = 50

linearizability = key_value.linearizability(why_wrong)
progress = requests_answered(
    PROGRESS, able=lambda past, call: past.connected(call.node, SERVER), explain=why_unanswered
)
bounded_state = disk_limit(
    DISK,
    statement=(
        f"With four short values and at most four pending requests, a disk holds at most {DISK:,} "
        "bytes."
    ),
    hint=(
        "Does it keep state for every request? `done` tells the server which requests it may forget"
    ),
)
message_rate = Rule(
    "Message rate",
    f"In any second, a client sends at most {IDLE} messages, plus {PER_REQUEST} for each request "
    "that it handles.",
    "cost",
    memory=lambda: defaultdict(deque),
)


@message_rate.on_send()
def _too_many(past: Past, message: Envelope) -> Finding | None:
    client = message.sender
    since = past.now - 1.0
    times = past.memory[client]
    times.append(past.now)
    while times[0] < since:
        times.popleft()
    if client == SERVER or len(times) <= IDLE:
        return None
    requests = sum(
        call.node == client and (call.ended is None or call.ended >= since) for call in past.calls
    )
    if len(times) <= IDLE + PER_REQUEST * requests:
        return None
    text = f"{client} sent {len(times)} messages within a second"
    if not requests:
        return Finding(
            f"{text}, with no request pending",
            [client],
            "Stop retrying once the reply has arrived",
            "idle",
        )
    hint = (
        "Does it wait for a whole round trip before it retries, and stop once the reply has "
        "arrived?"
    )
    return Finding(
        f"{text}, for {requests} request{'s' * (requests > 1)}", [client], hint, "too-frequent"
    )


# The rules of the parts without a Client. Their scenarios send a new request only after the last
# one has a reply.

correct_replies = Rule(
    "Correct replies",
    "A reply has its request's number, and the key's value just after the command.",
)
all_replied = Rule("Progress", "The server replies to each request, and to each retry.", "liveness")


def _expected(requests: list[Envelope]) -> dict[RequestId, str]:
    """The correct answer to each request, if they are executed once each, in this order."""
    data = defaultdict[str, str](str)
    answers: dict[RequestId, str] = {}
    for request in requests:
        command = request["command"]
        id = (request.sender, request["number"])
        if id not in answers:
            data[command["key"]] = (
                "" if command["$"] == "Put" else data[command["key"]]
            ) + command.get("value", "")
            answers[id] = data[command["key"]]
    return answers


def _is_late(id: RequestId, known: Iterable[RequestId]) -> bool:
    """Whether the request's client has already moved on to a later one."""
    return any(client == id[0] and number > id[1] for client, number in known)


def _describe(request: Envelope) -> str:
    command = request["command"]
    value = f", {command['value']!r}" if "value" in command else ""
    return (
        f"{request.sender}'s Request {request['number']}, {command['$']}({command['key']}{value})"
    )


@correct_replies.on_send("Reply")
def _wrong_reply(past: Past, reply: Envelope) -> Finding | None:
    if not (requests := past.received(SERVER)):
        return None
    request = requests[-1]
    answers = _expected(requests)
    id = client, number = request.sender, request["number"]
    if reply.receiver != client or _is_late(id, answers):
        return None  # no client is waiting for this reply
    replied = [
        (one.receiver, one["number"]) for one in past.sent(SERVER, "Reply") if one.seq < reply.seq
    ]
    if any(other != id and other not in replied for other in answers):
        return None  # in a shrunk run: that request may or may not have been executed
    if reply["number"] != number:
        text = f"the reply to {_describe(request)}, has the number {reply['number']!r}"
        return Finding(
            text, [SERVER, client], "Give the Reply the number of its Request", "wrong-number"
        )
    if reply["answer"] == answers[id] or (request["command"]["$"] == "Get" and id in replied):
        return None
    diagnosis, hint = why_unexpected(past, reply["answer"], answers)
    text = f"{_describe(request)}, returned {reply['answer']!r} instead of {answers[id]!r}"
    return Finding(text, [SERVER, client], hint, diagnosis)


@all_replied.on_end
def _no_reply(past: Past) -> Finding | None:
    pending: dict[RequestId, Envelope] = {}
    answered: set[RequestId] = set()
    latest = ("", 0)
    for step in past.steps(SERVER):
        if step.message and not _is_late(
            latest := (step.message.sender, step.message["number"]), answered
        ):
            pending[latest] = step.message
        if any(reply.kind == "Reply" and reply.receiver == latest[0] for reply in step.sent):
            pending.pop(latest, None)
            answered.add(latest)
    for id, request in pending.items():
        text = f"{_describe(request)}, got no reply"
        nodes = [SERVER, request.sender]
        if id in answered:
            hint = "A client retries when a reply is lost. Resend the saved reply"
            return Finding(f"a retry of {text}", nodes, hint, "silent-on-retry")
        return Finding(
            text, nodes, "Does `apply` return a Reply, and does the handler pass it on?", "no-reply"
        )
    return None
