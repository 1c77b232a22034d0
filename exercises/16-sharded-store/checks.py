"""Checks for the lab on transactions over replicated, moving shards: Spanner without its clocks
(Corbett et al., "Spanner: Google's Globally-Distributed Database", OSDI 2012, section 2.1).
"""

from __future__ import annotations

import random
from dataclasses import replace
from functools import partial

from labkit import Cluster
from labkit.authoring import (
    Adversary,
    Crashes,
    Delays,
    Duplicates,
    Exercise,
    Measure,
    MessageLoss,
    NodeLoss,
    Part,
    Partitions,
    Pauses,
    Process,
    Scenario,
    SystemModel,
    Until,
    in_flight,
    scenario,
)

from ..shards.rules import CONTROLLER, KEYS, PROBE, SOON, progress, unaffected_shards
from ..shards.workload import PATIENCE, RECOVERY, SETTLED, Administrator, StaleTransfers
from . import diagnose, rules
from .rules import GROUPS

USERS = ("ann", "bob", "eve")
SEATS = [f"seat{number}" for number in range(6)]
RETRY = 1.0  # seconds after which a client asks another server
LATENCY = (0.001, 0.01)  # all servers are in one building


def layout(groups: str) -> dict[str, str]:
    return {server: "Server" for group in groups for server in GROUPS[group]} | {
        CONTROLLER: "Controller"
    }


MODEL = SystemModel(
    clusters=(layout("ab"), layout("ab"), layout("abc")),
    faults=(
        Crashes(downtime=(0.0, 0.6)),
        NodeLoss(of=("Server",)),
        Pauses(of=("Server",), up_to=2.0),
        Partitions(),
        MessageLoss(rate=0.2),
        Duplicates(),
        Delays(),
        StaleTransfers(of=("Server",), ignored=("Done", "Elsewhere")),
    ),
    latency=LATENCY,
    epoch=("owns", "raft.role"),
    leader=lambda s: s.leader(among=GROUPS[s.rng(f"leader/{s.now}").choice(s.nodes("??"))[0]]),
    assumptions=(
        "Safety must not depend on timing. The first part has only group a. Servers may only "
        "read configurations.",
        "A reconfiguration may be requested before the previous move has finished. The last "
        "group never leaves.",
        "A client runs one transaction at a time, and the reply may be lost. "
        f"After {RETRY:g} s it retries at any server, or gives up permanently.",
        "Without faults or reconfigurations, and with the controller and a majority of each "
        f"group up, a transaction is answered within {PATIENCE:g} s, and moves finish within "
        f"{SETTLED:g} s. After the adversary's faults, both bounds are {RECOVERY:g} s.",
        "From then on, a transaction on one shard needs only the controller and a majority of "
        "the shard's group.",
        "While a move is stalled, a request for a shard that stays with a running group is "
        f"answered within {SOON:g} s.",
    ),
)


