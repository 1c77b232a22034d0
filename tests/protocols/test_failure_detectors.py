"""Failure detectors: in time every crashed node is suspected, and when the network is quiet nobody
else is.
"""

import pytest

from labkit import Cluster
from labkit.protocols import failure_detector
from labkit.protocols.failure_detector.invariants import completeness, eventual_accuracy, suspicions
from tests.harness.faults import random_faults
from tests.protocols.invariants.failure_detector import strong_accuracy
from tests.protocols.nodes.failure_detector import EventuallyPerfect

DETECTORS = [failure_detector.FixedTimeout, EventuallyPerfect]
every_detector = pytest.mark.parametrize(
    "detector", DETECTORS, ids=lambda detector: detector.__name__
)
STABLE = 8.0  # seconds in which the two halves of a partition find each other again


def suspected(cluster):
    return {node.id: sorted(node.suspects) for node in cluster.nodes.values()}


@pytest.mark.usefixtures("slow")
@every_detector
def test_eventually_exactly_the_crashed_nodes_are_suspected(detector):
    for seed in range(10):
        cluster = Cluster(detector, size=6, seed=seed)
        cluster.run(3.0)
        cluster.crash("n2")
        cluster.crash("n5")
        cluster.run(5.0)
        assert suspected(cluster) == {id: ["n2", "n5"] for id in ("n1", "n3", "n4", "n6")}
        assert strong_accuracy(cluster.trace) is None


@pytest.mark.usefixtures("slow")
@every_detector
def test_a_detector_is_accurate_again_after_random_faults(detector):
    for seed in range(8):
        faults = random_faults(seed, 5, 10.0)
        cluster = Cluster(detector, size=5, seed=seed, faults=faults)
        cluster.run(12.0)
        cluster.crash("n4")
        cluster.run(STABLE)
        assert completeness(5.0)(cluster.trace) is None, seed
        assert eventual_accuracy(5.0)(cluster.trace) is None, seed
        assert all(node.suspects == {"n4"} for node in cluster.nodes.values()), (
            seed,
            suspected(cluster),
        )


@pytest.mark.usefixtures("slow")
@every_detector
def test_the_halves_of_a_partition_suspect_and_then_trust_each_other(detector):
    cluster = Cluster(detector, size=6, seed=3)
    cluster.run(2.0)
    cluster.partition(["n1", "n2"])
    cluster.run(4.0)
    assert suspected(cluster)["n1"] == ["n3", "n4", "n5", "n6"] and suspected(cluster)["n6"] == [
        "n1",
        "n2",
    ]
    cluster.heal()
    cluster.run(STABLE)
    assert not any(suspected(cluster).values())


@pytest.mark.usefixtures("slow")
@every_detector
def test_a_restarted_node_is_trusted_again(detector):
    cluster = Cluster(detector, size=5, seed=4)
    cluster.run(2.0)
    for _ in range(3):
        cluster.crash("n1")
        cluster.run(4.0)
        assert all(names == ["n1"] for names in suspected(cluster).values())
        cluster.restart("n1")
        cluster.run(4.0)
        assert not any(suspected(cluster).values())


def slow_network(detector):
    """Messages take up to a second, which is more than the timeout; returns when somebody is
    suspected falsely.
    """
    cluster = Cluster(detector, size=4, seed=2, latency=(0.1, 1.0))
    cluster.run(120.0)
    return [mistake.since for mistake in suspicions(cluster.trace)]


@pytest.mark.usefixtures("slow")
def test_only_an_adaptive_timeout_ends_false_suspicions_on_a_slow_network():
    assert max(slow_network(failure_detector.FixedTimeout)) > 119
    mistakes = slow_network(EventuallyPerfect)
    assert mistakes and max(mistakes) < 100


def test_a_false_suspicion_lengthens_only_that_peers_timeout():
    cluster = Cluster(EventuallyPerfect, size=3, seed=1)
    cluster.run(1.0)
    for _ in range(2):
        cluster.pause("n2")
        cluster.run(1.0)
        cluster.resume("n2")
        cluster.run(1.0)
    assert cluster.nodes["n1"].timeouts == pytest.approx({"n2": 0.45, "n3": 0.25})
