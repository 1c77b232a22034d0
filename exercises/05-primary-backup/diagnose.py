"""Tracks the views of a run, and uses them to explain a wrong or missing reply."""

from __future__ import annotations

from dataclasses import dataclass

from labkit.authoring import Call, Envelope, Past
from labkit.authoring.key_value import Anomaly, describe

from ..rpc.diagnose import GAVE_UP, Explanation, arrivals, attempts

SERVICE = "views"
# A longer gap between two pings, in seconds, means that one is missing. The view service may then
# suspect the server.
MAX_PING_GAP = 0.12
SUSPICION_LIFETIME = 0.5  # seconds for which such a silence justifies a new view


def is_server(node: str) -> bool:
    """Return whether this node is one of n1, n2, ..."""
    return node.startswith("n")


@dataclass
class View:
    """A view that the view service has announced.

    Attributes:
        time: When it was first announced.
        boots: Each member's boot number when it joined. If it has booted since, its data is lost.
        acknowledged: Whether a ping of the primary has acknowledged the view.
        confirmed: Whether such a ping came from the primary's latest known boot, so that the view
            service had no reason to discard it.
    """

    number: int
    primary: str
    backup: str | None
    time: float
    boots: dict[str, int]
    acknowledged: bool = False
    confirmed: bool = False

    @property
    def members(self) -> list[str]:
        return [self.primary] if self.backup is None else [self.primary, self.backup]

    def __str__(self) -> str:
        return f"view {self.number} (primary {self.primary}, backup {self.backup or 'none'})"


class Views:
    """What the view service has heard and announced so far.

    Attributes:
        current: The latest view.
        ever_acknowledged: Whether any view has been acknowledged. Until then there is no data.
        boots: The highest boot number in each server's pings.
        boots_at_announcement: What `boots` was when the view service last sent a view.
    """

    def __init__(self) -> None:
        self.current: View | None = None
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
        self.current = View(number, primary, backup, time=message.time, boots=boots)
        return self.current

    def is_suspect(self, server: str, view: View, now: float) -> bool:
        """Return whether the view service has a reason to think that a member of `view` is lost."""
        is_silent = now > self._last_ping.get(server, -1.0) + MAX_PING_GAP
        was_irregular = now < self._last_irregular.get(server, -1.0) + SUSPICION_LIFETIME
        return is_silent or was_irregular or self.boots[server] > view.boots[server]


def why_unanswered(past: Past, call: Call) -> Explanation:
    """Explain why a request has no reply, although a server has the data and no fault occurs."""
    view = Views.of(past).current
    if view is None or view.primary not in past.nodes:
        return None

    clerk = call.node
    since = past.now - GAVE_UP
    if not any(is_server(message.receiver) for message in past.sent(clerk, since=since)):
        hint = f"{clerk} has sent the servers nothing for {GAVE_UP:g} s. What is it waiting for?"
        return "not-retrying", hint

    down_members = [id for id in view.members if id not in past.up]
    if down_members:
        hint = f"{down_members[0]} is down, and the view service has not replaced {view}."
        if not view.acknowledged:
            hint += " Is it waiting for an acknowledgement that cannot arrive?"
        return "not-replaced", hint

    retries = [request for request in attempts(past, call) if request.time > since]
    if not retries:
        return None
    if all(request.receiver != view.primary for request in retries):
        return "old-primary", (
            f"{clerk} is still sending requests to {retries[-1].receiver} in {view}. "
            "When does it look up the view again?"
        )

    numbers = [request["number"] for request in retries]
    if any(reply["number"] in numbers for reply in past.received(clerk, "Reply", since=since)):
        return "reply-too-late", (
            f"Replies do reach {clerk}. "
            "Has its timeout already expired because retries are queuing up?"
        )
    return "primary-silent", (
        f"{view.primary} is the primary but does not reply. "
        "Is it, or its backup, waiting for a message that was lost?"
    )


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
        sender = message.sender
        is_from_peer = sender != server and sender in past.nodes and is_server(sender)
        if is_from_peer and (message.cause is None or message.cause.sender == server):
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


def _unsafe_reply(past: Past, call: Call, reply: Envelope, must_be_replicated: bool) -> Explanation:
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
    if _was_promoted_after_restart(past, reply):
        return "restarted-primary", (
            f"{fact}, having become the primary right after a restart. "
            "Where did its data come from?"
        )

    role = reply.step.after["role"]
    confirmations = _confirmations(past, call, reply)
    if role in ("idle", "backup") and not confirmations:
        advice = "Check the view before and after every wait"
        return "not-primary", f"{fact} while its role was {role}. {advice}"
    if confirmations is None:
        return None

    announced_views = [view for view in past.sent(SERVICE, "View") if view.seq < reply.seq]
    is_deposed = bool(announced_views) and announced_views[-1]["primary"] != server
    if not confirmations:
        diagnosis = "unconfirmed-read" if call.kind == "Get" else "unconfirmed-write"
        fact += " without hearing from its backup after the request arrived"
        if is_deposed:
            return diagnosis, f"{fact}. Only the backup can confirm that it is still the primary"
        if must_be_replicated:
            return diagnosis, f"{fact}. Wait for the backup's acknowledgement"
        return None

    last_confirmation = confirmations[-1]
    if (
        is_deposed
        and last_confirmation.step
        and last_confirmation.cause
        and last_confirmation.step.after["role"] == "primary"
    ):
        return "old-view-confirmed", (
            f"{fact} after hearing from {last_confirmation.sender}, which was already the primary. "
            "Does it reject an older view?"
        )
    return None


def why_wrong(past: Past, anomaly: Anomaly) -> Explanation:
    """Explain why a reply is not linearizable."""
    reply = _server_reply(past, anomaly.call)
    if reply is None:
        return None
    server = reply.sender
    if anomaly.kind == "applied-twice":
        roles = [step.after["role"] for step in past.steps(server) if step.seq < reply.seq]
        if "backup" not in roles:
            return None
        hint = f"{server} has been a backup. Did it get the saved replies as well as the data?"
        return "repeated-after-failover", hint

    if explanation := _unsafe_reply(past, anomaly.call, reply, must_be_replicated=False):
        return explanation
    if anomaly.write is None:
        return None
    return _why_write_is_missing(past, anomaly.write, reply)


def _why_write_is_missing(past: Past, write: Call, reply: Envelope) -> Explanation:
    """Explain why a server's reply does not reflect an earlier write."""
    write_reply = _server_reply(past, write)
    if write_reply is None or write_reply.step is None:
        return None
    server = reply.sender
    writer = write_reply.sender
    if explanation := _unsafe_reply(past, write, write_reply, must_be_replicated=writer != server):
        return explanation

    restarted = any(write_reply.seq < boot.seq < reply.seq for boot in past.boots(server))
    if write_reply.step.after["backup"] == server and not restarted:
        return "backup-diverged", (
            f"{server} was the backup when {writer} acknowledged that write. "
            "Does it apply each request once and in order, and ignore a stale copy?"
        )
    if writer != server or restarted:
        event = "restarted" if restarted else "taken over"
        return "lost-in-failover", (
            f"Since {writer} acknowledged that write, {server} has {event}. "
            "Did each backup get an up-to-date copy, and apply all later requests in order?"
        )
    return None
