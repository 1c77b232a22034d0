"""Checks for the RPC lab: a store that executes each request once. It needs retries and saved replies (Birrell and
Nelson 1984, section 3), and request ids, acknowledgements and durable completion records (Lee et al. 2015)."""

from __future__ import annotations

import math
import random
from collections.abc import Callable, Iterator
from itertools import cycle
from string import ascii_letters
from typing import Any

from labkit import Cluster, Fault
from labkit.authoring import Exercise, Part, Program, client_random, drive, request
from labkit.check import no_errors

from .observations import SERVER
from .rules import (
    LONG,
    answered,
    forgets,
    linearizable,
    one_number_each,
    stops_asking,
    uses_its_disk,
    waits_for_replies,
)

CLIENTS = ("client1", "client2")
NAMES = ("ann", "bob", "eve", "joe")  # customers
ROLES = {SERVER: "Server"} | dict.fromkeys(CLIENTS, "Client")
FOREVER = 60.0  # seconds that a customer waits, if nobody crashes
STABLE = 1.5  # seconds of peace, after which customers take a last look at the keys
LAST = 7.5  # seconds in which they must get an answer, even if they begin late
ENOUGH = 10_000  # events after which a run ends: several times what any right program needs

Command = tuple[str, dict[str, Any]]  # the name of its message, and the fields


class Workload:
    """Customers who ask for one thing after the other while faults strike, and look at all keys when those are over.

    commands: for each customer what to ask. rough: seconds until peace returns, if everybody has half of the answers by
    then: so it doesn't help to wait for it. pause: the longest between two requests of a customer.
    """

    def __init__(
        self, cluster: Cluster, commands: list[list[Command]], rough: float, patience: float = FOREVER,
        pause: float = 0.2,
    ):  # fmt: skip
        self.cluster, self.rough, self.patience, self.pause = cluster, rough, patience, pause
        self.commands = dict(zip(NAMES, commands, strict=False))
        self.keys = sorted({fields["key"] for each in commands for _, fields in each})
        self.injections: list[tuple[float, Callable[[], None]]] = []
        self.stable_from = math.inf  # since when there is peace

    def links(self, **settings: Any) -> None:
        """Change the links between clients and server. What customers and clients say to each other is never lost."""
        for client in CLIENTS:
            self.cluster.link(SERVER, client, **settings)

    def run(self) -> None:
        self.injections.sort(key=lambda strike: strike[0])
        drive(self.cluster, dict(self._programs()), LONG + 1 + STABLE + LAST, self._step, every=0.05)

    def _programs(self) -> Iterator[tuple[str, Program]]:
        for number, name in enumerate(self.commands):
            alone = len(self.commands) == 1  # then they go from client to client
            yield name, self._user(name, cycle(CLIENTS if alone else [CLIENTS[number % len(CLIENTS)]]))

    def _user(self, name: str, clients: Iterator[str]) -> Program:
        rng = client_random(self.cluster, name)
        for kind, fields in self.commands[name]:
            yield rng.uniform(0.05, self.pause)
            if self.cluster.now < self.stable_from:
                yield next(clients), request(self.cluster, kind, **fields), self.patience
        while self.cluster.now < self.stable_from + STABLE:
            yield 0.05
        for key in self.keys:
            yield next(clients), request(self.cluster, "Get", key=key), FOREVER

    def _step(self) -> bool:
        while self.injections and self.injections[0][0] <= self.cluster.now:
            self.injections.pop(0)[1]()
        for id in self.cluster.ids if self.cluster.now >= self.rough else ():
            if not self.cluster.up(id):
                self.cluster.restart(id)
        if self.cluster.now >= self.rough and self.stable_from == math.inf and self._half_done():
            self.stable_from = self.cluster.now
            self.links(latency=None, loss=0.0, duplicate=0.0, reorder=0.0)
        return len(self.cluster.trace) > ENOUGH or self.cluster.now > self.stable_from + STABLE + LAST

    def _half_done(self) -> bool:
        """Whether everybody has half of the answers; or somebody has waited for too long."""
        asked = [(self.cluster.client(name).operations, len(each)) for name, each in self.commands.items()]
        done = [sum(one.outcome == "ok" for one in operations) for operations, _ in asked]
        enough = all(2 * count >= each for count, (_, each) in zip(done, asked, strict=True))
        return enough or self.cluster.now > LONG + 1


def letters(rng: random.Random, workload: int, requests: int, keys: str, again: bool = False) -> list[list[Command]]:
    """Customers who append letters to keys, and look at what is there now and then. No key gets a letter twice.

    again: but each customer appends the first letter twice, and means it."""
    left = {key: iter(ascii_letters) for key in keys}
    found: list[list[Command]] = [[] for _ in range(workload)]
    for number in range(requests):
        for each in found:
            if again and number == 1:
                each.append(each[0])
            elif number and rng.random() < 0.25:
                each.append(("Get", {"key": rng.choice(keys)}))
            else:
                key = rng.choice(keys)
                each.append(("Append", {"key": key, "value": next(left[key])}))
    return found


