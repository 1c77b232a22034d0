"""Two-phase commit."""

from __future__ import annotations

from itertools import count

from labkit.authoring import (
    Activity,
    Adversary,
    Crashes,
    Delays,
    Duplicates,
    Exercise,
    MessageLoss,
    Part,
    Partitions,
    Scenario,
    SystemModel,
    requests_answered,
)
from tests.protocols.invariants.two_phase_commit import (
    all_decide,
    commit_needs_all_votes,
    decisions_stand,
    no_trivial_abort,
    same_decision,
)

DECIDED = 1.0  # seconds: three times the protocol's longest timeout
THREE = {"n1": "Coordinator", "n2": "Participant", "n3": "Participant"}
FOUR = THREE | {"n4": "Participant"}
MODEL = SystemModel(
    clusters=(FOUR, THREE),
    faults=(Crashes(downtime=(0.0, 0.5)), Partitions(), MessageLoss(), Duplicates(), Delays()),
    asynchronous=True,
    any_requests=True,
    epoch=("log",),
    leader=lambda s: "n1",
)


def client(s: Scenario, name: str) -> Activity:
    """A client that requests one transaction after the other, on two keys."""
    rng = s.rng(name)
    for number in count(1):
        yield rng.uniform(0, 0.4)
        yield s.invoke(
            name, "n1", "Transact", timeout=0.5, key=rng.choice("xy"), value=f"{name}.{number}"
        )


def finish(s: Scenario, clients: list[Activity]) -> None:
    """Stop the clients, let all decide, and make one more transaction."""
    s.stop(clients)
    s.wait(DECIDED + 0.5)
    s.call("last", "n1", "Transact", key="x", value="")


def quiet(s: Scenario) -> None:
    """No faults."""
    clients = s.spawn(client(s, "c1"))
    s.wait(2.0)
    finish(s, clients)


def one_client(s: Scenario) -> None:
    """The coordinator restarts now and then."""
    clients = s.spawn(client(s, "c1"))
    while s.now < 0.5:
        s.wait(s.random.expovariate(10))
        s.restart("n1")
    s.stop(clients)
    s.wait(DECIDED + 0.5)


def adversary(s: Scenario) -> None:
    clients = s.spawn(client(s, "c1"), client(s, "c2"))
    s.attack(MODEL, 2.0)
    finish(s, clients)


RULES = (
    same_decision,
    decisions_stand,
    commit_needs_all_votes,
    no_trivial_abort,
    all_decide(DECIDED),
    requests_answered(0.45),
)

exercise = Exercise(
    "Two-phase commit",
    ("Coordinator", "Participant"),
    (
        Part("quiet", "No faults", 1, quiet, RULES, roles=FOUR),
        Part(
            "one client", "The coordinator restarts now and then", 1, one_client, RULES, roles=THREE
        ),
        Adversary(1, MODEL, adversary, RULES, runs=800),
    ),
)
