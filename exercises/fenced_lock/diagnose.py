"""Explain violations in the fenced lock lab."""

from __future__ import annotations

from labkit.authoring import (
    Call,
    Cause,
    Envelope,
    Evidence,
    Fields,
    Past,
    Step,
    cite,
    cite_stall,
    nested_values,
)

from .given import DRIFT, LEASE, SERVER, STORAGE

# How many seconds of virtual time a lease lasts on the slowest and on the fastest good clock.
LONGEST_LEASE = LEASE / (1 - DRIFT)
SHORTEST_LEASE = LEASE / (1 + DRIFT)
TIME_TOLERANCE = 0.001  # seconds by which a node may cut a wait short
EPSILON = 1e-9  # allows for rounding in comparisons of floats


def clock_rates(past: Past, node: str) -> list[float]:
    """Return all rates that a node's clock has had."""
    changes = [fault for fault in past.faults if fault.kind == "clock" and fault.node == node]
    return [1.0, *(change.data["rate"] for change in changes)]


def cite_grant(grant: Envelope) -> Evidence:
    text = (
        f"{SERVER} grants {grant.receiver}'s request {grant['request']}, with token "
        f"{grant['token']}"
    )
    return cite(grant, text)


def _cite_acquire(request: Envelope) -> Evidence:
    return cite(request, f"{request.sender} sends its request {request['request']} for the lock")


def _cite_release(release: Envelope) -> Evidence:
    return cite(release, f"{release.sender} releases token {release['token']}")


def _current_grant(past: Past, worker: str) -> Envelope | None:
    """Return the grant on which a worker began to hold the lock."""
    holding_since = next(
        step for step in reversed(past.steps(worker)) if "holding" in step.changed
    ).time
    grants = past.received(worker, "Granted", SERVER, since=past.up[worker])
    return next(
        (grant for grant in reversed(grants) if (grant.delivered or 0.0) <= holding_since), None
    )


def why_two_holders(past: Past, old_holder: str, new_holder: str) -> Cause:
    """Explain why two workers hold the lock."""
    old_grant = _current_grant(past, old_holder)
    new_grant = _current_grant(past, new_holder)
    if old_grant is None or new_grant is None:
        worker = new_holder if old_grant else old_holder
        hint = f"{worker} has received no grant. Hold the lock only after a Granted"
        return Cause("not-granted", hint)
    first, second = sorted((old_grant, new_grant), key=lambda grant: grant.seq)
    cause = (
        _why_held_too_long(past, first)
        or _why_held_too_long(past, second)
        or _why_granted_too_soon(past, first, _next_grant_to_another(past, first) or second)
    )
    return cause._replace(evidence=[*cause.evidence, cite_grant(second), cite_grant(first)])


def _next_grant_to_another(past: Past, grant: Envelope) -> Envelope | None:
    """Return the grant with which the server took the lock away from this grant's receiver."""
    for later in past.sent(SERVER, "Granted", since=grant.time):
        if later.seq > grant.seq and later.receiver != grant.receiver:
            return later
    return None


