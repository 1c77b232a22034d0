"""Checks for the load balancer lab: tail latency, spread, and slow, dead or overloaded servers.

It needs least open requests or two choices (Mitzenmacher 2001), outlier ejection, consistent
hashing with bounded loads (Mirrokni et al. 2018) and load shedding.
"""

from __future__ import annotations

from functools import partial
from itertools import permutations
from typing import Any

from labkit.authoring import (
    Adversary,
    Attack,
    Exercise,
    Measure,
    Nemesis,
    NodeLoss,
    Part,
    Past,
    Process,
    Scenario,
    SystemModel,
    scenario,
)

from . import rules
from .rules import CROWD, FEW, SETTLED, answers, few_retries, independence, routing, served

SOON = 3.0  # seconds in which an order is answered while one server is in trouble
# the same after any faults have ended: retries can sustain an overload for several seconds
EVENTUALLY = 15.0
PATIENCE = 1.0  # seconds that a client waits in an overload
EPISODE = 3.0  # seconds that a server is in trouble at most
TROUBLES = ("crash", "slow", "full")


def episode(s: Scenario, server: str, kind: str, seconds: float) -> Process:
    """A server is down, or slow, or has a full disk, and then recovers."""
    for broken in (True, False):
        if kind == "slow":
            s.cluster.slow(server, 0.4 if broken else None)
        elif kind == "full":
            s.cluster.disk(server, full=broken)
        elif broken:
            s.crash(server)
        elif server not in s.lost:
            s.restart(server)
        yield seconds * broken


class Trouble(Nemesis):
    kinds = ("crash", "slow", "disk")

    def describe(self) -> str:
        return (
            "One server at a time may be down, be slow, or fail every order, for up to "
            f"{EPISODE:g} s."
        )

    def run(self, a: Attack) -> Process:
        while True:
            yield from a.moment()
            seconds = min(a.left, a.rng.choice([0.05, 0.5, 1.5, EPISODE]))
            yield from episode(
                a.s, a.rng.choice(a.s.running(*self.of)), a.rng.choice(TROUBLES), seconds
            )


def roles(servers: int = 4, balancers: int = 1) -> dict[str, str]:
    front = {CROWD: "Crowd"} | {f"b{n}": "Balancer" for n in range(1, balancers + 1)}
    return front | {f"s{n}": "Server" for n in range(1, servers + 1)}


MODEL = SystemModel(
    clusters=(roles(3, 2), roles(4, 2), roles(4, 2), roles(6, 3)),
    faults=(Trouble(of=("Server",)), NodeLoss(of=("Server",)), NodeLoss(of=("Balancer",))),
    assumptions=(
        "Some scripted parts have a single balancer, servers of unequal speed, or more orders "
        "than the servers can handle.",
        "An operator may remove servers and add them again at any time, in any order; at least "
        "three remain.",
        f"An order is answered within {SOON:g} s while only one server is faulty, and otherwise "
        f"within {EVENTUALLY:g} s after the faults have ended. Orders sent to a balancer that has "
        "been lost need no reply.",
        f"A server counts as healthy {SETTLED:g} s after it has recovered. No order is rejected "
        f"while a healthy server has fewer than {FEW} open orders from that balancer.",
        independence.statement,
    ),
)


def tell(s: Scenario, to: str, kind: str, **fields: Any) -> None:
    """An operator instructs the crowd or a server, which does not reply."""
    s.invoke(s.idle_client(), to, kind, timeout=0.05, **fields)


def load(
    s: Scenario, seconds: float, rate: float = 0.0, regulars: int = 0, star: float = 0.0
) -> None:
    """Run for `seconds` with `rate` orders a second.

    They come from `regulars` clients, and a share from one star.
    """
    tell(s, CROWD, "Today", rate=rate, regulars=regulars, star=star)
    s.wait(seconds)


@scenario
def quiet(s: Scenario) -> None:
    """Four equal servers are busy 60% of the time."""
    load(s, 6.0, rate=24.0)
    load(s, SOON)


@scenario
def unequal(s: Scenario) -> None:
    """Two of the four servers take three times as long.

    Together, the servers are busy two thirds of the time.
    """
    for server in s.random.sample(s.nodes("Server"), 2):
        tell(s, server, "Pace", times=3.0)
    load(s, 15.0, rate=18.0)
    load(s, 20.0)


