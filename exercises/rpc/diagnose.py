"""Explains a wrong or missing reply by what happened to the request's messages."""

from __future__ import annotations

import math
from collections.abc import Collection
from typing import NamedTuple

from labkit.authoring import (
    Call,
    Cause,
    Envelope,
    Evidence,
    Past,
    Step,
    brief,
    cite,
    count_of,
    encoded_size,
)
from labkit.authoring.key_value import Anomaly, describe

SERVER = "server"
GAVE_UP = 3.0  # seconds without an attempt, after which a client has stopped retrying
# A client's `done` is stuck if it leaves out so many answered requests. A few are normal, since
# replies overtake each other, and only the next request can report them.
STUCK_DONE = 10
SAVED_TOGETHER = "Are the data and the saved replies stored in one write, and loaded in `start`?"


class RequestId(NamedTuple):
    """The identity of a request: its client, and the number that the client gave it."""

    client: str
    number: int


def request_id(request: Envelope) -> RequestId:
    return RequestId(request["client"], request["number"])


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


def name_request(request: Envelope) -> str:
    """Name a Request with its command, as in "Request 3, Append(x, 'milk ')"."""
    name = f"Request {request['number']}"
    command = request["command"]
    if not isinstance(command, dict):
        return name
    value = f", {brief(repr(command['value']))}" if "value" in command else ""
    return f"{name}, {command.get('$')}({command.get('key')}{value})"


def cite_request(request: Envelope) -> Evidence:
    """Cite the sending of a Request."""
    return cite(request, f"{request.sender} sends {name_request(request)}")


def _has_arrived_before(past: Past, step: Step) -> bool:
    """Return whether the server had received a step's Request before, with the same command."""
    assert step.message is not None
    earlier_messages = [other.message for other in past.steps(SERVER) if other.seq < step.seq]
    return any(
        message.fields.get("command") == step.message["command"]
        and request_id(message) == request_id(step.message)
        for message in filter(None, earlier_messages)
    )


def cite_arrival(past: Past, step: Step) -> Evidence:
    """Cite a step in which the server received a Request, with its reaction."""
    request = step.message
    assert request is not None
    text = f"The server gets {request.sender}'s {name_request(request)}"
    if _has_arrived_before(past, step):
        text = f"The server gets {request.sender}'s Request {request['number']} again"
    replies = [message for message in step.sent if message.kind == "Reply"]
    if replies:
        text += f", and answers {brief(repr(replies[0]['answer']))}"
    elif step.interrupted:
        text += ", and crashes"
    else:
        text += ", and sends no Reply"
    return cite(step, text, attribute=next(iter(_tables_written(step)), ""))


def _tables_written(step: Step) -> list[str]:
    """Return the public dicts in which a step set a command's key to the value that it answered."""
    if step.message is None or step.message.kind != "Request":
        return []
    command = step.message["command"]
    answers = [reply["answer"] for reply in step.sent if reply.kind == "Reply"]
    if not isinstance(command, dict):
        return []
    return [
        name
        for name, table in step.changed.items()
        if isinstance(table, dict) and command.get("key") in table
        if table[command["key"]] in answers
    ]


def _data_attribute(past: Past) -> str | None:
    """Return the attribute in which the server shows its data, or None if it shows none.

    The lab prescribes no attribute, so the data is recognized by its contents.
    """
    return next((name for step in past.steps(SERVER) for name in _tables_written(step)), None)


def _restart_between(past: Past, node: str, first_seq: int, last_seq: int) -> list[Evidence]:
    """Cite a node's first restart between two events, if there is one."""
    boots = [boot for boot in past.boots(node) if first_seq < boot.seq < last_seq]
    return [cite(boot, f"{node} restarts") for boot in boots[:1]]


def _first_reaching(
    past: Past, request: Envelope, field: str, least: int, before: float = math.inf
) -> Envelope | None:
    """Return the first message of a request's client to the server with `field` at least `least`.

    Only the messages that arrived before the event with the sequence number `before` count.
    """
    for step in past.steps(SERVER):
        message = step.message
        if step.seq >= before or message is None or message.sender != request.sender:
            continue
        if message.kind == "Request" and message["client"] != request["client"]:
            continue  # a node may use several names, such as one for each boot
        if type(message[field]) is int and message[field] >= least:
            return message
    return None


def _cite_done(request: Envelope) -> Evidence:
    return cite(request, f"{request.sender} sends done={request['done']}")


