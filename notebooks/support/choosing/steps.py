"""Checks for the tasks of the unit "Design trade-offs".

The tasks: two estimates, each of which is compared with simulated runs. A simulation is slow, so
the many drawn placements are compared with a calculation instead.
"""

from __future__ import annotations

from collections.abc import Callable
from numbers import Real
from random import Random
from typing import Any

from labkit.authoring import Seeded, StepCheck

from .choice import REGIONS, Choice, round_trip
from .experiments import DURATION, run
from .workload import Workload

WRITES = (  # the client's region, and those of the replicas
    ("tokyo", ["virginia", "oregon", "frankfurt"]),
    ("ohio", ["frankfurt", "tokyo", "virginia"]),
    ("oregon", ["ohio", "frankfurt", "virginia", "tokyo", "oregon"]),
    ("virginia", ["virginia", "virginia", "tokyo"]),
    ("frankfurt", ["virginia", "ohio", "oregon", "frankfurt"]),
)
PLACEMENTS = (  # the regions of the replicas, and the size of a quorum
    (["virginia", "ohio", "oregon"], 2),
    (["virginia", "virginia", "ohio"], 2),
    (["ohio", "virginia", "virginia"], 2),
    (["virginia", "ohio", "oregon"], 3),
    (["virginia", "virginia", "ohio", "ohio", "oregon"], 3),
    (["virginia", "virginia", "ohio", "ohio"], 3),
    (["virginia", "virginia", "ohio"], 1),
    (["virginia", "ohio", "oregon", "oregon", "oregon"], 3),
)
TOLERANCE = 1.5  # milliseconds: an estimate may neglect the round trip within a region
DRAWS_PER_SIZE = 40
MOST_REPLICAS = 12


def _draw_placements(rng: Random, fewest_replicas: int) -> list[list[str]]:
    """Return lists of regions, the shortest first. Some use only one or two regions."""
    return [
        rng.choices(rng.sample(REGIONS, rng.choice([1, 2, 3, 4, 5, 5, 5])), k=size)
        for size in range(fewest_replicas, MOST_REPLICAS + 1)
        for _ in range(DRAWS_PER_SIZE)
    ]


def _check_estimate(write_latency: Any, client: str, replicas: list[str], actual: float) -> None:
    estimate = write_latency(client, list(replicas))
    call = f"`write_latency({client!r}, {replicas})`"
    assert isinstance(estimate, Real), (
        f"{call} returned {estimate!r}, but should return milliseconds"
    )
    assert abs(float(estimate) - actual) <= TOLERANCE, (
        f"{call} is {estimate:g} ms, but such a write takes {actual:g} ms. The leader in "
        f"{replicas[0]} replies once {len(replicas) // 2 + 1} of the {len(replicas)} replicas have "
        "the write, and it is one of them"
    )


def check_latency(find: Callable[[str], Any], rng: Random) -> str:
    """Compare the learner's estimate of a write's latency with Raft's."""
    write_latency = find("write_latency")
    for client, replicas in WRITES:
        outcome = run(Choice("raft", replicas, timeout=1.0), Workload((client,)))
        _check_estimate(write_latency, client, replicas, outcome.latency("writer", client))

    placements = _draw_placements(rng, fewest_replicas=3)
    for replicas in placements:
        client = rng.choice(REGIONS)
        leader, *followers = replicas
        copies_known_at = sorted([0, *(round_trip(leader, follower) for follower in followers)])
        latency = round_trip(client, leader) + copies_known_at[len(replicas) // 2]
        _check_estimate(write_latency, client, replicas, latency)
    return (
        f"Your formula agrees with the simulation in {len(WRITES)} placements, and with our "
        f"calculation in {len(placements)} random ones."
    )


def _blocks(replicas: list[str], quorum: int, region: str) -> bool:
    """Return whether the simulated store stops when this region is destroyed."""
    choice = Choice("quorums", replicas, write_quorum=quorum, read_quorum=quorum)
    outcome = run(choice, Workload(("ohio",)), "disaster", region)
    return outcome.waited(outcome.longest()) > DURATION - 1


def _check_verdict(
    survives: Any, replicas: list[str], quorum: int, fatal_region: str | None
) -> None:
    verdict = survives(list(replicas), quorum)
    call = f"`survives({replicas}, {quorum})`"
    assert verdict in (True, False), f"{call} returned {verdict!r}, but should return True or False"
    if fatal_region is None:
        assert verdict, f"{call} is False, but the store goes on whichever region is destroyed"
    else:
        remaining = len(replicas) - replicas.count(fatal_region)
        assert not verdict, (
            f"{call} is True, but the store stops when {fatal_region} is destroyed: that leaves "
            f"{remaining} of the {quorum} replicas that it needs"
        )


def check_survival(find: Callable[[str], Any], rng: Random) -> str:
    """Compare the learner's rule with what happens when a region is destroyed."""
    survives = find("survives")
    for replicas, quorum in PLACEMENTS:
        fatal_regions = (region for region in replicas if _blocks(replicas, quorum, region))
        _check_verdict(survives, replicas, quorum, next(fatal_regions, None))

    placements = _draw_placements(rng, fewest_replicas=1)
    for replicas in placements:
        largest_region = max(replicas, key=replicas.count)
        remaining = len(replicas) - replicas.count(largest_region)
        for quorum in range(1, len(replicas) + 1):
            fatal_region = largest_region if remaining < quorum else None
            _check_verdict(survives, replicas, quorum, fatal_region)
    return (
        f"Your rule agrees with the simulation in {len(PLACEMENTS)} placements, and with our "
        f"calculation in {len(placements)} random ones."
    )


STEPS = (
    StepCheck("estimate the latency", ("write_latency",), Seeded(check_latency)),
    StepCheck("lose a region", ("survives",), Seeded(check_survival)),
)
