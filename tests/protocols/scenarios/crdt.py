"""Each of the three data types under crashes, skewed clocks and any faults of the network."""

from __future__ import annotations

from labkit.authoring import (
    Adversary,
    ClockSkew,
    Crashes,
    Delays,
    Duplicates,
    Exercise,
    MessageLoss,
    Partitions,
    Process,
    Scenario,
    SystemModel,
    scenario,
)
from labkit.protocols.crdt.invariants import convergence, specification

SETTLE = 2.0  # seconds: twenty rounds of push-pull among three replicas
KINDS = ("CounterReplica", "MapReplica", "SetReplica")
MODEL = SystemModel(
    clusters=tuple(dict.fromkeys(("n1", "n2", "n3"), kind) for kind in KINDS),
    faults=(Crashes(), Partitions(), MessageLoss(), Duplicates(), Delays(), ClockSkew(jump=5.0)),
)


def client(s: Scenario) -> Process:
    rng = s.rng("client")
    while True:
        node = rng.choice(s.nodes())
        number = rng.randint(-9, 9)
        if s.nodes("CounterReplica"):
            yield s.invoke("c1", node, "Increment", timeout=0.1, amount=number)
        elif s.nodes("MapReplica"):
            yield s.invoke("c1", node, "Assign", timeout=0.1, key=rng.choice("xy"), value=number)
        else:
            yield s.invoke(
                "c1", node, rng.choice(["Add", "Remove"]), timeout=0.1, element=rng.choice(["x", 0])
            )


@scenario
def adversary(s: Scenario) -> None:
    clients = s.spawn(client(s))
    s.attack(MODEL, 1.0)
    s.stop(clients)
    s.wait(SETTLE + 0.1)


exercise = Exercise(
    "CRDTs",
    KINDS,
    (Adversary(1, MODEL, adversary, (specification, convergence(SETTLE)), runs=600),),
)
