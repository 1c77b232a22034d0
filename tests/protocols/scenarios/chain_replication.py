"""Chain replication: clients at work, while servers crash and join again."""

from __future__ import annotations

import random
from typing import Any

from labkit import Cluster
from labkit.authoring import Exercise, Part, Program, answered, client_random, drive
from labkit.check import answers_linearizable, clients_served
from labkit.protocols.chain_replication.invariants import chain_is_whole, update_propagation
from labkit.protocols.raft.invariants import at_most_once
from labkit.protocols.sessions import Append, Get, Put


def client(cluster: Cluster, name: str) -> Program:
    """It sends updates to the head and queries to the tail. When it does not know them it asks any server, and follows
    what it is told."""
    rng, serial = client_random(cluster, name), 0
    serves: dict[str, str | None] = {}  # whom it sends queries, and whom updates
    while True:
        yield rng.uniform(0, 0.05)
        if rng.random() < 0.2:
            serves.clear()
        serial += 1
        value = f"{name}.{serial}"
        update = rng.choice([Put(key="x", value=value, serial=serial), Append(key="y", value=value, serial=serial)])
        request = rng.choice([update, Get(key="x"), Get(key="y")])
        kind = "query" if isinstance(request, Get) else "update"
        while not answered(operation := (yield serves.get(kind) or rng.choice(cluster.ids), request, 0.25)):
            serves[kind] = getattr(operation and operation.reply, "leader", None)
            yield 0.01


def storm(cluster: Cluster) -> None:
    """Three clients at work. For two seconds servers crash, up to two at a time, and start again; then all is calm."""
    rng = random.Random(f"{cluster.seed}/storm")
    servers = cluster.ids[1:]
    back: dict[str, float] = {}  # when each server that is down starts again
    due = rng.uniform(0.2, 0.5)

    def crash() -> None:
        nonlocal due
        for server in [server for server, time in back.items() if cluster.now >= min(time, 2.0)]:
            del back[server]
            cluster.restart(server)
        if not due <= cluster.now < 2.0:
            return
        nodes: Any = cluster.nodes
        members = [server for server in servers if cluster.up(server) and nodes[server].role != "new"]
        if len(members) > 2:
            server = rng.choice(members)
            cluster.crash(server)
            back[server] = cluster.now + rng.uniform(0.01, 0.6)
            due = cluster.now + rng.choice([0.03, 0.3, 0.6])

    drive(cluster, {name: client(cluster, name) for name in ("c1", "c2", "c3")}, 3.5, crash)


def reader(cluster: Cluster, name: str) -> Program:
    """A client that reads again and again, from any server that answers."""
    rng = client_random(cluster, name)
    while True:
        yield rng.uniform(0, 0.01)
        yield rng.choice(cluster.ids[1:]), Get(key=rng.choice(["x", "y"])), 0.25


def new_tail(cluster: Cluster) -> None:
    """A server is restarted, and joins as the new tail, while four clients read from any server that answers."""
    cluster.run(0.1)
    cluster.restart(random.Random(f"{cluster.seed}/new tail").choice(cluster.ids[1:-1]))
    clients = {name: client(cluster, name) for name in ("c1", "c2", "c3", "c4")}
    drive(cluster, clients | {name: reader(cluster, name) for name in ("c5", "c6", "c7", "c8")}, 1.8)


PROPERTIES = (at_most_once, update_propagation, answers_linearizable("kv"), chain_is_whole)
NODES = {"n1": "Master"} | dict.fromkeys(("n2", "n3", "n4", "n5"), "Server")

exercise = Exercise(
    "Chain replication", ("Server",),
    (
        Part("storm", "Servers crash, and join again", 1, storm, (*PROPERTIES, clients_served(1.0)), roles=NODES),
        Part("new tail", "A new server joins at the end", 1, new_tail, PROPERTIES, roles=NODES),
    ),
)  # fmt: skip
