"""A fast simulation of queues, without messages, for the figures and tasks of the unit "Load
balancing".
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from random import Random
from typing import NamedTuple

WORK = 0.5  # the mean service time, in seconds
# servers, length(server), random: the choice
Policy = Callable[[Sequence[int], Callable[[int], int], Random], int]


class Day(NamedTuple):
    """times: each order's response time, in seconds.

    lengths: each order's sample of one server's queue length.
    """

    times: list[float]
    lengths: list[int]


def simulate(choose: Policy, servers: int, load: float, orders: int, refresh: float = 0.0) -> Day:
    """Poisson arrivals with exponential service times, at servers that have a queue each.

    The first fifth is discarded.

    load: the utilisation. refresh: the seconds between two updates of the lengths that `choose`
    sees; 0 for no delay.
    """
    workload = Random(1)
    random = Random(2)
    ids = list(range(servers))
    departures = [deque[float]() for _ in ids]
    now = 0.0
    updated = 0.0
    board = [0] * servers
    day = Day([], [])

    def length(server: int) -> int:
        while departures[server] and departures[server][0] <= now:
            departures[server].popleft()
        return len(departures[server])

    for number in range(orders):
        now += workload.expovariate(load * servers / WORK)
        if refresh and now >= updated + refresh:
            updated = now
            board = [length(server) for server in ids]
        day.lengths.append(length(number % servers))
        server = choose(ids, board.__getitem__ if refresh else length, random)
        begin = departures[server][-1] if length(server) else now
        departures[server].append(begin + workload.expovariate(1 / WORK))
        day.times.append(departures[server][-1] - now)
    return Day(day.times[orders // 5 :], day.lengths[orders // 5 :])


def at_random(servers: Sequence[int], length: Callable[[int], int], random: Random) -> int:
    return random.choice(servers)


def shortest(servers: Sequence[int], length: Callable[[int], int], random: Random) -> int:
    return min(servers, key=lambda server: length(server) + random.random())
