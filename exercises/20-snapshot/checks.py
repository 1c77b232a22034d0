"""Checks for the lab on consistent snapshots of a bank (Chandy and Lamport 1985, section 3). Clients make payments and
request snapshots; the parts differ in how the channels behave."""

from __future__ import annotations

import random
from functools import partial

from labkit import Cluster
from labkit.authoring import Exercise, Part, Program, client_random, drive, request
from labkit.check import no_errors

from .rules import all_record, complete, consistent_cut, every_coin_once, exact_channels, goes_on, initiator_told

ONE = 1.8  # seconds: one snapshot, begun at 0.6 at the latest
ALL = 5.0  # seconds: five snapshots, the last three together
TRADE = 4.0  # seconds in which customers come
LONGEST = 0.3  # seconds that a message may take
COMPLETE = 1.1  # seconds from a snapshot's beginning until it must be complete: three messages, and a little
SOON = 0.01  # seconds that a client waits, who needs no answer


def user(cluster: Cluster, name: str, branch: str) -> Program:
    """Has a branch send money to the others, up to fifty times a second."""
    rng = client_random(cluster, name)
    while cluster.now < TRADE:
        yield rng.uniform(0.01, 0.11)
        to = rng.choice([id for id in cluster.ids if id != branch])
        yield branch, request(cluster, "Pay", to=to, amount=rng.randint(1, 20)), SOON


def auditor(cluster: Cluster, branch: str, time: float) -> Program:
    """Asks a branch for a snapshot, at this time."""
    yield time
    yield branch, request(cluster, "Audit", snapshot=f"{branch}/{round(time * 1000)}"), SOON


def trade(cluster: Cluster, seconds: float, snapshots: int = 5) -> None:
    """A day at the bank: a customer at each branch, and auditors who come when nobody expects them. The last three come
    together."""
    rng = random.Random(f"audits/{cluster.seed}")
    for id in cluster.ids:
        cluster.clock(id, offset=round(rng.uniform(-5, 5), 3))  # no two branches agree on the time
    cluster.advance(cluster.now)
    last = rng.uniform(2.5, 2.7)
    times = [rng.uniform(0.3, 0.6), rng.uniform(1.4, 1.8), last, last + 0.02, last + 0.05][:snapshots]
    branches = [rng.choice(cluster.ids), rng.choice(cluster.ids), *rng.sample(cluster.ids, 3)]
    clients = {f"c{n}": user(cluster, f"c{n}", id) for n, id in enumerate(cluster.ids, 1)}
    auditors = zip(branches, times, strict=False)
    drive(cluster, clients | {f"a{n}": auditor(cluster, *audit) for n, audit in enumerate(auditors, 1)}, seconds)


def channels_in_order(cluster: Cluster) -> None:
    """Every channel has a delay of its own, always the same: so it keeps the order of what is sent through it."""
    rng = random.Random(f"channels/{cluster.seed}")
    for one in cluster.ids:
        for other in cluster.ids:
            if one != other:
                delay = rng.choice([0.01, 0.05, 0.15, LONGEST])
                cluster.link(one, other, one_way=True, latency=delay)


def one(cluster: Cluster) -> None:
    """One snapshot."""
    channels_in_order(cluster)
    trade(cluster, ONE, snapshots=1)


def several(cluster: Cluster) -> None:
    """One after the other, and three at a time, by different branches."""
    channels_in_order(cluster)
    trade(cluster, ALL)


def overtaking(cluster: Cluster) -> None:
    """The same over channels that do not keep any order."""
    rng = random.Random(f"overtaking/{cluster.seed}")
    cluster.link(latency=(0.005, rng.choice([0.1, LONGEST])))
    trade(cluster, ALL)


RECORDED = 2 * LONGEST + 0.1  # seconds: the markers of who began, and of those who recorded then

recorded, told = partial(all_record, seconds=RECORDED), partial(initiator_told, seconds=COMPLETE)
EVERYTHING = (no_errors, every_coin_once, consistent_cut, recorded, told, exact_channels)
IN_ANY_ORDER = (
    no_errors,
    partial(every_coin_once, fifo=False),
    partial(consistent_cut, fifo=False),
    partial(all_record, seconds=RECORDED, fifo=False),
    partial(initiator_told, seconds=COMPLETE, fifo=False),
    partial(exact_channels, fifo=False),
)
GUARDS = (goes_on, partial(complete, snapshots=1, seconds=ONE))

exercise = Exercise(
    title="A snapshot of a bank",
    nodes=("Bank",),
    parts=(
        Part("cut", "Every branch records once, and no money is in two branches", 2, one,
             (no_errors, every_coin_once, consistent_cut, recorded), (goes_on,), 4),
        Part("told", "Who began the snapshot is told everything, and when it is complete", 2, one,
             (no_errors, told), GUARDS, 4),
        Part("channels", "The money under way is counted, and counted once", 2, one,
             (no_errors, exact_channels), GUARDS, 4),
        Part("several", "Several snapshots, also at the same time", 2, several, EVERYTHING, GUARDS, 4),
        Part("overtaking", "Channels on which messages overtake one another", 2, overtaking, IN_ANY_ORDER, GUARDS, 4),
    ),
)  # fmt: skip
