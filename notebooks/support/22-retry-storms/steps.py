"""The tasks of the unit "Retry storms": backoff with jitter, and load shedding by deadline."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable
from heapq import heappop, heappush
from random import Random
from statistics import median
from typing import Any, NamedTuple

from labkit.authoring import StepCheck

# in each SLOT seconds, the server accepts ROOM phones
PHONES = 100
SLOT = 0.1
ROOM = 10
# the targets of the task: seconds, seconds, attempts, seconds
SOON = 4.0
OUTAGE = 60.0
MOST = 25
AFTERWARDS = 20.0
# seconds that a client waits; requests in one simulation
PATIENCE = 1.0
REQUESTS = 2000
ENDLESS = 200  # attempts after which a phone is no longer simulated


def reconnect(
    pause: Callable[[int, Random], float], outage: float = 0.0, seed: int = 1
) -> tuple[float, float]:
    """All phones try to connect at time 0, and the server is down for `outage` seconds.

    Returns when the last phone is connected (math.inf if one needs over ENDLESS attempts), and the
    mean attempts.
    """
    random = Random(seed)
    accepted = Counter[int]()
    attempts = 0
    now = 0.0
    due = [(0.0, phone, 0) for phone in range(PHONES)]
    while due:
        now, phone, retry = heappop(due)
        attempts += 1
        if now >= outage and accepted[slot := int(now / SLOT + 1e-9)] < ROOM:
            accepted[slot] += 1
        elif retry == ENDLESS:
            return math.inf, attempts / PHONES
        else:
            seconds = pause(retry, random)
            assert isinstance(seconds, int | float) and 0 <= seconds < math.inf, (
                f"pause({retry}, random) returned {seconds!r}. Return a number of seconds that is "
                "not negative."
            )
            heappush(due, (now + seconds, phone, retry + 1))
    return now, attempts / PHONES


def jitter(find: Callable[[str], Any]) -> str:
    pause = find("pause")
    # one unlucky phone must not decide
    quick = median(reconnect(pause, seed=seed)[0] for seed in range(15))
    back, attempts = reconnect(pause, OUTAGE)
    assert max(quick, back) < math.inf, (
        f"A phone makes over {ENDLESS} attempts. Do the pauses grow?"
    )
    same = len({pause(1, Random(seed)) for seed in range(5)}) == 1
    assert not same, (
        "Every phone waits equally long, so they all retry at the same instant. Use `random`."
    )
    assert quick <= SOON, (
        f"After a restart, the last phone connects after {quick:.1f} s. Are the first pauses "
        "short, and widely spread?"
    )
    assert attempts <= MOST, (
        f"In the long outage, a phone makes {attempts:.0f} attempts. Do the pauses grow enough?"
    )
    assert back - OUTAGE <= AFTERWARDS, (
        f"The last phone connects {back - OUTAGE:.0f} s after the long outage has ended. How long "
        "can a pause get?"
    )
    return (
        f"After a restart, all phones typically connect within {quick:.1f} s. In the long outage, "
        f"each makes about {attempts:.0f} attempts, and all are back {back - OUTAGE:.0f} s after "
        "it ends."
    )


class Request(NamedTuple):
    """work: the seconds that it takes. deadline: when its client gives up."""

    work: float
    deadline: float


def serve(
    next_request: Callable[[list[Request], float], Any], load: float
) -> tuple[Counter[str], float]:
    """Simulate a server that can do 10 requests a second.

    Returns how many requests finish "in time" and "late", and the seconds that have passed.
    """
    random = Random(1)
    arrival = 0.0
    now = 0.0
    waiting: list[Request] = []
    outcomes = Counter[str]()
    for _ in range(REQUESTS):
        arrival += random.expovariate(10 * load)
        while waiting and now <= arrival:
            offered = list(waiting)
            if (chosen := next_request(waiting, now)) is None:
                break
            assert chosen in offered, (
                f"next_request returned {chosen!r:.60}. Return a waiting request, or None."
            )
            assert chosen not in waiting, (
                "The request that you return is still in `waiting`. Remove it from that list "
                "itself, not from a copy."
            )
            now += chosen.work
            outcomes["in time" if now <= chosen.deadline else "late"] += 1
        now = max(now, arrival)
        waiting.append(Request(0.1, arrival + PATIENCE))
    return outcomes, now


def shedding(find: Callable[[str], Any]) -> str:
    (calm, _), (surge, seconds) = (serve(find("next_request"), load) for load in (0.6, 2.0))
    share = calm["in time"] / REQUESTS
    goodput = surge["in time"] / (10 * seconds)
    assert share >= 0.97, (
        f"At 60% load there is time for everybody, but only {share:.0%} are served in time."
    )
    said = f"At twice the server's capacity, the goodput is {goodput * 10:.1f} requests a second"
    assert goodput >= 0.9 or surge["late"] < surge.total() / 10, (
        f"{said}: {surge['late'] / surge.total():.0%} of those that you serve finish after their "
        "deadlines. Will the client still be waiting when the work is done?"
    )
    assert goodput >= 0.9, (
        f"{said}, and the target is 9. Do you return None while a request could still finish?"
    )
    return f"{said}. At 60% load, {share:.0%} of the requests are served in time."


STEPS = (
    StepCheck("jitter", ("pause",), jitter),
    StepCheck("shed load", ("next_request",), shedding),
)