def _with_same_id(past: Past, request: Envelope, call: Call) -> list[Envelope]:
    """Return all Requests with the client and number of this one, until the end of a call."""
    return [
        other
        for other in past.sent(kind="Request")
        if request_id(other) == request_id(request) and other.seq < (call.end_seq or math.inf)
    ]


def _why_renumbered(past: Past, call: Call) -> Cause | None:
    """Detect that a call's command was sent with two numbers."""
    first_attempt = None
    for attempt in attempts(past, call):
        if first_attempt is not None and attempt["number"] == first_attempt["number"]:
            continue
        namesakes = _with_same_id(past, attempt, call)
        rivals = [other for other in namesakes if other["command"] != call.request]
        if any(other.time < call.time and other not in rivals for other in namesakes):
            continue  # this is a retry for an earlier user with the same command
        if first_attempt is None:
            first_attempt = attempt
        elif rivals or call.kind != "Get":  # a read may safely be executed again
            fact = (
                f"{call.node} sent {describe(call)} as Request {first_attempt['number']}, and "
                f"again as Request {attempt['number']}"
            )
            if rivals:
                fact += ", a number that it also used for another command"
            hint = f"{fact}. A retry must keep the same number and the same command"
            evidence = [cite_request(request) for request in (attempt, first_attempt, *rivals[:1])]
            return Cause("new-number", hint, evidence)
    return None


def _why_misidentified(past: Past, call: Call) -> Cause | None:
    """Detect that the call has several numbers, or shares its client and number with another call.

    No server can then get it right, so this comes before any hint that blames the server.
    """
    sent = attempts(past, call)
    if not sent:
        return None
    if cause := _why_renumbered(past, call):
        return cause

    attempt = sent[0]
    is_new = attempt.cause is not None and attempt.cause.sender == call.client
    rivals = [
        other
        for other in _with_same_id(past, attempt, call)
        if other["command"] != call.request or (is_new and other.time < call.time)
    ]
    if not rivals:
        return None
    for other_call in past.calls:
        may_own_rival = other_call.request == rivals[0]["command"]
        if may_own_rival and (cause := _why_renumbered(past, other_call)):
            return cause
    earlier, later = sorted((attempt, rivals[0]), key=lambda request: request.seq)
    return _why_id_is_shared(past, earlier, later)


def _why_id_is_shared(past: Past, earlier: Envelope, later: Envelope) -> Cause:
    """Explain two different requests with the same client and number."""
    evidence = [cite_request(later), cite_request(earlier)]
    if earlier.sender != later.sender:
        hint = (
            f"{earlier.sender} and {later.sender} both sent a Request {later['number']} with "
            f"client={later['client']!r}, so the server cannot tell the two requests apart"
        )
        return Cause("client-shared", hint, evidence)

    fact = f"{later.sender} already used the number {later['number']} for an earlier request"
    if restart := _restart_between(past, later.sender, earlier.seq, later.seq):
        hint = (
            f"{fact}, before it restarted. Numbers must stay unique across a crash. Did the disk "
            "know of this number before that request was sent, and does `start` load it?"
        )
        return Cause("number-not-durable", hint, evidence + restart)
    hint = f"{fact}. The server can tell requests apart only by client and number"
    return Cause("number-reused", hint, evidence)


def why_unanswered(past: Past, call: Call) -> Cause | None:
    """Explain why a request has no reply, although the network is stable."""
    client = call.node
    if not past.sent(client, to=SERVER, since=call.time):
        hint = f"{client} has sent the server nothing since then. What is it waiting for?"
        return Cause("not-sent", hint)

    sent = attempts(past, call)
    if not sent:
        return None
    if cause := _why_misidentified(past, call):
        return cause

    arrival_steps = arrivals(past, call)
    for step in arrival_steps:
        for reply in step.sent:
            if reply.delivered:
                return _why_reply_is_ignored(reply, sent[-1])

    last_attempt = sent[-1]
    if past.now > last_attempt.time + GAVE_UP:
        advice = f"last at {last_attempt.time:.3f} s. Does it keep retrying, at least every 2 s?"
        fact = f"{client} sends Request {last_attempt['number']}, and never sends it again"
        evidence = [cite(last_attempt, fact)]
        if len(sent) == 1:
            return Cause("no-retry", f"{client} sent it once, {advice}", evidence)
        return Cause(
            "gave-up", f"{client} sent it {count_of(len(sent), 'time')}, {advice}", evidence
        )

    if arrival_steps and not arrival_steps[-1].sent:
        return _why_server_is_silent(past, last_attempt, arrival_steps)
    return None


