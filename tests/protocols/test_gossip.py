"""Anti-entropy: all learn a rumour, in a number of rounds that grows with the logarithm of their
number.
"""

import pytest

from labkit import Cluster
from labkit.protocols.gossip import Gossip, Pull

pytestmark = pytest.mark.usefixtures("slow")


def rounds(size: int, program: type[Gossip] = Gossip) -> float:
    """Rounds until all know what n1 has heard."""
    cluster = Cluster(program, size=size, seed=1)
    cluster.run(0.01)
    cluster.nodes["n1"].hear("fire")
    cluster.run(until=lambda c: all("fire" in node.rumours for node in c.nodes.values()), limit=60)
    return cluster.now / Gossip.ROUND


def test_eight_times_as_many_nodes_need_a_few_rounds_more():
    assert rounds(16) < rounds(128) < rounds(16) + 12


def test_pulling_informs_all_nodes_in_few_rounds():
    assert rounds(128, Pull) < 20


@pytest.mark.parametrize("loss", [0.3, 0.6])
def test_gossip_tolerates_message_loss(loss):
    cluster = Cluster(Gossip, size=20, seed=2)
    cluster.link(loss=loss)
    cluster.run(0.01)
    cluster.nodes["n1"].hear("fire")
    cluster.run(10)
    assert all("fire" in node.rumours for node in cluster.nodes.values())
