"""Checks for the sharding lab: a store that keeps serving while shards move between servers."""

from __future__ import annotations

import math
from base64 import b85encode
from dataclasses import replace
from functools import partial

from labkit import Cluster
from labkit.authoring import (
    Adversary,
    Crashes,
    Delays,
    Duplicates,
    Exercise,
    MessageLoss,
    Part,
    Partitions,
    Pauses,
    Process,
    Rule,
    Scenario,
    SystemModel,
    Until,
    key_value,
    scenario,
    traffic_limit,
)
from labkit.check import clients_served

from . import diagnose, rules
from .rules import CONTROLLER, KEYS, LARGE, PROBE, SOON
from .workload import PATIENCE, RECOVERY, SETTLED, Administrator, StaleTransfers

SERVERS = ("n1", "n2", "n3", "n4")
CLERKS = {"ann": "client1", "bob": "client2", "eve": "client3"}
SPARES = ("client4", "client5")  # clerks that boot only when all the others are lost
ROLES = (
    {CONTROLLER: "Controller"}
    | dict.fromkeys(SERVERS, "Server")
    | dict.fromkeys((*CLERKS.values(), *SPARES), "Clerk")
)
TRAFFIC = 40_000  # bytes per second to and from the controller: five times what the reference needs
CORE = ("Controller", "Server")

MODEL = SystemModel(
    clusters=(ROLES,),
    faults=(
        Crashes(of=CORE, downtime=(0.0, 0.6)),
        Pauses(of=("Server",)),
        Partitions(of=CORE),
        MessageLoss(),
        Duplicates(),
        Delays(),
        StaleTransfers(of=("Server",)),
    ),
    epoch=("config", "stores"),
    leader=lambda s: None,
    assumptions=(
        "Safety must not depend on timing. A clerk handles one request at a time, and may be "
        "lost permanently.",
        "A reconfiguration may be requested before the previous move has finished. The last "
        "server never leaves, and Move names a server that has joined.",
        "Without faults or reconfigurations, and with the controller and all servers up, a "
        f"request is answered within {PATIENCE:g} s, and moves finish within {SETTLED:g} s. After "
        f"the adversary's faults, both bounds are {RECOVERY:g} s.",
        "From then on, an old owner has deleted its copy, and a request needs no server other "
        "than the shard's owner. A clerk that has served the shard since then does not need the "
        "controller either.",
        f"A server's disk has room for {rules.COPIES} large values per shard that it currently "
        "owns.",
        "While a move is stalled, a request for a shard that stays with a running owner is "
        f"answered within {SOON:g} s.",
        f"The controller sends and receives at most {TRAFFIC:,} bytes per second, and a value may "
        f"be up to {LARGE:,} bytes long. Without reconfiguration, clerks query it at most "
        f"{rules.QUERIES:g} times per request.",
    ),
)


class Store(Administrator):
    """The administrator, with clients that read and write."""

    def __init__(self, s: Scenario, servers: int):
        super().__init__(s)
        self.clients: list[Process] = []
        self.lose(*SPARES)
        self.join(servers)

    def work(self, pause: float = 0.15) -> None:
        keys = [*KEYS, *[KEYS[self.hot]] * 10]
        for name, clerk in CLERKS.items():
            self.clients += self.s.spawn(key_value.client(self.s, name, [clerk], keys, pause=pause))

    def ask(self, name: str, clerk: str, kind: str, **fields: str) -> bool:
        return self.s.call(name, clerk, kind, timeout=RECOVERY + 1, **fields).outcome == "ok"

    def read_back(self, within: float = PATIENCE) -> bool:
        """End the faults and the workload, and read every key.

        Returns whether all requests were answered.
        """
        s = self.s

        def reader(name: str, keys: tuple[str, ...]) -> Process:
            asked = s.cluster.client(name).operations
            yield Until(
                lambda: not self.busy and (not asked or asked[-1].outcome != "pending"), math.inf
            )
            yield from key_value.read_all(s, name, CLERKS[name], keys)

        s.repair()
        s.stop(self.clients)
        return self.complete(
            s.spawn(*(reader(name, KEYS[n :: len(CLERKS)]) for n, name in enumerate(CLERKS))),
            within,
        )

    def finish(
        self, leaves: bool = True, within: float = PATIENCE, settled: float = SETTLED
    ) -> None:
        """Show that the owners have the data, by taking away everybody else in turn: the servers
        that have left, the clerks, the controller, and the other servers.
        """
        s = self.s
        key = KEYS[self.hot]
        if not self.read_back(within):
            return
        if leaves and len(self.joined) > 1:
            self.order("Leave", server=self.joined[0])
        self.settle(settled)
        if not self.without_controller(key):
            return
        self.lose(*CLERKS.values())
        s.restart(SPARES[0])
        if self.complete(s.spawn(key_value.read_all(s, "dan", SPARES[0], KEYS)), within):
            s.crash(CONTROLLER)
            if self.ask("dan", SPARES[0], "Append", key=key, value="dan1 "):
                self.lose(
                    SPARES[0], *(id for id in s.running("Server") if id != self.owners[self.hot])
                )
                s.restart(CONTROLLER, SPARES[1])
                self.ask("kim", SPARES[1], "Get", key=key)

    def without_controller(self, key: str) -> bool:
        """The regular clerks read a key, and then write to it while the controller is down.

        Returns whether all requests were answered.
        """
        if not all(self.ask(name, clerk, "Get", key=key) for name, clerk in CLERKS.items()):
            return False
        self.s.crash(CONTROLLER)
        if not all(
            self.ask(name, clerk, "Append", key=key, value=f"{name}0 ")
            for name, clerk in CLERKS.items()
        ):
            return False
        self.s.restart(CONTROLLER)
        return True

    def attack(self, model: SystemModel, seconds: float, orders: int, returns: float) -> None:
        self.s.spawn(self.churn(orders, seconds - 0.2, returns))
        self.s.attack(model, seconds)
        self.s.wait(0.05)


