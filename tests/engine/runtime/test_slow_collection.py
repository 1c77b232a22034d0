"""The time that the loop spends on collecting garbage is not held against a node."""

import gc
import os

import pytest

from labkit import Cluster, Node
from labkit.engine.runtime import loop

STEP_SECONDS = 0.1  # the limit of a step's processor time
COLLECTION_SECONDS = 1.0  # long enough for the watchdog to look several times


class Ticker(Node):
    def start(self):
        self.every(0.001, lambda: None)


@pytest.mark.usefixtures("slow")
def test_a_slow_collection_is_not_taken_for_an_endless_step(monkeypatch):
    clock = os.times  # A run replaces the clocks of the module `time`.
    collections = []

    def collect_slowly(generation):
        collections.append(generation)
        end = clock().user + COLLECTION_SECONDS
        while clock().user < end:
            pass

    cluster = Cluster(Ticker, size=1)
    cluster.loop.step_cpu_limit = STEP_SECONDS
    with monkeypatch.context() as patches:
        patches.setattr(loop, "GC_INTERVAL", loop.BATCH_STEPS)
        patches.setattr(gc, "collect", collect_slowly)
        cluster.run(0.0015 * loop.BATCH_STEPS)
    assert collections == [1]
    assert cluster.up("n1")
