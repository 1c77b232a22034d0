"""Evidence for a stall: what the waiting party asked for, and what became of it.

The trace says which reply answers a `call`. But a protocol may also answer with a message of its
own. So the texts here state only what was sent and received, and draw no conclusion.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import islice
from typing import Any, NamedTuple

from labkit.checkers.runs.evidence import cite, describe_call, describe_step, describe_value
from labkit.checkers.runs.names import Kind
from labkit.checkers.runs.past import Past
from labkit.checkers.runs.steps import Call, Envelope, Step
from labkit.engine.data.violation import Evidence
from labkit.engine.trace.descriptions import describe_with

# A client waits for its node, which waits for a server, which waits for its peers.
_MAX_HOPS = 3
# A node's last request is among this many of its messages, unless it has only answered for long.
_MAX_RECENT_MESSAGES = 200
# A request takes a few rounds of messages, each to a few nodes. What follows those is retries.
_MAX_CONSEQUENCES = 30
# A receiver that has been silent for fewer seconds may be about to answer.
_MIN_SILENCE = 0.1
# Heartbeats and retries come at least this often, in seconds.
_MAX_PERIOD = 1.0
# A node that asks an unreachable peer this often, and nobody else meanwhile, is waiting for it.
_MIN_FUTILE_ATTEMPTS = 3
# A longer message goes by its name alone. A report's code shows its fields.
_MAX_MESSAGE_CHARACTERS = 40


class _Fate(NamedTuple):
    """What became of a request.

    Attributes:
        facts: The evidence.
        is_answered: Whether a message came back.
        silent_arrival: The step in which it arrived, if the receiver has sent nothing back since.
        is_lost_by_chance: Whether a lossy link dropped it, or what came back.
        is_ignored: Whether it arrived and got no answer, or one that left no mark in the trace.
        lost_retry: The loss of a later attempt, if the other fields are about an earlier one.
    """

    facts: list[Evidence]
    is_answered: bool = False
    silent_arrival: Step | None = None
    is_lost_by_chance: bool = False
    is_ignored: bool = False
    lost_retry: Evidence | None = None


def cite_stall(
    past: Past,
    waiting: str | Call | Envelope,
    *,
    kind: Kind | None = None,
    to: str | None = None,
    since: float = 0.0,
) -> list[Evidence]:
    """Return evidence of what a node or a client last asked for, and of what became of it.

    The request was lost, or it arrived and nothing came back, or what came back was lost, or it
    arrived too. If the receiver is silent, the evidence goes on with what that node asked for.
    If a retry was lost by chance, but an earlier attempt arrived and was ignored, that comes first.

    Args:
        past: The run.
        waiting: The id of a node or of a client, or else the very call or message to follow.
        kind: For a node, consider only messages of this class.
        to: For a node, consider only messages to this receiver.
        since: For a node, consider only messages that were sent at this time or later.

    Example:
        >>> from labkit import Cluster, Message, Node, on
        >>> from labkit.checkers import Past, cite_stall
        >>> class Ping(Message):
        ...     pass
        >>> class Rude(Node):
        ...     def start(self):
        ...         self.broadcast(Ping())
        ...     @on(Ping)
        ...     def ping(self, msg, sender):
        ...         pass
        >>> cluster = Cluster(Rude, size=2)
        >>> _ = cluster.run(1.0)
        >>> cite_stall(Past.of(cluster.trace), "n1")[0].text
        'n2 receives Ping() from n1, and no reply follows'
    """
    if isinstance(waiting, str) and waiting not in past.nodes:
        calls = [call for call in past.calls if call.client == waiting]
        if not calls:
            return []
        waiting = _last_ended(calls)

    if isinstance(waiting, Call):
        waiting = _last_ended(_attempts_until(past, waiting))
        text = describe_call(waiting)
        if waiting.reply is not None:  # The request has a row of its own.
            text = f"{waiting.client} gets {describe_value(waiting.reply)} from {waiting.node}"
        requests = [] if waiting.question is None else [waiting.question]
        return [cite(waiting, text), *_follow(past, requests)]
    if isinstance(waiting, Envelope):
        return _follow(past, [waiting])

    sent = past.sent(waiting, kind, to, since)
    requests = _last_requests(past, sent)
    if to is not None and not requests:
        requests = sent[-1:]  # The receiver is a client.
    if requests:
        return _follow(past, requests, since)
    return _cite_silence(past, waiting, kind, to, since)


def _attempts_until(past: Past, call: Call) -> list[Call]:
    """Return a client's unanswered calls with the same request as this one, and then this one."""
    earlier_calls = [
        other
        for other in past.calls
        if other.seq < call.seq and other.client == call.client and other.reply is None
    ]
    return [*(other for other in earlier_calls if other.request == call.request), call]


