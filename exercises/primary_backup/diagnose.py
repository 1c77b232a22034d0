"""Tracks the views of a run, and uses them to explain a wrong or missing reply."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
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
    nested_values,
    plain,
)
from labkit.authoring.key_value import Anomaly, describe

from ..rpc.diagnose import GAVE_UP, arrivals, attempts

SERVICE = "views"
# A longer gap between two pings, in seconds, means that one is missing. The view service may then
# suspect the server.
MAX_PING_GAP = 0.12
SUSPICION_LIFETIME = 0.5  # seconds for which such a silence justifies a new view
# A primary that has sent its backup nothing for so many seconds has stopped retrying.
RETRY_SILENCE = 1.0
FENCING_QUESTION = "Does it refuse every message from another view, whether older or newer?"


def is_server(node: str) -> bool:
    """Return whether this node is one of n1, n2, ..."""
    return node.startswith("n")


@dataclass
class View:
    """A view that the view service has announced.

    Attributes:
        announcement: The message that first announced it.
        boots: Each member's boot number when it joined. If it has booted since, its data is lost.
        earliest_boots: The boot numbers at the announcement before. The view service may have
            decided on the view with these, and announced it only in reply to a later boot.
        acknowledged: Whether a ping of the primary has acknowledged the view.
        confirmed: Whether such a ping came from the primary's latest known boot, so that the view
            service had no reason to discard it.
    """

    number: int
    primary: str
    backup: str | None
    announcement: Envelope
    boots: dict[str, int]
    earliest_boots: dict[str, int]
    acknowledged: bool = False
    confirmed: bool = False

    @property
    def time(self) -> float:
        return self.announcement.time

    @property
    def members(self) -> list[str]:
        return [self.primary] if self.backup is None else [self.primary, self.backup]

    def __str__(self) -> str:
        return f"view {self.number} (primary {self.primary}, backup {self.backup or 'none'})"


class Views:
    """What the view service has heard and announced so far.

    Attributes:
        current: The latest view.
        history: All views, in order.
        ever_acknowledged: Whether any view has been acknowledged. Until then there is no data.
        boots: The highest boot number in each server's pings.
        boots_at_announcement: What `boots` was when the view service last sent a view.
    """

    def __init__(self) -> None:
        self.current: View | None = None
        self.history: list[View] = []
        self.ever_acknowledged = False
        self.boots: dict[str, int] = {}
        self.boots_at_announcement: dict[str, int] = {}
        self._last_ping: dict[str, float] = {}
        # For each server, the last time that its ping ended a silence or had another boot number.
        self._last_irregular: dict[str, float] = {}

    @classmethod
    def of(cls, past: Past) -> Views:
        """Replay the view service's steps in a run so far."""
        views = cls()
        for step in past.steps(SERVICE):
            if step.message is not None and step.message.kind == "Ping":
                views.ping(step.message, step.time)
            for message in step.sent:
                views.announce(message)
        return views

    def ping(self, message: Envelope, now: float) -> None:
        """Record a Ping that reaches the view service at the time `now`."""
        server = message.sender
        boot = message["boot"]
        if type(boot) is not int:
            return

        has_other_boot = boot != self.boots.get(server, boot)
        was_silent = now > self._last_ping.get(server, now) + MAX_PING_GAP
        if has_other_boot or was_silent:
            self._last_irregular[server] = now

        is_fresh = boot >= self.boots.get(server, 0)
        if is_fresh:
            # A new dictionary, because `boots_at_announcement` may refer to the old one.
            self.boots = self.boots | {server: boot}
            self._last_ping[server] = now

        view = self.current
        if view is not None and server == view.primary and message["view"] == view.number:
            view.acknowledged = True
            self.ever_acknowledged = True
            if is_fresh:
                view.confirmed = True

    def announce(self, message: Envelope) -> View | None:
        """Record a message that is sent, and return the view that it announces, if that is new."""
        if message.sender != SERVICE or message.kind != "View":
            return None
        number = message["number"]
        primary = message["primary"]
        backup = message["backup"]
        if type(number) is not int or number == 0:
            return None
        if not isinstance(primary, str) or not isinstance(backup, str | None):
            return None

        earlier_boots = self.boots_at_announcement
        self.boots_at_announcement = self.boots
        old_view = self.current
        if old_view is not None and (number, primary, backup) == (
            old_view.number,
            old_view.primary,
            old_view.backup,
        ):
            return None

        boots = {id: self.boots.get(id, 1) for id in (primary, backup) if id is not None}
        if old_view is not None and primary in old_view.boots and self.ever_acknowledged:
            # The primary has the data only if it has not restarted since the previous view.
            boots[primary] = old_view.boots[primary]
        earliest_boots = {id: min(boot, earlier_boots.get(id, boot)) for id, boot in boots.items()}
        self.current = View(
            number, primary, backup, message, boots=boots, earliest_boots=earliest_boots
        )
        self.history.append(self.current)
        return self.current

    def is_suspect(self, server: str, view: View, now: float) -> bool:
        """Return whether the view service has a reason to think that a member of `view` is lost."""
        is_silent = now > self._last_ping.get(server, -1.0) + MAX_PING_GAP
        was_irregular = now < self._last_irregular.get(server, -1.0) + SUSPICION_LIFETIME
        return is_silent or was_irregular or self.boots[server] > view.earliest_boots[server]


