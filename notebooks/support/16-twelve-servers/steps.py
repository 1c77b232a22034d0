"""What learners write in the unit "Everything at once": seats for couples, and a very small act of sabotage."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit import Cluster, Trace
from labkit.authoring import Program, StepCheck, answered, client_random, drive
from labkit.protocols.sessions import Cas, Command
from labkit.protocols.sharded_store import SHARDS, Controller, Join, Outcome, Server, Transact, shard_of

SERVERS = [f"{group}{number}" for group in "abc" for number in (1, 2, 3)]
CONTROLLERS = ("ctl1", "ctl2", "ctl3")
COUPLES = ["ann", "bob", "cho", "dora", "eve", "finn", "gil", "hana", "ida", "joe"]  # one name for both is enough
SEATS = [f"seat{number}" for number in range(1, 13)]
PATIENCE = 2.0  # seconds, after which a customer goes home

Order = Callable[[str, list[str]], list[list[Command]]]


def tell(cluster: Cluster, order: Any) -> Program:
    """Send an order to the controller's servers until their leader has answered."""
    rng, leader = client_random(cluster, f"{cluster.now}"), None
    while not answered(asked := (yield leader or rng.choice(CONTROLLERS), order, 0.3)):
        leader = getattr(asked and asked.reply, "leader", None)


def theatre(seed: int = 1) -> Cluster:
    """Three groups of three servers that share ten shards, and the three servers of the shard controller."""
    cluster = Cluster(nodes=dict.fromkeys(SERVERS, Server) | dict.fromkeys(CONTROLLERS, Controller), seed=seed)

    def opening() -> Program:
        for group in "abc":
            yield from tell(cluster, Join(group=group))

    def settled() -> bool:
        owned = [cluster.nodes[f"{group}1"].owns for group in "abc"]  # type: ignore[attr-defined]
        return all(owned) and sum(map(len, owned)) == len(SHARDS)

    drive(cluster, {"boss": opening()}, 5.0, settled)
    return cluster


def evening(order: Order, seed: int = 1, trouble: Callable[[Cluster], Any] = lambda cluster: None) -> Cluster:
    """Ten couples want two seats next to each other, all at the same time. `order(couple, seats)` says what they ask
    for: transactions, one after the other, each with its commands. Meanwhile, there is `trouble(cluster)`."""
    cluster, served = theatre(seed), list[str]()

    def couple(name: str) -> Program:
        rng = client_random(cluster, name)
        first = rng.randrange(len(SEATS) - 1)
        for serial, commands in enumerate(order(name, SEATS[first : first + 2]), 1):
            while not answered((yield rng.choice(SERVERS), Transact(commands=commands, serial=serial), 1.0)):
                yield 0.01
        served.append(name)

    def look() -> bool:
        if len(troubles) and cluster.now > began + 0.05:
            troubles.pop()(cluster)
        return len(served) == len(COUPLES)

    began, troubles = cluster.now, [trouble]
    drive(cluster, {name: couple(name) for name in COUPLES}, 5.0, look)
    return cluster


def sold(trace: Trace) -> dict[str, list[str]]:
    """The seats that each couple has."""
    asked = {(event.node, event.id): event.data for event in trace.select("invoke")}
    seats: dict[str, list[str]] = {couple: [] for couple in COUPLES}
    for event in trace.select("ok"):
        if event.node in seats and isinstance(event.data, Outcome) and event.data.committed:
            seats[event.node] += [command.key for command in asked[event.node, event.id].commands]
    return seats


def alone(trace: Trace) -> int:
    """How many couples have one seat for the two of them."""
    return sum(len(seats) == 1 for seats in sold(trace).values())


def together(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Nobody sits alone, and no seat is sold twice."""
    for seed in (1, 2):
        trace = evening(find("together"), seed).trace
        seats = sold(trace)
        if single := [couple for couple in COUPLES if len(seats[couple]) == 1]:
            raise AssertionError(
                f"{single[0]} has {seats[single[0]][0]}, and the seat beside it is somebody else's. A transaction is a "
                "list of commands, and is done as a whole or not at all"
            )
        taken = [seat for found in seats.values() for seat in found]
        if double := [seat for seat in taken if taken.count(seat) > 1]:
            raise AssertionError(f"{double[0]} was sold twice. Take it only if nobody has it: old=None")
        if not taken:
            raise AssertionError("Nobody has a seat. Each couple should ask for its two seats")
    happy = sum(len(found) == 2 for found in seats.values())
    return (
        f"{happy} couples sit side by side, and nobody sits alone. The others know that they have to come back.",
        trace,
    )


def buys(cluster: Cluster, user: str, seat: str) -> bool:
    """Whether somebody gets an answer in time."""
    commands: list[Command] = [Cas(key=seat, old=None, new=user)]
    done: list[bool] = []

    def asks() -> Program:
        while not answered(
            (yield next(id for id in SERVERS if cluster.up(id)), Transact(commands=commands, serial=1), 1.0)
        ):
            yield 0.01
        done.append(True)

    drive(cluster, {user: asks()}, PATIENCE, lambda: bool(done))
    return bool(done)


def closed(find: Callable[[str], Any]) -> tuple[str, Trace]:
    """Two crashes, and nobody can buy this seat; but others are still sold."""
    for seat in ("seat1", "seat7"):
        cluster = theatre()
        victims = find("victims")(cluster, seat)
        if not isinstance(victims, list | tuple | set) or not set(victims) <= set(cluster.ids):
            raise AssertionError(f"victims returned {victims!r}. It should be a list of servers, such as ['a1', 'b2']")
        if len(set(victims)) > 2:
            raise AssertionError(f"You crash {len(set(victims))} servers. Two are enough")
        for id in set(victims):
            cluster.crash(id)
        cluster.run(0.5)
        if buys(cluster, "ann", seat):
            raise AssertionError(
                f"{' and '.join(sorted(victims))} are down, and Ann still gets {seat}. Whose majority does it need?"
            )
        owners = cluster.nodes["ctl1"].configurations[-1].owners  # type: ignore[attr-defined]
        other = next(each for each in SEATS if owners[shard_of(each)] != owners[shard_of(seat)])
        if not buys(cluster, "bob", other):
            raise AssertionError("Now nobody can buy any seat")
    return f"Ten of twelve servers run, and Ann can't have {seat}. Bob has no trouble with {other}.", cluster.trace


STEPS = (StepCheck("together", ("together",), together), StepCheck("close a seat", ("victims",), closed))