@scenario
def shares(s: Scenario) -> None:
    """Servers join and leave, and shards are moved.

    Some orders are repeated, and old configurations are asked for.
    """
    admin = Administrator(s)
    admin.join(1)
    for _ in range(5):
        admin.complete(s.spawn(admin.churn(4, 1.0, returns=0.1)), PATIENCE)
        name = s.random.choice(admin.pool)
        admin.order("Join" if name in admin.joined else "Leave", server=name)
        admin.order("GetConfig", number=s.random.choice([None, 1, 2, 3, 5, 8, 99]))


@scenario
def one(s: Scenario) -> None:
    """One server has all shards, and restarts."""
    store = Store(s, 1)
    store.work(pause=0.01)
    s.wait(0.8, 1.0)
    s.crash(store.pool[0])
    s.wait(0.2)
    s.repair()
    s.wait(0.5)
    store.finish()


@scenario
def slow_moves(s: Scenario) -> None:
    """A shard is slow on its way there and back, and the clerks hear of each move late, so they ask
    the old owner.
    """
    store = Store(s, 1)
    store.work()
    s.wait(0.4)
    store.join(2)
    for _ in range(3):
        s.wait(0.5)
        s.cluster.link(*store.pool[:2], clog=True)
        for clerk in CLERKS.values():
            s.cluster.link(CONTROLLER, clerk, one_way=True, clog=True)
        store.move(store.pool[store.owners[store.hot] == store.pool[0]])
        s.wait(0.4)
        s.repair()
    store.join(3)
    store.finish()


@scenario
def stalled_moves(s: Scenario) -> None:
    """Some shards cannot move because a server is down. The others must remain available."""
    store = Store(s, 2)
    for shard in store.stalls():
        if not store.ask(
            PROBE, CLERKS["ann"], "Append", key=KEYS[shard], value=f"{PROBE}{s.now:.0f} "
        ):
            return
    store.finish(leaves=False)