def cite_view(view: View) -> Evidence:
    return cite(view.announcement, f"The view service announces {view}")


def cite_last_ping(past: Past, server: str | None = None) -> list[Evidence]:
    """Cite the last Ping that has reached the view service from a server, or from any."""
    return [
        cite(ping, f"{ping.sender} pings with boot={ping['boot']!r} and view={ping['view']!r}")
        for ping in past.received(SERVICE, "Ping", server)[-1:]
    ]


def _is_from_peer(past: Past, message: Envelope) -> bool:
    """Return whether a message comes from a server other than its receiver."""
    sender = message.sender
    return sender != message.receiver and sender in past.nodes and is_server(sender)


class Handover(NamedTuple):
    """The steps in which another server changed a server's attributes, and that stand out.

    Attributes:
        first: The first since it last became a backup, which is usually the state transfer.
        odd: The last whose message is from another view, or repeats that of the first.
    """

    first: Step | None
    odd: Step | None


def _handover(past: Past, server: str, before: int) -> Handover:
    """Find a server's handover as of the event with this sequence number."""
    first_message: Envelope | None = None
    first_change: Step | None = None
    odd_change: Step | None = None
    for step in past.steps(server):
        if step.seq > before:
            break
        if step.cause == "boot":
            odd_change = None
        if step.cause == "boot" or ("view" in step.changed and step.after["role"] == "backup"):
            first_message = None
            first_change = None

        message = step.message
        if not (message and step.changed and _is_from_peer(past, message)):
            continue
        is_repetition = first_message is not None and message.fields == first_message.fields
        if is_repetition or _view_of_sender(message) != step.before["view"]:
            odd_change = step
        first_message = first_message or message
        first_change = first_change or step
    return Handover(first=first_change, odd=odd_change)


def cite_handover(past: Past, server: str, before: int) -> list[Evidence]:
    """Cite where a server's data may have come from, as of the event with this sequence number."""
    handover = _handover(past, server, before)
    steps = [handover.odd, handover.first]
    if handover.first and (transfer := handover.first.message):
        # The data may have been wrong at the sender already.
        steps.append(_handover(past, transfer.sender, before=transfer.seq).odd)
    return [_cite_change(step) for step in dict.fromkeys(steps) if step is not None]


def _view_of_sender(message: Envelope) -> object:
    return message.step.after["view"] if message.step else None


def _cite_change(step: Step) -> Evidence:
    """Cite a step in which a message from another server changed a server's attributes."""
    message = step.message
    assert message is not None
    text = (
        f"{step.node}, in view {step.before['view']}, acts on the {message.written_name} that "
        f"{message.sender} sent in view {_view_of_sender(message)}"
    )
    return cite(step, text, attribute="view")


