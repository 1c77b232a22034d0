"""The guarantees of a primary-backup store and its view service, after lab 2 of MIT 6.824."""

from __future__ import annotations

from collections import defaultdict
from typing import NamedTuple

import msgspec

from labkit.authoring import (
    Amount,
    Call,
    Cause,
    Envelope,
    Past,
    Rule,
    Step,
    Violation,
    cite,
    cite_stall,
    count_of,
    key_value,
    requests_answered,
)

from .diagnose import (
    SERVICE,
    View,
    Views,
    cite_last_ping,
    cite_view,
    early_acknowledgement,
    is_server,
    why_stalled,
    why_unanswered,
    why_wrong,
)

FAILOVER = 3.0  # seconds of a stable period after which a new view is complete and acknowledged
PROGRESS = 5.0  # seconds of a stable period within which a request is answered
# Bytes of distinct messages to and from the view service. The reference answer needs under 1,000.
VIEW_TRAFFIC_LIMIT = 4_000
# Each view brings new messages, so a long run gets this many bytes for each, if that is more.
TRAFFIC_PER_VIEW = 300
# The limit on the messages that a busy clerk sends to the view service, per message that it sends
# to a server. It is below 1, so that a clerk cannot look up the primary for every request.
MAX_LOOKUP_RATIO = 0.8
# A clerk is busy if it gets and answers this many requests within a second. A clerk that is idle,
# or waits for a failover, may well look up the primary before each attempt.
BUSY_REQUESTS = 20
NEW_VIEW_AGE = 0.5  # seconds; a younger view may not have had time to be acknowledged


class WrongChange(NamedTuple):
    """Why one view may not follow another."""

    diagnosis: str
    text: str
    hint: str
    server: str | None = None  # the server whose pings show it


view_changes = Rule(
    "View changes",
    "A view changes only when one of its servers fails or a role is vacant, and only a server "
    "with all the data becomes the primary.",
    memory=Views,
)


@view_changes.on_receive("Ping")
def _record_ping(past: Past, step: Step) -> None:
    if step.node == SERVICE and step.message is not None:
        past.memory.ping(step.message, step.time)


@view_changes.on_send("Ping")
def _wrong_boot(past: Past, message: Envelope) -> Violation | None:
    """Check the `boot` of a Ping, from which the liveness rules learn who still has the data.

    A boot that a crash interrupts need not count.
    """
    server = message.sender
    boot = message["boot"]
    boots = past.boots(server)
    completed_boots = sum(not step.interrupted for step in boots)
    is_right = type(boot) is int and completed_boots <= boot <= len(boots)
    if is_right or message.receiver != SERVICE:
        return None
    text = f"{server} pings with boot={boot!r}, but its boot number is {completed_boots}"
    hint = "`Member` counts the boots. Does the server change that count?"
    evidence = [
        cite(message, f"{server} pings with boot={boot!r}", attribute="boot"),
        past.cite(server, "boot", f"{server}'s `boot` is {past.state[server]['boot']!r}"),
    ]
    return Violation(text, [server], hint, "wrong-boot", evidence=evidence)


@view_changes.on_send("View")
def _wrong_view(past: Past, message: Envelope) -> Violation | None:
    views: Views = past.memory
    old_view = views.current
    known_boots = views.boots_at_announcement
    new_view = views.announce(message)
    if new_view is None:
        return None
    flaw = _wrong_change(views, old_view, new_view, known_boots)
    if flaw is None:
        return None
    members = [id for id in new_view.members if id in past.nodes]
    evidence = [cite_view(view) for view in (new_view, old_view) if view is not None]
    if flaw.server is not None:
        evidence += cite_last_ping(past, flaw.server)
    return Violation(flaw.text, [SERVICE, *members], flaw.hint, flaw.diagnosis, evidence=evidence)


def _wrong_change(
    views: Views, old_view: View | None, new_view: View, known_boots: dict[str, int]
) -> WrongChange | None:
    """Return why `new_view` may not follow `old_view`, or None if it may.

    `known_boots` has the boot numbers the view service knew when it last announced `old_view`.
    """
    if new_view.primary == new_view.backup:
        text = f"{new_view.primary} is its own backup in view {new_view.number}"
        return WrongChange("own-backup", text, "Choose two different servers")
    if old_view is None:
        return None
    if new_view.number <= old_view.number:
        hint = "Every change starts a new view with a higher number"
        return WrongChange("number", f"{new_view} follows {old_view}", hint)
    if not views.ever_acknowledged:
        return None  # there is no data yet
    return _primary_lacks_data(old_view, new_view, known_boots) or _needless_change(
        views, old_view, new_view
    )