class Store(Administrator):
    """The administrator, with clients that run transactions. most: the keys in one of them."""

    def __init__(self, s: Scenario, groups: int, most: int):
        super().__init__(s)
        self.most = most
        self.working = True
        self.clients: list[Process] = []
        self.serials: dict[str, int] = {}
        self.join(groups)

    def leader(self, group: str) -> str:
        return self.s.leader(among=GROUPS[group]) or GROUPS[group][0]

    def transact(
        self, name: str, commands: list[tuple[str, str]], to: str = "", tries: int = 99
    ) -> Process:
        """Send commands, each a class name and a key, first to `to` and then to any server. "Pad"
        appends "".
        """
        s = self.s
        serial = self.serials.get(name, 0) + 1
        rng = s.rng(f"{name}/{serial}")
        values = {"Get": {}, "Pad": {"value": ""}}
        messages = [
            s.message(
                kind.replace("Pad", "Append"),
                key=key,
                **values.get(kind, {"value": f"{name}{serial} "}),
            )
            for kind, key in commands
        ]
        self.serials[name] = serial
        for _ in range(tries):
            server = to or rng.choice(s.running("Server") or s.nodes("Server"))
            to = ""
            if (
                yield s.invoke(
                    name, server, "Transact", timeout=RETRY, serial=serial, commands=messages
                )
            ).reply:
                return

    def visit(self, name: str, server: str, *shards: int, kind: str = "Append") -> None:
        """A new client runs one transaction on these shards, beginning at this server."""
        self.clients += self.s.spawn(
            self.transact(name, [(kind, KEYS[shard]) for shard in shards], server)
        )

    def commands(self, rng: random.Random) -> list[tuple[str, str]]:
        """Reads, appends and claims, often on the hot shard.

        Some transactions read their own write.
        """
        keys = [
            *dict.fromkeys(rng.choices([*KEYS, *[KEYS[self.hot]] * 6], k=rng.randint(1, self.most)))
        ]
        kinds = rng.choice([["Get"], ["Append"], ["Append"], ["Append", "Append", "Get", "Pad"]])
        commands = [(rng.choice(kinds), key) for key in keys]
        if rng.random() < 0.3:
            commands = commands[1:] + [
                ("Claim", seat) for seat in rng.sample(SEATS, rng.randint(1, min(2, self.most)))
            ]
        return commands + [("Get", commands[0][1])] * (rng.random() < 0.15)

    def work(self, pause: float = 0.1, guests: int = 0) -> None:
        """Start the regular clients, and guests, who ask only once and whose coordinator crashes
        halfway.
        """

        def user(name: str, rng: random.Random) -> Process:
            while self.working:
                yield from self.transact(name, self.commands(rng))
                yield rng.uniform(0, pause)

        def guest(name: str, rng: random.Random) -> Process:
            yield rng.uniform(0.1, 1.5)
            server = rng.choice(self.s.nodes("Server"))
            self.s.crash_at(server, "send", rng.randint(2, 8), within=0.2)
            self.s.spawn(
                self.transact(
                    name, [("Append", key) for key in rng.sample(KEYS, self.most)], server, tries=1
                )
            )
            yield 0.25
            self.s.restart(None if server in self.s.lost or self.s.cluster.up(server) else server)

        self.clients += self.s.spawn(*(user(name, self.s.rng(name)) for name in USERS))
        self.clients += self.s.spawn(
            *(guest(f"guest{letter}", self.s.rng(letter)) for letter in "ABCDEFGH"[:guests])
        )

    def read_back(self, within: float = PATIENCE) -> bool:
        """End the faults and the workload, and read every key.

        Returns whether all transactions were answered.
        """

        def reader(name: str, keys: list[str]) -> Process:
            for start in range(0, len(keys), self.most):
                yield from self.transact(
                    name, [("Get", key) for key in keys[start : start + self.most]]
                )

        self.working = False
        self.s.repair()
        readers = [
            reader(name, [*KEYS, *SEATS][place :: len(USERS)]) for place, name in enumerate(USERS)
        ]
        return self.complete(self.clients, within) and self.complete(self.s.spawn(*readers), within)

    def finish(
        self, leaves: bool = False, within: float = PATIENCE, settled: float = SETTLED
    ) -> None:
        """Show that the owners have the data: two groups in turn serve a shard alone, without their
        leader.

        Then the other servers return, and those writes must still be there.
        """
        s = self.s
        if not self.read_back(within):
            return
        if leaves and len(self.joined) > 1:
            self.order("Leave", server=self.joined[0])
        self.settle(settled)
        groups = [name for name in self.pool if name in self.owners][:2]
        keys = [KEYS[self.owners.index(group)] for group in groups]
        for group, key in zip(groups, keys, strict=True):
            s.crash(*(id for id in s.running("Server") if id not in GROUPS[group]))
            s.crash(self.leader(group) if len(s.running(*GROUPS[group])) == 3 else None)
            s.restart(
                *[id for id in GROUPS[group] if id not in s.lost][:2]
                if not s.running(*GROUPS[group])
                else ()
            )
            if not self.complete(
                s.spawn(self.transact(s.random.choice(USERS), [("Append", key)])), within
            ):
                return
        s.repair()
        readers = (
            self.transact(name, [("Get", key)]) for name, key in zip(USERS, keys, strict=False)
        )
        self.complete(s.spawn(*readers), within)

    def attack(self, model: SystemModel, seconds: float, orders: int, returns: float) -> None:
        self.clients += self.s.spawn(self.churn(orders, seconds - 0.4, returns))
        self.s.attack(model, seconds)
        self.s.wait(0.05)

    def lost_reply(self, group: str, *shards: int) -> None:
        """A client's first attempt succeeds, but the reply is lost. It retries at any server."""
        name = f"zoe{len(self.clients)}x"
        server = self.leader(group)
        self.visit(name, server, *shards)
        self.s.wait(0.0)
        self.s.cluster.link(server, name, one_way=True, cut=True)
        self.s.wait(0.15)

    def long_wait(self, move: bool) -> None:
        """A transaction needs two groups, and one is cut off.

        So the other must keep its locks for a long time: while somebody reads, or while it gives
        the shard away.
        """
        s = self.s
        shards = (0, next((n for n, group in enumerate(self.owners) if group != self.owners[0]), 9))
        near, far = (self.owners[shard] or "a" for shard in shards)
        s.isolate(*GROUPS[far])
        self.visit("zoe", self.leader(near), *shards)
        s.wait(0.2)
        if move:
            self.order("Move", shard=0, to=far)
        else:
            self.visit("kim", self.leader(near), *shards, kind="Get")
        s.wait(0.2 if move else 1.2)
        s.repair()
        s.wait(0.3)
        self.visit("max", self.leader(near), *shards)
        self.visit("ivy", self.leader(far), *reversed(shards))

    def abandon(self, *shards: int) -> None:
        """A transaction waits for a group that is cut off.

        Its coordinator is lost, and its client gives up.
        """
        s, (near, far) = self.s, (self.owners[shard] or "a" for shard in shards)
        coordinator = s.others(self.leader(near), among=GROUPS[near])[0]
        s.isolate(*GROUPS[far])
        s.spawn(
            self.transact(
                "guest", [("Append", KEYS[shard]) for shard in shards], coordinator, tries=1
            )
        )
        s.wait(0.4)
        self.lose(coordinator)

    def rivals(self) -> None:
        """Two clients want the same seat, and two keys with it. One of them must leave no trace."""
        commands = [("Append", KEYS[0]), ("Append", KEYS[9]), ("Claim", "seat9")]
        self.clients += self.s.spawn(*(self.transact(name, commands) for name in ("pam", "tom")))


