"""Checks for the lab on replicated write-once files (Ghemawat, Gobioff and Leung 2003, sections
4.3, 4.4 and 5.2).
"""

from __future__ import annotations

import base64
import math
from collections.abc import Generator
from dataclasses import replace
from functools import partial
from itertools import count
from typing import Any

from labkit.authoring import (
    Adversary,
    Attack,
    Crashes,
    Exercise,
    Fields,
    Measure,
    Nemesis,
    NodeLoss,
    Part,
    Process,
    Scenario,
    SystemModel,
    plain,
    scenario,
    shows_attributes,
)

from . import rules
from .rules import AUDITOR, COPIES, GRACE, HEALED, MASTER, PATIENCE, SUCCESS

# file and piece: the chunk, for all pieces that are stored and not removed
Stored = dict[tuple[str, int], int]
# seconds that a client waits for a reply, and then before it tries again
TIMEOUT = 0.35
PAUSE = 0.1
LARGE = 8_000  # characters of a large piece. They are random, so that compression cannot hide them
BANDWIDTH = 2_000_000
WORDS = [
    "tea",
    "milk",
    "bread",
    "salt",
    "apples",
    "rice",
    "honey",
    "eggs",
    "pepper",
    "oats",
    "beans",
    "lemons",
]


def corrupt(s: Scenario, server: str, share: float = 0.6) -> None:
    """Restart a server, and change this share of the values on its disk."""
    s.cluster.disk(server, rot=share, checksum=False)
    s.restart(server)
    s.cluster.disk(server, rot=0.0)


class Corruption(Nemesis):
    kinds = ("disk",)

    def describe(self) -> str:
        return (
            "When a chunk server restarts, any values on its disk may have been silently corrupted."
        )

    def run(self, a: Attack) -> Process:
        for _ in range(a.rng.randint(1, 2)):
            yield a.rng.uniform(0, a.left)
            if running := a.s.running(*self.of):
                corrupt(a.s, a.rng.choice(running), a.rng.choice([0.2, 0.6, 1.0]))


class SomeLosses(NodeLoss):
    """Usually loses fewer servers than it may, because only a large cluster has a choice of where
    to put a copy.
    """

    def run(self, a: Attack) -> Process:
        return NodeLoss.run(replace(self, at_most=a.rng.choice([1, 1, 2, self.at_most])), a)


def roles(servers: int) -> dict[str, str]:
    return {MASTER: "Master"} | {f"n{number}": "ChunkServer" for number in range(1, servers + 1)}


MODEL = SystemModel(
    clusters=(roles(4), roles(5), roles(5), roles(6)),
    faults=(
        Crashes(downtime=(0.0, 1.5)),
        SomeLosses(of=("ChunkServer",), at_most=3),
        Corruption(of=("ChunkServer",)),
    ),
    bandwidth=BANDWIDTH,
    epoch=("chunks",),
    leader=lambda s: MASTER,
    assumptions=(
        f"A piece has 0 to {LARGE:,} characters. The name of a removed file may be reused. A "
        f"client waits {TIMEOUT:g} s for a reply before it asks the master again, and may stop "
        "permanently at any time.",
        f"An acknowledged piece has {COPIES} replicas, or one on each server that has been "
        f"running for {GRACE:g} s if there are fewer such servers. It must survive the loss or "
        "corruption of all but one of them.",
        "While the master and two servers are running, a client must be served within "
        f"{PATIENCE:g} s if no fault occurs. After {HEALED:g} s without a fault, lost replicas "
        "must be replaced, and all surplus replicas deleted from the disks.",
        "A chunk server serves Fetch requests for the chunks that it holds, even if all other "
        "nodes are down.",
        rules.master_disk.statement,
        rules.master_traffic.statement,
    ),
)