def _why_reply_is_ignored(reply: Envelope, last_attempt: Envelope) -> Cause:
    """Explain why a request is still pending, although a reply to it has arrived."""
    client = last_attempt.sender
    fact = f"The server's {reply.written_name} reaches {reply.receiver}, but the user gets no reply"
    hint = ""
    if reply.receiver == client and reply.delivered and last_attempt.time > reply.delivered:
        hint = (
            f"{client} has received a {reply.written_name}, and still sends the request again. "
            "What ends its retries?"
        )
    return Cause("reply-ignored", hint, [cite(reply, fact)])


def _why_server_is_silent(past: Past, request: Envelope, arrival_steps: list[Step]) -> Cause:
    """Explain why the server did not reply in the last of the steps in which a request arrived."""
    client = request.sender
    number = request["number"]
    silence = cite_arrival(past, arrival_steps[-1])
    if release := _first_reaching(past, request, "done", number):
        hint = (
            f"{client} sent done={release['done']} while its request {number} was pending. "
            "`done` may include a number only when all requests up to that number are complete"
        )
        return Cause("done-too-high", hint, [_cite_done(release), silence])
    if answering_steps := [step for step in arrival_steps if step.sent]:
        hint = (
            f"The server's reply to Request {number} was lost, "
            "and it does not reply to the retries. Does it send the saved reply again?"
        )
        return Cause("silent-on-retry", hint, [silence, cite_arrival(past, answering_steps[0])])
    if later := _first_reaching(past, request, "number", number + 1, before=arrival_steps[0].seq):
        hint = (
            f"Request {number} arrived after one with a higher number, and the server has never "
            "replied to it. Does it assume that requests arrive in order?"
        )
        return Cause("overtaken", hint, [cite_arrival(past, arrival_steps[0]), cite_request(later)])
    return Cause("server-silent", evidence=[silence, cite_arrival(past, arrival_steps[0])])


def why_wrong(past: Past, anomaly: Anomaly) -> Cause | None:
    """Explain why a reply is not linearizable."""
    call = anomaly.call
    write = anomaly.write
    assert call.reply is not None and call.end_seq is not None
    to_server = past.sent(call.node, to=SERVER, since=call.time)
    if not any(message.seq < call.end_seq for message in to_server):
        hint = (
            f"{call.node} replied without contacting the server, but other clients may have "
            "written since"
        )
        return Cause("answered-locally", hint)
    if anomaly.kind == "applied-twice" and write is not None:
        return _why_executed_again(past, write)
    if cause := _why_misidentified(past, call):
        answers = [cite_arrival(past, step) for step in arrivals(past, call)[:1]]
        return cause._replace(evidence=[*cause.evidence, *answers])
    if cause := _why_reply_mismatched(past, call):
        return cause

    # A Put that is executed twice makes no value appear twice, but it undoes the writes in between.
    # So look for any write to this key that was repeated.
    for other in reversed(past.calls):
        writes_same_key = other.kind != "Get" and other.request["key"] == call.request["key"]
        if not writes_same_key or other.seq >= call.end_seq:
            continue
        if cause := _why_executed_again(past, other):
            return cause

    write_arrivals = arrivals(past, write)[:1] if write else []
    evidence = [cite_arrival(past, step) for step in write_arrivals + arrivals(past, call)[:1]]
    if write_arrivals and (cause := _why_lost_in_crash(past, write_arrivals[0], call.end_seq)):
        return cause._replace(evidence=[*evidence, *cause.evidence])
    return Cause(anomaly.kind, evidence=evidence)


