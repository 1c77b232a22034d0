"""Follows the views of a run, and explains a wrong or missing reply by them."""

from __future__ import annotations

from dataclasses import dataclass

from labkit.authoring import Call, Envelope, Past
from labkit.authoring.key_value import Anomaly, describe

from ..rpc.diagnose import GAVE_UP, Explanation, arrivals, attempts

SERVICE = "views"
SILENT = 0.12  # seconds without a ping after which a server may be suspected: one ping is missing
RECENT = 0.5  # seconds for which such a silence justifies a new view


def is_server(node: str) -> bool:
    """Whether this node is one of n1, n2, ..."""
    return node[0] == "n"


@dataclass
class View:
    """A view, from the time of its first announcement.

    boots: those of its members that have the data. acknowledged: by a ping of the primary;
    confirmed: by one that the view service had no reason to discard.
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

    known: the boots at its latest announcement.
    """

    def __init__(self) -> None:
        self.current: View | None = None
        self.ever_acknowledged = False
        self.boots: dict[str, int] = {}
        self.known: dict[str, int] = {}
        self._heard: dict[str, float] = {}
        self._suspected: dict[str, float] = {}

    @classmethod
    def of(cls, past: Past) -> Views:
        """The views of a run so far."""
        views = cls()
        for step in past.steps(SERVICE):
            if step.message is not None and step.message.kind == "Ping":
                views.ping(step.message, step.time)
            for message in step.sent:
                views.announce(message)
        return views

    def ping(self, message: Envelope, now: float) -> None:
        """Take in a Ping that arrives."""
        server = message.sender
        boot = message["boot"]
        view = self.current
        if type(boot) is not int:
            return
        if boot != self.boots.get(server, boot) or now > self._heard.get(server, now) + SILENT:
            self._suspected[server] = now
        if fresh := boot >= self.boots.get(server, 0):
            self.boots = self.boots | {server: boot}
            self._heard[server] = now
        if view is not None and (server, message["view"]) == (view.primary, view.number):
            view.acknowledged = self.ever_acknowledged = True
            view.confirmed |= fresh

    def announce(self, message: Envelope) -> View | None:
        """Take in a message that is sent.

        Returns the view that it announces, if that differs from the current one.
        """
        if (message.sender, message.kind) != (SERVICE, "View"):
            return None
        number = message["number"]
        primary = message["primary"]
        backup = message["backup"]
        old = self.current
        if not (
            type(number) is int
            and number
            and isinstance(primary, str)
            and isinstance(backup, str | None)
        ):
            return None
        self.known = self.boots
        if old is not None and (number, primary, backup) == (old.number, old.primary, old.backup):
            return None
        boots = {id: self.boots.get(id, 1) for id in (primary, backup) if id is not None}
        if old is not None and primary in old.boots and self.ever_acknowledged:
            boots[primary] = old.boots[primary]
        self.current = View(number, primary, backup, message.time, boots)
        return self.current

    def is_suspect(self, server: str, view: View, now: float) -> bool:
        """Whether the view service has a reason to think that this member of the view is lost."""
        silent = (
            now > self._heard.get(server, -1.0) + SILENT
            or now < self._suspected.get(server, -1.0) + RECENT
        )
        return silent or self.boots[server] > view.boots[server]


def why_unanswered(past: Past, call: Call) -> Explanation:
    """Why a request has no reply, although a server has the data and the network is stable."""
    view = Views.of(past).current
    clerk = call.node
    recent = [one for one in attempts(past, call) if one.time > past.now - GAVE_UP]
    if view is None or view.primary not in past.nodes:
        return None
    if not any(is_server(one.receiver) for one in past.sent(clerk, since=past.now - GAVE_UP)):
        return (
            "not-retrying",
            f"{clerk} has sent the servers nothing for {GAVE_UP:g} s. What is it waiting for?",
        )
    if down := [id for id in view.members if id not in past.up]:
        waits = (
            "" if view.acknowledged else " Is it waiting for an acknowledgement that cannot arrive?"
        )
        return (
            "not-replaced",
            f"{down[0]} is down, and the view service has not replaced {view}.{waits}",
        )
    if recent and all(one.receiver != view.primary for one in recent):
        return (
            "old-primary",
            f"{clerk} is still sending requests to {recent[-1].receiver} in {view}. "
            "When does it look up the view again?",
        )
    numbers = [one["number"] for one in recent]
    if any(
        one["number"] in numbers for one in past.received(clerk, "Reply", since=past.now - GAVE_UP)
    ):
        return (
            "reply-too-late",
            f"Replies do reach {clerk}. Has its timeout already expired because retries are "
            "queuing up?",
        )
    hint = (
        f"{view.primary} is the primary but does not reply. Is it, or its backup, waiting for a "
        "message that was lost?"
    )
    return ("primary-silent", hint) if recent else None


