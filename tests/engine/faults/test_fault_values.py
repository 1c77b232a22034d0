"""Faults as values."""

import pytest

from labkit import Cluster, Fault, Faults, LabkitError, UnknownNode, latency
from labkit.protocols.raft import RaftElection
from tests.harness.faults import random_faults

CRASHES = Faults([Fault(1.0, "crash", "n1"), Fault(2.0, "restart", "n1")])
SPLIT = Faults([Fault(1.5, "partition", {"n1"}, {"n2"}), Fault(3.0, "heal")])


def test_faults_merge_shift_and_filter():
    both = CRASHES + SPLIT
    assert isinstance(both, Faults)
    assert [fault.action for fault in both] == ["crash", "partition", "restart", "heal"]
    assert [fault.time for fault in both.shift(-1.25)] == [0.0, 0.25, 0.75, 1.75]
    assert both.only("crash", "restart") == CRASHES
    assert both.only(where=lambda fault: fault.time > 1.9).only("heal") == SPLIT[1:]
    assert CRASHES + Faults([Fault(0.5, "heal")]) == Faults([Fault(0.5, "heal"), *CRASHES])


@pytest.mark.usefixtures("slow")
def test_invalid_faults_are_refused_on_construction():
    for make, text in (
        (lambda: Fault(1.0, "crash"), "the id of one node"),
        (lambda: Fault(1.0, "crash", "n1", loss=1), "crash has no option 'loss'; it has within"),
        (lambda: Fault(1.0, "heal", "n1"), "takes no arguments"),
        (lambda: Fault(1.0, "clock", "n1", rate=-1), "must be positive"),
        (lambda: Fault(1.0, "clock", "n1", rate=1.0, jump=1.0), "not both"),
        (lambda: Fault(1.0, "clock", "n1", drift=-2), "greater than -1"),
        (lambda: Fault(1.0, "slow", "n1", seconds=-1), "seconds=-1"),
        (lambda: Fault(1.0, "link", "n1", "n2", "n3"), "one or two node ids"),
        (lambda: Fault(1.0, "partition"), "needs groups"),
        (lambda: Fault(1.0, "crash", "n1", when=("sing", "n1", 1)), "unknown event kind 'sing'"),
        (lambda: Fault(1.0, "crash", "n1", when=("send", "n1")), "count"),
        (lambda: Faults(["crash"]), "is not a fault"),
        (lambda: CRASHES.only("explode"), "unknown fault 'explode'"),
    ):
        with pytest.raises(LabkitError, match=text):
            make()
    with pytest.raises(UnknownNode, match="no node 'n9'"):
        Cluster(RaftElection, size=3, faults=[Fault(9.0, "partition", ["n1"], ["n9"])])
    cluster = Cluster(RaftElection, size=3)
    cluster.run(2.0)
    with pytest.raises(LabkitError, match="is in the past, because the time is 2 s"):
        cluster.inject(CRASHES)


# --- the faults of an attack


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("seed", range(4))
def test_the_faults_of_an_attack_are_deterministic_and_printable(seed):
    faults = random_faults(seed, 5, 3.0)
    assert faults == random_faults(seed, 5, 3.0)
    names = {"Fault": Fault, "Faults": Faults, "latency": latency}
    assert eval(str(faults), names) == faults == Faults.from_json(faults.to_json())


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("seed", range(12))
def test_an_attack_undoes_all_faults_at_its_end(seed):
    cluster = Cluster(RaftElection, size=5, seed=seed, faults=random_faults(seed, 5, 5.0))
    cluster.run(9.0)
    assert len(cluster.nodes) == 5
    late = [event for event in cluster.trace.select("send", "drop", "wait") if event.time > 6.0]
    assert {event.kind for event in late} == {"send"}
    assert all(event.due - event.time <= 0.025 for event in late)
    assert sum(node.role == "leader" for node in cluster.nodes.values()) == 1