def _why_lost_in_crash(past: Past, arrival: Step, end_seq: float) -> Cause | None:
    """Detect that a restart lost data, between the arrival of a write and a later event."""
    assert arrival.message is not None
    data = _data_attribute(past)
    for boot in past.boots(SERVER, arrival.time):
        is_intact = data is not None and boot.after.get(data) == boot.before.get(data)
        if not arrival.seq < boot.seq < end_seq or (is_intact and not arrival.interrupted):
            continue

        request = f"{arrival.message.sender}'s Request {arrival.message['number']}"
        steps = [step for step in past.steps(SERVER) if arrival.seq <= step.seq < boot.seq]
        evidence = [cite(boot, "The server restarts")]
        if arrival.interrupted or any(step.written for step in steps):
            if data is None:  # The data may have survived, and be wrong for another reason.
                return Cause(
                    "restarted", f"The server restarted after receiving {request}", evidence
                )
            hint = (
                f"The server restarted after receiving {request}, and a value is missing. "
                "Is the whole store saved in one write, after `apply` and before the reply? Is it "
                "loaded in `start`?"
            )
        else:
            hint = (
                f"The server wrote nothing to its disk between {request} and its restart, and a "
                "value is missing. `self.disk[key] = value` writes to the disk, but a later change "
                "to `value`, or to a value that was read from the disk, does not"
            )
        return Cause("lost-in-crash", hint, evidence)
    return None


def _changes_data(past: Past, step: Step, data: str) -> bool:
    """Return whether a step changed the attribute `data`.

    If a crash interrupted the step, the next boot shows what had reached the disk.
    """
    state_after = step.after
    if step.interrupted and (later_boots := past.boots(step.node, step.time)):
        state_after = later_boots[0].after
    return bool(step.before.get(data) != state_after.get(data))


def _why_executed_again(past: Past, write: Call) -> Cause | None:
    """Detect that two copies of a write changed the data, and say in which circumstances."""
    data = _data_attribute(past)
    if data is None:
        return None
    executions = [step for step in arrivals(past, write) if _changes_data(past, step, data)]
    if len(executions) < 2:
        return None
    first, second = executions[:2]
    assert first.message is not None and second.message is not None
    evidence = [cite_arrival(past, second), cite_arrival(past, first)]

    number = first.message["number"]
    if request_id(first.message) != request_id(second.message):
        return _why_renumbered(past, write)

    fact = (
        f"The server executed {describe(write)} again when a copy of Request {number} arrived at "
        f"{second.time:.3f} s"
    )
    restart = _restart_between(past, SERVER, first.seq, second.seq)
    if release := _first_reaching(past, first.message, "done", number, before=second.seq):
        fact += f", after done={release['done']}"
        if lowering := _why_done_lowered(past, RequestId(write.node, number), first, second):
            facts = [*evidence, _cite_done(release), *lowering.evidence]
            return Cause(lowering.diagnosis, f"{fact}. {lowering.hint}", facts)
        hint = f"{fact}. Does it reject a request whose reply it has discarded?"
        return Cause("late-duplicate", hint, [*evidence, _cite_done(release), *restart])
    boots = [boot for boot in past.boots(SERVER) if first.seq < boot.seq < second.seq]
    restored = [(boot.after[name], first.before[name]) for boot in boots for name in first.changed]
    is_undone = any(not value or value == old_value for value, old_value in restored)
    if restart and (first.interrupted or is_undone):
        hint = f"{fact}, after a restart. {SAVED_TOGETHER}"
        return Cause("duplicate-after-crash", hint, evidence + restart)
    if restart and not any(step.changed.keys() - {data} for step in executions):
        # The server shows no saved replies. They may be private, and have been lost in the crash.
        return Cause("duplicate-executed", f"{fact}, after a restart", evidence + restart)
    advice = "Does it still have the saved reply, and look it up by client and number?"
    return Cause("duplicate-executed", f"{fact}. {advice}", evidence)


def _why_done_lowered(past: Past, id: RequestId, first: Step, second: Step) -> Cause | None:
    """Detect that the `done` of a late Request replaced a higher one, between two executions."""
    for step in reversed(past.steps(SERVER, first.time)):
        request = step.message
        if step.seq > second.seq or request is None or request.sender != id.client:
            continue
        for name, value in step.changed.items():
            old_value = step.before.get(name)
            if not (isinstance(value, dict) and isinstance(old_value, dict)):
                continue
            old = old_value.get(id.client)
            new = value.get(id.client)
            if type(old) is type(new) is int and new == request["done"] < id.number <= old:
                change = f"`{name}[{id.client!r}]` from {old} to {new}"
                fact = cite(step, f"The server lowers {change}", attribute=name, key=id.client)
                hint = f"A late Request with done={new} lowered {change}"
                return Cause("done-lowered", hint, [fact])
    return None


