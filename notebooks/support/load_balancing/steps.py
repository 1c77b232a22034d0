"""Checks for the tasks of the unit "Load balancing".

The tasks: the number of servers for a response time, and the power of two choices.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from random import Random
from statistics import fmean
from typing import Any

from labkit.authoring import Seeded, StepCheck, count_of

from .queueing import WORK, at_random, simulate

SERVERS = 100
FURTHER_IDS = range(200, 1000)  # of the servers that are added later
FURTHER_SERVERS = (280, 320)  # the fewest and the most; enough that a limit of 256 overloads some
LOAD = 0.9
ORDERS = 20_000
# The mean response time to beat, in seconds. Two choices give about 1.3, and one choice gives 5 in
# the long run.
TARGET_RESPONSE_SECONDS = 1.6
Decision = tuple[dict[int, int], int]  # the lengths that a policy saw, and its choice

BUSY_DAY_RATE = 7.2  # orders a second
PROMISED_SECONDS = 1.0
# Rows of: orders a second, seconds of work for each, and the target in seconds. A count of servers
# meets a target exactly only where all numbers are powers of two, so rounding changes no answer.
SHOPS = (
    (BUSY_DAY_RATE, WORK, PROMISED_SECONDS),
    (BUSY_DAY_RATE, WORK, 0.6),
    (BUSY_DAY_RATE, WORK, 8.0),
    (0.3, 1.0, 2.0),
    (40.0, 0.25, 1.0),
    (950.0, 0.1, 0.36),
    (4.0, 0.5, 1.0),
    (0.5, 1.0, 2.0),
)
# These come last: a server that is hardly ever idle, and very many servers.
EXTREME_SHOPS = ((0.9999, 1.0, 30_000.0), (130.0, 1.0, 1.0011))
DRAWN_SHOPS = 150
TIE_MARGIN = 1e-6  # a drawn shop is skipped if a count meets its target as closely as this


def _draw_shops(rng: Random) -> list[tuple[float, float, float]]:
    """Return rows like those of `SHOPS`. Those that need the fewest servers come first."""

    def between(low: float, high: float) -> float:
        """Draw a number of three digits, with the same chance for each order of magnitude."""
        return float(f"{low * (high / low) ** rng.random():.3g}")

    shops: list[tuple[float, tuple[float, float, float]]] = []
    while len(shops) < DRAWN_SHOPS:
        rate = between(0.01, 5000)
        work = between(0.002, 20)
        target = float(f"{work * (1 + between(0.01, 1000)):.4g}")
        exact_count = rate * work / (1 - work / target)
        if exact_count < 20_000 and abs(exact_count - round(exact_count)) > TIE_MARGIN:
            shops.append((exact_count, (rate, work, target)))
    return [shop for _, shop in sorted(shops)]


def check_server_count(find: Callable[[str], Any], rng: Random) -> str:
    """Check the learner's numbers of servers with the formula, and simulate one of them."""
    servers_needed = find("servers_needed")
    for rate, work, target in (*SHOPS, *_draw_shops(rng), *EXTREME_SHOPS):
        count = servers_needed(rate, work, target)
        call = f"servers_needed({rate:g}, {work:g}, {target:g}) returned {count!r:.60}"
        assert isinstance(count, int) and count > 0, f"{call}. Return a positive int."

        utilisation = rate * work / count
        assert utilisation < 1, (
            f"{call}. Their utilisation would be {utilisation:.0%}, so the queues would grow "
            "without limit. The formula holds only below 100%."
        )
        seconds = _response_time(rate, work, count)
        assert seconds <= target, (
            f"{call}. At their utilisation of {utilisation:.0%}, an order takes "
            f"{_describe_excess(seconds, target)}."
        )
        assert _response_time(rate, work, count - 1) > target, (
            f"{call}, but {count - 1} would be enough."
        )

    count = servers_needed(BUSY_DAY_RATE, WORK, PROMISED_SECONDS)
    utilisation = BUSY_DAY_RATE * WORK / count
    day = simulate(at_random, count, utilisation, ORDERS, seed=rng.getrandbits(32))
    simulated = fmean(day.times)
    return (
        f"To answer within {PROMISED_SECONDS:g} s on average, the shop needs {count} servers on "
        f"its busiest day, each idle {1 - utilisation:.0%} of the time. In a simulation, an order "
        f"then takes {simulated:.1f} s."
    )


