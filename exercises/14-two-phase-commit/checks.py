"""Checks for the two-phase commit lab: atomic transfers between banks, with logging, recovery and cooperative
termination (Bernstein, Hadzilacos and Goodman 1987, chapter 7), and presumed abort (Mohan, Lindsay and Obermarck
1986)."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from itertools import combinations
from typing import Any

from labkit import Cluster
from labkit.authoring import Exercise, Measure, Part, Program, client_random, drive, plan, request
from labkit.check import no_errors

from . import rules
from .observations import COORDINATOR, Changes
from .rules import all_or_nothing, if_shown, shows_its_state

BANKS = ("oslo", "rome", "lima")
USERS = ("ann", "bob", "eve")
COLLECTORS = ("dan", "kim")  # they let out flats
STABLE = 1.5  # seconds of peace, in which whatever is open must be settled; then one customer goes on alone
LAST = 1.3  # seconds for that: longer than anybody may wait
PATIENCE = 1.2  # seconds that a customer waits for an answer

ROUNDS, ROUND = 7, 0.5  # transfers during which somebody crashes, and seconds for each

Step = Callable[[], Any]
Planned = tuple[float, Step]


class Money:
    """Draws transfers. No account is ever changed by the same amount twice, so that each change has one cause."""

    def __init__(self, cluster: Cluster):
        self.rng = random.Random(f"{cluster.seed}/money")
        self._used: set[int] = set()

    def _amount(self, least: int, most: int) -> int:
        amount = self.rng.randint(least, most)
        while amount in self._used:
            amount += 1
        self._used.add(amount)
        return amount

    def transfer(self, payer: str, least: int = 5, most: int = 60, banks: int | None = None) -> Changes:
        """From an account of this customer to accounts of others, at other banks."""
        home = BANKS[USERS.index(payer)]
        one = home if least > 5 or self.rng.random() < 0.7 else self.rng.choice(BANKS)
        others = self.rng.sample([bank for bank in BANKS if bank != one], (banks or self.rng.choice([2, 2, 3])) - 1)
        paid = {bank: self._amount(least, most) for bank in others}
        while len(paid) > 1 and sum(paid.values()) in self._used:
            paid[others[0]] = self._amount(least, most)
        self._used.add(sum(paid.values()))
        payees = [user for user in USERS if user != payer]
        return {one: {payer: -sum(paid.values())}} | {
            bank: {self.rng.choice(payees): amount} for bank, amount in paid.items()
        }


def user(cluster: Cluster, name: str, money: Money, until: float, pause: float) -> Program:
    """Somebody who sends money, until this time."""
    rng = client_random(cluster, name)
    yield rng.uniform(0, pause)
    while cluster.now < until:
        if cluster.up(COORDINATOR):
            most = rng.choice([60, 60, 60, 700])
            yield COORDINATOR, request(cluster, "Transfer", changes=money.transfer(name, most=most)), PATIENCE
        yield rng.uniform(0, pause)


def collector(cluster: Cluster, name: str, money: Money, until: float, pause: float) -> Program:
    """Somebody who takes money from others: first from the same account as all other collectors, at the same time."""
    rng, first = client_random(cluster, name), USERS[cluster.seed % len(USERS)]
    yield COORDINATOR, request(cluster, "Transfer", changes=money.transfer(first, 260, 400, banks=2)), PATIENCE
    while cluster.now < until:
        yield rng.uniform(0, pause)
        if cluster.up(COORDINATOR):
            changes = money.transfer(rng.choice(USERS))
            yield COORDINATOR, request(cluster, "Transfer", changes=changes), PATIENCE


def small_ones(cluster: Cluster, money: Money, begin: float, payers: Sequence[str] = USERS) -> Program:
    """From then on, small amounts go between all banks, one after the other, and nothing is in the way."""
    yield begin
    for payer in payers:
        changes = money.transfer(payer, most=9, banks=len(BANKS))
        yield COORDINATOR, request(cluster, "Transfer", changes=changes), PATIENCE


def work(cluster: Cluster, seconds: float, steps: Iterable[Planned] = (), pause: float = 0.3) -> None:
    """Customers at work for so long, while things happen at their times."""
    money = Money(cluster)
    programs = {name: user(cluster, name, money, seconds, pause) for name in USERS}
    programs |= {name: collector(cluster, name, money, seconds, pause) for name in COLLECTORS}
    run(cluster, money, programs, seconds, steps)


def run(cluster: Cluster, money: Money, programs: dict[str, Program], seconds: float, steps: Iterable[Planned]) -> None:
    """After so long, everything is repaired, and whatever is open can be settled. Then a few last transfers come."""
    planned: list[Planned] = [*steps, (seconds, partial(repair, cluster))]
    programs["joe"] = small_ones(cluster, money, seconds + STABLE)

    def step() -> None:
        while planned and planned[0][0] <= cluster.now:
            planned.pop(0)[1]()

    drive(cluster, programs, seconds + STABLE + LAST, step, every=0.01)


def repair(cluster: Cluster) -> None:
    cluster.heal()
    cluster.link(latency=None, loss=0.0, duplicate=0.0, reorder=0.0)
    for id in cluster.ids:
        if not cluster.up(id):
            cluster.restart(id)


def quiet(cluster: Cluster) -> None:
    """Nothing goes wrong, but some customers are poor, and some want the same accounts at once."""
    work(cluster, 1.2, pause=0.2)


def silent(cluster: Cluster) -> None:
    """One bank after the other can't be reached for a while."""
    rng = random.Random(f"{cluster.seed}/silent")
    first, second = rng.sample(BANKS, 2)
    begin = rng.uniform(0.2, 0.6)
    steps: list[Planned] = [
        (begin, lambda: cluster.partition({first})),
        (begin + 1.3, lambda: cluster.partition({second})),
        (begin + 1.5, cluster.heal),
    ]
    work(cluster, 2.6, steps)


