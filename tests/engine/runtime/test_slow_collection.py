"""The time that the loop spends outside the steps is not held against a node."""

import gc
import os
from contextlib import nullcontext

import pytest

from labkit import Cluster, Node
from labkit.engine.runtime import loop

STEP_SECONDS = 0.1  # the limit of a step's processor time
COLLECTION_SECONDS = 1.0  # long enough for the watchdog to look several times


def cpu_seconds():
    times = os.times()  # A run replaces the clocks of the module `time`.
    return times.user + times.system


def compute(seconds):
    end = cpu_seconds() + seconds
    while cpu_seconds() < end:
        pass


class Ticker(Node):
    def start(self):
        self.every(0.001, lambda: None)


@pytest.mark.usefixtures("slow")
def test_a_slow_collection_is_not_taken_for_an_endless_step(monkeypatch):
    collections = []

    def collect_slowly(generation):
        collections.append(generation)
        compute(COLLECTION_SECONDS)

    cluster = Cluster(Ticker, size=1)
    cluster.loop.step_cpu_limit = STEP_SECONDS
    with monkeypatch.context() as patches:
        patches.setattr(loop, "GC_INTERVAL", loop.BATCH_STEPS)
        patches.setattr(gc, "collect", collect_slowly)
        cluster.run(0.0015 * loop.BATCH_STEPS)
    assert collections == [1]
    assert cluster.up("n1")


@pytest.mark.usefixtures("slow")
def test_a_slow_preparation_of_a_run_does_not_count_towards_its_first_step(monkeypatch):
    class SlowStarter(Node):
        def start(self):
            compute(0.8 * COLLECTION_SECONDS)

    def isolate_slowly():
        compute(0.8 * COLLECTION_SECONDS)
        return nullcontext()

    monkeypatch.setattr(loop, "isolation", isolate_slowly)
    cluster = Cluster(SlowStarter, size=1)
    cluster.loop.step_cpu_limit = COLLECTION_SECONDS
    cluster.run(0.1)
    assert cluster.up("n1")
