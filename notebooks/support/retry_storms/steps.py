"""Checks for the tasks of the unit "Overload and retry storms".

The tasks: backoff with jitter, and load shedding by deadline.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from decimal import Decimal
from heapq import heappop, heappush
from random import Random
from statistics import median
from typing import Any, NamedTuple

from labkit.authoring import Repair, Seeded, StepCheck

from .challenges import (
    AFTERMATH_SECONDS,
    PAUSES,
    calm_service,
    describe_service,
    is_down,
    pause_server,
)

PHONES = 100
SLOT_SECONDS = 0.1  # seconds
ACCEPTED_PER_SLOT = 10
LONG_OUTAGE = 60.0  # seconds
OTHER_OUTAGES = ((1, 15), (15, 35), (35, 55), (65, 120), (200, 300))  # bounds, in seconds
MAX_RETRIES = 200  # after these, the simulation gives up
# These retries stand for outages that are too long to simulate.
LATE_RETRIES = (*range(300), 500, 1000, 10_000)
PAUSES_PER_RETRY = 20

# The targets that the task on jitter sets.
TARGET_AFTER_RESTART = 4.0  # seconds until every phone is connected
TARGET_AFTER_OUTAGE = 20.0  # the same, counted from the end of an outage
TARGET_ATTEMPTS = 25  # for each phone, during the long outage

REQUESTS = 4000  # in one simulation of load shedding
# The bounds on a request's seconds at a faster and a slower server. No fixed margin suits both.
OTHER_WORK = ((0.00002, 0.00004), (3.0, 9.0))
# The targets that the task on load shedding sets.
TARGET_CALM_SHARE = 0.95  # of the requests, which are served in time on a normal day
TARGET_GOODPUT_SHARE = 0.9  # of the capacity, under overload


def reconnect(
    pause: Callable[[int, Random], float], outage: float = 0.0, seed: int = 1
) -> tuple[float, float]:
    """Simulate phones that all try to connect at time 0, to a server that is down at first.

    Args:
        pause: Returns the seconds to wait before a retry, given its number (from 0).
        outage: The seconds for which the server is down.
        seed: The seed of the generator that `pause` gets.

    Returns:
        The time at which the last phone connects, and the mean number of attempts. The time is
        infinite if a phone needs more than `MAX_RETRIES` retries.
    """
    random = Random(seed)
    accepted_by_slot: Counter[int] = Counter()  # by slot
    attempts = 0
    now = 0.0
    due_attempts = [(0.0, phone, 0) for phone in range(PHONES)]
    while due_attempts:
        now, phone, retry = heappop(due_attempts)
        attempts += 1
        slot = int(now / SLOT_SECONDS + 1e-9)  # rounding must not put 0.3 into the slot before it
        if now >= outage and accepted_by_slot[slot] < ACCEPTED_PER_SLOT:
            accepted_by_slot[slot] += 1
        elif retry == MAX_RETRIES:
            return math.inf, attempts / PHONES
        else:
            seconds = pause(retry, random)
            assert isinstance(seconds, int | float) and 0 <= seconds < math.inf, (
                f"pause({retry}, random) returned {seconds!r}. Return a number of seconds that is "
                "not negative."
            )
            heappush(due_attempts, (now + seconds, phone, retry + 1))
    return now, attempts / PHONES


def check_jitter(find: Callable[[str], Any], rng: Random) -> str:
    """Check the learner's pauses after a restart, in the long outage, and in other outages."""
    pause = find("pause")
    # The median keeps one unlucky phone from deciding the verdict.
    restarts = [reconnect(pause, seed=rng.getrandbits(32)) for _ in range(51)]
    after_restart = median(seconds for seconds, _ in restarts)
    last_connection, attempts = reconnect(pause, LONG_OUTAGE, rng.getrandbits(32))
    after_outage = last_connection - LONG_OUTAGE

    assert max(after_restart, after_outage) < math.inf, (
        f"A phone makes over {MAX_RETRIES} attempts. Do the pauses grow?"
    )
    distinct_pauses = {tuple(pause(retry, rng) for retry in range(5)) for _ in range(5)}
    assert len(distinct_pauses) > 1, (
        "`pause` returns the same first waits for five different phones. Phones that wait "
        "equally long retry at the same instant. Use `random`."
    )
    assert after_restart <= TARGET_AFTER_RESTART, (
        f"After a restart, the last phone connects after {after_restart:.1f} s. Are the first "
        "pauses short, and widely spread?"
    )
    assert attempts <= TARGET_ATTEMPTS, (
        f"In the long outage, a phone makes {attempts:.0f} attempts. Do the pauses grow enough?"
    )
    assert after_outage <= TARGET_AFTER_OUTAGE, (
        f"The last phone connects {after_outage:.0f} s after the long outage has ended. How long "
        "can a pause get, and are the long pauses widely spread too?"
    )
    for bounds in OTHER_OUTAGES:
        _check_outage(pause, rng.randint(*bounds), rng.getrandbits(32))
    _check_longest_pauses(pause, rng)
    return (
        f"After a restart, all phones typically connect within {after_restart:.1f} s. In the long "
        f"outage, each makes about {attempts:.0f} attempts, and all are back {after_outage:.0f} s "
        f"after it ends. They also come back in time after {len(OTHER_OUTAGES)} other outages."
    )