def lost(cluster: Cluster) -> None:
    """Messages between coordinator and banks get lost, come twice, and overtake each other."""
    for place, one in enumerate((COORDINATOR, *BANKS)):
        for other in BANKS[place:]:
            cluster.link(one, other, loss=0.15, duplicate=0.25, reorder=0.2, latency=(0.005, 0.05))
    work(cluster, 2.5, late_copies(cluster, 2.5))


def late_copies(cluster: Cluster, seconds: float) -> Iterator[Planned]:
    """Of what the coordinator has just sent, a copy arrives much later."""
    rng, time = random.Random(f"{cluster.seed}/copies"), 0.1
    while time < seconds - 0.5:
        bank, late = rng.choice(BANKS), rng.uniform(0.1, 0.5)
        yield time, partial(plan, cluster, 0.0, "duplicate", COORDINATOR, bank, seconds=late)
        time += 0.03


def crashes(cluster: Cluster, victims: Sequence[str], moments: Sequence[tuple[str, int]]) -> None:
    """There is one transfer at a time, and at each one of these crashes at some point, in the middle of a step if need
    be, and comes back.

    moments: at which events it does: of which kind, and how many of them."""
    rng, money = random.Random(f"{cluster.seed}/crashes"), Money(cluster)
    steps: list[Planned] = []
    programs: dict[str, Program] = {}
    for number in range(ROUNDS):
        begin, victim, (kind, place) = 0.05 + ROUND * number, rng.choice(victims), rng.choice(moments)
        when = kind, victim, place
        steps.append((begin, partial(plan, cluster, 0.0, "crash", victim, when=when)))
        steps.append((begin + rng.uniform(0.15, 0.4), partial(cluster.restart, victim)))
        payer = USERS[number % len(USERS)]
        programs[f"{payer}{number // len(USERS) or ''}"] = small_ones(cluster, money, begin + 0.01, [payer])
    run(cluster, money, programs, ROUND * ROUNDS, steps)


def banks_crash(cluster: Cluster) -> None:
    """Banks crash at any point, and come back."""
    crashes(cluster, BANKS, [*(("write", number) for number in range(1, 7)), ("send", 1), ("send", 2), ("deliver", 2)])


def coordinator_crashes(cluster: Cluster) -> None:
    """The coordinator crashes at any point, and comes back. The banks can't reach each other: all depends on it."""
    for one, other in combinations(BANKS, 2):
        cluster.link(one, other, cut=True)
    crashes(
        cluster,
        [COORDINATOR],
        [("write", 1), ("deliver", 3), *(("send", number) for number in (1, 3, 4, 5, 5, 6, 6, 7))],
    )


def coordinator_gone(cluster: Cluster) -> None:
    """The coordinator crashes at any point, and stays away for long. The banks are alone."""
    rng = random.Random(f"{cluster.seed}/gone")

    def steps() -> Iterator[Planned]:
        time = 0.2
        for _ in range(2):
            when = "send", COORDINATOR, rng.randint(1, 8)
            yield time, partial(plan, cluster, 0.0, "crash", COORDINATOR, when=when)
            time += 1.6
            yield time, partial(cluster.restart, COORDINATOR)
            time += 0.4

    work(cluster, 4.2, steps(), pause=0.25)


def busy(cluster: Cluster) -> None:
    """A long day, on which nothing goes wrong."""
    work(cluster, 1.6, pause=0.1)


ROLES = {COORDINATOR: "Coordinator", **dict.fromkeys(BANKS, "Participant")}
RULES = (
    no_errors, shows_its_state, rules.served, if_shown(all_or_nothing), if_shown(rules.settled),
    if_shown(rules.willing),
)  # fmt: skip
MESSAGES = Measure("messages for each transfer", "messages", rules.messages, 14.5, 1.4, 3.0)
WRITES = Measure("forced writes for each transfer", "writes", rules.writes, 7.3, 1.6, 3.0)
TRIES = Measure("tries for each transfer that is done", "tries", rules.tries, 2.7, 1.6, 3.0)

exercise = Exercise(
    "Money between banks", ("Coordinator", "Participant"),
    (
        Part("quiet", "A transfer is done at all banks, or at none", 2, quiet, RULES, roles=ROLES, measure=MESSAGES),
        Part("silent", "A bank says nothing", 2, silent, RULES, roles=ROLES),
        Part("lost", "Messages get lost, come twice, and overtake each other", 2, lost, RULES, roles=ROLES,
             measure=TRIES),
        Part("banks", "Banks crash at any point", 3, banks_crash, RULES, roles=ROLES, runs=8),
        Part("coordinator", "The coordinator crashes at any point", 3, coordinator_crashes, RULES, roles=ROLES,
             runs=14),
        Part("alone", "The coordinator stays away, and the banks help each other", 3, coordinator_gone, RULES,
             roles=ROLES, runs=6),
        Part("cost", "Few forced writes, and the coordinator forgets", 2, busy, (*RULES, rules.forgets), roles=ROLES,
             measure=WRITES),
    ),
)  # fmt: skip