def _last_ended(calls: Sequence[Call]) -> Call:
    """Return a client's last call, or the one before if it has only just tried again."""
    last_call = calls[-1]
    question = last_call.question
    is_on_its_way = question is None or _is_in_flight(question)
    if is_on_its_way and len(calls) > 1:
        return calls[-2]
    return last_call


def _is_in_flight(envelope: Envelope) -> bool:
    return envelope.delivered is None and not envelope.dropped


def _has_settled(past: Past, request: Envelope) -> bool:
    """Return whether a request is lost, or has arrived and has had the time to be answered."""
    arrival = _arrival_of(past, request)
    if arrival is None:
        return bool(request.dropped)
    answer = _first_answer(past, arrival, request.sender)
    if answer is None:
        return past.now - arrival.time >= _MIN_SILENCE
    return bool(answer.dropped) or _arrival_of(past, answer) is not None


def _first_answer(past: Past, arrival: Step, asker: str) -> Envelope | None:
    """Return the reply to a request, or else the first message back that may be an answer.

    That is no reply to another request, and none that a timer has been sending anyway. One of the
    same kind as those, or as the request, counts only if nothing else comes back. This only
    chooses what to cite: no text may say that such a message is the answer, or that none is.
    """
    assert arrival.message is not None
    request = arrival.message.original or arrival.message
    recent = past.sent(arrival.node, to=asker, since=arrival.time - _MAX_PERIOD)
    sent_back = [sent for sent in recent if sent.seq > arrival.first]
    if replies := [sent for sent in sent_back if sent.request is request]:
        return replies[0]

    heartbeats = {
        (sent.step.timer, sent.kind)
        for sent in recent
        if sent.step is not None and sent.step.timer and sent.seq < arrival.first
    }
    answers = [
        sent
        for sent in sent_back
        if sent.request is None
        if sent.step is None or (sent.step.timer, sent.kind) not in heartbeats
    ]
    unlikely_kinds = {request.kind, *(kind for _, kind in heartbeats)}
    return min(answers, key=lambda sent: sent.kind in unlikely_kinds, default=None)


def _is_reply(envelope: Envelope) -> bool:
    """Return whether a message is a reply. In an exchange between two nodes, every other one is."""
    is_reply = False
    while envelope.request is None:
        if envelope.cause is None or envelope.cause.sender != envelope.receiver:
            return is_reply
        is_reply = not is_reply
        envelope = envelope.cause
    return not is_reply


def _last_requests(past: Past, sent: Sequence[Envelope]) -> list[Envelope]:
    """Return what a node last asked others for, or else itself: in one step, and in retries."""
    to_nodes = [envelope for envelope in sent if envelope.receiver in past.nodes]
    to_peers = [envelope for envelope in to_nodes if envelope.receiver != envelope.sender]
    recent = (to_peers or to_nodes)[-_MAX_RECENT_MESSAGES:]
    requests = [envelope for envelope in recent if not _is_reply(envelope)] or recent
    requests = _without_futile(past, requests)
    # A node that retries nearly always has a message on its way, which says nothing yet.
    settled_requests = (sent for sent in reversed(requests) if _has_settled(past, sent))
    last_request = next(settled_requests, None)
    if last_request is None:
        return requests[-1:]
    last_sends = [
        sent
        for sent in requests
        if (sent.step, sent.kind) == (last_request.step, last_request.kind)
    ]
    # A node that retries may also look up whom to ask, and that is answered every time.
    retries = {
        sent.kind: sent
        for sent in requests
        if sent.kind != last_request.kind and sent.time >= last_request.time - _MAX_PERIOD
        if _has_settled(past, sent) and _is_retry(sent, requests)
    }
    return [*(sent for sent in last_sends if _has_settled(past, sent)), *retries.values()]


