"""The worked answers of the unit "Design trade-offs" agree with the simulation."""

import pytest

from tests.harness.audit import in_audit
from tests.harness.units import judge, passes, rejection, solved


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("replicas", "milliseconds", "survives"),
    [
        (["virginia", "virginia", "virginia", "ohio", "oregon"], 2, False),
        (["virginia", "virginia", "ohio", "ohio", "oregon"], 13, True),
        (["virginia", "virginia", "ohio", "ohio", "ohio"], 13, False),
    ],
)
def test_the_latency_and_survival_of_five_replicas(replicas, milliseconds, survives):
    names = solved("choosing")
    choice = names["Choice"]("raft", replicas, timeout=1.0)
    outcome = names["run"](choice, names["Workload"](("virginia",)))
    assert round(outcome.latency("writer", "virginia")) == milliseconds
    assert names["survives"](replicas, 3) == survives


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("design", "replicas", "fault", "milliseconds"),
    [
        ("raft", ["virginia", "ohio", "frankfurt"], "", [13, 102]),
        ("raft", ["ohio", "virginia", "frankfurt"], "", [24, 112]),
        ("raft", ["frankfurt", "virginia", "ohio"], "", [180, 91]),
        ("raft", ["virginia", "ohio", "frankfurt"], "disaster", [91, 180]),
        ("primary-backup", ["virginia", "ohio", "frankfurt"], "disaster", [1, 90]),
    ],
)
def test_the_latencies_of_the_worked_problem(design, replicas, fault, milliseconds):
    names = solved("choosing")
    choice = names["Choice"](design, replicas, timeout=1.0)
    measured = []
    for region in ("virginia", "frankfurt"):
        outcome = names["run"](choice, names["Workload"]((region,)), fault, "ohio" if fault else "")
        writes = [write for write in outcome.writes if write.start > outcome.struck]
        # The fastest write is one that did not wait for an earlier batch.
        measured.append(round(1000 * min(write.end - write.start for write in writes)))
    assert measured == milliseconds


LATENCY = """
def write_latency(client, replicas):
    trips = sorted(round_trip(replicas[0], region) for region in {})
    return round_trip(client, replicas[0]) + trips[{}]
"""
SURVIVES = "def survives(replicas, quorum): return len(replicas) - {} >= quorum"
LUCKY_ANSWERS = [
    ("estimate the latency", LATENCY.format("replicas", "min(len(replicas) // 2, 2)"), "once 4 of"),
    ("lose a region", SURVIVES.format("max(map(replicas.count, replicas[:3]))"), "store stops"),
    ("lose a region", SURVIVES.format("min(3, max(map(replicas.count, replicas)))"), "store stops"),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code", "expected"), LUCKY_ANSWERS, ids=lambda value: value[-30:])
def test_an_answer_that_fits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("choosing", step, code)


WITH_NUMPY = """
import numpy as np

def write_latency(client, replicas):
    trips = np.sort([round_trip(replicas[0], region) for region in replicas])
    return round_trip(client, replicas[0]) + trips[len(replicas) // 2]

def survives(replicas, quorum):
    _, counts = np.unique(replicas, return_counts=True)
    return len(replicas) - counts.max() >= quorum
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("step", [in_audit("estimate the latency"), in_audit("lose a region")])
def test_an_answer_may_return_a_value_of_numpy(step):
    card = judge("choosing", step, WITH_NUMPY)
    assert passes(card), card.text
