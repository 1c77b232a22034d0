"""The guarantees of a primary-backup store and of its view service (after the second lab of MIT
6.824).
"""

from __future__ import annotations

from labkit.authoring import Call, Envelope, Finding, Past, Rule, Step, key_value, requests_answered

from .diagnose import SERVICE, View, Views, is_server, why_unanswered, why_wrong

FAILOVER = 3.0  # seconds of a stable period after which a new view is complete and acknowledged
PROGRESS = 5.0  # seconds of a stable period within which a request is answered
# bytes of distinct messages at the view service; the reference answer needs under 1,000
DISTINCT = 4_000
LOOKUPS = 0.8  # messages from the clerks to the view service, for each one to a server

view_changes = Rule(
    "View changes",
    "A view changes only when one of its servers fails or a role is vacant, and only a server "
    "with all the data becomes the primary.",
    memory=Views,
)


@view_changes.on_receive("Ping")
def _ping(past: Past, step: Step) -> None:
    if step.node == SERVICE and step.message is not None:
        past.memory.ping(step.message, step.time)


@view_changes.on_send("Ping")
def _wrong_boot(past: Past, message: Envelope) -> Finding | None:
    """The liveness rules learn from `boot` who still has the data.

    A boot that a crash interrupts need not count.
    """
    server = message.sender
    boot = message["boot"]
    boots = sum(not step.interrupted for step in past.boots(server))
    if message.receiver != SERVICE or (
        type(boot) is int and boots <= boot <= len(past.boots(server))
    ):
        return None
    text = f"{server} pings with boot={boot!r}, but its boot number is {boots}"
    return Finding(
        text,
        [server],
        "`Member` counts the boots. Does the server change that count?",
        "wrong-boot",
    )


@view_changes.on_send("View")
def _announced(past: Past, message: Envelope) -> Finding | None:
    views: Views = past.memory
    old = views.current
    known = views.known
    new = views.announce(message)
    if new is None or (wrong := _wrong_change(views, old, new, known)) is None:
        return None
    diagnosis, text, hint = wrong
    return Finding(
        text, [SERVICE, *(id for id in new.members if id in past.nodes)], hint, diagnosis
    )


def _wrong_change(
    views: Views, old: View | None, new: View, known: dict[str, int]
) -> tuple[str, str, str] | None:
    """A diagnosis, a text and a hint if `new` may not follow `old`.

    known: the boots when `old` was last announced.
    """
    primary = new.primary
    if primary == new.backup:
        return (
            "own-backup",
            f"{primary} is its own backup in view {new.number}",
            "Choose two different servers",
        )
    if old is None:
        return None
    if new.number <= old.number:
        return (
            "number",
            f"{new} follows {old}",
            "Every change starts a new view with a higher number",
        )
    if not views.ever_acknowledged:
        return None  # there is no data yet
    text = f"{primary} is the primary of view {new.number}"
    if primary not in old.members:
        return (
            "not-a-member",
            f"{text}, but was not in {old}",
            "Only the primary and its backup have the data",
        )
    if known.get(primary, 0) > old.boots[primary]:
        hint = "A ping with a higher boot number means that the server has lost its data"
        return "restarted", f"{text}, although the view service knows that it restarted", hint
    if primary != old.primary and not old.acknowledged:
        hint = "Until the primary acknowledges a view, its backup may not have all the data"
        return (
            "unacknowledged",
            f"{text}, although {old.primary} has not acknowledged view {old.number}",
            hint,
        )
    moved = [id for id in old.members if id not in new.members or id == old.primary != primary]
    for id in old.members[1:] if new.members == old.members else moved:
        if not views.is_suspect(id, old, new.time):
            text = f"{new} replaces {old}, although {id} has kept pinging and has not restarted"
            return (
                "needless",
                text,
                "Start a new view only when one of its servers fails or a vacant role can be "
                "filled",
            )
    return None


def is_recoverable(past: Past, views: Views) -> bool:
    """Whether the network is whole, and the view service still knows of a running server that has
    all the data.
    """
    if past.period.groups or SERVICE not in past.up:
        return False
    if (view := views.current) is None:
        return True
    heirs = view.members[: 2 if view.confirmed else 1]
    return (
        any(id in past.up and len(past.boots(id)) <= view.boots[id] for id in heirs)
        or {*heirs} - {*past.nodes} != set()
    )


