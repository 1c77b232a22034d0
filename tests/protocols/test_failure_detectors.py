"""Failure detectors: in time every crashed node is suspected, and when the network is quiet nobody
else is.
"""

import pytest

from labkit import Cluster, nemesis
from labkit.protocols import failure_detector
from labkit.protocols.failure_detector.invariants import (
    completeness,
    eventual_accuracy,
    strong_accuracy,
    suspicions,
)

DETECTORS = [failure_detector.FixedTimeout, failure_detector.EventuallyPerfect]
every_detector = pytest.mark.parametrize(
    "detector", DETECTORS, ids=lambda detector: detector.__name__
)
STABLE = 8.0  # seconds in which the two halves of a partition find each other again


def suspected(cluster):
    return {node.id: sorted(node.suspects) for node in cluster.nodes.values()}


@every_detector
def test_in_time_every_crashed_node_is_suspected_and_nobody_else(detector):
    for seed in range(10):
        cluster = Cluster(detector, size=6, seed=seed)
        cluster.run(3.0)
        cluster.crash("n2")
        cluster.crash("n5")
        cluster.run(5.0)
        assert suspected(cluster) == {id: ["n2", "n5"] for id in ("n1", "n3", "n4", "n6")}
        assert strong_accuracy(cluster.trace) is None


@every_detector
def test_in_storms_it_may_err_and_after_them_it_is_right(detector):
    for seed in range(8):
        faults = nemesis(seed, 5, 12, heal_at=10.0)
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


@every_detector
def test_who_comes_back_is_trusted_again(detector):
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


@pytest.mark.slow
def test_on_a_slow_network_a_fixed_timeout_errs_for_ever_and_an_adaptive_one_stops():
    assert max(slow_network(failure_detector.FixedTimeout)) > 119
    mistakes = slow_network(failure_detector.EventuallyPerfect)
    assert mistakes and max(mistakes) < 100


def test_a_timeout_grows_with_each_mistake_and_only_for_the_node_it_was_made_about():
    cluster = Cluster(failure_detector.EventuallyPerfect, size=3, seed=1)
    cluster.run(1.0)
    for _ in range(2):
        cluster.pause("n2")
        cluster.run(1.0)
        cluster.resume("n2")
        cluster.run(1.0)
    assert cluster.nodes["n1"].timeouts == pytest.approx({"n2": 0.45, "n3": 0.25})
