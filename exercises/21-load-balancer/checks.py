"""Checks for the load balancer lab: tail latency, spread, and slow, dead or overloaded servers. It needs least open
requests or two choices (Mitzenmacher 2001), outlier ejection, consistent hashing with bounded loads (Mirrokni et al.
2018) and load shedding."""

from __future__ import annotations

import random
from functools import partial
from itertools import permutations
from typing import Any

from labkit import Cluster
from labkit.authoring import Exercise, Measure, Part, request
from labkit.check import no_errors

from .rules import (
    bounded,
    even,
    left_alone,
    no_needless_refusal,
    no_pile,
    no_storm,
    passed_once,
    served,
    shared,
    slowest,
    sticky,
    taken_back,
    told_once,
    unserved,
)

SERVERS = ("s1", "s2", "s3", "s4")
SOON = 3.0  # seconds in which every order is done while one server is in trouble
PATIENCE = 1.0  # seconds that a customer waits in an overload
QUIET = 1.0  # seconds in which what is open can be done


def today(cluster: Cluster, **what: Any) -> None:
    """Tell the crowd what kind of day it is."""
    cluster.advance(cluster.now)  # boots it, the first time
    day: dict[str, Any] = {"rate": 0.0, "regulars": 0, "star": 0.0, **what}
    tell(cluster, "Today", **day)


def tell(cluster: Cluster, name: str, to: str = "crowd", **fields: Any) -> None:
    """The operator says something to the crowd, to the balancers through it, or to a server; nobody answers."""
    cluster.client("operator" if to == "crowd" else f"operator of {to}").invoke(
        to, request(cluster, name, **fields), timeout=0.05
    )


def run(cluster: Cluster, seconds: float, rate: float = 0.0, **what: Any) -> None:
    """So many seconds with so many customers a second."""
    today(cluster, rate=rate, **what)
    cluster.advance(cluster.now + seconds)


def quiet(cluster: Cluster) -> None:
    """Four equal servers, busy 60% of the time, and nothing goes wrong."""
    run(cluster, 6.0, rate=24.0)
    run(cluster, QUIET)


def unequal(cluster: Cluster) -> None:
    """Two of the four servers take three times as long, and nobody knows beforehand which. Together they are busy two
    thirds of the time."""
    cluster.advance(cluster.now)
    for server in random.Random(f"unequal/{cluster.seed}").sample(SERVERS, 2):
        tell(cluster, "Pace", to=server, times=3.0)
    run(cluster, 15.0, rate=18.0)
    run(cluster, 20.0)


def trouble(cluster: Cluster) -> None:
    """A server crashes, or becomes slow, or its disk is full; three seconds later it is well again. Then another
    one is in another kind of trouble."""
    rng = random.Random(f"trouble/{cluster.seed}")
    run(cluster, rng.uniform(1.0, 2.0), rate=24.0)
    pairs = list(permutations(("crash", "slow", "full"), 2))
    for victim, what in zip(rng.sample(SERVERS, 2), pairs[cluster.seed % len(pairs)], strict=True):
        if what == "crash":
            cluster.crash(victim)
        elif what == "slow":
            cluster.slow(victim, 0.4)
        else:
            cluster.disk(victim, full=True)
        cluster.advance(cluster.now + 3.0)
        if what == "crash":
            cluster.restart(victim)
        elif what == "slow":
            cluster.slow(victim, None)
        else:
            cluster.disk(victim, full=False)
        cluster.advance(cluster.now + 5.0)
    run(cluster, SOON)


def regulars(cluster: Cluster) -> None:
    """Forty customers with a basket each, two balancers; a server goes and comes again, and then a celebrity comes."""
    rng = random.Random(f"sticky/{cluster.seed}")
    run(cluster, 6.0, rate=14.0, regulars=40)
    goes = rng.choice(SERVERS)
    for ids in ([id for id in SERVERS if id != goes], list(SERVERS)):
        tell(cluster, "Servers", ids=ids)
        cluster.advance(cluster.now + 4.0)
    run(cluster, 5.0, rate=18.0, regulars=40, star=0.7)
    run(cluster, QUIET)


def rush(cluster: Cluster) -> None:
    """For five seconds twice as many customers as can be served, then half as many."""
    run(cluster, 1.0, rate=20.0)
    run(cluster, 5.0, rate=80.0)
    run(cluster, 4.0, rate=20.0)
    run(cluster, PATIENCE + 0.5)


def roles(*servers: str, balancers: int = 1) -> dict[str, str]:
    """The nodes: a crowd, balancers b1, b2, ..., and servers s1, s2, ... of these classes."""
    front = {"crowd": "Crowd"} | {f"b{n}": "Balancer" for n in range(1, balancers + 1)}
    return front | {f"s{n}": server for n, server in enumerate(servers, 1)}


EQUAL = ("Server",) * 4

exercise = Exercise(
    title="A balancer for slow servers",
    nodes=("Balancer",),
    parts=(
        Part(
            "spread",
            "Every order is done once, and equal servers get equal work",
            2,
            quiet,
            (no_errors, told_once, no_needless_refusal, no_pile, shared, passed_once, partial(served, seconds=SOON)),
            roles=roles(*EQUAL),
        ),
        Part(
            "tail",
            "Some servers are slower, and even the slowest orders are quick",
            2,
            unequal,
            (no_errors, told_once, no_needless_refusal, partial(served, seconds=30.0)),
            roles=roles(*EQUAL),
            measure=Measure("the slowest twentieth of the orders", "s", slowest, reference=0.915, full=2.2, none=3.0),
        ),
        Part(
            "trouble",
            "A server crashes, slows down, or fails everything, and no customer suffers",
            2,
            trouble,
            (
                no_errors,
                told_once,
                no_needless_refusal,
                partial(served, seconds=SOON),
                partial(left_alone, after=1.8, rate=4.0),
                partial(taken_back, after=3.0, within=2.0),
            ),
            roles=roles(*EQUAL),
            runs=6,  # one for each pair of troubles
        ),
        Part(
            "sticky",
            "A customer's orders go to the same server, unless it has too many",
            2,
            regulars,
            (no_errors, told_once, sticky, even, bounded, partial(served, seconds=SOON)),
            roles=roles(*EQUAL, balancers=2),
            defended=False,  # a hash decides where an order goes
        ),
        Part(
            "overload",
            "Twice as many customers as can be served: serve as many as possible in time",
            2,
            rush,
            (no_errors, told_once, no_needless_refusal, no_storm),
            roles=roles(*EQUAL),
            measure=Measure(
                "orders not done in time", "of all", partial(unserved, patience=PATIENCE), reference=0.369, full=1.2,
                none=1.6,
            ),
        ),
    ),
)  # fmt: skip
