"""The worked answer of the unit "Choosing a design" agrees with the simulation."""

import pytest

from tests.harness.units import solved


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
