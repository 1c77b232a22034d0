"""The Google File System under faults of its servers, links and disks."""

from __future__ import annotations

from itertools import count

from labkit.authoring import (
    Activity,
    Adversary,
    Attack,
    Crashes,
    Delays,
    Duplicates,
    Exercise,
    MessageLoss,
    Nemesis,
    Part,
    Partitions,
    Pauses,
    Scenario,
    SystemModel,
)
from labkit.protocols.gfs import MASTER, Application, Program
from tests.protocols.invariants.gfs import (
    HEALED,
    every_chunk_is_safe,
    what_is_written_stays,
    writes_succeed_again,
)

# bytes a second on each link: small chunks need narrow links for their size to matter
BANDWIDTH = 5_000


def orders(s: Scenario, name: str) -> Program:
    """A client that appends records to a file that others append to, too."""
    rng = s.rng(name)
    application = Application(name)
    for number in count(1):
        yield rng.uniform(0, 0.2)
        yield from application.append("orders", f"{name}.{number}\n")


def books(s: Scenario, name: str) -> Program:
    """A client that writes a file, reads it, and replaces it."""
    rng = s.rng(name)
    application = Application(name)
    for number in count(1):
        yield from application.write("book", f"{name} writes line {number} of a long story\n" * 4)
        yield rng.uniform(0, 0.3)
        yield from application.read("book")


def client(s: Scenario, name: str, program: Program) -> Activity:
    """Run a program as a client, once the servers have reported to the master."""
    result = yield 0.2
    while True:
        wish = program.send(result)
        result = (
            yield s.cluster.client(name).invoke(*wish[:2], timeout=wish[2])
            if isinstance(wish, tuple)
            else wish
        )


def corrupt(s: Scenario, server: str) -> None:
    s.cluster.disk(server, rot=0.7, checksum=False)
    s.restart(server)
    s.cluster.disk(server, rot=0.0)


class Corruption(Nemesis):
    kinds = ("disk",)

    def describe(self) -> str:
        return (
            "While every chunk has all its replicas, one server may restart with a corrupted disk."
        )

    def run(self, a: Attack) -> Activity:
        corrupt(a.s, a.rng.choice(a.nodes))  # before any other fault
        yield 0.0


def roles(servers: int) -> dict[str, str]:
    return {MASTER: "Master"} | {f"n{number}": "ChunkServer" for number in range(1, servers + 1)}


MODEL = SystemModel(
    clusters=(roles(5), roles(4), roles(3)),
    faults=(
        Corruption(of=("ChunkServer",)),
        Crashes(),
        Partitions(),
        MessageLoss(),
        Duplicates(),
        Delays(),
        Pauses(),
    ),
    bandwidth=BANDWIDTH,
    epoch=("versions",),
    leader=lambda s: MASTER,
)


def disks(s: Scenario) -> None:
    """Every second and a half another server restarts with a corrupted disk."""
    s.spawn(client(s, "c1", orders(s, "c1")), client(s, "c2", books(s, "c2")))
    for server, pause in zip(s.others(MASTER), (0.7, 1.5, 1.5), strict=False):
        s.wait(pause)
        corrupt(s, server)
    s.wait(HEALED + 0.1)


def adversary(s: Scenario) -> None:
    s.spawn(
        *(
            client(s, name, work(s, name))
            for name, work in (("c1", orders), ("c2", orders), ("c3", books))
        )
    )
    s.wait(0.6)
    s.attack(MODEL, 2.0)
    s.wait(HEALED + 0.5)


RULES = (what_is_written_stays, every_chunk_is_safe, writes_succeed_again)

exercise = Exercise(
    "A distributed file system",
    ("ChunkServer",),
    (
        Part("disks", "Disks corrupt data", 1, disks, RULES, roles=roles(5), bandwidth=BANDWIDTH),
        Adversary(1, MODEL, adversary, RULES, runs=200),
    ),
)