class Client:
    """Stores, reads and removes files, and retries until it succeeds.

    At the time `lost`, it stops for good.
    """

    def __init__(self, s: Scenario, name: str, stored: Stored, lost: float = math.inf):
        self.s = s
        self.name = name
        self.stored = stored
        self.lost = lost
        self.rng = s.rng(name)

    def ask(self, to: str, kind: str, **fields: Any) -> Generator[Any, Any, Fields | None]:
        if self.s.now >= self.lost:
            yield math.inf
        operation = yield self.s.invoke(self.name, to, kind, timeout=TIMEOUT, **fields)
        reply = Fields(plain(operation.reply) if operation.outcome == "ok" else {})
        return reply if reply["$"] == SUCCESS.get(kind, "Chunk") else None

    def locate(
        self, kind: str, file: str, piece: int
    ) -> Generator[Any, Any, tuple[int, list[str]]]:
        reply = yield from self.ask(MASTER, kind, file=file, piece=piece)
        if (
            reply is None
            or type(reply["chunk"]) is not int
            or not isinstance(reply["servers"], list)
        ):
            return 0, []
        return reply["chunk"], [
            id for id in reply["servers"] if id in self.s.cluster.ids and id != MASTER
        ]

    def store(self, file: str, piece: int, text: str) -> Process:
        while True:
            chunk, servers = yield from self.locate("Place", file, piece)
            if servers and (
                yield from self.ask(servers[0], "Store", chunk=chunk, text=text, others=servers[1:])
            ):
                self.stored[file, piece] = chunk
                return
            yield PAUSE

    def read(self, file: str, piece: int) -> Process:
        """Gives up in the end, because the faults may have destroyed every copy."""
        end = self.s.now + PATIENCE + 1
        while self.s.now < end:
            chunk, servers = yield from self.locate("Find", file, piece)
            for server in servers[: COPIES + 1]:
                if (yield from self.ask(server, "Fetch", chunk=chunk)):
                    return
            yield PAUSE

    def remove(self, file: str) -> Process:
        for place in [place for place in self.stored if place[0] == file]:
            del self.stored[place]
        while not (yield from self.ask(MASTER, "Remove", file=file)):
            yield PAUSE

    def work(self, start: float = 0.3, end: float = math.inf) -> Process:
        """Keeps up to four files of short pieces."""
        rng = self.rng
        files: dict[str, int] = {}
        yield start
        while self.s.now < end:
            if files and rng.random() < 0.5:
                file = rng.choice(list(files))
                yield from self.read(file, rng.randrange(files[file]))
            elif len(files) > 3:
                del files[file := rng.choice(list(files))]
                yield from self.remove(file)
            else:
                # prefixes of each other
                names = (f"{self.name}/{10**power}" for power in count(rng.randrange(3)))
                files[file := next(name for name in names if name not in files)] = rng.randint(1, 3)
                for piece in range(files[file]):
                    yield from self.store(
                        file, piece, " ".join(rng.sample(WORDS, 6)) * (rng.random() > 0.1)
                    )
            yield rng.uniform(0, 0.15)

    def upload(self, start: float, keep: float) -> Process:
        """Stores one large piece, and after `keep` seconds reads and removes it."""
        yield start
        yield from self.store(
            self.name, 0, base64.b64encode(self.rng.randbytes(LARGE * 3 // 4)).decode()
        )
        yield keep
        yield from self.read(self.name, 0)
        yield from self.remove(self.name)


class Workload:
    """Three regular clients that work from `start` to `end`, one with a large piece, and some that
    are lost early.
    """

    def __init__(self, s: Scenario, start: float = 0.3, end: float = math.inf, lost: int = 0):
        self.s = s
        self.stored = Stored()
        self.clients = s.spawn(
            *(Client(s, name, self.stored).work(start, end) for name in ("ann", "bob", "eve"))
        )
        self.clients += s.spawn(Client(s, "ida", self.stored).upload(0.3, s.random.uniform(0, 1.5)))
        for number in range(lost):
            begin = s.random.uniform(start, 2.5)
            s.spawn(
                Client(s, f"guest{number}", self.stored, begin + s.random.uniform(0, 0.2)).work(
                    begin
                )
            )

    def audit(self, alone: bool = True) -> None:
        """Crash the master, and ask each server for the newest pieces and for some others.

        alone: whether all servers crash too, and each is asked while it is the only node that has
        restarted.
        """
        s = self.s
        chunks = list(self.stored.values())
        servers = self.s.running("ChunkServer")
        chunks = chunks[-3:] + s.random.sample(chunks[:-3], min(3, len(chunks[:-3])))
        s.stop(self.clients)
        s.crash(MASTER, *servers * alone)
        for server in servers:
            s.wait(0.05)
            s.restart(*[server] * alone)
            s.wait(0.05)
            for number, chunk in enumerate(chunks):
                s.invoke(f"{AUDITOR}{number}", server, "Fetch", timeout=TIMEOUT, chunk=chunk)
            s.wait(TIMEOUT + 0.01)
            s.crash(*[server] * alone)


def power_failure(s: Scenario, corrupted: str | None = None) -> None:
    """All running chunk servers restart at once, so that none can do without its disk."""
    for server in s.running("ChunkServer"):
        corrupt(s, server) if server == corrupted else s.restart(server)


@scenario
def quiet(s: Scenario) -> None:
    """No faults. One large piece is stored, then many at once, and then the regular clients begin."""
    clients = Workload(s, start=0.9)
    clients.clients += s.spawn(
        *(Client(s, f"c{n}", clients.stored).upload(0.7 + n / 100, 0.0) for n in range(12))
    )
    s.wait(3.2)
    clients.audit(alone=False)


def losses(s: Scenario, number: int) -> None:
    clients = Workload(s)
    s.wait(1.0, 1.7)
    for server in s.others(MASTER)[:number]:
        s.crash(server)
        s.wait(PATIENCE + 0.5)
    s.wait(0.6)
    clients.audit(alone=False)


@scenario
def one_lost(s: Scenario) -> None:
    """A server is lost for good."""
    losses(s, 1)


@scenario
def all_but_two(s: Scenario) -> None:
    """Three of five servers are lost, one after the other."""
    losses(s, 3)


@scenario
def comeback(s: Scenario) -> None:
    """A server is down for long, and another one briefly. Then the power fails."""
    clients = Workload(s, lost=2)
    s.wait(1.2)
    for server, down, up in zip(s.others(MASTER), (1.5, 0.3), (1.6, 0.7), strict=False):
        s.crash(server)
        s.wait(down)
        s.restart(server)
        s.wait(up)
    power_failure(s)
    s.wait(PATIENCE + 0.6)
    clients.audit()


@scenario
def corruption(s: Scenario) -> None:
    """One disk after the other corrupts data, the last one in a power failure."""
    clients, (*first, last) = Workload(s), s.others(MASTER)[:3]
    s.wait(1.2)
    for server in first:
        corrupt(s, server)
        s.wait(HEALED + 0.2)
    power_failure(s, last)
    s.wait(PATIENCE + 0.6)
    clients.audit()


def stale_copies(s: Scenario) -> Process:
    """The newest file is removed while its servers are down.

    They return after the master has restarted and has placed another piece.
    """
    client = Client(s, "una", {})
    yield 0.3
    yield from client.store("old", 0, "removed")
    holders = [id for id in s.nodes("ChunkServer") if s.state(id)["chunks"]][:COPIES]
    s.crash(*holders)
    yield from client.remove("old")
    s.restart(MASTER)
    yield from client.store("new", 0, "kept")
    s.restart(*holders)
    yield HEALED + 0.1
    yield from client.read("new", 0)


@scenario
def master_restarts(s: Scenario) -> None:
    """The master restarts repeatedly, and is down when a server is lost.

    The servers' timers are out of step.
    """
    s.join(s.spawn(stale_copies(s)), 4 * PATIENCE)
    clients = Workload(s)
    servers = s.others(MASTER)
    for server in servers:
        s.wait(0.02)
        s.restart(server)
    for _ in range(5):
        s.wait(0.5, 1.0)
        s.restart(MASTER)
    s.wait(0.5, 1.0)
    s.crash(MASTER, servers[0])
    s.wait(0.2)
    s.restart(MASTER)
    s.wait(PATIENCE + 0.6)
    clients.audit()


@scenario
def adversary(s: Scenario) -> None:
    warmup = s.random.choice([0.3, 1.2])
    seconds = s.random.choice([1.5, 3.0])
    clients = Workload(s, end=warmup + seconds + 0.2, lost=2)
    s.wait(warmup)
    s.attack(MODEL, seconds)
    s.wait(HEALED + 0.01)
    places = list(clients.stored) if s.join(clients.clients, 1.0) else []
    clients.clients += s.spawn(
        *(Client(s, f"c{n}", {}).read(*place) for n, place in enumerate(places))
    )
    s.join(clients.clients, PATIENCE + 0.6)
    clients.audit()


BASIC = (
    shows_attributes({"chunks": dict}, rules.is_server),
    rules.master_disk,
    rules.master_traffic,
    rules.integrity,
    rules.replication,
    rules.progress,
)
REPAIRED = (*BASIC, rules.repair)
ALL = (*REPAIRED, rules.garbage)
HEALING = Measure(
    "time to replace a lost server's replicas", "s", rules.time_to_heal, 0.4, 1.6, 4.0
)
part = partial(Part, roles=roles(5), bandwidth=BANDWIDTH)

exercise = Exercise(
    "Files that survive their disks",
    ("ChunkServer", "Master"),
    (
        part(
            "quiet",
            "Three evenly spread replicas per piece",
            2,
            quiet,
            (*BASIC, rules.pipelining, rules.balance),
        ),
        part(
            "one dies",
            "A lost server's replicas are replaced quickly",
            1,
            one_lost,
            REPAIRED,
            measure=HEALING,
        ),
        part(
            "all but two",
            "Servers fail one after another, and no data is lost",
            2,
            all_but_two,
            REPAIRED,
        ),
        part("comeback", "Servers restart, and garbage is collected", 2, comeback, ALL),
        part(
            "corruption",
            "Disks corrupt data, but no client reads corrupt data",
            2,
            corruption,
            REPAIRED,
        ),
        part(
            "master", "The master restarts, and recovers its state", 2, master_restarts, ALL, runs=6
        ),
        Adversary(4, MODEL, adversary, ALL, runs=200, strict_runs=7),
    ),
)