def _cite_takeover(past: Past, reply: Envelope, key: str) -> list[Evidence]:
    """Cite the step in which a reply's sender last became the primary, with what it held then."""
    server = reply.sender
    for step in reversed(past.steps(server)):
        if step.first > reply.seq or step.changed.get("role") != "primary":
            continue
        text = f"{server} becomes the primary of view {step.after['view']}"
        data = step.after.get("store.data")  # None if the design keeps its data elsewhere
        if isinstance(data, dict):
            value = f"{key} = {brief(repr(data[key]))}" if key in data else f"no value for {key}"
            text += f", and its store has {value}"
        return [cite(step, text, attribute="store.data")]
    return []


def _last_transfer(past: Past, backup: str) -> tuple[Envelope, list[Envelope]] | None:
    """Look at the last view with this backup, and return None unless it was acknowledged.

    Returns:
        The Ping that acknowledged it, and what the primary had heard from the backup in that view.
    """
    views = [view for view in Views.of(past).history if view.backup == backup]
    if not views or not views[-1].acknowledged:
        return None
    view = views[-1]
    ping = next(ping for ping in past.sent(view.primary, "Ping") if ping["view"] == view.number)
    answers = [
        step.message
        for step in past.steps(view.primary, view.time)
        if step.first < ping.seq and step.message and step.message.sender == backup
    ]
    return ping, answers


def early_acknowledgement(past: Past, backup: str) -> Cause | None:
    """Detect that a primary with data did not wait for this backup before it acknowledged."""
    transfer = _last_transfer(past, backup)
    if transfer is None:
        return None
    ping, answers = transfer
    had_data = any(reply.seq < ping.seq for reply in past.sent(kind="Reply"))
    if answers or not had_data:
        return None
    fact = f"{ping.sender} acknowledged view {ping['view']}"
    hint = (
        f"{fact} without hearing from its backup {backup} in that view. Does it wait until the "
        "backup has the data? And what does it do if a view ends during that wait?"
    )
    text = (
        f"{ping.sender} acknowledges view {ping['view']} without hearing from its backup {backup}"
    )
    return Cause("acknowledged-too-early", hint, [cite(ping, text)])


def why_stalled(past: Past, view: View, diagnosis: str) -> Cause:
    """Explain a primary's silence, which may go back to a transfer between different views."""
    cause = _why_backup_is_awaited(past, view, diagnosis)
    evidence = list(cause.evidence)
    for server in reversed(view.members):
        evidence += cite_handover(past, server, before=past.seq)
    for server in view.members:
        transfer = _last_transfer(past, server)
        if transfer is None:
            continue
        ping, answers = transfer
        if answers and all(_view_of_sender(answer) != ping["view"] for answer in answers):
            hint = (
                f"{ping.sender} acknowledged view {ping['view']} after hearing from {server}, "
                f"which was in view {_view_of_sender(answers[-1])}. {FENCING_QUESTION}"
            )
            return Cause(diagnosis, hint, evidence)
    if cause.hint:
        return cause
    return Cause(diagnosis, evidence=evidence)


def _why_backup_is_awaited(past: Past, view: View, diagnosis: str) -> Cause:
    """Say what became of a primary's last message to its backup in a view."""
    primary = view.primary
    backup = view.backup
    if primary not in past.nodes or backup not in past.nodes:
        return Cause(diagnosis)
    sent = past.sent(primary, to=backup, since=view.time)
    settled = [message for message in sent if message.dropped or message.delivered is not None]
    if not settled:
        if sent or past.state[primary]["view"] != view.number:
            return Cause(diagnosis)
        text = f"{primary} begins view {view.number}, and sends its backup {backup} nothing in it"
        return Cause(diagnosis, evidence=[past.cite(primary, "view", text)])

    message = settled[-1]
    has_stopped = message is sent[-1] and message.time < past.now - RETRY_SILENCE
    text = f"{primary} still sends its backup {backup} a {message.written_name}"
    if has_stopped:
        text = f"{primary} sends its backup {backup} a {message.written_name}, and nothing after it"
    evidence = [cite(message, text)]

    answers = past.sent(backup, to=primary, since=view.time)
    if later_answers := [answer for answer in answers if answer.seq > message.seq]:
        answer = later_answers[0]
        evidence.append(cite(answer, f"{backup} then sends {primary} a {answer.written_name}"))
    else:
        evidence += [
            cite(step, f"{backup}, in view {step.after['view']}, does not answer it")
            for step in past.steps(backup, message.time)
            if step.message is message
        ]
    # Whatever has arrived since may be the answer, even if it was sent for an earlier attempt.
    if past.received(primary, sender=backup, since=message.time):
        return Cause(diagnosis, evidence=evidence)
    if has_stopped:
        hint = (
            f"{primary} has had no answer to its {message.written_name}, and has sent {backup} "
            f"nothing since {message.time:.3f} s. Does it retry until it gets an answer, or the "
            "view ends?"
        )
        return Cause(diagnosis, hint, evidence)
    cause = Cause(diagnosis, evidence=evidence)
    if not answers or later_answers or message.dropped or message.delivered == past.now:
        return cause
    return _why_retry_is_ignored(message, answers[-1], cause)


