"""Timers that are made to expire early."""

import pytest

from labkit import Cluster, Fault, LabkitError, Node
from labkit.protocols.raft import RaftLog
from labkit.view.director import say, story


class Alarm(Node):
    def start(self):
        self.after(1.5, self.ring)
        self.every(1.0, self.tick)
        self.after(0.75, self.ring).cancel()

    def ring(self):
        pass

    def tick(self):
        pass


class Bedroom(Node):
    def start(self):
        self.part("alarm", Alarm)


def firings(cluster: Cluster) -> list[tuple[float, str]]:
    return [(event.time, event.data) for event in cluster.trace.select("timer")]


@pytest.fixture
def cluster() -> Cluster:
    cluster = Cluster(Alarm, size=1)
    cluster.run(0.25)
    return cluster


@pytest.mark.parametrize(
    ("timer", "expected"),
    [
        (None, [(0.25, "tick"), (1.25, "tick"), (1.5, "ring")]),
        ("ring", [(0.25, "ring"), (1.0, "tick")]),
    ],
)
def test_a_timer_fires_now_instead_of_later_and_keeps_its_interval(cluster, timer, expected):
    cluster.expire_timer("n1", timer)
    assert firings(cluster) == expected[:1]
    cluster.run(1.5)
    assert firings(cluster) == firings(cluster.fork()) == expected


def test_at_a_paused_node_it_fires_once_after_the_pause(cluster):
    cluster.pause("n1")
    cluster.expire_timer("n1", "ring")
    cluster.run(0.25)
    cluster.resume("n1")
    cluster.run(1.25)
    assert firings(cluster) == [(0.5, "ring"), (1.0, "tick")]


def test_a_missing_timer_is_refused_in_a_call_and_ignored_in_a_schedule(cluster):
    with pytest.raises(LabkitError, match="no running timer 'tock'; it has ring, tick"):
        cluster.expire_timer("n1", "tock")
    cluster.crash("n1")
    with pytest.raises(LabkitError, match="has crashed"):
        cluster.expire_timer("n1")
    cluster.inject([Fault(0.5, "expire_timer", "n1")])
    cluster.run(2.0)
    assert cluster.trace[-1].kind == "crash"


@pytest.mark.parametrize("name", ["alarm.ring", "ring"])
def test_the_timer_of_a_part_is_found_with_or_without_its_prefix(name):
    cluster = Cluster(Bedroom, size=1)
    cluster.run(0.25)
    cluster.expire_timer("n1", name)
    assert firings(cluster) == [(0.25, "alarm.ring")]


@pytest.mark.parametrize("seed", range(5))
def test_four_followers_that_time_out_together_split_the_vote(seed):
    cluster = Cluster(RaftLog, size=5, seed=seed)
    cluster.run(1.0)
    (term,) = {node.term for node in cluster.nodes.values()}
    for id, node in cluster.nodes.items():
        if node.role == "follower":
            cluster.expire_timer(id)
    cluster.run(1.0)

    captions = story(cluster.trace)["captions"]
    text = " ".join(say(row[key]) for row in captions for key in ("words", "why") if key in row)
    assert text.count("is made to expire early") == text.count("It was made to time out") == 4
    assert f"becomes leader in term {term + 2}" in text
    assert f"becomes leader in term {term + 1}" not in text