def _why_held_too_long(past: Past, grant: Envelope) -> Cause | None:
    """Explain why a worker still relies on a grant, if that grant has expired."""
    worker = grant.receiver
    arrived_at = grant.delivered or 0.0
    requests = [request for request in past.sent(worker, "Acquire") if request.time <= arrived_at]
    matching_requests = [
        request
        for request in requests
        if request["request"] == grant["request"] and request.time <= grant.time
    ]
    if not matching_requests:
        return None
    granted_request = (
        grant.cause if grant.cause and grant.cause.sender == worker else matching_requests[-1]
    )
    asked_at = granted_request.time
    evidence = [_cite_acquire(granted_request)]
    if asked_at < past.up[worker]:
        hint = f"{worker} accepted the reply to a request that it sent before it restarted"
        evidence.append(cite(past.boots(worker)[-1], f"{worker} restarts"))
        return Cause("earlier-boot", hint, evidence)
    if past.now <= asked_at + LEASE / min(clock_rates(past, worker)) + EPSILON:
        return None

    later_grants = past.received(worker, "Granted", SERVER, since=arrived_at + EPSILON)
    if any(later_grant.time > past.now - LONGEST_LEASE for later_grant in later_grants):
        evidence.append(cite_grant(later_grants[-1]))
        return Cause("several-grants", evidence=evidence)

    fact = (
        f"{worker} sent a request at {asked_at:.3f} s for a lease of {LEASE:g} s, but still holds "
        f"the lock at {past.now:.3f} s"
    )
    if requests[-1].time > asked_at and past.now <= requests[-1].time + LONGEST_LEASE:
        hint = f"{fact}. It retried in the meantime"
        return Cause("earlier-request", hint, [*evidence, _cite_acquire(requests[-1])])
    if past.now <= arrived_at + LONGEST_LEASE:
        # It may count from the arrival, but it may as well ignore the lease altogether.
        return Cause("counts-late", f"{fact}. The grant arrived at {arrived_at:.3f} s", evidence)
    return Cause(
        "overstays",
        f"{fact}. Does it give up the lock when the lease expires, even if the work is not done?",
        evidence,
    )


def _why_granted_too_soon(past: Past, first: Envelope, second: Envelope) -> Cause:
    """Explain why the server sent the second grant while the first was still valid."""
    old_holder = first.receiver
    gap = second.time - first.time
    fact = (
        f"{SERVER} granted the lock to {second.receiver} {gap:.3f} s after it granted it to "
        f"{old_holder}"
    )
    steps_between = [
        step
        for step in past.steps(SERVER, since=first.time)
        if first.seq < step.first and step.time <= second.time
    ]
    stale_releases: list[Step] = []
    for step in steps_between:
        if not step.message or step.message.kind != "Release":
            continue
        grants = past.sent(SERVER, "Granted", to=old_holder)
        latest_grant = [grant for grant in grants if grant.seq < step.first][-1]
        if step.message["token"] == latest_grant["token"]:
            return _why_held_after_release(step.message, first, latest_grant)
        stale_releases.append(step)

    for step in steps_between:
        if step.cause == "boot":
            hint = (
                f"{fact}, and restarted in between. How long may a lease from before the crash "
                "last?"
            )
            return Cause("after-restart", hint, [cite(step, f"{SERVER} restarts")])
    if cause := _why_freed_by_stale_release(past, stale_releases, first, second):
        hint = f"{fact} under token {first['token']}. In between, {cause.hint}"
        return cause._replace(hint=hint)
    if gap < SHORTEST_LEASE - TIME_TOLERANCE:
        hint = f"{fact}. Does it wait until the lock is released, or the latest lease has expired?"
        return Cause("lease-not-over", hint)
    hint = (
        f"{fact}. How long can a lease last on the server's clock, if that clock is fast and the "
        "worker's is slow?"
    )
    return Cause("drift", hint)


def _why_freed_by_stale_release(
    past: Past, arrivals: list[Step], first: Envelope, second: Envelope
) -> Cause | None:
    """Say what Releases for other grants did between two grants, unless the server ignored them.

    The lab prescribes none of the server's attributes. So where no message or public value shows
    whether a Release freed the lock, the hint says only that it arrived.
    """
    undecided: Cause | None = None
    for arrival in arrivals:
        release = arrival.message
        assert release is not None
        subject = f"a Release for token {release['token']}"
        evidence = [_cite_release(release)]

        before = _attributes_naming(arrival.before, first.receiver)
        after = _attributes_naming(arrival.after, first.receiver)
        if second.step is arrival:
            effect = "led to that grant"
        elif before and not after:
            effect = f"removed {first.receiver} from `{before[0]}`"
        else:
            # A server that records its holder in public, and changes nothing, has ignored it.
            is_ignored = bool(before) and not arrival.changed
            if not (is_ignored or _refuses_after(past, arrival, first, second)):
                hint = f"it received {subject}, which was not for the latest grant"
                undecided = Cause("granted-early", hint, evidence)
            continue
        hint = (
            f"{subject} {effect}, although it was not for the latest grant: does the server check "
            "which grant a Release is for?"
        )
        return Cause("stale-release", hint, evidence)
    return undecided


