"""The tasks and the problems of the unit "Raft for the long run"."""

import pytest

from labkit import Cluster
from labkit.protocols.raft import Raft, RaftWithLeases
from labkit.protocols.sessions import Get, Put
from tests.harness.units import judge, passes

WAITS_FOR_A_THIRD_LEADER = """
def bad_luck(cluster, model_answer=bad_luck):
    model_answer(cluster)
    next_leader(cluster)
"""


@pytest.mark.usefixtures("slow")
def test_a_counterexample_may_wait_for_a_leader_that_never_comes():
    assert passes(judge("raft-in-practice", "two changes", WAITS_FOR_A_THIRD_LEADER))


class SkipsStepOne(Raft):
    def become_leader(self):
        super().become_leader()
        self._own_index = 0


def test_a_lease_ends_twenty_milliseconds_after_slow_replies():
    cluster = Cluster(RaftWithLeases, size=3, seed=2, latency=0.005)
    cluster.run(0.5)
    leader = cluster.nodes["n1"]
    cluster.link(None, "n1", one_way=True, latency=0.095)
    cluster.run(0.3)
    cluster.run(until=lambda cluster: not leader.has_lease(), limit=1.0)
    cluster.run(until=lambda cluster: leader.has_lease(), limit=1.0)
    cluster.partition({"n1"})
    cluster.run(0.019)
    assert leader.has_lease()
    cluster.run(0.002)
    assert not leader.has_lease()


@pytest.mark.parametrize(("program", "price"), [(SkipsStepOne, 220), (Raft, 250)])
def test_a_new_leader_reads_an_old_price_unless_it_first_commits_an_entry(program, price):
    cluster = Cluster(program, size=3, seed=2, latency=0.005)
    cluster.run(0.5)
    ann = cluster.client("ann")
    cluster.link("ann", latency=0.001)
    ann.call("n1", Put(key="espresso", value=220, serial=1))
    cluster.run(0.1)
    cluster.link("n1", "n3", cut=True)
    ann.call("n1", Put(key="espresso", value=250, serial=2))
    cluster.crash("n1")
    cluster.run(until=lambda cluster: cluster.nodes["n2"].role == "leader", limit=3.0)
    assert ann.call("n2", Get(key="espresso")).value == price