def _why_retry_is_ignored(retry: Envelope, last_answer: Envelope, cause: Cause) -> Cause:
    """Add to a cause that the backup's last answer was to an earlier copy, and was lost, if so."""
    request = last_answer.cause
    if not last_answer.dropped or request is None or request.fields != retry.fields:
        return cause
    backup = retry.receiver
    hint = (
        f"{backup}'s answer to {retry.sender}'s {retry.written_name} was lost, and it does not "
        "answer the retries. Does a duplicate get an acknowledgement too?"
    )
    text = f"{backup} answers a {retry.written_name}, but the answer is lost"
    return Cause(cause.diagnosis, hint, [*cause.evidence, cite(last_answer, text)])


def why_unanswered(past: Past, call: Call) -> Cause | None:
    """Explain why a request has no reply, although a server has the data and no fault occurs."""
    view = Views.of(past).current
    if view is None or view.primary not in past.nodes:
        return None

    clerk = call.node
    since = past.now - GAVE_UP
    if not any(is_server(message.receiver) for message in past.sent(clerk, since=since)):
        hint = f"{clerk} has sent the servers nothing for {GAVE_UP:g} s. What is it waiting for?"
        return Cause("not-retrying", hint)

    down_members = [id for id in view.members if id not in past.up]
    if down_members:
        hint = f"{down_members[0]} is down, and the view service has not replaced {view}"
        if not view.acknowledged:
            hint += ". Is it waiting for an acknowledgement that cannot arrive?"
        return Cause("not-replaced", hint, [cite_view(view), *cite_last_ping(past, view.primary)])

    retries = [request for request in attempts(past, call) if request.time > since]
    if not retries:
        return None
    if all(request.receiver != view.primary for request in retries):
        hint = f"{clerk} is still sending requests to {retries[-1].receiver} in {view}"
        if not past.sent(clerk, to=SERVICE, since=since):
            hint += ". When does it look up the view again?"
        return Cause("old-primary", hint, [cite_view(view)])

    numbers = [request["number"] for request in retries]
    for reply in reversed(past.received(clerk, "Reply", since=since)):
        if reply["number"] in numbers:
            evidence = [cite(reply, f"{reply.sender} replies to Request {reply['number']}")]
            return Cause("reply-too-late", evidence=evidence)
    return why_stalled(past, view, "primary-silent")


def _server_reply(past: Past, call: Call | None) -> Envelope | None:
    """Return the server's Reply that a clerk passed on as the answer to this call."""
    if call is None or call.reply is None:
        return None
    for reply in past.received(call.node, "Reply", since=call.time):
        if reply.fields == call.reply and is_server(reply.sender) and reply.step:
            return reply
    return None


def _confirmations(past: Past, call: Call, reply: Envelope) -> list[Envelope] | None:
    """Return what other servers sent a server between the arrival of a request and its reply.

    Messages that a third node prompted do not count. Return None if the server had no backup, or
    if the request's arrival cannot be found.
    """
    assert reply.step is not None
    server = reply.sender
    arrival_steps = [step for step in arrivals(past, call, server) if step.seq <= reply.step.seq]
    if not arrival_steps or reply.step.after["backup"] is None:
        return None

    arrival = arrival_steps[0]
    confirmations = []
    for step in past.steps(server, arrival.time):
        message = step.message
        if message is None or message.seq <= arrival.seq or step.seq > reply.step.seq:
            continue
        is_prompted_by_server = message.cause is None or message.cause.sender == server
        if _is_from_peer(past, message) and is_prompted_by_server:
            confirmations.append(message)
    return confirmations