def _check_outage(pause: Callable[[int, Random], float], outage: float, seed: int) -> None:
    last_connection, _ = reconnect(pause, outage, seed)
    assert last_connection < math.inf, (
        f"In an outage of {outage} s, a phone makes over {MAX_RETRIES} attempts. Do the pauses "
        "stay long?"
    )
    assert last_connection - outage <= TARGET_AFTER_OUTAGE, (
        f"After an outage of {outage} s has ended, the last phone needs another "
        f"{last_connection - outage:.1f} s. How long can a pause get?"
    )


def _check_longest_pauses(pause: Callable[[int, Random], float], rng: Random) -> None:
    # A doubling bound is the right idea, even if Python cannot double a float a thousand times.
    with suppress(OverflowError, RecursionError):
        for retry in LATE_RETRIES:
            longest_pause = max(pause(retry, rng) for _ in range(PAUSES_PER_RETRY))
            assert longest_pause <= TARGET_AFTER_OUTAGE, (
                f"pause({retry}, random) returned {longest_pause:g}. If an outage ends just as "
                "that pause begins, the phone connects too late. How long can a pause get?"
            )


class Request(NamedTuple):
    """A request in the server's queue."""

    work: float  # the seconds that it takes
    deadline: float  # the time at which its client gives up


class Service(NamedTuple):
    """A server and its clients."""

    work: float  # the mean seconds that a request takes
    timeout: float  # the seconds for which a client waits
    variation: float = 0.0  # the share by which a request's work may differ from the mean


TICKETS = Service(work=0.1, timeout=1.0)
# Its clients wait for only two others, so a bound on the queue that suits the tickets is too large.
HURRIED = Service(work=0.1, timeout=0.3)


def serve(
    next_request: Callable[[list[Request], float], Any], service: Service, load: float, rng: Random
) -> tuple[Counter[str], float]:
    """Simulate a server that gets `load` times as many requests as it can do.

    Returns how many requests finish "in time" and "late", and the seconds that have passed.
    """
    arrival = 0.0
    now = 0.0
    waiting: list[Request] = []
    outcomes: Counter[str] = Counter()
    for _ in range(REQUESTS):
        arrival += rng.expovariate(load / service.work)
        while waiting and now <= arrival:
            offered_requests = list(waiting)
            chosen = next_request(waiting, now)
            if chosen is None:
                break
            assert chosen in offered_requests, (
                f"next_request returned {chosen!r:.60}. Return a waiting request, or None."
            )
            assert chosen not in waiting, (
                "The request that you return is still in `waiting`. Do you remove it from that "
                "list itself?"
            )
            now += chosen.work
            outcomes["in time" if now <= chosen.deadline else "late"] += 1
        now = max(now, arrival)
        work = service.work * rng.uniform(1 - service.variation, 1 + service.variation)
        waiting.append(Request(work=work, deadline=arrival + service.timeout))
    return outcomes, now


