"""The trial that takes over each replay of a notebook notices a replay for which that fails."""

import asyncio
from contextlib import closing

import pytest

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Focus
from labkit.view.take_over import Offer
from tests.debugger.programs import Buy, SleepySeller
from tools.take_over_trial import why_not_taken_over


def sale(*, is_changed_from_outside=False):
    cluster = Cluster(SleepySeller, size=2)
    cluster.start()
    if is_changed_from_outside:
        cluster.nodes["n1"].send("n2", Buy())
    cluster.client("c1").call("n1", Buy())
    cluster.run(1.0)
    return cluster


def trial(recorded, offered):
    offer = Offer(offered.trace, ["cluster"], "full", Focus())
    with closing(asyncio.new_event_loop()) as loop:
        return why_not_taken_over(Replay(recorded).player_data(), offer, loop)


@pytest.mark.usefixtures("slow")
def test_a_plain_run_passes():
    assert trial(sale(), sale()) is None


def test_a_run_whose_node_was_called_from_outside_fails():
    cluster = sale(is_changed_from_outside=True)
    assert "comes out differently" in trial(cluster, cluster)


def test_a_live_cluster_that_differs_from_the_recording_fails():
    other = Cluster(SleepySeller, size=2)
    other.crash("n2")
    other.run(1.0)
    assert "the recording shows" in trial(other, sale())