def _is_retry(request: Envelope, requests: list[Envelope]) -> bool:
    return any(
        (sent.receiver, sent.message) == (request.receiver, request.message)
        for sent in requests
        if sent.seq < request.seq
    )


def _without_futile(past: Past, requests: list[Envelope]) -> list[Envelope]:
    """Leave out the requests to nodes that cannot be reached, unless those are all that goes on."""
    reachable = [sent for sent in requests if past.connected(sent.sender, sent.receiver)]
    if not reachable:
        return requests
    later_steps = {sent.step for sent in requests if sent.time > reachable[-1].time}
    return requests if len(later_steps) >= _MIN_FUTILE_ATTEMPTS else reachable


def _cite_silence(
    past: Past, node: str, kind: Kind | None, to: str | None, since: float
) -> list[Evidence]:
    """Cite the last change at a node that has not sent what it should. Later steps only idle."""
    steps = [step for step in past.steps(node) if step.changed or step.cause == "boot"]
    if not steps:
        return []
    what = "anything" if kind is None else getattr(kind, "__name__", kind)
    text = f"{describe_step(steps[-1])}. It never sends {what} to {to or 'another node'}"
    if since > 0:
        text += f" after {since:.2f} s"
    return [cite(steps[-1], text)]


def _follow(past: Past, requests: Sequence[Envelope], since: float = 0.0) -> list[Evidence]:
    """Cite the fate of one of these requests, and then those of the requests that it waits for."""
    facts: list[Evidence] = []
    senders: set[str] = set()
    while requests and len(senders) < _MAX_HOPS and requests[0].sender not in senders:
        senders.add(requests[0].sender)
        # Of a broadcast, a request that got no answer tells most.
        fates = [_fate_of_attempts(past, request, since) for request in requests]
        fate = min(fates, key=lambda fate: fate.is_answered)
        facts += fate.facts
        if fate.lost_retry is not None:
            facts.append(fate.lost_retry)
        answered_fates = [other for other in fates if other.is_answered and other is not fate]
        if answered_fates:
            facts += answered_fates[0].facts[-1:]

        arrival = fate.silent_arrival
        if arrival is None:
            break
        # The receiver may be busy with other things, so follow only what this request made it send.
        passed_on = _consequences(past, arrival)
        related_sends = [
            sent
            for sent in past.sent(arrival.node, since=arrival.time)
            if sent.message in passed_on or any(_resembles(sent, first) for first in arrival.sent)
        ]
        requests = _last_requests(past, related_sends)
    return facts


def _resembles(retry: Envelope, request: Envelope) -> bool:
    """Return whether a message may be a retry that updates one field, such as a piggybacked ack."""
    if retry.kind != request.kind:
        return False
    old_fields = request.fields
    matches = [old_fields.get(name) == value for name, value in retry.fields.items() if name != "$"]
    return matches.count(False) <= 1 < matches.count(True)


def _consequences(past: Past, arrival: Step) -> list[Any]:
    """Return the first messages that a node sends in a step, or in reaction to their answers.

    What else they set off may be other business, such as a log's entries for other clients.
    """
    sends = list(arrival.sent)
    for request in islice(sends, _MAX_CONSEQUENCES):  # The list grows meanwhile.
        request_arrival = _arrival_of(past, request)
        answer = request_arrival and _first_answer(past, request_arrival, request.sender)
        if reaction := answer and _arrival_of(past, answer):
            sends += [sent for sent in reaction.sent if sent not in sends]
    return [sent.message for sent in sends]


def _arrival_of(past: Past, envelope: Envelope) -> Step | None:
    """Return the step in which a message, or a duplicate of it, first arrived."""
    for step in past.steps(envelope.receiver, since=envelope.time):
        if step.message is not None and envelope in (step.message, step.message.original):
            return step
    return None