@scenario
def one(s: Scenario) -> None:
    """One group has everything. Its leader crashes twice, and restarts."""
    store = Store(s, 1, most=3)
    store.work()
    for _ in range(2):
        s.wait(0.4, 0.7)
        store.lost_reply("a", 9)
        s.crash(store.leader("a"))
        s.wait(0.2, 0.6)
        s.repair()
    store.rivals()
    store.finish()


@scenario
def unconfirmed_move(s: Scenario) -> None:
    """A shard moves just after a reply was lost.

    For a while its old owner does not hear that it has arrived, and a third group does not hear
    that it has moved. Clients write to it by way of each.
    """
    store = Store(s, 2, most=1)
    old, new, other = store.pool
    store.move(old)
    s.wait(0.8)
    store.work(pause=0.3)
    store.lost_reply(old, store.hot)
    for link in ((store.leader(new), store.leader(old)), (CONTROLLER, store.leader(other))):
        s.cluster.link(*link, cut=True, one_way=True)
    store.move(new)
    s.wait(0.4)
    for name, group in (("max", other), ("ivy", new)):
        store.visit(name, store.leader(group), store.hot)
    s.wait(0.5)
    store.finish(leaves=True)


@scenario
def stalled_moves(s: Scenario) -> None:
    """Some shards cannot move because a group is down.

    The others must remain available. Then the leader that was waiting restarts.
    """
    store = Store(s, 2, most=1)
    store.visit("zoe", store.leader(store.pool[0]), store.hot)
    for shard in store.stalls():
        store.visit(PROBE, store.leader(store.pool[0]), shard)
        if not store.complete(store.clients, PATIENCE):
            return
        s.restart(store.leader(store.pool[0]))
    store.finish()


@scenario
def deposed_leader(s: Scenario) -> None:
    """A leader is cut off just as it begins a transfer.

    It resumes when the shard has moved away and returned.
    """
    store = Store(s, 2, most=1)
    old, new, _ = store.pool
    store.move(old)
    store.visit("zoe", store.leader(old), store.hot)
    s.wait(1.0)
    store.move(new)
    first = s.wait_until(
        s.sends(where=lambda one: {one.sender[:-1], one.receiver[:-1]} == {old, new}), 0.5
    )
    s.isolate(first and first.sender)
    s.wait(1.0)
    store.visit("max", store.leader(new), store.hot)
    store.move(old)
    s.wait(0.8)
    store.work(pause=0.3)
    s.repair()
    s.wait(0.6)
    store.finish(leaves=True)


@scenario
def returning_shard(s: Scenario) -> None:
    """A shard moves back and forth, and the messages of each move are replayed during the later
    ones.
    """
    store = Store(s, 2, most=1)
    store.work(pause=0.4)
    s.wait(0.6)
    store.attack(replace(MODEL, faults=MODEL.faults[-1:]), 2.5, orders=4, returns=1.0)
    store.finish(leaves=True)


def moves(cluster: Cluster) -> None:
    [unconfirmed_move, stalled_moves, deposed_leader, returning_shard][cluster.seed % 4](cluster)


@scenario
def together(s: Scenario) -> None:
    """Shards stay where they are, and transactions need several of them.

    Coordinators crash halfway.
    """
    store = Store(s, 3, most=3)
    s.wait(1.0)
    store.long_wait(move=False)
    store.rivals()
    store.work(guests=6)
    s.wait(1.8)
    store.finish()


