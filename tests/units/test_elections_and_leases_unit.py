"""The problems of the unit "Who is in charge?"."""

import pytest

from labkit import Cluster, Node
from labkit.authoring.exercise import builder
from labkit.catalog import import_file
from labkit.course.notebook.steps import find_step
from tests.harness.suites import COURSE
from tests.harness.units import solved

FENCES_ONLY_WRITES = """
class Fenced(Trusting):
    highest = 0

    def store(self, msg, sender):
        if msg.token >= self.highest:
            self.highest = msg.token
            return super().store(msg, sender)
"""


@pytest.mark.parametrize(
    ("seconds", "rate", "real_seconds"), [(9, 0.9, 10), (11, 1.1, 10), (11, 0.9, 12.22)]
)
def test_the_lease_and_the_wait_last_as_long_as_the_worked_answer_says(seconds, rate, real_seconds):
    class Sleeper(Node):
        async def start(self):
            self.expired = False
            await self.sleep(seconds)
            self.expired = True

    cluster = Cluster(Sleeper, size=1)
    cluster.clock("n1", rate=rate)
    cluster.run(1.0)
    cluster.run(until=lambda cluster: cluster.nodes["n1"].expired)
    assert cluster.now == pytest.approx(real_seconds, abs=0.01)


def test_fencing_only_writes_loses_an_order_in_two_orders_of_arrival():
    arrivals = import_file(COURSE.unit("elections-and-leases"), "steps").ARRIVALS
    build = builder(solved("elections-and-leases", FENCES_ONLY_WRITES).__getitem__, "Fenced")
    part = find_step("fence off").judged
    losing = [order for seed, order in enumerate(arrivals) if part.run(build, seed).violation]
    assert losing == ["1212", "2112"]
