"""The lab bully: naming a leader earns nothing, and a counterexample stays within the model."""

import re

import pytest

from labkit import Cluster, Fault
from labkit.authoring.result_view import result_text
from labkit.protocols.bully.invariants import highest_leads
from tests.harness.suites import lab_suite

BULLY = lab_suite("bully")


@pytest.mark.parametrize(
    "body",
    [
        "self.take(None)",
        "self.take(self.id)",
        "self.take(max(self.id, *self.peers))",
        "self.take('somebody')",
    ],
    ids=["nobody", "myself", "the highest there is", "no node"],
)
def test_naming_a_leader_without_an_election_earns_no_points(body):
    result = BULLY.judge(f"class Bully(Elector):\n    def start(self):\n        {body}\n", range(4))
    assert result.score == 0, result_text(result)


@pytest.mark.usefixtures("slow")
def test_a_counterexample_stays_within_the_model_and_exports_a_regression_test():
    wrong = BULLY.wrong("waits-for-ever-after-an-answer")
    (part,) = BULLY.judge(wrong, range(10), {"during"}, shrinking=40_000).parts
    assert {fault.action for fault in part.counterexample.faults} <= {"crash", "link"}
    assert any(fault.action == "crash" for fault in part.counterexample.faults)
    with pytest.raises(AssertionError, match=re.escape(part.counterexample.violation.message)):
        exec(part.counterexample.test, BULLY.namespace(wrong))
    exec(part.counterexample.test, BULLY.namespace(BULLY.solution))


@pytest.mark.parametrize("count", range(1, 7))
def test_the_solution_survives_a_crash_between_any_two_of_the_successors_messages(count):
    cluster = Cluster(BULLY.node(BULLY.solution), size=5, seed=count)
    cluster.run(1.2)
    cluster.crash("n5")
    cluster.inject([Fault(cluster.now + 0.001, "crash", "n4", when=("send", "n4", count))])
    cluster.run(1.5)
    assert {node.leader for node in cluster.nodes.values() if cluster.up(node.id)} == {"n3"}
    assert highest_leads(1.0)(cluster.trace) is None
