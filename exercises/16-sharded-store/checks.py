"""Checks for the lab on transactions over replicated, moving shards: Spanner without its clocks (Corbett et al.,
"Spanner: Google's Globally-Distributed Database", OSDI 2012, section 2.1)."""

from __future__ import annotations

import random
from collections.abc import Generator, Sequence
from functools import partial
from itertools import count
from typing import Any

from labkit import Cluster, Fault
from labkit.authoring import Exercise, Measure, Part, Program, answered, client_random, drive, request
from labkit.check import no_errors

from ..shards.observations import KEYS
from .observations import ADMIN, CONTROLLER, GROUPS, SERVERS
from .rules import (
    PATIENCE,
    QUIET,
    SETTLED,
    SOON,
    all_or_nothing,
    answers_fit,
    commands_logged,
    one_owner,
    others_go_on,
    refused_for_a_reason,
    serializable,
    served,
    shows_what_it_owns,
    time_to_recover,
)

USERS = ("ann", "bob", "eve")
SEATS = 4
TRY = 1.0  # seconds after which a customer asks another server
LONGEST = 20.0  # seconds that a run may take
LATENCY = (0.001, 0.01)  # all servers are in one building
MOMENT = 0.02  # seconds between two looks at customers
HANGS_UP = 0.001  # seconds, after which an impatient customer stops listening

Diagnosis = Generator[Any, Any, None]  # what the administrator tells the controller, and what happens to the cluster


def tell(cluster: Cluster, order: str, **fields: Any) -> Diagnosis:
    """The administrator asks until the controller answers."""
    while (yield CONTROLLER, request(cluster, order, **fields), 0.2).outcome != "ok":
        pass


def serve(
    cluster: Cluster, story: Diagnosis, most: int, guests: int = 0, busy: int | None = None, begin: float = 0.0
) -> None:
    """Customers at work until the story is told. Then each looks at some of the keys. In the end, Dan wants something
    that one group has, and that group is all that's left; then something of another. So no group can lean on others.

    most: keys in a transaction. guests: customers who ask only once, and whose server crashes soon. busy: every second
    transaction is about this shard. begin: when the first customers come."""
    telling, stuck = True, False

    def administrator() -> Program:
        nonlocal telling
        yield from story
        telling = False

    def dan() -> Program:
        while len(programs) > 1:
            yield MOMENT
        for _ in range(3):  # some leaders crash only now, and whatever is open has to come to an end
            repair(cluster)
            yield SETTLED / 2
        told = config(cluster)
        first, rng = cluster.seed % len(told.servers), client_random(cluster, "dan")
        owning = [group for group in (*told.servers[first:], *told.servers[:first]) if group in told.owners]
        for serial, group in enumerate(owning[:2], 1):
            if stuck:
                break
            repair(cluster)
            yield SETTLED / 2
            for server in cluster.ids:
                if server != CONTROLLER and server not in GROUPS[group]:
                    cluster.crash(server)
            victim, key = leader(cluster, group), KEYS[told.owners.index(group)]
            cluster.crash(victim)
            others = [server for server in GROUPS[group] if server != victim]
            yield from ask(rng, serial, [request(cluster, "Append", key=key, value=f"dan{serial} ")], others)

    def ask(rng: random.Random, serial: int, commands: list[Any], needed: Sequence[str] = ()) -> Program:
        nonlocal stuck
        wish, since = request(cluster, "Transact", serial=serial, commands=commands), cluster.now
        while not stuck:
            for server in needed:
                if not cluster.up(server):  # a strike from before
                    cluster.restart(server)
            if guests and not (telling or needed or all_have_a_majority(cluster)):  # guests' servers may crash late
                if stuck := any(cluster.trace.select("error")):  # the run is lost, and a restart may only fail again
                    return
                repair(cluster, links=False)
            running = [server for server in SERVERS if server in cluster.ids and cluster.up(server)]
            if not running:
                yield MOMENT
            elif answered((yield rng.choice(running), wish, TRY)):
                break
            stable_from = max([since, *(fault.time for fault in cluster.faults)])
            stuck = cluster.now > stable_from + PATIENCE  # as `served` will say

    def user(name: str, keys: list[str]) -> Program:
        rng = client_random(cluster, name)
        yield begin
        for serial in count(1):
            yield rng.uniform(0, 0.1)
            if not telling:
                break
            yield from ask(rng, serial, commands(cluster, rng, f"{name}{serial} ", most, busy))
        for each in [keys] if most > 1 else [[key] for key in keys]:
            yield from ask(rng, serial, [request(cluster, "Get", key=key) for key in each])
            serial += 1

    def guest(name: str) -> Program:
        rng = client_random(cluster, name)
        yield begin + rng.uniform(0.1, 2.0)
        server = rng.choice(SERVERS)
        if cluster.up(server):
            strike(cluster, server, rng.randint(2, 12))
            yield (
                server,
                request(cluster, "Transact", serial=1, commands=commands(cluster, rng, f"{name} ", most)),
                TRY,
            )

    programs: dict[str, Program] = {ADMIN: administrator(), "dan": dan()}
    for number, name in enumerate(USERS):
        programs[name] = user(name, list(KEYS[number :: len(USERS)]))
    programs |= {f"guest{number}": guest(f"guest{number}") for number in range(1, guests + 1)}
    drive(cluster, programs, LONGEST, lambda: stuck or not programs, every=MOMENT)