def _attributes_naming(state: Fields, worker: str) -> list[str]:
    return [name for name, value in state.items() if worker in nested_values(value)]


def _refuses_after(past: Past, arrival: Step, first: Envelope, second: Envelope) -> bool:
    """Return whether the server refused another worker between a step and the second grant."""
    if second.cause is None or second.cause.kind != "Acquire":
        return False  # It queues requests, so one without an immediate grant may not be refused.
    return any(
        arrival.seq < step.first
        and step.seq < second.seq
        and step.message is not None
        and step.message.kind == "Acquire"
        and step.message.sender != first.receiver
        for step in past.steps(SERVER, since=arrival.time)
    )


def _why_held_after_release(release: Envelope, held: Envelope, released: Envelope) -> Cause:
    """Explain why a worker relies on the grant `held`, although its latest one was released."""
    worker = held.receiver
    evidence = [_cite_release(release)]
    if release.sender != worker or release.time < released.time:
        hint = (
            f"{release.sender} sent a Release for token {release['token']} at "
            f"{release.time:.3f} s, and {SERVER} granted that token to {worker} at "
            f"{released.time:.3f} s. Does each grant have a token of its own, which only its "
            "receiver releases?"
        )
        return Cause("release-of-another-grant", hint, evidence)
    if released["token"] == held["token"]:
        hint = f"{worker} sent a Release for its token, but `holding` is still True"
        return Cause("released", hint, evidence)
    hint = (
        f"{worker} took the lock under token {held['token']}. {SERVER} then granted it the lock "
        f"again, and {worker} released that grant's token {released['token']}. That frees the "
        f"lock, but {worker}'s `holding` is still True. May a worker release a later grant while "
        "it relies on an earlier one?"
    )
    return Cause("released-later-grant", hint, [*evidence, cite_grant(released)])


def why_stalled(past: Past, job: Call, since: float) -> Cause:
    """Explain why no job has finished since the time `since`.

    The diagnosis relies mainly on the messages in the second half of that period.
    """
    worker = job.node
    window_start = (since + past.now) / 2
    stall = cite_stall(past, worker, since=job.time)
    if not past.sent(worker, "Acquire", since=job.time):
        return Cause("never-asks", f"{worker} has sent no Acquire for this job", stall)
    if not past.sent(worker, since=window_start):
        hint = (
            f"{worker} has sent nothing since {past.sent(worker)[-1].time:.3f} s. "
            "What makes it retry?"
        )
        return Cause("no-retry", hint, stall)

    grants = past.sent(SERVER, "Granted", since=window_start)
    if not grants:
        cause = _why_no_grants(past, window_start)
        return cause._replace(evidence=[*cause.evidence, *stall])
    writes = past.received(STORAGE, "Write", since=window_start)
    if writes and not past.sent(STORAGE, "Written", since=window_start):
        return Cause("writes-refused", evidence=cite_stall(past, writes[-1]))
    own_grants = [grant for grant in grants if grant.receiver == worker]
    if not own_grants:
        other = grants[-1].receiver
        evidence = [cite_grant(grants[-1]), *cite_stall(past, other)]
        return Cause("other-worker", f"The lock keeps going to {other}", evidence)
    evidence = [cite_grant(own_grants[-1]), *stall]
    return Cause("granted", evidence=evidence)


def _why_no_grants(past: Past, since: float) -> Cause:
    if not past.received(SERVER, "Acquire", since=since):
        return Cause("no-acquire", "The workers have stopped requesting the lock")
    hint = f"{SERVER} has sent no grant"
    last_grants = past.sent(SERVER, "Granted")[-1:]
    if last_grants:
        hint += f" since the one to {last_grants[0].receiver} at {last_grants[0].time:.3f} s"
    return Cause("never-granted", hint, [cite_grant(grant) for grant in last_grants])