def _primary_lacks_data(
    old_view: View, new_view: View, known_boots: dict[str, int]
) -> WrongChange | None:
    primary = new_view.primary
    fact = f"{primary} is the primary of view {new_view.number}"
    if primary not in old_view.members:
        hint = "Only the primary and its backup have the data"
        return WrongChange("not-a-member", f"{fact}, but was not in {old_view}", hint)
    if known_boots.get(primary, 0) > old_view.boots[primary]:
        text = f"{fact}, although the view service knows that it restarted"
        hint = "A ping with a higher boot number means that the server has lost its data"
        return WrongChange("restarted", text, hint, server=primary)
    if primary != old_view.primary and not old_view.acknowledged:
        text = f"{fact}, although {old_view.primary} has not acknowledged view {old_view.number}"
        hint = "Until the primary acknowledges a view, its backup may not have all the data"
        return WrongChange("unacknowledged", text, hint, server=old_view.primary)
    return None


def _needless_change(views: Views, old_view: View, new_view: View) -> WrongChange | None:
    if new_view.members == old_view.members:
        # The only reason to repeat a view is that its backup needs a new copy of the data.
        replaced_members = old_view.members[1:]
    else:
        demoted_primary = old_view.primary if old_view.primary != new_view.primary else None
        replaced_members = [
            id for id in old_view.members if id not in new_view.members or id == demoted_primary
        ]

    for id in replaced_members:
        if not views.is_suspect(id, old_view, new_view.time):
            text = (
                f"{new_view} replaces {old_view}, although {id} has kept pinging and has not "
                "restarted"
            )
            hint = (
                "Start a new view only when one of its servers fails or a vacant role can be filled"
            )
            return WrongChange("needless", text, hint, server=id)
    return None


def _has_survived(past: Past, server: str, view: View) -> bool:
    """Return whether a member of a view is running, and has not restarted since it joined."""
    return server in past.up and len(past.boots(server)) <= view.boots[server]


def is_recoverable(past: Past, views: Views) -> bool:
    """Return whether the network is whole, and the view names a server that has all the data."""
    if past.period.groups or SERVICE not in past.up:
        return False
    view = views.current
    if view is None:
        return True
    candidates = view.members if view.confirmed else [view.primary]
    # A server that does not exist counts as running. Otherwise a view service could escape the
    # liveness rules by naming one.
    return any(id not in past.nodes or _has_survived(past, id, view) for id in candidates)


failover = Rule(
    "Failover",
    f"After {FAILOVER:g} s without a fault, the view is acknowledged, and its primary and backup "
    "are running.",
    "liveness",
)


@failover.on_stable(FAILOVER)
def _incomplete_view(past: Past) -> Violation | None:
    views = Views.of(past)
    running = [id for id in past.nodes if is_server(id) and id in past.up]
    if len(running) < 2 or not is_recoverable(past, views):
        return None

    view = views.current
    time_phrase = f"after {FAILOVER:g} s without a fault"
    if view is None:
        text = f"there is no view {time_phrase}"
        evidence = cite_last_ping(past) or cite_stall(past, running[0], kind="Ping", to=SERVICE)
        return Violation(text, [SERVICE], diagnosis="no-view", evidence=evidence)

    for id in view.members:
        if id in running and _has_survived(past, id, view):
            continue
        hint = ""
        if id == view.backup and not view.acknowledged:
            hint = (
                f"{view.primary} has not acknowledged this view. "
                "Does the view service wait for that?"
            )
        fate = "has restarted" if id in running else "is down"
        text = f"{id} {fate}, and is still in {view} {time_phrase}"
        evidence = [*cite_last_ping(past, id), cite_view(view)]
        return Violation(text, [SERVICE], hint, "not-replaced", evidence=evidence)

    if view.backup is None:
        text = f"{view.primary} has no backup {time_phrase}"
        hint = "Does the primary get a backup as soon as a server is free?"
        free_server = next(id for id in running if id != view.primary)
        evidence = [*cite_last_ping(past, free_server), cite_view(view)]
        return Violation(text, [SERVICE, view.primary], hint, "no-backup", evidence=evidence)
    if not view.acknowledged:
        cause = _why_unacknowledged(past, view)
        text = f"{view.primary} has not acknowledged {view} {time_phrase}"
        evidence = [*cause.evidence, cite_view(view)]
        return Violation(text, view.members, cause.hint, cause.diagnosis, evidence=evidence)
    return None