def commands(cluster: Cluster, rng: random.Random, word: str, most: int, busy: int | None = None) -> list[Any]:
    """What somebody wants: to read, to write the same word into several keys, or to claim a seat as well."""
    keys = rng.sample(KEYS if most == 1 else KEYS[:8], rng.randint(min(2, most), most))
    wish = rng.choice(["read", "write", "write", "claim", "claim"])
    if busy is not None and rng.random() < 0.5:
        keys, wish = [KEYS[busy]], "write"
    if wish == "read":
        return [request(cluster, "Get", key=key) for key in keys]
    if wish == "claim":
        seat = request(cluster, "Claim", key=f"seat{rng.randint(1, SEATS)}", value=word)
        return [*(request(cluster, "Append", key=key, value=word) for key in keys[1:]), seat]
    return [request(cluster, "Append", key=key, value=word) for key in keys]


def config(cluster: Cluster) -> Any:
    """The configuration that the administrator was told last."""
    return next(event.data for event in cluster.trace.backwards("ok") if event.node == ADMIN)


def visit(
    cluster: Cluster, name: str, server: str, *shards: int, also: Sequence[Any] = (), waits: float = PATIENCE
) -> None:
    """Somebody comes at the worst moment, and wants to write their name into these shards. also: more commands."""
    wish = [*(request(cluster, "Append", key=KEYS[shard], value=f"{name}1 ") for shard in shards), *also]
    cluster.client(name).invoke(server, request(cluster, "Transact", serial=1, commands=wish), timeout=waits)


def rivals(cluster: Cluster, server: str) -> None:
    """Two want the same seat, and two keys with it. One of them must leave no trace."""
    for name in ("pam", "tom"):
        visit(cluster, name, server, 0, 9, also=[request(cluster, "Claim", key="seat0", value=f"{name}1 ")])


def repair(cluster: Cluster, links: bool = True) -> None:
    if links:
        cluster.link(loss=0.0, duplicate=0.0, reorder=0.0, latency=None)
    for id in cluster.ids:
        if not cluster.up(id):
            cluster.restart(id)


def all_have_a_majority(cluster: Cluster) -> bool:
    return all(2 * sum(map(cluster.up, servers)) > len(servers) for servers in GROUPS.values())


def leader(cluster: Cluster, group: str) -> str:
    """The server of a group that last told another one that something is done: only a leader can."""
    running = [server for server in GROUPS[group] if cluster.up(server)]
    for event in cluster.trace.backwards("send", "duplicate"):
        if event.node in running and type(event.data).__name__ == "Done":
            return event.node
    return next(iter(running), GROUPS[group][0])


def strike(cluster: Cluster, victim: str, number: int) -> None:
    """Let a server crash as it sends a message: this many from now on, the last one included."""
    if not cluster.scripted:
        cluster.inject([Fault(cluster.now + 0.001, "crash", victim, when=("send", victim, number))])