def lost(cluster: Cluster) -> None:
    """One customer, who goes from client to client, and a network that loses requests and replies."""
    rng = random.Random(f"retries/{cluster.seed}")
    commands: list[Command] = []
    for letter in "abcd":
        key = rng.choice("xy")
        commands += [("Put", {"key": key, "value": letter}), ("Get", {"key": key})]
    workload = Workload(cluster, [commands], rough=8.0)
    workload.links(loss=rng.choice([0.2, 0.4]))
    workload.run()


def doubled(cluster: Cluster) -> None:
    """Messages get lost, and some come twice."""
    rng = random.Random(f"once/{cluster.seed}")
    workload = Workload(cluster, letters(rng, 2, 6, "x", again=True), rough=6.0)
    workload.links(loss=0.3, duplicate=rng.choice([0.2, 0.5]))
    workload.run()


def overtaken(cluster: Cluster) -> None:
    """Two customers at each client, and messages that take long and overtake each other."""
    rng = random.Random(f"order/{cluster.seed}")
    workload = Workload(cluster, letters(rng, 4, 6, rng.choice(["x", "xyz"])), rough=9.0)
    workload.links(latency=(0.005, 0.15), loss=0.15, duplicate=0.2, reorder=0.3)
    workload.run()


def crashes(cluster: Cluster) -> None:
    """Server and clients crash, the server also in the middle of a step, and come back."""
    rng = random.Random(f"crash/{cluster.seed}")
    workload = Workload(cluster, letters(rng, 4, 8, "xy"), rough=8.0, patience=3.0)
    workload.links(latency=(0.005, 0.1), loss=0.2, duplicate=0.2)
    strike(workload, rng, [SERVER, SERVER, *CLIENTS])
    workload.run()


def long_run(cluster: Cluster) -> None:
    """Many requests, some copies of which arrive much later, and a server that crashes now and then."""
    rng = random.Random(f"memory/{cluster.seed}")
    workload = Workload(cluster, letters(rng, 4, 30, "wxyz"), rough=10.0, pause=0.1)
    workload.links(latency=(0.005, 0.08), loss=0.05, duplicate=0.2, reorder=0.1)
    strike(workload, rng, [SERVER])
    workload.run()


def strike(workload: Workload, rng: random.Random, victims: list[str]) -> None:
    """Crash one of these now and then, and restart it. The server may crash just before it writes, or as it replies."""
    cluster, time = workload.cluster, 0.0
    while (time := time + rng.uniform(0.4, 1.4)) < workload.rough - 1:
        victim = rng.choice(victims)
        if victim == SERVER:
            moment = rng.choice(["write", "write", "write", "send"])
            fault = Fault(time, "crash", SERVER, when=(moment, SERVER, rng.randint(1, 3)))
            workload.injections.append((time - 0.1, lambda fault=fault: plan(cluster, fault)))  # type: ignore[misc]
            time += 0.3
        else:
            workload.injections.append((time, lambda victim=victim: cluster.crash(victim)))  # type: ignore[misc]
        time += rng.uniform(0.1, 0.6)
        workload.injections.append((time, lambda victim=victim: cluster.restart(victim)))  # type: ignore[misc]


def plan(cluster: Cluster, fault: Fault) -> None:
    """Schedule a fault; in a run whose faults are all given, it is among them."""
    if not cluster.scripted:
        cluster.inject([Fault(max(fault.time, cluster.now + 0.001), fault.action, *fault.args, when=fault.when)])


exercise = Exercise(
    title="A store that does what you ask, once",
    nodes=("Server", "Client"),
    parts=(
        Part(
            "retries",
            "Every request is answered, though messages get lost",
            2,
            lost,
            (no_errors, linearizable, answered, waits_for_replies, stops_asking),
            roles=ROLES,
        ),
        Part(
            "once",
            "Every request is done once, though messages come twice",
            2,
            doubled,
            (no_errors, linearizable, answered),
            roles=ROLES,
        ),
        Part(
            "order",
            "Many customers share the keys, and messages overtake each other",
            2,
            overtaken,
            (no_errors, linearizable, answered),
            roles=ROLES,
            runs=8,
        ),
        Part(
            "crash",
            "A crash loses nothing that was answered, and does nothing twice",
            2,
            crashes,
            (no_errors, linearizable, one_number_each, answered),
            roles=ROLES,
            runs=12,
        ),
        Part(
            "memory",
            "What the server keeps does not grow with the number of requests",
            2,
            long_run,
            (no_errors, linearizable, forgets, answered),
            (uses_its_disk,),
            roles=ROLES,
        ),
    ),
)