def _fate_of_attempts(past: Past, request: Envelope, since: float) -> _Fate:
    """Return the fate of a request, or that of an earlier attempt if that tells more.

    On a lossy link, the last of many retries is often lost. To cite it alone would blame the
    network, although the attempts that got through did not help either.
    """
    fate = _fate_of(past, request)
    if not fate.is_lost_by_chance:
        return fate

    for attempt in reversed(_earlier_attempts(past, request, since)):
        earlier_fate = _fate_of(past, attempt)
        if earlier_fate.is_ignored:
            return earlier_fate._replace(lost_retry=fate.facts[-1])
        if earlier_fate.is_answered:
            break  # That exchange was complete, so what came after it is a new request.
    return fate


def _earlier_attempts(past: Past, request: Envelope, since: float) -> list[Envelope]:
    """Return the recent messages that a request repeats, oldest first."""
    if request.step is None:
        calls = [call for call in past.calls if call.client == request.sender]
        sent = [call.question for call in calls if call.question is not None]
    else:
        sent = past.sent(request.sender, since=since)
    return [
        envelope
        for envelope in sent[-_MAX_RECENT_MESSAGES:]
        if envelope.seq < request.seq
        and envelope.receiver == request.receiver
        and envelope.message == request.message
    ]


def _fate_of(past: Past, request: Envelope) -> _Fate:
    asker = request.sender
    receiver = request.receiver
    arrival = _arrival_of(past, request)
    if arrival is None:
        return _Fate([_cite_transit(past, request)], is_lost_by_chance=request.dropped == "loss")

    receiving = f"{receiver} receives {_describe(request)} from {asker}"
    answer = _first_answer(past, arrival, asker)
    if answer is None:
        facts = [cite(arrival, receiving + _describe_silence(past, arrival, request))]
        crashes = [
            fault
            for fault in past.faults
            if fault.kind == "crash" and fault.node == receiver and fault.seq > arrival.first
        ]
        if crashes:
            facts.append(cite(crashes[0], f"{receiver} crashes"))
        return _Fate(facts, silent_arrival=arrival, is_ignored=True)

    if answer.step is arrival:
        verb = "sends back" if answer.request is None else "replies with"
        receiving += f", and {verb} {answer.written_name}"
    answer_arrival = _arrival_of(past, answer)
    if answer_arrival is None:
        facts = [cite(arrival, receiving), _cite_transit(past, answer)]
        return _Fate(
            facts,
            is_answered=answer.delivered is not None,
            is_lost_by_chance=answer.dropped == "loss",
        )

    text = f"{asker} receives {_describe(answer)} from {receiver}"
    if answer.request is None and _is_call(past, request):
        text += ", which is not the reply to its `call`"
    is_ignored = not (answer_arrival.changed or answer_arrival.sent or answer_arrival.written)
    facts = [cite(arrival, receiving), replace(cite(answer_arrival, text), is_trigger=True)]
    return _Fate(facts, is_answered=True, is_ignored=is_ignored)


def _is_call(past: Past, request: Envelope) -> bool:
    call_ids = past.trace.causes.calls.get(request.sender, {}).values()
    return (request.original or request).id in call_ids


def _describe_silence(past: Past, arrival: Step, request: Envelope) -> str:
    """Say what is certain about a request to which no answer was found.

    Unless it is a call, any later message to the asker may be its answer, even a heartbeat.
    """
    asker = request.sender
    since_arrival = past.sent(arrival.node, to=asker, since=arrival.time)
    sent_back = [sent for sent in since_arrival if sent.seq > arrival.first]
    if _is_call(past, request) or not sent_back:
        return ", and no reply follows"
    return "" if sent_back[0].step is arrival else f", and sends nothing to {asker} in this step"


def _describe(envelope: Envelope) -> str:
    text = describe_value(envelope.message)
    return text if len(text) <= _MAX_MESSAGE_CHARACTERS else envelope.written_name


def _cite_transit(past: Past, envelope: Envelope) -> Evidence:
    """Cite a message that no node has received."""
    message = _describe(envelope)
    subject = f"{message} from {envelope.sender} to {envelope.receiver}"
    if envelope.dropped:
        loss = next(event for event in past.trace.select("drop") if event.id == envelope.id)
        return cite(loss, describe_with(loss, message))
    if envelope.delivered is not None and envelope.receiver not in past.nodes:
        return cite(envelope, f"{envelope.sender} sends {message} to {envelope.receiver}")
    return cite(envelope, f"{subject} has not been handled yet")