def one(cluster: Cluster) -> None:
    """One group has everything. Its leader crashes, and comes back."""
    rng = random.Random(f"{cluster.seed}/one")

    def story() -> Diagnosis:
        yield from tell(cluster, "Join", server="a")
        for waits in (HANGS_UP, PATIENCE):
            yield rng.uniform(0.4, 0.7)
            repair(cluster)
            visit(cluster, "zoe", leader(cluster, "a"), 9, waits=waits)
            yield 0.1
            cluster.crash(leader(cluster, "a"))
            yield rng.uniform(0.2, 0.6)
        repair(cluster)
        rivals(cluster, leader(cluster, "a"))
        yield 0.3

    serve(cluster, story(), most=3)


def unconfirmed(cluster: Cluster, old: str, new: str, other: str) -> Diagnosis:
    """A shard moves. For a while its old owner doesn't hear that it has arrived, and another group doesn't hear that it
    has moved at all. Customers write to it by way of each, and one repeats what she had asked before the move."""
    shard = config(cluster).owners.index(old)
    visit(cluster, "zoe", leader(cluster, old), shard, waits=HANGS_UP)
    yield 0.1
    links = (leader(cluster, new), leader(cluster, old)), (CONTROLLER, leader(cluster, other))
    for link in links:
        cluster.link(*link, cut=True, one_way=True)
    yield from tell(cluster, "Move", shard=shard, to=new)
    yield 0.4
    visit(cluster, "max", leader(cluster, other), shard)
    visit(cluster, "ivy", leader(cluster, new), shard)
    visit(cluster, "zoe", leader(cluster, new), shard)
    yield 0.2
    for link in links:
        cluster.link(*link, cut=False, one_way=True)
    yield 0.3
    visit(cluster, "kim", leader(cluster, new), shard)
    yield 0.1


def joins_switched_off(cluster: Cluster, group: str, others: Sequence[str]) -> Diagnosis:
    """A group joins before it is switched on, so its shards are on their way for a long time. Customers ask for shards
    that stay where they are. Then the leaders that were handing the others over restart."""
    before = config(cluster).owners
    for server in GROUPS[group]:
        cluster.crash(server)
    yield from tell(cluster, "Join", server=group)
    yield QUIET + 0.1
    for name, other in zip(("lou", "ray"), others, strict=True):
        stays = [shard for shard, owner in enumerate(config(cluster).owners) if owner == other == before[shard]]
        if stays:
            visit(cluster, name, leader(cluster, other), stays[0])
    yield SOON + 0.1
    for other in others:
        cluster.restart(leader(cluster, other))
    repair(cluster)


def long_wait(cluster: Cluster, move: bool) -> Diagnosis:
    """A transaction needs two groups, and one of them is cut off. So the other has to keep its promise for a long time;
    with `move`, while it gives the shard away."""
    owners = config(cluster).owners
    shards = [0, next(shard for shard, owner in enumerate(owners) if owner != owners[0])]
    near, far = (owners[shard] for shard in shards)
    cluster.partition(set(GROUPS[far]))
    visit(cluster, "zoe", leader(cluster, near), *shards)
    yield 0.2
    if move:
        yield from tell(cluster, "Move", shard=shards[0], to=far)
    else:
        visit(cluster, "kim", leader(cluster, near), also=[request(cluster, "Get", key=KEYS[one]) for one in shards])
    yield 0.2 if move else 0.7
    cluster.heal()
    yield 0.3
    visit(cluster, "max", leader(cluster, near), *shards)
    visit(cluster, "ivy", leader(cluster, far), *reversed(shards))