failover = Rule(
    "Failover",
    f"After {FAILOVER:g} s without a fault, the view is acknowledged, and its primary and backup "
    "are running.",
    "liveness",
)


@failover.on_stable(FAILOVER)
def _incomplete(past: Past) -> Finding | None:
    views = Views.of(past)
    running = [id for id in past.nodes if is_server(id) and id in past.up]
    if len(running) < 2 or not is_recoverable(past, views):
        return None
    view = views.current
    late = f"after {FAILOVER:g} s without a fault"
    if view is None:
        return Finding(
            f"there is no view {late}",
            [SERVICE],
            "Does the view service reply to every Ping?",
            "no-view",
        )
    for id in view.members:
        if id not in running or len(past.boots(id)) > view.boots[id]:
            hint = "When does the view service give up on a server?"
            if id == view.backup and not view.acknowledged:
                hint = (
                    f"{view.primary} has not acknowledged this view. Does the view service wait "
                    "for that?"
                )
            text = (
                f"{id} {'has restarted' if id in running else 'is down'}, and is still in {view} "
                f"{late}"
            )
            return Finding(text, [SERVICE], hint, "not-replaced")
    if view.backup is None:
        hint = "Give the primary a backup as soon as a server is free"
        return Finding(
            f"{view.primary} has no backup {late}", [SERVICE, view.primary], hint, "no-backup"
        )
    if not view.acknowledged:
        diagnosis = "unacknowledged"
        hint = "Does it have the data, and does it resend it until the backup acknowledges it?"
        joined = [
            step.time for step in past.steps(view.primary) if step.changed.get("role") == "backup"
        ]
        senders = (
            {one.sender for one in past.received(view.primary, since=joined[-1])}
            if joined
            else {*running}
        )
        if past.calls and not any(is_server(id) for id in senders):
            fact = f"{view.primary} has not heard from any server since it became the backup"
            diagnosis = "acknowledged-too-early"
            hint = f"{fact}. Acknowledge a view only when the backup has the data"
        if view.time > past.now - 0.5:
            diagnosis = "views-keep-changing"
            hint = "That view has only just begun. Why do the views keep changing?"
        return Finding(
            f"{view.primary} has not acknowledged {view} {late}", view.members, hint, diagnosis
        )
    return None


def _able(past: Past, call: Call) -> bool:
    return is_recoverable(past, Views.of(past))


linearizability = key_value.linearizability(why_wrong)
progress = requests_answered(PROGRESS, able=_able, explain=why_unanswered)

no_data_in_views = Rule(
    "View service traffic",
    f"The messages to and from the view service total at most {DISTINCT:,} bytes in a run. "
    "Identical messages count once.",
    "cost",
)


@no_data_in_views.on_send()
def _too_much(past: Past, message: Envelope) -> Finding | None:
    if (
        SERVICE not in (message.sender, message.receiver)
        or (content := repr(message.message)) in past.memory
    ):
        return None
    past.memory[content] = message.size
    if (total := sum(past.memory.values())) <= DISTINCT:
        return None
    text = (
        f"the view service has sent and received {len(past.memory)} distinct messages, {total:,} "
        "bytes in total"
    )
    hint = "The view service only assigns roles. Do requests or data pass through it?"
    return Finding(text, [message.sender, message.receiver], hint, "too-much")


few_lookups = Rule(
    "View lookups",
    f"Clerks send the view service at most {LOOKUPS:g} messages per message to a server.",
    "cost",
)


@few_lookups.on_end
def _too_many(past: Past) -> Finding | None:
    sent = [
        one.receiver
        for id in past.nodes
        if id != SERVICE and not is_server(id)
        for one in past.sent(id)
    ]
    lookups = sent.count(SERVICE)
    requests = sum(is_server(id) for id in sent if id in past.nodes)
    if len(past.calls) < 20 or lookups <= LOOKUPS * requests:
        return None
    text = f"the clerks sent {lookups} messages to the view service, and {requests} to servers"
    return Finding(
        text, [SERVICE], "Cache the primary, and look it up only a few times a second", "too-many"
    )