def _why_reply_mismatched(past: Past, call: Call) -> Cause | None:
    """Detect that a user got something other than the server's first reply to its request."""
    sent = attempts(past, call)
    if not sent or call.reply is None or call.answer is None:
        return None
    answer = call.reply["answer"]

    # Follow the causes back: from the user's answer to the server's Reply, and to its Request.
    server_reply = call.answer.cause
    if server_reply is not None and server_reply.kind == "Reply":
        request = server_reply.cause
        if request is not None and request["command"] != call.request:
            fact = f"{call.node} returned the reply to a different request"
            text = f"The server sends {call.node} the Reply to Request {request['number']}"
            evidence = [
                cite(server_reply, text),
                cite_request(request.original or request),
                cite_request(sent[-1]),
            ]
            question = "Does it match replies by their number?"
            if server_reply.request is not None:  # `call` has matched this reply to its request
                question = "Do two pending requests keep their values in the same attribute?"
            return Cause("reply-mismatched", f"{fact}. {question}", evidence)

    replies = [
        reply
        for step in arrivals(past, call)
        for reply in step.sent
        if reply.kind == "Reply" and reply.seq < call.answer.seq
    ]
    answers = [reply["answer"] for reply in replies]
    if answer not in answers:
        return None
    return _why_reply_is_foreign(past, replies[answers.index(answer)], first_reply=replies[0])


def _why_reply_is_foreign(past: Past, reply: Envelope, first_reply: Envelope) -> Cause | None:
    """Detect that the server's wrong reply did not come from its request's first execution."""
    request = reply.cause
    assert request is not None and reply.step is not None and first_reply.step is not None
    number = request["number"]
    evidence = [cite_arrival(past, reply.step)]
    if reply["number"] != number:
        hint = f"The server answered Request {number} with a Reply numbered {reply['number']}"
        return Cause("wrong-number", hint, evidence)

    is_read = request["command"]["$"] == "Get"
    if not is_read and first_reply["number"] == number and first_reply["answer"] != reply["answer"]:
        hint = (
            f"The server replied differently to two copies of Request {number}. Does a duplicate "
            "get the saved reply?"
        )
        return Cause("reply-changed", hint, [*evidence, cite_arrival(past, first_reply.step)])

    if _may_be_executed(past, first_reply):
        return None  # so another client can have got the same answer only by coincidence
    for other in past.sent(SERVER, "Reply"):
        is_same = (other["number"], other["answer"]) == (number, reply["answer"])
        if is_same and other.receiver != reply.receiver and other.seq < first_reply.seq:
            hint = (
                f"{other.receiver} got the same answer to its own Request {number}. "
                "Does the server identify a request by both client and number?"
            )
            evidence.append(cite(other, f"The server sends {other.receiver} that answer"))
            return Cause("ignores-client", hint, evidence)
    return None


def _may_be_executed(past: Past, reply: Envelope) -> bool:
    """Return whether a reply may have come from executing its request's command."""
    assert reply.step is not None and reply.cause is not None
    command = reply.cause["command"]
    data = _data_attribute(past)
    if data is None:
        return str(reply["answer"]).endswith(command.get("value", ""))
    table = reply.step.before.get(data)
    if command["$"] == "Get" and isinstance(table, dict):
        return bool(table.get(command["key"], "") == reply["answer"])
    return _changes_data(past, reply.step, data)


def why_unexpected(past: Past, answer: object, expected: dict[RequestId, str]) -> Cause:
    """Explain why the latest request got a wrong answer, in a part without a Client.

    Args:
        past: The run so far.
        answer: The wrong answer.
        expected: The correct answer to each request.
    """
    latest_id = request_id(past.received(SERVER, "Request")[-1])
    words = str(answer).split()
    if repeated_words := [word for word in words if words.count(word) > 1]:
        return _why_value_appears_twice(past, _arrivals_of_write(past, repeated_words))

    missing_words = set(expected[latest_id].split()) - set(words)
    write_arrivals = _arrivals_of_write(past, missing_words)
    evidence = [cite_arrival(past, step) for step in write_arrivals[:1]]
    if write_arrivals and (cause := _why_lost_in_crash(past, write_arrivals[0], math.inf)):
        return cause._replace(evidence=[*evidence, *cause.evidence])

    if answering_steps := [step for step in arrivals_of(past, latest_id)[:-1] if step.sent]:
        hint = "This request is a retry. Does it get the same reply as the first time?"
        return Cause("reply-changed", hint, [cite_arrival(past, answering_steps[0])])
    for other, other_answer in expected.items():
        if other != latest_id and other.number == latest_id.number and other_answer == answer:
            hint = (
                f"That is the answer to another client's Request {latest_id.number}. "
                "Does the store identify a request by both client and number?"
            )
            return Cause("ignores-client", hint, [cite_arrival(past, arrivals_of(past, other)[0])])
    return Cause("wrong-reply", evidence=evidence)


