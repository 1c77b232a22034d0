"""The first difference between two runs is worded like any other event."""

from labkit import Cluster, Message, Node, on
from labkit.engine.trace.difference import first_difference


class Ping(Message):
    pass


class Pinger(Node):
    def start(self):
        self.broadcast(Ping())

    @on(Ping)
    def ping(self, msg, sender):
        pass


def test_a_difference_has_the_usual_wording_with_exact_ids_and_times():
    clusters = [Cluster(Pinger, size=2, latency=latency) for latency in (0.01, 0.02)]
    for cluster in clusters:
        cluster.run(0.1)
    text = str(first_difference(*(cluster.trace for cluster in clusters)))
    assert "n1 sends Ping() to n2, id 1, due at 0.01 s" in text
    assert "n1 sends Ping() to n2, id 1, due at 0.02 s" in text