def _was_promoted_after_restart(past: Past, reply: Envelope) -> bool:
    """Return whether a reply's sender went straight from a restart to being the primary."""
    assert reply.step is not None
    boots = [step for step in past.boots(reply.sender) if step.seq < reply.seq]
    if len(boots) < 2:
        return False
    roles = [
        step.after["role"]
        for step in past.steps(reply.sender, boots[-1].time)
        if boots[-1].seq <= step.seq <= reply.step.seq and "role" in step.changed
    ]
    return roles[:2] == ["idle", "primary"] and roles.count("primary") == 1


def _cite_reply(call: Call, reply: Envelope, circumstance: str = "") -> Evidence:
    """Cite a server's reply with a circumstance, which is by default its role and its view."""
    assert reply.step is not None
    state = reply.step.after
    circumstance = circumstance or f"as {state['role']} in view {state['view']}"
    text = f"{reply.sender} answers {call.client}'s {call.kind} {circumstance}"
    return cite(reply.step, text, attribute="role")


def _unsafe_reply(
    past: Past, call: Call, reply: Envelope, must_be_replicated: bool
) -> Cause | None:
    """Detect that a server was in no position to send this reply.

    Args:
        past: The run so far.
        call: The request.
        reply: The server's reply to it.
        must_be_replicated: Whether another server has since needed the request's effect.
    """
    assert reply.step is not None
    server = reply.sender
    fact = f"{server} answered {describe(call)}"
    evidence = [_cite_reply(call, reply)]
    if _was_promoted_after_restart(past, reply):
        hint = (
            f"{fact}, having become the primary right after a restart. "
            "Where did its data come from?"
        )
        takeover = _cite_takeover(past, reply, call.request["key"])
        return Cause("restarted-primary", hint, [*takeover, *evidence])

    role = reply.step.after["role"]
    confirmations = _confirmations(past, call, reply)
    if role in ("idle", "backup") and not confirmations:
        advice = "Does it check the view before and after every wait?"
        return Cause("not-primary", f"{fact} while its role was {role}. {advice}", evidence)
    if confirmations is None:
        return None

    announced_views = [view for view in past.sent(SERVICE, "View") if view.seq < reply.seq]
    is_deposed = bool(announced_views) and announced_views[-1]["primary"] != server
    if is_deposed:
        latest = announced_views[-1]
        first = next(view for view in announced_views if view["number"] == latest["number"])
        text = f"The view service makes {first['primary']} the primary of view {first['number']}"
        evidence.append(cite(first, text))
    if not confirmations:
        diagnosis = "unconfirmed-read" if call.kind == "Get" else "unconfirmed-write"
        fact += " without hearing from its backup after the request arrived"
        backup = reply.step.after["backup"]
        evidence[0] = _cite_reply(call, reply, f"without hearing from its backup {backup}")
        if is_deposed:
            hint = f"{fact}. How does it know that it is still the primary?"
            return Cause(diagnosis, hint, evidence)
        if must_be_replicated:
            return Cause(
                diagnosis, f"{fact}. Does it wait for the backup's acknowledgement?", evidence
            )
        return None

    confirmation = confirmations[-1]
    if not is_deposed or confirmation.step is None or confirmation.cause is None:
        return None
    peer = confirmation.sender
    peers_view = confirmation.step.after["view"]
    own_view = reply.step.after["view"]
    if not isinstance(peers_view, int) or not isinstance(own_view, int) or peers_view <= own_view:
        return None
    hint = (
        f"{fact} after hearing from {peer}, which was already in view {peers_view}. "
        f"{FENCING_QUESTION}"
    )
    question = confirmation.cause.written_name
    text = f"{peer} is in view {peers_view}, but still answers {server}'s {question}"
    return Cause("old-view-confirmed", hint, [cite(confirmation, text), *evidence])


