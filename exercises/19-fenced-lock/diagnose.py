"""Explains violations in the fenced lock lab.

`two_holders` and `stalled` return a diagnosis and a hint.
"""

from __future__ import annotations

from labkit.authoring import Call, Envelope, Past

from .given import DRIFT, LEASE, SERVER, STORAGE

LONGEST = LEASE / (1 - DRIFT)  # true seconds that a lease lasts on the slowest good clock
MOMENT = 0.001


def clock_rates(past: Past, node: str) -> list[float]:
    """The rates that a node's clock has had."""
    return [
        1.0,
        *(
            fault.data["rate"]
            for fault in past.faults
            if fault.kind == "clock" and fault.node == node
        ),
    ]


def _grant(past: Past, worker: str) -> Envelope | None:
    """The grant on which a worker began to hold the lock."""
    since = next(step for step in reversed(past.steps(worker)) if "holding" in step.changed).time
    grants = past.received(worker, "Granted", SERVER, past.up[worker])
    return next((grant for grant in reversed(grants) if (grant.delivered or 0.0) <= since), None)


def two_holders(past: Past, old: str, new: str) -> tuple[str, str]:
    """Why two workers hold the lock."""
    first = _grant(past, old)
    second = _grant(past, new)
    if first is None or second is None:
        return (
            "not-granted",
            f"{new if first else old} has received no grant. Hold the lock only after a Granted",
        )
    first, second = sorted((first, second), key=lambda grant: grant.seq)
    return (
        _overstays(past, first)
        or _overstays(past, second)
        or _granted_too_soon(past, first, second)
    )


def _overstays(past: Past, grant: Envelope) -> tuple[str, str] | None:
    worker = grant.receiver
    arrived = grant.delivered or 0.0
    requests = [one for one in past.sent(worker, "Acquire") if one.time <= arrived]
    same = [
        one for one in requests if one["request"] == grant["request"] and one.time <= grant.time
    ]
    if not same:
        return None
    asked = (grant.cause if grant.cause and grant.cause.sender == worker else same[-1]).time
    if asked < past.up[worker]:
        return (
            "earlier-boot",
            f"{worker} accepted the reply to a request that it sent before it restarted",
        )
    if past.now <= asked + LEASE / min(clock_rates(past, worker)) + 1e-9:
        return None
    if any(
        one.time > past.now - LONGEST
        for one in past.received(worker, "Granted", SERVER, arrived + 1e-9)
    ):
        return (
            "unknown",
            f"{worker} received several grants. From which request does it measure its lease?",
        )
    what = (
        f"{worker} sent a request at {asked:.3f} s for a lease of {LEASE:g} s, but still holds "
        f"the lock at {past.now:.3f} s"
    )
    if requests[-1].time > asked and past.now <= requests[-1].time + LONGEST:
        return (
            "earlier-request",
            f"{what}. It retried in the meantime: does it measure the lease from the request that "
            "was granted?",
        )
    if past.now <= arrived + LONGEST:
        return (
            "counts-late",
            f"{what}. The grant arrived at {arrived:.3f} s: does it measure the lease from when "
            "it sent its request?",
        )
    return "overstays", f"{what}. A lease expires whether or not the work is done"


def _granted_too_soon(past: Past, first: Envelope, second: Envelope) -> tuple[str, str]:
    old = first.receiver
    new = second.receiver
    steps = [
        step
        for step in past.steps(SERVER, first.time)
        if first.seq < step.seq and step.time <= second.time
    ]
    what = (
        f"{SERVER} granted the lock to {new} {second.time - first.time:.3f} s after it granted it "
        f"to {old}"
    )
    releases = [step.message for step in steps if step.message and step.message.kind == "Release"]
    if any(release["token"] == first["token"] for release in releases):
        return "released", f"{old} sent a Release for its token, but `holding` is still True"
    if any(step.cause == "boot" for step in steps):
        return (
            "after-restart",
            f"{what}, and restarted in between. How long may a lease from before the crash last?",
        )
    if releases:
        return "stale-release", (
            f"{what} under token {first['token']}. A Release for token {releases[-1]['token']} "
            "arrived in between: does the server check which grant a Release is for?"
        )
    if second.time - first.time < LEASE / (1 + DRIFT) - MOMENT:
        return (
            "lease-not-over",
            f"{what}. Grant it again only when it is released, or when the latest lease has "
            "expired",
        )
    return (
        "drift",
        f"{what}. How long can a lease last on the server's clock, if that clock is fast and the "
        "worker's is slow?",
    )


def stalled(past: Past, job: Call, since: float) -> tuple[str, str]:
    """Why no job has finished since a time."""
    worker = job.node
    recent = (since + past.now) / 2
    if not past.sent(worker, "Acquire", since=job.time):
        return "never-asks", f"{worker} has sent no Acquire for this job"
    if not past.sent(worker, since=recent):
        return "no-retry", (
            f"{worker} has sent nothing since {past.sent(worker)[-1].time:.3f} s. "
            "A message may be lost or rejected, and a lease may expire: what makes it retry?"
        )
    if not (grants := past.sent(SERVER, "Granted", since=recent)):
        if not past.received(SERVER, "Acquire", since=recent):
            return (
                "no-acquire",
                "The workers have stopped requesting the lock. What does a worker do when its "
                "lease expires?",
            )
        earlier = past.sent(SERVER, "Granted")
        last = (
            f"no grant since the one to {earlier[-1].receiver} at {earlier[-1].time:.3f} s"
            if earlier
            else "no grant"
        )
        return (
            "never-granted",
            f"{SERVER} has sent {last}. Does a lease also expire at the server? Which requests "
            "does it reject?",
        )
    if (writes := past.received(STORAGE, "Write", since=recent)) and not past.sent(
        STORAGE, "Written", since=recent
    ):
        return (
            "writes-refused",
            f"{STORAGE} does not acknowledge the Write with token {writes[-1]['token']}. Why not?",
        )
    if all(grant.receiver != worker for grant in grants):
        return (
            "other-worker",
            f"The lock keeps going to {grants[-1].receiver}. Why does that worker not finish?",
        )
    return (
        "unknown",
        f"{worker} is granted the lock. Does it accept the grant, write, and reply to its client?",
    )