@scenario
def trouble(s: Scenario) -> None:
    """Two servers, one after the other, are in different kinds of trouble."""
    load(s, s.random.uniform(1.0, 2.0), rate=24.0)
    pairs = list(permutations(TROUBLES, 2))
    for server, kind in zip(
        s.random.sample(s.nodes("Server"), 2), pairs[s.cluster.seed % len(pairs)], strict=True
    ):
        s.spawn(episode(s, server, kind, EPISODE))
        s.wait(EPISODE + SETTLED + 2)
    load(s, SOON)


@scenario
def regulars(s: Scenario) -> None:
    """A server is removed and added again.

    Then one client places most orders, and a balancer is lost.
    """
    servers = s.nodes("Server")
    load(s, 6.0, rate=14.0, regulars=40)
    for ids in (sorted(s.random.sample(servers, len(servers) - 1)), servers):
        tell(s, CROWD, "Servers", ids=ids)
        s.wait(4.0)
    load(s, 5.0, rate=18.0, regulars=40, star=0.7)
    s.crash(s.random.choice(s.nodes("Balancer")))
    load(s, 1.0, rate=14.0, regulars=40)
    load(s, SOON)


@scenario
def rush(s: Scenario) -> None:
    """For five seconds there are twice as many orders as can be done, and then half as many."""
    load(s, 1.0, rate=20.0)
    load(s, 5.0, rate=80.0)
    load(s, 4.0, rate=20.0)
    load(s, PATIENCE + 0.5)


def operator(s: Scenario, changes: int) -> Process:
    """Changes the list of servers, while orders are open and servers are in trouble."""
    rng = s.rng("operator")
    servers = s.nodes("Server")
    for _ in range(changes):
        yield rng.uniform(0.2, 1.5)
        tell(s, CROWD, "Servers", ids=rng.sample(servers, rng.randint(3, len(servers))))


@scenario
def adversary(s: Scenario) -> None:
    rng = s.random
    day: dict[str, Any] = {
        "rate": rng.uniform(6, 11),
        "regulars": rng.choice([0, 4, 8, 8]),
        "star": rng.choice([0.0, 0.0, 0.5]),
    }
    load(s, 1.0, **day)
    s.spawn(operator(s, rng.choice([0, 0, 1, 3])))
    s.attack(MODEL, rng.choice([1.5, EPISODE]))
    load(s, SETTLED)
    load(s, 1.5, **day)
    load(s, EVENTUALLY + 0.1)


TAIL = Measure(
    "tail latency (mean of the slowest 5%)", "s", rules.slowest, reference=0.915, full=2.2, none=3.0
)
LATE = Measure(
    "orders not done in time",
    "of all orders",
    partial(rules.unserved, patience=PATIENCE),
    0.369,
    1.2,
    1.6,
)
part = partial(Part, roles=roles())

exercise = Exercise(
    "A balancer for slow servers",
    ("Balancer",),
    (
        part(
            "spread",
            "Every order is processed once, and equal servers get equal work",
            1.5,
            quiet,
            (answers, rules.spread, few_retries(1.1), served(SOON)),
        ),
        part(
            "tail",
            "Some servers are slower, but tail latency stays low",
            1.5,
            unequal,
            (answers, served(20.0)),
            measure=TAIL,
        ),
        part(
            "trouble",
            "A server crashes, slows down or fails every order, and no client notices",
            1.5,
            trouble,
            (answers, served(SOON), rules.ejection),
            runs=6,
        ),  # one run for each pair of troubles
        part(
            "sticky",
            "A client's orders go to the same server, unless it is full",
            1.5,
            regulars,
            (answers, independence, routing, rules.even_homes, rules.mostly_sticky, served(SOON)),
            roles=roles(4, 2),
            defended=False,
        ),
        part(
            "overload",
            "At twice the servers' capacity, as many orders as possible finish in time",
            1.5,
            rush,
            (answers, few_retries(1.5)),
            measure=LATE,
        ),
        Adversary(
            2.5,
            MODEL,
            adversary,
            (answers, independence, routing, served(EVENTUALLY, Past.when_stable)),
            runs=1000,
            strict_runs=35,
        ),
    ),
)