def why_wrong(past: Past, anomaly: Anomaly) -> Cause | None:
    """Explain why a reply is not linearizable."""
    reply = _server_reply(past, anomaly.call)
    if reply is None:
        return None
    write = anomaly.write
    if anomaly.kind == "applied-twice":
        cause = _why_repeated(past, write, reply) if write else None
    else:
        cause = _unsafe_reply(past, anomaly.call, reply, must_be_replicated=False)
        if cause is None and write is not None:
            cause = _why_write_is_missing(past, write, reply)
            if cause is not None:
                takeover = _cite_takeover(past, reply, write.request["key"])
                evidence = [*cause.evidence[:1], *takeover, *cause.evidence[1:]]
                cause = cause._replace(evidence=evidence)
    if cause is not None:
        return cause
    handover = cite_handover(past, reply.sender, before=reply.seq)
    evidence = [_cite_reply(anomaly.call, reply), *handover]
    if other_reply := _reply_in_other_order(past, reply):
        hint = (
            f"{other_reply.sender} answered {other_reply['answer']!r}, but {reply.sender} answered "
            f"{reply['answer']!r}. Do both servers execute the requests in the same order? "
            "Messages can overtake each other, and so can two handlers at an `await`"
        )
        first_writes = _cite_first_writes(past, anomaly.call.request["key"], other_reply, reply)
        return Cause("other-order", hint, first_writes or evidence)
    return Cause(anomaly.kind, evidence=evidence)


def _reply_in_other_order(past: Past, reply: Envelope) -> Envelope | None:
    """Find another server's reply with the same words in another order. A word is one write."""
    words = str(reply["answer"]).split()
    for other_reply in past.sent(kind="Reply"):
        if other_reply.sender == reply.sender or not is_server(other_reply.sender):
            continue
        other_words = str(other_reply["answer"]).split()
        if other_words != words and sorted(other_words) == sorted(words):
            return other_reply
    return None


def _cite_first_writes(past: Past, key: str, *replies: Envelope) -> list[Evidence]:
    """For two replies that differ in order, cite which write each of their senders did first."""
    orders = [str(reply["answer"]).split() for reply in replies]
    first_words = next(words for words in zip(*orders, strict=True) if len(set(words)) > 1)
    evidence = []
    for reply, word, other_word in zip(replies, first_words, reversed(first_words), strict=True):
        for step in past.steps(reply.sender):
            data = step.after.get("store.data")  # None if the design keeps its data elsewhere
            if not isinstance(data, dict):
                continue
            stored_words = str(data.get(key, "")).split()
            if word in stored_words and other_word not in stored_words:
                role = step.after["role"]
                text = f"{step.node}, the {role}, has {word!r} in {key}, but not {other_word!r}"
                evidence.append(cite(step, text))
                break
    return evidence


def _why_repeated(past: Past, write: Call, reply: Envelope) -> Cause | None:
    """Detect that a server executed a write again that predates its copy of the data."""
    server = reply.sender
    transfer = _handover(past, server, before=reply.seq).first
    if transfer is None or transfer.message is None:
        return None
    # If the store is private, the first step that changes a public attribute may be another one.
    copy = transfer.message
    if not (_has_write(past, write, copy.message) or copy.contains(write.request)):
        return None
    earlier_receipts = [
        step
        for step in past.steps(transfer.message.sender, write.time)
        if step.seq < transfer.message.seq and step.message and step.message.contains(write.request)
    ]
    repetitions = [
        step
        for step in past.steps(server, transfer.time)
        if transfer.seq < step.seq
        and step.first < reply.seq
        and step.message
        and step.message.contains(write.request)
    ]
    if not earlier_receipts or not repetitions:
        return None
    hint = (
        f"{transfer.message.sender} had received that write before it sent {server} its data, and "
        f"{server} then received it too. Did it get the saved replies as well as the data?"
    )
    evidence = [
        cite(step, f"{step.node} receives {describe(write)}")
        for step in (repetitions[0], earlier_receipts[0])
    ]
    return Cause("repeated-after-failover", hint, [*evidence, _cite_change(transfer)])