@scenario
def late_decisions(s: Scenario) -> None:
    """A client's transactions commit and abort in turn.

    The messages of each arrive again while the next one is prepared in one group and waits for
    another. Then a coordinator is lost for good.
    """
    store = Store(s, 2, most=2)
    s.wait(1.0)
    far = next((shard for shard, group in enumerate(store.owners) if group != store.owners[0]), 9)

    def echo() -> Process:
        while (yield Until(s.sends("Do"), RECOVERY)):
            s.cluster.advance(s.now)
            for copy in in_flight(s.cluster.network):
                if copy.kind == "Do" and copy.id not in copied:
                    s.cluster.duplicate(*copy[:4], seconds=0.8)
                    copied.update((copy.id, in_flight(s.cluster.network)[-1].id))

    copied = set[int]()
    echoes = s.spawn(echo())
    for turn, kind in enumerate(("Append", "Claim", "Append")):
        s.isolate(*GROUPS[store.owners[far] or "a"] if turn else ())
        commands = [("Append", KEYS[0]), (kind, KEYS[far])]
        store.clients += s.spawn(
            store.transact("pam", commands, store.leader(store.owners[0] or "a"))
        )
        s.wait(0.9 if turn else 0.0)
        s.repair()
        if not store.complete(store.clients, RECOVERY):
            return
    s.stop(echoes)
    store.abandon(0, far)
    store.read_back(RECOVERY)


def everything(cluster: Cluster) -> None:
    (late_decisions if cluster.seed % 4 == 3 else lossy_moves)(cluster)


@scenario
def lossy_moves(s: Scenario) -> None:
    """Transactions while shards move, messages are lost, and leaders and the controller restart."""
    store = Store(s, 2, most=3)
    s.wait(0.8)
    store.long_wait(move=True)
    store.work(guests=4)
    store.join(3)
    for _ in range(3):
        s.cluster.link(loss=s.random.choice([0.0, 0.05, 0.1]), clients=False)
        store.clients += s.spawn(store.churn(1, 0.01, returns=0.7))
        s.wait(0.05, 0.25)
        s.crash(*(id for id in (*map(store.leader, GROUPS), CONTROLLER) if s.random.random() < 0.4))
        s.wait(0.1, 0.4)
        s.repair()
        s.wait(0.2, 0.4)
    store.finish(within=RECOVERY, settled=2 * SETTLED)


@scenario
def adversary(s: Scenario) -> None:
    store = Store(s, s.random.choice([1, 2, 2]), most=s.random.choice([1, 2, 3, 4]))
    s.wait(0.0, 0.4)
    store.work(pause=s.random.choice([0.1, 0.4]), guests=s.random.choice([0, 0, 3]))
    store.attack(
        MODEL, s.random.choice([2.0, 3.0]), s.random.randint(2, 6), s.random.choice([0.3, 0.9])
    )
    if s.random.random() < 0.1:
        store.finish(s.random.random() < 0.5, RECOVERY, RECOVERY + 0.5)
    else:
        store.read_back(RECOVERY)


SAFETY = (rules.obeys_controller, rules.outcomes, rules.serializable)
RULES = (*SAFETY, progress(PATIENCE, SETTLED, diagnose.no_reply))
FAILOVER = Measure(
    "Time from a crash to the next reply", "s", rules.time_to_recover, 0.47, full=3.0, none=6.0
)
COST = Measure(
    "Log entries per transaction", "entries", rules.entries_per_transaction, 7.5, full=4.0, none=7.0
)
# runs are long, and nearly all show a bug
part = partial(Part, roles=layout("abc"), latency=LATENCY, runs=3)

exercise = Exercise(
    "The store that has everything",
    ("Server",),
    (
        part(
            "one",
            "One group owns every shard, and its leader crashes",
            1.5,
            one,
            RULES,
            roles=layout("a"),
            measure=FAILOVER,
        ),
        part(
            "moves",
            "Shards move from group to group",
            3,
            moves,
            (*RULES, unaffected_shards(diagnose.no_reply)),
            runs=4,
        ),
        part(
            "together",
            "Transactions span several groups, and coordinators crash",
            3,
            together,
            RULES,
            measure=COST,
        ),
        part(
            "everything",
            "All of that at once, on a lossy network",
            3,
            everything,
            (*SAFETY, progress(RECOVERY, 2 * SETTLED, diagnose.no_reply)),
            runs=4,
        ),
        Adversary(
            3.5,
            MODEL,
            adversary,
            (*SAFETY, progress(RECOVERY, RECOVERY, diagnose.no_reply)),
            runs=80,
            strict_runs=5,
        ),
    ),
    budget=360.0,
)