def moves(cluster: Cluster) -> None:
    """A busy shard goes to and fro between two groups, and leaders crash in the middle of it. Then a third group joins,
    which is not switched on yet; and the first one leaves, and is switched off."""
    rng = random.Random(f"{cluster.seed}/moves")
    first, second, third = ("abcab"[cluster.seed % 3 + place] for place in range(3))
    busy = rng.randrange(10)

    def story() -> Diagnosis:
        yield from tell(cluster, "Join", server=first)
        yield 0.3
        yield from tell(cluster, "Join", server=second)
        yield 0.5
        yield from unconfirmed(cluster, first, second, third)
        cluster.link(loss=0.1, duplicate=0.1, reorder=0.1)
        for server in GROUPS[third]:  # it hears late of who owns what, and asks the wrong group
            cluster.link(CONTROLLER, server, latency=(0.1, 0.4))
        for old, new in ((second, first), (first, second)):
            strike(cluster, leader(cluster, rng.choice([old, old, old, new])), rng.randint(15, 60))
            yield from tell(cluster, "Move", shard=busy, to=new)
            if not cluster.scripted:  # of what the old owner sends, some comes again later
                pair, times = (leader(cluster, old), leader(cluster, new)), range(15)
                cluster.inject(Fault(cluster.now + 0.02 * n, "duplicate", *pair, seconds=0.15) for n in times)
            yield 0.3
            repair(cluster, links=False)
        repair(cluster)
        yield 0.5
        yield from joins_switched_off(cluster, third, (first, second))
        yield from tell(cluster, "Leave", server=first)
        for _ in range(5):  # some leaders crash only now
            yield SETTLED / 5
            repair(cluster)
        for server in GROUPS[first]:
            cluster.crash(server)

    serve(cluster, story(), most=1, busy=busy)


def together(cluster: Cluster) -> None:
    """Shards stay where they are, and transactions need several of them. Coordinators crash halfway."""

    def story() -> Diagnosis:
        for group in GROUPS:
            yield from tell(cluster, "Join", server=group)
        yield 0.8
        yield from long_wait(cluster, move=False)
        rivals(cluster, leader(cluster, "a"))
        for _ in range(5):
            yield 0.4
            repair(cluster)

    serve(cluster, story(), most=3, guests=8, begin=2.2)


def everything(cluster: Cluster) -> None:
    """Transactions while shards move, messages are lost, and up to half of every group restarts."""
    rng = random.Random(f"{cluster.seed}/everything")
    joined = rng.sample(sorted(GROUPS), 2)

    def change() -> Diagnosis:
        """Groups come and go, and shards move."""
        away = [group for group in GROUPS if group not in joined]
        if away and rng.random() < 0.7:
            joined.append(away[0])
            yield from tell(cluster, "Join", server=away[0])
        elif len(joined) > 1 and rng.random() < 0.3:
            yield from tell(cluster, "Leave", server=joined.pop(0))
        else:
            yield from tell(cluster, "Move", shard=rng.randrange(10), to=rng.choice(joined))

    def story() -> Diagnosis:
        for group in joined:
            yield from tell(cluster, "Join", server=group)
        yield 0.7
        yield from long_wait(cluster, move=True)
        for _ in range(5):
            cluster.link(loss=rng.choice([0.0, 0.05, 0.1]))
            yield from change()
            yield rng.uniform(0.0, 0.2)
            for group in GROUPS:
                if rng.random() < 0.5:
                    cluster.crash(leader(cluster, group))
            if rng.random() < 0.3:
                cluster.crash(CONTROLLER)
            yield rng.uniform(0.1, 0.4)
            repair(cluster)
            yield rng.uniform(0.0, 0.3)

    serve(cluster, story(), most=3, guests=5, begin=1.5)


ONE = dict.fromkeys(GROUPS["a"], "Server") | {CONTROLLER: "Controller"}
ROLES = dict.fromkeys(SERVERS, "Server") | {CONTROLLER: "Controller"}
STORE = (
    no_errors, shows_what_it_owns, answers_fit, refused_for_a_reason, one_owner, all_or_nothing, serializable, served,
)  # fmt: skip
RECOVERY = Measure("Time from a crash to the next answer", "s", time_to_recover, reference=0.47, full=3.0, none=6.0)
COST = Measure("Commands in the logs for each transaction", "commands", commands_logged, 9.0, full=3.5, none=6.0)

part = partial(Part, roles=ROLES, latency=LATENCY, runs=3)  # runs are long, and nearly every one shows a mistake

exercise = Exercise(
    "The store that has everything", ("Server",),
    (
        part("one", "One group has everything, and its leader crashes", 2, one, STORE, roles=ONE, measure=RECOVERY),
        part("moves", "Shards move from group to group", 4, moves, (*STORE, others_go_on)),
        part("together", "Transactions over several groups, and coordinators that crash", 4, together, STORE,
             measure=COST),
        part("everything", "All of that at once, on a bad network", 4, everything, STORE),
    ),
    budget=180.0,
)  # fmt: skip