def _reply(past: Past, call: Call | None) -> Envelope | None:
    """The reply of a server that a clerk passed on for this call."""
    if call is None or call.reply is None:
        return None
    replies = past.received(call.node, "Reply", since=call.time)
    return next(
        (one for one in replies if one.fields == call.reply and is_server(one.sender) and one.step),
        None,
    )


def _confirmations(past: Past, call: Call, reply: Envelope) -> list[Envelope] | None:
    """What other servers told a server between its receiving a request and its reply.

    None if that is unknown, or if it had no backup.
    """
    arrived = [
        step for step in arrivals(past, call, reply.sender) if step.seq <= (reply.step or reply).seq
    ]
    if not arrived or reply.step is None or reply.step.after["backup"] is None:
        return None
    steps = [
        step
        for step in past.steps(reply.sender, arrived[0].time)
        if arrived[0].seq < step.seq <= reply.step.seq
    ]
    heard = [step.message for step in steps if step.message and step.message.seq > arrived[0].seq]
    return [
        one
        for one in heard
        if one.sender in past.nodes and is_server(one.sender) and one.sender != reply.sender
    ]


def _unsafe_reply(past: Past, call: Call, reply: Envelope, must_be_replicated: bool) -> Explanation:
    """What was wrong with the position of the server that sent this reply."""
    assert reply.step is not None
    server = reply.sender
    state = reply.step.after
    fact = f"{server} answered {describe(call)}"
    heard = _confirmations(past, call, reply)
    boots = [step for step in past.boots(server) if step.seq < reply.seq]
    steps = [
        step
        for step in past.steps(server, boots[-1].time)
        if boots[-1].seq <= step.seq <= reply.step.seq
    ]
    roles = [step.after["role"] for step in steps if "role" in step.changed]
    if len(boots) > 1 and roles[:2] == ["idle", "primary"] and roles.count("primary") == 1:
        return (
            "restarted-primary",
            f"{fact}, having become the primary right after a restart. Where did its data come "
            "from?",
        )
    heard = heard and [one for one in heard if one.cause is None or one.cause.sender == server]
    if state["role"] in ("idle", "backup") and not heard:
        return (
            "not-primary",
            f"{fact} while its role was {state['role']}. Check the view before and after every "
            "wait",
        )
    newer = [one for one in past.sent(SERVICE, "View") if one.seq < reply.seq][-1:]
    deposed = any(one["primary"] != server for one in newer)
    if heard == [] and (deposed or must_be_replicated):
        why = (
            "Only the backup can confirm that it is still the primary"
            if deposed
            else "Wait for the backup's acknowledgement"
        )
        diagnosis = "unconfirmed-read" if call.kind == "Get" else "unconfirmed-write"
        return diagnosis, f"{fact} without hearing from its backup after the request arrived. {why}"
    for one in heard[-1:] if heard and deposed else ():
        if one.step is not None and one.cause is not None and one.step.after["role"] == "primary":
            hint = (
                f"{fact} after hearing from {one.sender}, which was already the primary. Does it "
                "reject an older view?"
            )
            return "old-view-confirmed", hint
    return None


def why_wrong(past: Past, anomaly: Anomaly) -> Explanation:
    """Why a reply is not linearizable."""
    call = anomaly.call
    write = anomaly.write
    reply = _reply(past, call)
    first = _reply(past, write)
    if reply is None:
        return None
    server = reply.sender
    if anomaly.kind == "applied-twice":
        if not any(
            step.after["role"] == "backup" for step in past.steps(server) if step.seq < reply.seq
        ):
            return None
        hint = f"{server} has been a backup. Did it get the saved replies as well as the data?"
        return "repeated-after-failover", hint
    if found := _unsafe_reply(past, call, reply, must_be_replicated=False):
        return found
    if write is None or first is None or first.step is None:
        return None
    if found := _unsafe_reply(past, write, first, must_be_replicated=first.sender != server):
        return found
    restarted = any(first.seq < boot.seq < reply.seq for boot in past.boots(server))
    if first.step.after["backup"] == server and not restarted:
        fact = f"{server} was the backup when {first.sender} acknowledged that write"
        return (
            "backup-diverged",
            f"{fact}. Does it apply each request once and in order, and ignore a stale copy?",
        )
    if first.sender != server or restarted:
        fact = (
            f"Since {first.sender} acknowledged that write, {server} has "
            f"{'restarted' if restarted else 'taken over'}"
        )
        return (
            "lost-in-failover",
            f"{fact}. Did each backup get an up-to-date copy, and apply all later requests in "
            "order?",
        )
    return None
