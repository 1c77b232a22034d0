"""The exhaustive search judges every state that the real engine reaches within the same bounds.

The search runs each node in a harness of its own and merges states, so it could disagree with the
engine in either part. These tests compare the two on generated programs.
"""

import random
from dataclasses import dataclass
from unittest import mock

import networkx as nx
import pytest

from labkit import Cluster, Fault
from labkit.explore import (
    Crashes,
    Duplicates,
    MessageLoss,
    NodeLoss,
    SystemModel,
    explore,
    invariant,
)
from labkit.explore.searches.node_states import NO_PARTIAL_SYNC, NodeStates
from tests.explore.models.generated_nodes import MEMORIES, generate
from tests.harness.audit import in_audit

pytestmark = pytest.mark.usefixtures("slow")

PROGRAMS_PER_MEMORY = 10
RUNS_PER_PROGRAM = 40
# The search looks at its limit only after each 1,000 states, so a lower one would save nothing.
MAX_STATES = 1_000
MAX_ATTEMPTS = 20  # to draw a program that has fewer states
# The search has no crash during a first boot, and says so. All nodes boot at time 0.
AFTER_FIRST_BOOT = 0.0001

CASES = [
    (in_audit if seed else pytest.param)((memory, seed), id=f"{memory.__name__}-{seed}")
    for memory in MEMORIES
    for seed in range(PROGRAMS_PER_MEMORY)
]


def outputs(moment):
    return tuple(sorted((id, node["out"]) for id, node in moment.state.items()))


def search(program, model, condition):
    rule = invariant(condition)
    return explore(
        program, None, rule, model, strategy="exhaustive", runs=MAX_STATES, progress=False
    )


def judged_outputs(program, model):
    """Return the report of a search, and the `outputs` of all states that it has judged."""
    judged = set()

    def record_outputs(moment):
        if moment.event is None:  # Otherwise a random run tests which names the rule reads.
            judged.add(outputs(moment))

    return search(program, model, record_outputs), judged


def draw_model(rng):
    faults = [*rng.choice([(), (Crashes(),), (Crashes(),), (NodeLoss(),)])]
    faults += [nemesis for nemesis in (Duplicates(), MessageLoss()) if rng.random() < 0.4]
    # On FIFO links, the two values for n2 can overtake each other only if they have two senders.
    layouts = [
        {"clusters": 2},
        {"topology": nx.path_graph(3)},
        {"topology": nx.path_graph(3), "fifo": True},
    ]
    return SystemModel(**rng.choice(layouts), faults=faults, asynchronous=True)


@dataclass
class Proof:
    """A complete search of a program, with the `outputs` of all states that it has judged."""

    program: type
    model: SystemModel
    bounds: str
    judged: set
    seed: str

    def allows(self, *nemeses):
        return any(isinstance(nemesis, nemeses) for nemesis in self.model.faults)


@pytest.fixture(scope="module", params=CASES)
def proof(request, slow):
    memory, number = request.param
    seed = f"{memory.__name__}/{number}"
    rng = random.Random(seed)
    for _ in range(MAX_ATTEMPTS):
        model = draw_model(rng)
        nodes = ["n1", "n2"] if model.topology is None else ["n1", "n2", "n3"]
        program = generate(memory, nodes, rng)
        report, judged = judged_outputs(program, model)
        assert report.counterexample is None, report
        if report.outcome == "holds":
            assert "one choice" not in report.bounds
            return Proof(program, model, report.bounds, judged, seed)
    pytest.fail("No program was small enough for a complete search.")


def draw_time(rng):
    """Return a time that is about as long as the programs' timers."""
    return AFTER_FIRST_BOOT + rng.expovariate(6)


def draw_crash(proof, victim, rng):
    if NO_PARTIAL_SYNC in proof.bounds or rng.random() < 0.4:
        return Fault(draw_time(rng), "crash", victim)
    event = (rng.choice(["send", "disk", "write"]), victim, rng.randint(1, 3))
    return Fault(AFTER_FIRST_BOOT, "crash", victim, when=event)


def random_run(proof, rng):
    """Return a cluster that has run with at most one crash, one duplicate and one loss."""
    nodes = proof.program.NODES
    links = [("n2", "n1"), *[(node, "n2") for node in nodes if node != "n2"]]
    victim = rng.choice([*nodes, "n2", "n2"])  # Most happens at n2.
    faults = []
    if rng.random() < 0.2:
        start = draw_time(rng)
        faults += [Fault(start, "pause", "n2"), Fault(start + draw_time(rng), "resume", "n2")]
    if proof.allows(Crashes, NodeLoss):
        faults.append(draw_crash(proof, victim, rng))
    if proof.allows(Duplicates):
        delay = 2 * draw_time(rng)
        faults.append(Fault(draw_time(rng) / 4, "duplicate", *rng.choice(links), seconds=delay))
    if proof.allows(MessageLoss) and rng.random() < 0.5:
        faults.append(Fault(draw_time(rng) / 4, "drop", *rng.choice(links)))

    layout = {"size": 2} if proof.model.topology is None else {"topology": proof.model.topology}
    cluster = Cluster(
        proof.program,
        **layout,
        seed=rng.getrandbits(30),
        latency=(0.001, rng.choice([0.1, 0.6])),
        fifo=proof.model.fifo,
        faults=faults,
    )
    for _ in range(8):
        cluster.run(draw_time(rng))
        if proof.allows(Crashes) and not cluster.up(victim):
            cluster.restart(victim)
    cluster.run(3)
    return cluster


def test_the_search_has_judged_every_state_of_random_runs(proof):
    rng = random.Random(proof.seed)
    reached = set()
    record_outputs = invariant(lambda moment: reached.add(outputs(moment)))
    for _ in range(RUNS_PER_PROGRAM):
        cluster = random_run(proof, rng)
        record_outputs(cluster.trace)
        assert reached <= proof.judged, cluster.faults
    assert len(reached) > 1


def test_a_search_that_merges_no_states_of_a_node_finds_no_others(proof):
    """Unlike random runs, this search also takes the unlikely paths."""
    with mock.patch.object(NodeStates, "_freeze_contents", return_value=None):
        _, reached = judged_outputs(proof.program, proof.model)
    assert len(reached) > 1
    assert reached <= proof.judged


def test_a_judged_state_that_is_forbidden_gives_a_counterexample_that_replays(proof):
    forbidden = random.Random(proof.seed).choice(sorted(proof.judged))
    report = search(proof.program, proof.model, lambda moment: outputs(moment) != forbidden)
    counterexample = report.counterexample
    assert "one choice" not in report.bounds  # The search resorts to that if a replay differs.
    assert counterexample.replay().trace.digest() == counterexample.run.trace.digest()
