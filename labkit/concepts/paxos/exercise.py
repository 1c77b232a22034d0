"""Exercise: how little is needed to agree. What is asked is Lamport 2001, sections 2 and 3: first to see why each line
of Paxos is there, then a log of decisions, chosen slot by slot."""

from __future__ import annotations

from collections.abc import Callable
from itertools import combinations
from typing import Any

from labkit.cluster import Cluster
from labkit.concepts.paxos import promises, service
from labkit.concepts.paxos.adversary import chooses_two
from labkit.concepts.paxos.customers import CALM, Customers
from labkit.course.exercise import Exercise, Part, SearchedPart
from labkit.course.measure import Measure

SLOW = (0.005, 0.1)  # seconds from server to server, so that proposals overlap
DISTANCES = (0.005, 0.005, 0.05, 0.2)  # seconds between two servers, while they quarrel


def alone(cluster: Cluster) -> None:
    """A group of one. It restarts now and then."""
    customers = Customers(cluster, "alone")
    (server,) = cluster.ids
    for slot in (1, 2, 3):
        customers.decide(slot, server, server)
        if customers.draw.random() < 0.6:
            cluster.restart(server)
    for slot in (1, 2, 3):
        customers.decide(slot, server)


def competition(cluster: Cluster) -> None:
    """Several customers want different things for the same slot, at nearly the same time, while some messages take much
    longer than others; then others ask. In the end, two servers are gone."""
    customers = Customers(cluster, "one")
    draw = customers.draw
    customers.late_proposal(1)
    customers.late_answer(2)
    for slot in (3, 4):
        for one, other in combinations(cluster.ids, 2):
            cluster.link(one, other, latency=draw.choice(DISTANCES))
        asked = [customers.ask(server, slot) for server in customers.some(3)]
        customers.wait(draw.uniform(0.2, 0.8))
        cluster.link(latency=None)
        customers.until(asked)
        customers.decide(slot, *customers.some(2))
    customers.lose_two()
    for slot in (5, 6):
        customers.compete(slot, customers.some(2), draw.choice([0.02, 0.1, 0.3]))


def majorities(cluster: Cluster) -> None:
    """Servers crash until there is no majority, and come back; then the network splits, and one changes sides."""
    customers = Customers(cluster, "majority")
    first, second, third, fourth, fifth = customers.some(5)
    customers.decide(1, first)
    cluster.crash(second)
    cluster.crash(third)
    customers.decide(2, first)
    cluster.crash(fourth)
    waiting = customers.ask(first, 3)
    customers.wait(0.5)
    cluster.restart(second)
    cluster.restart(fourth)
    customers.until([waiting])
    cluster.restart(third)
    customers.decide(3, second, third)
    cluster.partition({first, second})
    waiting = customers.ask(first, 4)
    customers.wait(customers.draw.choice([0.1, 0.4]))
    customers.decide(4, third)
    cluster.partition({first, second, third})  # which changes sides
    customers.until([waiting])
    customers.decide(5, second)
    waiting = customers.ask(fourth, 6)
    customers.wait(0.5)
    cluster.heal()
    customers.until([waiting])
    customers.decide(5, fourth, fifth)
    customers.decide(6, first)


def log(cluster: Cluster) -> None:
    """Two dozen decisions, eight in a row asked of the same server, and not always in order. What is old is
    forgotten. Two servers aren't there."""
    customers = Customers(cluster, "log")
    customers.lose_two()
    servers = customers.some(2)
    for first in (1, 9, 17):
        slots = list(range(first, first + 8))
        if customers.draw.random() < 0.7:
            customers.draw.shuffle(slots)
        for slot in slots:
            customers.decide(slot, servers[0])
        servers.reverse()
        customers.decide(customers.draw.choice(slots), servers[0])
        customers.forget(first + 7)


def churn(cluster: Cluster) -> None:
    """Everything goes wrong for some seconds: partitions that change all the time, crashes, also in the middle of a
    step, and messages that get lost, doubled and overtaken. Between two strikes there may be time enough to decide."""
    customers = Customers(cluster, "churn")
    draw, slot = customers.draw, 2
    customers.forgotten_promise(1)
    troubles: list[dict[str, Any]] = [{}, {"latency": SLOW}, {"loss": 0.1, "duplicate": 0.2}, {"reorder": 0.2}]
    cluster.link(**draw.choice(troubles))
    for _ in range(10):
        for server in customers.some(draw.randint(0, 2)):
            if cluster.up(server):
                customers.ask(server, max(1, slot - draw.choice([0, 0, 1])))
                customers.wait(draw.uniform(0, 0.05))
        _strike(customers)
        customers.wait(draw.choice([0.02, 0.1, 0.3, CALM]))
        slot += draw.randint(0, 1)
    cluster.heal()
    cluster.link(latency=None, loss=0.0, duplicate=0.0, reorder=0.0)
    for id in cluster.ids:
        if not cluster.up(id):
            cluster.restart(id)
    for old in range(1, slot + 1):
        customers.compete(old, customers.some(2), 0.0)


def _strike(customers: Customers) -> None:
    cluster, draw = customers.cluster, customers.draw
    down = [id for id in cluster.ids if not cluster.up(id)]
    strikes: list[Callable[[], Any]] = [
        lambda: cluster.crash(draw.choice(cluster.ids)) if len(down) < 2 else cluster.restart(down[0]),
        lambda: cluster.restart(draw.choice(cluster.ids)),
        lambda: list(map(cluster.restart, customers.some(3))),
        lambda: cluster.partition(set(customers.some(2))),
        lambda: cluster.partition(set(customers.some(2))),
        cluster.heal,
    ]
    draw.choice(strikes)()


SAFE = (*promises.RULES, service.told_the_same)
ALL = (*SAFE, service.answered)
COST = Measure("messages for each decision", "messages", service.messages_per_decision, 10.75, 1.25, 4.0)

FIVE = dict.fromkeys(("n1", "n2", "n3", "n4", "n5"), "Paxos")
DATA = {"n1": "schedules"}

exercise = Exercise(
    "paxos", "Paxos", ("Paxos", "schedules"),
    (
        SearchedPart("crash", "Break it: a promise that doesn't survive a crash", 1, chooses_two("crash"), DATA),
        SearchedPart("first", "Break it: a proposer that takes the first value it hears of", 1, chooses_two("first"),
                     DATA),
        SearchedPart("uninvited", "Break it: an acceptor that lacks one line", 2, chooses_two("uninvited"), DATA),
        Part("alone", "A group of one decides, and remembers", 1, alone, ALL, cast={"n1": "Paxos"}),
        Part("one", "Several want different things, and all are told the same", 3, competition, ALL, cast=FIVE,
             latency=SLOW, runs=20),
        Part("majority", "A majority decides, a minority waits, and some change sides", 2, majorities, ALL, cast=FIVE),
        Part("log", "A long log at few messages, in which what is old is forgotten", 2, log,
             (*SAFE, service.forgets, service.answered), cast=FIVE, measure=COST),
        Part("churn", "Whatever happens, all are told the same, and nobody waits for long", 3, churn, ALL, cast=FIVE),
    ),
)  # fmt: skip
