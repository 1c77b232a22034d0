"""The tasks of the unit "A theatre on twelve servers": an atomic booking, and an outage caused by
two crashes.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Process, Scenario, StepCheck, refused
from labkit.protocols.sessions import Cas, Command
from labkit.protocols.sharded_store import (
    SHARDS,
    Controller,
    Join,
    Outcome,
    Server,
    Transact,
    shard_of,
)

SERVERS = [f"{group}{number}" for group in "abc" for number in (1, 2, 3)]
CONTROLLERS = ("ctl1", "ctl2", "ctl3")
# one name for both is enough
COUPLES = ["ann", "bob", "cho", "dora", "eve", "finn", "gil", "hana", "ida", "joe"]
SEATS = [f"seat{number}" for number in range(1, 13)]
PATIENCE = 2.0  # seconds, after which a client gives up

Order = Callable[[str, list[str]], list[list[Command]]]


def ask(
    s: Scenario, client: str, servers: Sequence[str], requests: Sequence[Any], timeout: float = 1.0
) -> Process:
    """Send the requests one after the other, each to random servers until one has answered it."""
    rng = s.rng(client)
    leader = None
    for request in requests:
        while True:
            asked = yield s.cluster.client(client).invoke(
                leader or rng.choice(servers), request, timeout=timeout
            )
            if asked.outcome == "ok" and not refused(asked.reply):
                break
            leader = getattr(asked.reply, "leader", None)
            yield 0.01


def theatre(seed: int = 1) -> Cluster:
    """Three groups of three servers that share ten shards, and the three servers of the shard
    controller.
    """
    s = Scenario(
        Cluster(
            nodes=dict.fromkeys(SERVERS, Server) | dict.fromkeys(CONTROLLERS, Controller), seed=seed
        ),
        "open",
    )

    def settled() -> bool:
        owned = [s.state(f"{group}1")["owns"] for group in "abc"]
        return all(owned) and sum(map(len, owned)) == len(SHARDS)

    s.join(s.spawn(ask(s, "boss", CONTROLLERS, [Join(group=group) for group in "abc"], 0.3)), 5.0)
    s.wait_until(settled, 5.0)
    return s.cluster


def evening(
    order: Order, seed: int = 1, trouble: Callable[[Cluster], Any] = lambda cluster: None
) -> Cluster:
    """Ten couples want two seats next to each other, all at the same time.

    `order(couple, seats)` returns a couple's transactions, each a list of commands. Meanwhile,
    `trouble(cluster)` injects faults.
    """
    s = Scenario(theatre(seed), "evening")

    def couple(name: str) -> Process:
        first = random.Random(f"{seed}/{name}").randrange(len(SEATS) - 1)
        wishes = enumerate(order(name, SEATS[first : first + 2]), 1)
        return ask(
            s,
            name,
            SERVERS,
            [Transact(commands=commands, serial=serial) for serial, commands in wishes],
        )

    couples = s.spawn(*map(couple, COUPLES))
    s.wait(0.05)
    trouble(s.cluster)
    s.join(couples, 5.0)
    return s.cluster


def sold(trace: Trace) -> dict[str, list[str]]:
    """The seats that each couple has."""
    asked = {(event.node, event.id): event.data for event in trace.select("invoke")}
    seats: dict[str, list[str]] = {couple: [] for couple in COUPLES}
    for event in trace.select("ok"):
        if event.node in seats and isinstance(event.data, Outcome) and event.data.committed:
            seats[event.node] += [command.key for command in asked[event.node, event.id].commands]
    return seats


def alone(trace: Trace) -> int:
    """How many couples got only one seat."""
    return sum(len(seats) == 1 for seats in sold(trace).values())


def together(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Nobody sits alone, and no seat is sold twice."""
    for seed in (1, 2):
        trace = evening(find("together"), seed).trace
        seats = sold(trace)
        if single := [couple for couple in COUPLES if len(seats[couple]) == 1]:
            raise AssertionError(
                f"{single[0]} has {seats[single[0]][0]}, but another couple has the seat beside "
                "it. Only the commands within one transaction are applied atomically"
            )
        taken = [seat for found in seats.values() for seat in found]
        if double := [seat for seat in taken if taken.count(seat) > 1]:
            raise AssertionError(
                f"{double[0]} was sold twice. Claim a seat only if it is free: old=None"
            )
        if not taken:
            raise AssertionError("No seat was sold. Each couple should ask for its two seats")
    happy = sum(len(found) == 2 for found in seats.values())
    return (
        f"{happy} couples sit side by side, and nobody sits alone. The other transactions aborted.",
        trace,
    )


def buys(cluster: Cluster, user: str, seat: str) -> bool:
    """Whether a client that orders this seat gets a reply in time."""
    commands: list[Command] = [Cas(key=seat, old=None, new=user)]
    s = Scenario(cluster, "buys")
    return s.join(
        s.spawn(ask(s, user, s.running("Server"), [Transact(commands=commands, serial=1)])),
        PATIENCE,
    )


def closed(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Check that two crashes make this seat unavailable, while seats in other groups are still
    sold.
    """
    for seat in ("seat1", "seat7"):
        cluster = theatre()
        victims = find("victims")(cluster, seat)
        if not isinstance(victims, list | tuple | set) or not set(victims) <= set(cluster.ids):
            raise AssertionError(
                f"victims returned {victims!r}. It should be a list of servers, such as ['a1', "
                "'b2']"
            )
        if len(set(victims)) > 2:
            raise AssertionError(f"You crashed {len(set(victims))} servers. Two are enough")
        for id in set(victims):
            cluster.crash(id)
        cluster.run(0.5)
        if buys(cluster, "ann", seat):
            raise AssertionError(
                f"{' and '.join(sorted(victims))} are down, but Ann still gets {seat}. Which "
                "group owns it?"
            )
        owners = cluster.nodes["ctl1"].configurations[-1].owners  # type: ignore[attr-defined]
        other = next(each for each in SEATS if owners[shard_of(each)] != owners[shard_of(seat)])
        if not buys(cluster, "bob", other):
            raise AssertionError("Now the seats of another group are unavailable too")
    return (
        f"Ten of twelve servers are up, but Ann cannot buy {seat}. Bob can still buy {other}.",
        cluster.trace,
    )


STEPS = (
    StepCheck("together", ("together",), together),
    StepCheck("close a seat", ("victims",), closed),
)
