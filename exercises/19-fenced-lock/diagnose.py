"""Explain violations in the fenced lock lab."""

from __future__ import annotations

from labkit.authoring import Call, Envelope, Past

from .given import DRIFT, LEASE, SERVER, STORAGE

# How many seconds of virtual time a lease lasts on the slowest and on the fastest good clock.
LONGEST_LEASE = LEASE / (1 - DRIFT)
SHORTEST_LEASE = LEASE / (1 + DRIFT)
TIME_TOLERANCE = 0.001  # seconds by which a node may cut a wait short
EPSILON = 1e-9  # allows for rounding in comparisons of floats

Cause = tuple[str, str]  # a diagnosis and a hint


def clock_rates(past: Past, node: str) -> list[float]:
    """Return all rates that a node's clock has had."""
    changes = [fault for fault in past.faults if fault.kind == "clock" and fault.node == node]
    return [1.0, *(change.data["rate"] for change in changes)]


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
        return "not-granted", f"{worker} has received no grant. Hold the lock only after a Granted"
    first, second = sorted((old_grant, new_grant), key=lambda grant: grant.seq)
    return (
        _why_held_too_long(past, first)
        or _why_held_too_long(past, second)
        or _why_granted_too_soon(past, first, second)
    )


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
    if asked_at < past.up[worker]:
        hint = f"{worker} accepted the reply to a request that it sent before it restarted"
        return "earlier-boot", hint
    if past.now <= asked_at + LEASE / min(clock_rates(past, worker)) + EPSILON:
        return None

    later_grants = past.received(worker, "Granted", SERVER, since=arrived_at + EPSILON)
    if any(later_grant.time > past.now - LONGEST_LEASE for later_grant in later_grants):
        hint = f"{worker} received several grants. From which request does it measure its lease?"
        return "unknown", hint

    fact = (
        f"{worker} sent a request at {asked_at:.3f} s for a lease of {LEASE:g} s, but still holds "
        f"the lock at {past.now:.3f} s"
    )
    if requests[-1].time > asked_at and past.now <= requests[-1].time + LONGEST_LEASE:
        return "earlier-request", (
            f"{fact}. It retried in the meantime: does it measure the lease from the request that "
            "was granted?"
        )
    if past.now <= arrived_at + LONGEST_LEASE:
        return "counts-late", (
            f"{fact}. The grant arrived at {arrived_at:.3f} s: does it measure the lease from when "
            "it sent its request?"
        )
    return "overstays", f"{fact}. A lease expires whether or not the work is done"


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
        if first.seq < step.seq and step.time <= second.time
    ]
    releases = [
        step.message for step in steps_between if step.message and step.message.kind == "Release"
    ]

    if any(release["token"] == first["token"] for release in releases):
        return "released", f"{old_holder} sent a Release for its token, but `holding` is still True"
    if any(step.cause == "boot" for step in steps_between):
        hint = f"{fact}, and restarted in between. How long may a lease from before the crash last?"
        return "after-restart", hint
    if releases:
        return "stale-release", (
            f"{fact} under token {first['token']}. A Release for token {releases[-1]['token']} "
            "arrived in between: does the server check which grant a Release is for?"
        )
    if gap < SHORTEST_LEASE - TIME_TOLERANCE:
        return "lease-not-over", (
            f"{fact}. Grant it again only when it is released, or when the latest lease has expired"
        )
    return "drift", (
        f"{fact}. How long can a lease last on the server's clock, if that clock is fast and the "
        "worker's is slow?"
    )


def why_stalled(past: Past, job: Call, since: float) -> Cause:
    """Explain why no job has finished since the time `since`.

    The diagnosis relies mainly on the messages in the second half of that period.
    """
    worker = job.node
    window_start = (since + past.now) / 2
    if not past.sent(worker, "Acquire", since=job.time):
        return "never-asks", f"{worker} has sent no Acquire for this job"
    if not past.sent(worker, since=window_start):
        return "no-retry", (
            f"{worker} has sent nothing since {past.sent(worker)[-1].time:.3f} s. "
            "A message may be lost or rejected, and a lease may expire: what makes it retry?"
        )

    grants = past.sent(SERVER, "Granted", since=window_start)
    if not grants:
        return _why_no_grants(past, window_start)
    writes = past.received(STORAGE, "Write", since=window_start)
    if writes and not past.sent(STORAGE, "Written", since=window_start):
        token = writes[-1]["token"]
        hint = f"{STORAGE} does not acknowledge the Write with token {token}. Why not?"
        return "writes-refused", hint
    if all(grant.receiver != worker for grant in grants):
        hint = f"The lock keeps going to {grants[-1].receiver}. Why does that worker not finish?"
        return "other-worker", hint
    hint = (
        f"{worker} is granted the lock. Does it accept the grant, write, and reply to its client?"
    )
    return "unknown", hint


def _why_no_grants(past: Past, since: float) -> Cause:
    if not past.received(SERVER, "Acquire", since=since):
        return "no-acquire", (
            "The workers have stopped requesting the lock. What does a worker do when its lease "
            "expires?"
        )
    fact = f"{SERVER} has sent no grant"
    if earlier_grants := past.sent(SERVER, "Granted"):
        fact += (
            f" since the one to {earlier_grants[-1].receiver} at {earlier_grants[-1].time:.3f} s"
        )
    hint = f"{fact}. Does a lease also expire at the server? Which requests does it reject?"
    return "never-granted", hint
