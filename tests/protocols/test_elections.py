"""Elections by names: who is elected, what it costs by the papers' formulas, and what goes wrong
when the papers' assumptions do.
"""

import random
from itertools import permutations

import networkx as nx
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit import Cluster, Fault, on
from labkit.protocols.bully import AreYouUp, Bully, Up
from labkit.protocols.ring_election import ChangRoberts
from tests.protocols.invariants.bully import one_leader


def coordinators(cluster):
    """Whom each running node takes for the coordinator."""
    return {node.leader for node in cluster.nodes.values() if cluster.up(node.id)}


def sends(cluster, since=0):
    """How many messages of elections were sent since an event."""
    sent = cluster.trace.select("send")
    return sum(event.seq >= since and not isinstance(event.data, AreYouUp | Up) for event in sent)


# --- bully


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("size", [3, 5, 11])
def test_the_cost_of_a_bully_election_depends_on_the_initiators_rank(size):
    ids = [f"n{place}" for place in range(1, size + 1)]
    for above, who in enumerate(reversed(ids[:-1]), start=1):

        class OneWatches(Bully):
            def watch(self, who=who):
                if self.id == who:
                    super().watch()

        cluster = Cluster(OneWatches, size=size, seed=above)
        cluster.run(1.0)
        assert coordinators(cluster) == {ids[-1]}
        before = len(cluster.trace)
        cluster.crash(ids[-1])
        cluster.run(1.0)
        assert coordinators(cluster) == {ids[-2]}
        assert sends(cluster, before) == above**2 + size - 2


@settings(max_examples=60, deadline=None)
@given(st.integers(2, 6), st.integers(0, 10_000), st.data())
def test_the_highest_running_node_leads_after_crashes_and_restarts(size, seed, data):
    cluster = Cluster(Bully, size=size, seed=seed)
    cluster.run(data.draw(st.floats(0, 0.5)))
    for _ in range(data.draw(st.integers(1, 6))):
        node = data.draw(st.sampled_from(cluster.ids))
        (cluster.crash if cluster.up(node) else cluster.restart)(node)
        cluster.run(data.draw(st.floats(0, 0.3)))
    cluster.run(1.5)
    up = [id for id in cluster.ids if cluster.up(id)]
    assert coordinators(cluster) == set(up[-1:])


@pytest.mark.parametrize("count", range(1, 9))
def test_a_coordinator_that_crashes_between_two_of_its_messages_is_replaced(count):
    cluster = Cluster(Bully, size=5, seed=count)
    cluster.run(1.0)
    cluster.crash("n5")
    cluster.inject([Fault(cluster.now + 0.001, "crash", "n4", when=("send", "n4", count))])
    cluster.run(2.0)
    assert coordinators(cluster) == {"n3"}


class AnswersAlways(Bully):
    """Says that it is up, whether it leads or not."""

    @on(AreYouUp)
    def asked_whether_up(self, msg, sender):
        return Up()


def race(program, seed):
    """The highest comes back while the next one is being elected, and its messages are quicker."""
    cluster = Cluster(program, size=4, seed=seed)
    cluster.link("n4", latency=0.001)
    cluster.run(1.0)
    cluster.crash("n4")
    cluster.run(0.13 + seed / 1000)
    cluster.restart("n4")
    cluster.run(2.0)
    return coordinators(cluster)


@pytest.mark.usefixtures("slow")
def test_a_stale_announcement_is_detected_by_the_next_probe():
    assert all(race(Bully, seed) == {"n4"} for seed in range(60))
    assert any(race(AnswersAlways, seed) != {"n4"} for seed in range(60))


@pytest.mark.usefixtures("slow")
def test_two_leaders_overlap_only_while_the_announcement_is_in_flight():
    for seed in range(20):
        cluster = Cluster(Bully, size=5, seed=seed)
        cluster.run(0.5)
        for node in random.Random(seed).choices(cluster.ids, k=6):
            (cluster.crash if cluster.up(node) else cluster.restart)(node)
            cluster.run(0.4)
        assert one_leader(grace=0.026)(cluster.trace) is None


