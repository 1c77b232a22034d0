"""`cluster.sent` and `operation.latency`."""

import pytest

from labkit import Cluster, LabkitError, Message, Node, on
from labkit.transport import TcpCluster


class Visit(Message):
    pass


class Count(Message):
    value: int


class Counter(Node):
    @on(Visit)
    async def visit(self, msg, sender):
        await self.sleep(0.05)
        self.broadcast(Count(value=1))
        return Count(value=1)

    @on(Count)
    def copy(self, msg, sender):
        pass


def test_each_message_counts_once_whatever_the_network_does_to_it():
    cluster = Cluster(Counter, size=3)
    cluster.link("n1", "n2", duplicate=1.0)
    cluster.link("n1", "n3", loss=1.0)
    for visits in (1, 2):
        cluster.client("ann").call("n1", Visit())
        cluster.sent.clear()  # This is only a copy.
        assert cluster.sent == {"Visit": visits, "Count": 3 * visits}


def test_counting_without_a_trace_is_refused():
    cluster = Cluster(Counter, size=3, trace=False)
    with pytest.raises(LabkitError, match="trace=False"):
        cluster.sent.total()


def test_only_an_operation_with_a_reply_has_a_latency():
    cluster = Cluster(Counter, size=1, latency=0.01)
    cluster.client("ann").invoke("n1", Visit())
    cluster.client("bob").invoke("n1", Visit(), timeout=0.03)
    assert [operation.latency for operation in cluster.history] == [None, None]
    cluster.run(1.0)
    assert [operation.latency for operation in cluster.history] == [pytest.approx(0.07), None]


@pytest.mark.usefixtures("slow")
def test_a_cluster_over_tcp_is_measured_in_the_same_way():
    with TcpCluster(Counter, size=3) as cluster:
        cluster.client("ann").call("n1", Visit(), timeout=30)
    assert cluster.sent == {"Visit": 1, "Count": 3}
    assert cluster.history[0].latency >= 0.04