@scenario
def large_values(s: Scenario) -> None:
    """All shards move, and they hold much more than the controller may carry.

    For a while, the first owner keeps just one.
    """
    store = Store(s, 1)
    for key in (*KEYS, "salt"):
        value = b85encode(s.random.randbytes(LARGE * 4 // 5 if key in KEYS else 4)).decode()
        if not store.ask("ann", CLERKS["ann"], "Put", key=key, value=value):
            return
    store.join(2)
    for shard in [shard for shard in rules.SHARDS if store.owners[shard] == store.pool[0]][1:]:
        store.order("Move", shard=shard, to=store.pool[1])
        s.wait(0.5)
    s.wait(SETTLED)
    store.order("Leave", server=store.pool[0])
    store.settle(SETTLED)
    store.finish()


@scenario
def lost_replies(s: Scenario) -> None:
    """The old owner's last replies are lost, so clerks retry at the new one.

    The new owner's confirmations are lost too, so the shard may arrive again when it is in use.
    """
    store = Store(s, 2)
    first, second = store.pool[:2]
    store.move(first)
    store.work()
    for old, new in ((first, second), (second, first)):
        s.wait(0.7)
        for link in ((new, old), *((old, clerk) for clerk in CLERKS.values())):
            s.cluster.link(*link, one_way=True, cut=True)
        s.wait(0.15)
        store.move(new)
        s.wait(0.6)
        s.repair()
    store.finish()


@scenario
def returning_shard(s: Scenario) -> None:
    """A shard moves back and forth, and the messages of each move are replayed during the later
    ones.
    """
    store = Store(s, 2)
    store.work()
    s.wait(0.4)
    store.attack(replace(MODEL, faults=MODEL.faults[-1:]), 3.0, orders=5, returns=1.0)
    store.finish()


@scenario
def crashes(s: Scenario) -> None:
    """The first owner crashes as it creates its shards.

    In each move the old or the new owner crashes: between two writes or sends, or just afterwards.
    The clients are mostly idle, so that no request makes a server write what it would otherwise
    lose.
    """
    store = Store(s, 0)
    s.crash_at(store.pool[0], "write", s.random.randint(1, 6), within=0.3)
    store.join(2)
    s.wait(0.3)
    s.repair()
    store.work()
    s.wait(0.7)
    s.stop(store.clients if s.cluster.seed % 4 else [])
    moments = [
        ("write", 1),
        ("write", 2),
        ("disk", 1),
        ("disk", 2),
        ("send", 99),
        ("send", s.random.randint(2, 5)),
    ]
    for shard, (event, count) in enumerate(s.random.sample(moments, len(moments))):
        victim, other = s.others(among=store.pool[:2])
        s.crash(other if s.random.random() < 0.3 else None)
        s.crash_at(victim, event, count, within=0.3)
        store.order("Move", shard=shard, to=store.pool[store.owners[shard] == store.pool[0]])
        s.wait(0.3)
        s.restart(victim)
        s.repair()
        s.wait(0.4)
    store.finish()


@scenario
def controller(s: Scenario) -> None:
    """The controller crashes at each order, and what it said before arrives much later."""
    store = Store(s, 2)
    store.work()
    for _ in range(4):
        for latency in ((0.2, 0.6), None):
            s.wait(0.2)
            for node in (*SERVERS, *CLERKS.values()):
                s.cluster.link(CONTROLLER, node, one_way=True, latency=latency)
        s.crash_at(
            CONTROLLER, s.random.choice(["write", "disk"]), s.random.randint(1, 2), within=0.1
        )
        s.spawn(store.churn(1, 0.01, returns=0.7))
        s.wait(0.04, 0.1)
        s.restart(CONTROLLER)
        s.wait(0.1)
        s.repair()
    store.finish()


@scenario
def adversary(s: Scenario) -> None:
    store = Store(s, s.random.choice([1, 2, 2, 3]))
    store.pool = store.pool[: s.random.choice([2, 3, 4, 4]) + (len(store.joined) == 3)]
    store.work(pause=s.random.choice([0.05, 0.2, 0.8]))
    store.attack(
        MODEL, s.random.choice([2.0, 3.0]), s.random.randint(3, 8), s.random.choice([0.2, 0.6, 0.9])
    )
    if s.random.random() < 0.2:
        store.finish(s.random.random() < 0.5, RECOVERY, RECOVERY + 0.5)
    else:
        store.read_back(RECOVERY)


def moves(cluster: Cluster) -> None:
    [slow_moves, stalled_moves][cluster.seed % 2](cluster)


def lost(cluster: Cluster) -> None:
    [lost_replies, returning_shard][cluster.seed % 2](cluster)


def store_rules(within: float, settled: float) -> tuple[Rule, ...]:
    return (
        *CONTROL,
        key_value.linearizability(diagnose.wrong_reply),
        rules.progress(within, settled, diagnose.no_reply),
        rules.garbage_collection(settled, diagnose.unfinished_move),
    )


CONTROL = (
    rules.configurations,
    clients_served(
        PATIENCE, kinds=(*rules.ORDERS, "GetConfig"), able=lambda past: CONTROLLER in past.up
    ),
)
RULES = store_rules(PATIENCE, SETTLED)
NO_DATA = traffic_limit(
    lambda past: round(TRAFFIC * max(past.now, 1.0)),
    lambda node: node == CONTROLLER,
    statement=f"The controller sends and receives at most {TRAFFIC:,} bytes per second.",
    hint="Do values pass through the controller, or is it queried too often?",
)
part = partial(Part, roles=ROLES)

exercise = Exercise(
    "A store that outgrows its server",
    ("Controller", "Server", "Clerk"),
    (
        part(
            "shares",
            "Shards are balanced with as few moves as possible",
            1.5,
            shares,
            CONTROL,
            roles={CONTROLLER: "Controller"} | dict.fromkeys(SERVERS, "Node"),
            runs=8,
        ),
        part(
            "one", "One server owns every shard, and restarts", 1, one, (*RULES, rules.few_queries)
        ),
        part(
            "moves",
            "Shards move while clients read and write",
            2,
            moves,
            (*RULES, rules.unaffected_shards(diagnose.no_reply)),
            runs=6,
        ),
        part(
            "large",
            "Large values move without passing through the controller",
            1,
            large_values,
            (*RULES, NO_DATA),
            defended=False,
            runs=2,
        ),
        part("lost", "Messages are lost, duplicated and reordered", 2, lost, RULES, runs=8),
        part("crashes", "Servers crash in the middle of a move", 2, crashes, RULES, runs=8),
        part(
            "controller",
            "The controller crashes, and its stale replies arrive late",
            1,
            controller,
            RULES,
        ),
        Adversary(3.5, MODEL, adversary, store_rules(RECOVERY, RECOVERY), runs=220, strict_runs=8),
    ),
)
