"""The lab mapreduce: only the workers can count, and a failure names the task that it is about."""

import pytest

from labkit import Cluster, Node
from tests.harness.suites import lab_suite
from tests.labs.test_stages import program_after

MAPREDUCE = lab_suite("mapreduce")
NAMES = MAPREDUCE.namespace(MAPREDUCE.solution)
CHUNKS = {"map1": "to be or", "map2": "not to be"}


def loaded_cluster(coordinator: type[Node]) -> Cluster:
    cluster = Cluster(nodes={"coord": coordinator, "w1": NAMES["Worker"], "w2": NAMES["Worker"]})
    for worker in ("w1", "w2"):
        cluster.client("admin").call(worker, NAMES["Load"](CHUNKS, ["reduce1", "reduce2"]))
    return cluster


@pytest.mark.parametrize(
    "message",
    [NAMES["Fetch"]("reduce1"), NAMES["Load"]({"map1": ""}, ["reduce1"]), NAMES["Slow"](0.0)],
    ids=["read the words", "replace the input", "speed up a worker"],
)
def test_a_worker_ignores_a_coordinator_that_tries_to_avoid_the_job(message):
    cluster = loaded_cluster(Node)
    start = len(cluster.trace)
    cluster.send("coord", "w1", message)
    cluster.run(1.0)
    assert [event.node for event in cluster.trace.select("send") if event.seq >= start] == ["coord"]
    assert cluster.nodes["w1"].disk["chunks"] == CHUNKS


def test_a_result_before_the_job_is_the_programs_fault_and_earns_nothing():
    program = 'class Coordinator(Node):\n    def start(self):\n        self.send("w1", Result({}))'
    result = MAPREDUCE.judge(program, range(1))
    assert result.score == 0
    assert result.parts[0].cause[0] == "Correct counts"


def test_the_job_in_the_text_has_the_counts_of_its_table():
    cluster = loaded_cluster(NAMES["Coordinator"])
    job = NAMES["Run"](list(CHUNKS), ["reduce1", "reduce2"])
    result = cluster.client("ann").call("coord", job, timeout=5.0)
    assert result.counts == {"be": 2, "not": 1, "or": 1, "to": 2}


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("stage", "part", "diagnosis", "fact"),
    [
        (1, "parallel", "idle-workers", "although w2 has been idle"),
        (2, "crash", "never-repeated", "crashes before it has finished map1"),
        (3, "output", "output-not-remade", "and loses the output of"),
        (4, "straggler", "no-backup", "only now, 3.5 s later"),
        (5, "restart", "forgets-progress", "although it was done"),
    ],
)
def test_each_stage_begins_with_the_failure_that_its_text_describes(stage, part, diagnosis, fact):
    violation = MAPREDUCE.run(program_after("mapreduce", stage - 1), part, 0).violation
    assert violation.diagnosis == diagnosis
    assert any(fact in evidence.text for evidence in violation.evidence)