def _has_write(past: Past, write: Call, data: object) -> bool:
    """Return whether a dict in `data` has a write's value, or that of a Put that may follow it."""
    key = write.request["key"]
    later_puts = [
        call
        for call in past.calls
        if call.kind == "Put" and (call.end_seq is None or call.end_seq > write.seq)
    ]
    tables = [table for table in nested_values(plain(data)) if isinstance(table, dict)]
    words = {word for table in tables for word in str(table.get(key, "")).split()}
    return any(words.issuperset(call.request["value"].split()) for call in [write, *later_puts])


def _faulty_transfer(past: Past, write: Call, server: str, before: int) -> Cause | None:
    """Find the message that erased a write at this server, or whose copy of it was ignored."""
    has_write = partial(_has_write, past, write)
    for step in reversed(past.steps(server, write.time)):
        message = step.message
        if step.seq > before or message is None or message.step is None:
            continue
        if not is_server(message.sender):
            continue
        if has_write(dict(step.after)):
            return None  # whatever happened earlier has been repaired

        sender = message.step.after
        source = (
            f"the {message.written_name} that {message.sender} sent in view {sender['view']}, "
            f"when its role was {sender['role']}"
        )
        arrival = (
            f"{server} gets a {message.written_name} from {message.sender}'s view {sender['view']}"
        )
        if has_write(dict(step.before)):
            evidence = [cite(step, f"{arrival}, and loses that write")]
            hint = f"{server} had that write, but lost it on receiving {source}. "
            return Cause("overwritten", hint + _overwrite_question(step, message), evidence)
        # A design may keep its store where the trace does not show it.
        is_store_visible = has_write(dict(sender))
        if step.sent and is_store_visible and has_write(message.message):
            hint = (
                f"That write was in {source}. {server} answered, but did not store the write. "
                "Does a backup load the state transfer of every new view?"
            )
            evidence = [cite(step, f"{arrival} with that write, but does not store it")]
            return Cause("transfer-ignored", hint, evidence)
    return None


def _overwrite_question(step: Step, message: Envelope) -> str:
    """Ask about the likely reason why a message has replaced a server's data with older data."""
    assert message.step is not None
    if message.step.after["role"] != "primary":
        return "Which server should send its store?"
    if _view_of_sender(message) != step.before["view"]:
        return f"{step.node} was in view {step.before['view']}. {FENCING_QUESTION}"
    return "Was that a late duplicate, or did its sender lack the data?"


def _why_write_is_missing(past: Past, write: Call, reply: Envelope) -> Cause | None:
    """Explain why a server's reply does not reflect an earlier write."""
    write_reply = _server_reply(past, write)
    if write_reply is None or write_reply.step is None:
        return None
    server = reply.sender
    writer = write_reply.sender
    if cause := _unsafe_reply(past, write, write_reply, must_be_replicated=writer != server):
        return cause

    # The write may have been lost at any server through which the data has passed since.
    views = [view for view in Views.of(past).history if write.time < view.time < reply.time]
    for primary in dict.fromkeys([*(view.primary for view in views), server]):
        if cause := _faulty_transfer(past, write, primary, before=reply.seq):
            return cause
    if writer != server and (cause := early_acknowledgement(past, server)):
        return cause

    evidence = [_cite_reply(write, write_reply), *cite_handover(past, server, before=reply.seq)]
    backup = write_reply.step.after["backup"]
    forwards = [
        message
        for message in past.sent(writer, since=write.time)
        if message.receiver == backup and message.seq < write_reply.seq
    ]
    for message in reversed(forwards):
        if message.contains(write.request):
            evidence.append(cite(message, f"{writer} sends that write to its backup {backup}"))
            break

    restarted = any(write_reply.seq < boot.seq < reply.seq for boot in past.boots(server))
    if backup == server and not restarted:
        hint = f"{server} was the backup when {writer} acknowledged that write"
        return Cause("backup-diverged", hint, evidence)
    if writer != server or restarted:
        event = "restarted" if writer == server else "taken over"
        hint = (
            f"Since {writer} acknowledged that write, {server} has {event}. "
            "Where did its data come from?"
        )
        return Cause("lost-in-failover", hint, evidence)
    return None