def _describe_excess(seconds: float, target: float) -> str:
    """Format a time with enough digits to show that it is above the target."""
    digits = next(digits for digits in range(2, 17) if round(seconds, digits) > target)
    return f"{seconds:.{digits}f} s"


def _response_time(rate: float, work: float, count: int) -> float:
    """Return the mean response time of `count` M/M/1 queues that share the orders evenly."""
    if count <= rate * work:
        return math.inf
    return work / (1 - rate * work / count)


def _simulate_policy(choose: Any, ids: list[int], seed: int) -> tuple[float, list[Decision]]:
    """Return the mean response time with servers that have these ids, and every decision."""
    positions = {id: position for position, id in enumerate(ids)}
    servers = list(ids)  # The same list for all orders, as in the notebook's simulations.
    decisions: list[Decision] = []
    seen_lengths: dict[int, int] = {}

    def recording_policy(_: Sequence[int], length: Callable[[int], int], random: Random) -> int:
        def recording_length(server: int) -> int:
            assert server in positions, f"You asked {server!r:.60}, which is not in `servers`."
            seen_lengths[server] = length(positions[server])
            return seen_lengths[server]

        seen_lengths.clear()
        chosen_server = choose(servers, recording_length, random)
        assert len(servers) == len(ids), (
            f"choose has changed the list `servers` from {len(ids)} to "
            f"{count_of(len(servers), 'server')}. The balancer needs that list for the next order."
        )
        assert isinstance(chosen_server, int) and chosen_server in positions, (
            f"choose returned {chosen_server!r:.60}, which is not in `servers`."
        )
        assert len(seen_lengths) <= 2, (
            f"For one order, you asked {len(seen_lengths)} servers for their lengths. "
            "You may ask two."
        )
        decisions.append((dict(seen_lengths), chosen_server))
        return positions[chosen_server]

    return fmean(simulate(recording_policy, len(ids), LOAD, ORDERS, seed=seed).times), decisions


def check_two_choices(find: Callable[[str], Any], rng: Random) -> str:
    """Simulate the learner's policy with the story's servers, and then with more."""
    choose = find("choose")
    ids = list(range(SERVERS))
    seed = rng.getrandbits(32)
    mean, decisions = _simulate_policy(choose, ids, seed)
    random_mean = fmean(simulate(at_random, SERVERS, LOAD, ORDERS, seed=seed).times)
    summary = (
        f"In the first two minutes, an order takes {mean:.1f} s with your policy, and "
        f"{random_mean:.1f} s at random."
    )
    assert mean <= TARGET_RESPONSE_SECONDS, f"{summary} {_explain_slowness(decisions, ids)}"

    ids += rng.sample(FURTHER_IDS, rng.randint(*FURTHER_SERVERS))
    rng.shuffle(ids)
    mean, decisions = _simulate_policy(choose, ids, rng.getrandbits(32))
    assert mean <= TARGET_RESPONSE_SECONDS, (
        f"With {len(ids)} servers, an order takes {mean:.2f} s. {_explain_slowness(decisions, ids)}"
    )
    return f"{summary} With {len(ids)} servers, your policy takes {mean:.1f} s."


def _explain_slowness(decisions: list[Decision], ids: list[int]) -> str:
    used_server_count = len({chosen_server for _, chosen_server in decisions})
    if used_server_count <= LOAD * len(ids):
        return f"Only {used_server_count} of the {len(ids)} servers get any orders."
    for seen_lengths, chosen_server in decisions:
        if chosen_server not in seen_lengths:
            return f"You returned server {chosen_server}, without asking for its length."
        shortest = min(seen_lengths.values())
        if seen_lengths[chosen_server] != shortest:
            return (
                f"You chose a queue of {seen_lengths[chosen_server]}, "
                f"and had seen one of {shortest}."
            )
    return (
        f"Less than {TARGET_RESPONSE_SECONDS} s is possible. "
        "Do you compare two different random servers?"
    )


STEPS = (
    StepCheck("enough servers", ("servers_needed",), Seeded(check_server_count)),
    StepCheck("two looks", ("choose",), Seeded(check_two_choices)),
)