@pytest.mark.usefixtures("slow")
def test_two_coordinators_remain_after_a_partition_heals():
    cluster = Cluster(Bully, size=5, seed=1)
    cluster.run(1.0)
    cluster.partition({"n4", "n5"})
    cluster.run(1.0)
    cluster.heal()
    cluster.run(60.0)
    assert coordinators(cluster) == {"n3", "n5"}
    assert "n5 and n3 are both still leaders" in str(one_leader(grace=0.026)(cluster.trace))


@pytest.mark.usefixtures("slow")
def test_messages_that_take_longer_than_t_give_two_leaders_without_any_fault():
    slow = [Cluster(Bully, size=3, seed=seed, latency=(0.005, 0.120)) for seed in range(20)]
    for cluster in slow:
        cluster.run(5.0)
    assert any(one_leader(grace=0.120)(cluster.trace) for cluster in slow)


def test_one_leader_rejects_simultaneous_but_not_successive_leaders():
    cluster = Cluster(Bully, size=2, seed=1)
    cluster.run(0.5)
    assert one_leader(grace=0.026)(cluster.trace) is None
    cluster.crash("n2")
    cluster.run(0.5)
    assert cluster.nodes["n1"].role == "leader"
    assert one_leader(grace=0.026)(cluster.trace) is None
    cluster.restart("n2")  # the news that n2 is back is under way for a moment
    cluster.run(0.5)
    assert one_leader(grace=0.026)(cluster.trace) is None
    assert one_leader()(cluster.trace) is not None


# --- rings


def ring(program, numbers, seed=0, graph=False, **options):
    """A finished election in a ring in which the nodes have these numbers."""
    made = type(program.__name__, (program,), {"NUMBERS": tuple(numbers)})
    names = {place: f"n{place + 1}" for place in range(len(numbers))}
    topology = nx.relabel_nodes(nx.cycle_graph(len(numbers)), names) if graph else None
    cluster = Cluster(
        made, None if graph else len(numbers), topology=topology, seed=seed, **options
    )
    cluster.run(60.0)
    return cluster


@settings(max_examples=40, deadline=None)
@given(
    numbers=st.lists(st.integers(0, 99), min_size=2, max_size=12, unique=True),
    seed=st.integers(0, 1000),
)
def test_a_ring_elects_and_announces_the_highest_number(numbers, seed):
    cluster = ring(ChangRoberts, numbers, seed)
    assert {node.leader for node in cluster.nodes.values()} == {max(numbers)}
    assert [node.number for node in cluster.nodes.values() if node.role == "leader"] == [
        max(numbers)
    ]


def test_a_ring_election_works_on_a_ring_topology():
    cluster = ring(ChangRoberts, [3, 1, 4, 5, 2], graph=True)
    assert {node.leader for node in cluster.nodes.values()} == {5}


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("size", [2, 3, 4, 5])
def test_ring_election_message_counts_match_the_paper(size):
    counts = [sends(ring(ChangRoberts, order)) for order in permutations(range(1, size + 1))]
    harmonic = sum(1 / k for k in range(1, size + 1))
    assert max(counts) == size * (size + 1) / 2 + size
    assert min(counts) == 2 * size - 1 + size
    assert sum(counts) / len(counts) == pytest.approx(size * harmonic + size)


def test_a_ring_election_needs_only_one_initiator():
    class OneStands(ChangRoberts):
        WAIT = None

        def start(self):
            super().start()
            if self.id == "n2":
                self.stand()

    assert {node.leader for node in ring(OneStands, [7, 3, 9, 5]).nodes.values()} == {9}


@pytest.mark.parametrize("program", [Bully, ChangRoberts])
def test_an_election_is_deterministic(program):
    digests = set()
    for _ in range(2):
        cluster = Cluster(program, size=5, seed=4)
        cluster.run(2.0)
        digests.add(cluster.trace.digest())
    assert len(digests) == 1