def arrivals_of(past: Past, id: RequestId) -> list[Step]:
    """Return the steps in which the server received a request, in a part without a Client."""
    return [step for step in past.steps(SERVER) if step.message and request_id(step.message) == id]


def _arrivals_of_write(past: Past, words: Collection[str]) -> list[Step]:
    """Return the arrivals of the first request that wrote one of these words."""
    for request in past.received(SERVER, "Request"):
        if str(request["command"].get("value", "")).strip() in words:
            return arrivals_of(past, request_id(request))
    return []


def _why_value_appears_twice(past: Past, write_arrivals: list[Step]) -> Cause:
    """Explain a repeated value by the arrivals of the request that wrote it."""
    if len(write_arrivals) < 2:
        return Cause("wrong-reply", evidence=[cite_arrival(past, step) for step in write_arrivals])
    first, *_, last = write_arrivals
    request = last.message
    assert request is not None
    evidence = [cite_arrival(past, first), cite_arrival(past, last)]
    if _first_reaching(past, request, "number", request["number"] + 1, before=last.seq):
        hint = (
            "A late duplicate arrived, and a value now appears twice. "
            "Does the store reject a request whose reply it has discarded?"
        )
        return Cause("late-duplicate", hint, evidence)
    if restart := _restart_between(past, SERVER, first.seq, last.seq):
        hint = f"A value appears twice after a restart. {SAVED_TOGETHER}"
        return Cause("duplicate-after-crash", hint, evidence + restart)
    hint = "A value appears twice. How does the store recognize a retry?"
    return Cause("duplicate-executed", hint, evidence)


def why_large(past: Past, node: str) -> Cause:
    """Say what takes the most room on a disk, and whether a client's `done` is stuck."""
    disk = past.disk[node]
    key = max(disk, key=lambda key: encoded_size(disk[key]))
    place = f"disk[{key!r}]"
    value = disk[key]
    if isinstance(value, dict) and value:
        name, item = max(value.items(), key=lambda entry: encoded_size(entry[1]))
        if isinstance(item, dict | list):
            place += f"[{name!r}]"
            value = item
    text = f"{node}'s `{place}` holds {encoded_size(value):,} bytes by now"
    writes = [step for step in past.steps(node) if key in step.written]
    evidence = [cite(write, text) for write in writes[-1:]]

    if node == SERVER:
        for client in past.nodes:
            if cause := _why_done_is_stuck(past, client):
                return cause._replace(evidence=[*evidence, *cause.evidence])
    return Cause("too-large", evidence=evidence)


def _why_done_is_stuck(past: Past, client: str) -> Cause | None:
    """Detect that a client has had many replies which its `done` has never covered."""
    requests = [sent for sent in past.sent(client, "Request", SERVER) if type(sent["done"]) is int]
    if not requests:
        return None
    done = max(request["done"] for request in requests)
    arrival_steps: dict[int, Step] = {}  # by number
    for step in past.steps(client):
        reply = step.message
        if (
            reply
            and reply.kind == "Reply"
            and type(reply["number"]) is int
            and reply["number"] > done
        ):
            arrival_steps.setdefault(reply["number"], step)
    if len(arrival_steps) < STUCK_DONE:
        return None

    oldest = min(arrival_steps)
    last = requests[-1]
    hint = (
        f"{client}'s `done` has never exceeded {done}, although it has received the replies to "
        f"{count_of(len(arrival_steps), 'request')} with higher numbers"
    )
    evidence = [
        cite(arrival_steps[oldest], f"{client} receives the Reply to Request {oldest}"),
        cite(last, f"{client}'s Request {last['number']} still says done={last['done']}"),
    ]
    first_with_done = next(request for request in requests if request["done"] == done)
    if done and (restart := _restart_between(past, client, first_with_done.seq, last.seq)):
        hint += ". It has restarted since. Will it ever retry a request from before the restart?"
        evidence += restart
    return Cause("done-stuck", hint, evidence)