def _check_recovery(next_request: Any) -> None:
    """Try each pause that the challenge offers, with clients that retry."""
    for seconds in PAUSES.values():
        cluster = calm_service(next_request)
        pause_server(cluster, seconds)
        cluster.run(seconds + AFTERMATH_SECONDS)
        assert not is_down(cluster), (
            f"{AFTERMATH_SECONDS} s after a pause of {seconds:g} s, most customers still fail. "
            "What does your server do with the requests that have piled up?"
        )


def _plain(number: float) -> str:
    """Format a number with three significant digits, and without an exponent."""
    return f"{Decimal(f'{number:.3g}'):f}"


def _introduce(service: Service) -> str:
    """Return the first sentence of a verdict, unless it is about the ticket server."""
    if service == TICKETS:
        return ""
    return (
        f"Another server needs about {_plain(service.work)} s for a request, and its clients wait "
        f"for {_plain(service.timeout)} s. "
    )


def _check_normal_day(next_request: Any, service: Service, rng: Random) -> float:
    """Return the share that is served in time at 60% load."""
    setting = _introduce(service)
    outcomes, _ = serve(next_request, service, 0.6, rng)
    share = outcomes["in time"] / REQUESTS
    assert share >= TARGET_CALM_SHARE, (
        f"{setting}At 60% load there is time for everybody, but only {share:.1%} are served in "
        "time."
    )
    return share


def _check_overload(next_request: Any, service: Service, overload: float, rng: Random) -> float:
    """Return the goodput under overload."""
    setting = _introduce(service)
    outcomes, seconds = serve(next_request, service, overload, rng)
    goodput = outcomes["in time"] / seconds
    target = TARGET_GOODPUT_SHARE / service.work
    summary = f"{setting}At {overload:.0%} load, the goodput is {_plain(goodput)} requests a second"
    if goodput >= target:
        return goodput
    if outcomes["late"] > outcomes.total() / 10:
        raise AssertionError(
            f"{summary}: {outcomes['late'] / outcomes.total():.0%} of those that you serve finish "
            "after their deadlines. Will the client still be waiting when the work is done?"
        )
    raise AssertionError(
        f"{summary}, and the target is {_plain(target)}. Do you return None while a request could "
        "still finish?"
    )


def check_shedding(find: Callable[[str], Any], rng: Random) -> str:
    """Check the learner's function at the ticket server, and then at a faster and a slower one."""
    next_request = find("next_request")
    share = _check_normal_day(next_request, TICKETS, rng)
    goodput = _check_overload(next_request, TICKETS, 2.0, rng)
    _check_recovery(next_request)
    for bounds in OTHER_WORK:
        work = float(f"{rng.uniform(*bounds):.2g}")
        service = Service(work=work, timeout=work * rng.randint(12, 20), variation=0.5)
        _check_normal_day(next_request, service, rng)
        _check_overload(next_request, service, rng.uniform(1.5, 4.0), rng)
    # With so short a timeout, good answers can miss the target for a normal day.
    _check_overload(next_request, HURRIED, 2.0, rng)
    return (
        f"At twice the server's capacity, the goodput is {goodput:.1f} requests a second. At 60% "
        f"load, {share:.0%} of the requests are served in time, and the service recovers from each "
        f"of the {len(PAUSES)} pauses. A faster and a slower server meet their targets too."
    )


STEPS = (
    StepCheck("jitter", ("pause",), Seeded(check_jitter)),
    StepCheck(
        "shed load",
        ("next_request",),
        Seeded(check_shedding),
        repairs=Repair(
            "start a storm", replaces={"oldest_first": "next_request"}, outcome=describe_service
        ),
    ),
)