def _why_unacknowledged(past: Past, view: View) -> Cause:
    """Explain why a primary does not acknowledge its view."""
    if view.time > past.now - NEW_VIEW_AGE:
        return Cause("views-keep-changing", "That view has only just begun, without a new fault")

    if cause := early_acknowledgement(past, view.primary):
        return cause
    return why_stalled(past, view, "unacknowledged")


def _can_be_answered(past: Past, call: Call) -> bool:
    return is_recoverable(past, Views.of(past))


linearizability = key_value.linearizability(why_wrong)
progress = requests_answered(PROGRESS, able=_can_be_answered, explain=why_unanswered)

no_data_in_views = Rule(
    "View service traffic",
    f"The messages to and from the view service total at most {VIEW_TRAFFIC_LIMIT:,} bytes in a "
    f"run, or {TRAFFIC_PER_VIEW} for each view if that is more. Identical messages count once.",
    "limit",
)


@no_data_in_views.on_send()
def _too_much_traffic(past: Past, message: Envelope) -> Violation | None:
    if SERVICE not in (message.sender, message.receiver):
        return None
    send_times = past.memory  # when each distinct message was first sent, by its encoding
    content = msgspec.msgpack.encode(message.fields)
    if content in send_times:
        return None
    send_times[content] = past.now
    total_bytes = sum(map(len, send_times))
    if total_bytes <= VIEW_TRAFFIC_LIMIT:
        return None
    view = Views.of(past).current
    view_count = 0 if view is None else view.number
    limit = max(VIEW_TRAFFIC_LIMIT, TRAFFIC_PER_VIEW * view_count)
    if total_bytes <= limit:
        return None

    text = (
        f"the view service has sent and received {len(send_times)} distinct messages, "
        f"{total_bytes:,} bytes in total"
    )
    exchanged = past.sent(SERVICE) + past.sent(to=SERVICE)
    largest = max(exchanged, key=lambda envelope: envelope.size)
    evidence = [
        cite(largest, f"The largest of them, {largest.written_name}, has {largest.size:,} bytes"),
        cite(message, f"{message.sender}'s {message.written_name} exceeds the limit"),
    ]
    nodes = [message.sender, message.receiver]
    sizes = [(time, len(encoding)) for encoding, time in send_times.items()]
    amount = Amount.of_sum(sizes, limit, "bytes")
    return Violation(text, nodes, diagnosis="too-much", evidence=evidence, amount=amount)


few_lookups = Rule(
    "View lookups",
    f"A clerk that handles {BUSY_REQUESTS} requests within a second sends the view service at most "
    f"{MAX_LOOKUP_RATIO:g} messages per message to a server.",
    "cost",
    memory=lambda: defaultdict(list),  # clerk -> when each request that it has answered was made
)


@few_lookups.on_reply()
def _too_many_lookups(past: Past, call: Call) -> Violation | None:
    clerk = call.node
    past.memory[clerk].append(call.time)
    request_times = past.memory[clerk][-BUSY_REQUESTS:]
    since = min(request_times)
    if len(request_times) < BUSY_REQUESTS or since < past.now - 1.0:
        return None

    receivers = [message.receiver for message in past.sent(clerk, since=since)]
    lookup_count = receivers.count(SERVICE)
    request_count = sum(is_server(id) for id in receivers if id in past.nodes)
    limit = int(MAX_LOOKUP_RATIO * request_count)
    if lookup_count <= limit:
        return None
    text = (
        f"within a second, {clerk} sent {count_of(lookup_count, 'message')} to the view service, "
        f"and {request_count} to servers"
    )
    hint = "Does the clerk remember the primary? How often does it look it up again?"
    lookups = past.sent(clerk, to=SERVICE, since=since)
    evidence = [
        cite(lookup, f"{clerk} sends the view service {lookup.written_name}")
        for lookup in lookups[-2:]
    ]
    amount = Amount.of_count([lookup.time for lookup in lookups], limit, "lookups")
    return Violation(text, [clerk, SERVICE], hint, "too-many", evidence=evidence, amount=amount)
