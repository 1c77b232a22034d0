"""Faults that drop, deliver, delay or duplicate one message, and leave all others unchanged."""

import pytest

from labkit import Cluster, Fault, Faults, LabkitError
from labkit.engine.faults.message_faults import in_flight
from tests.engine.faults.broken_nodes import Source, came, numbers

NAMES = {"Fault": Fault, "Faults": Faults}


class Quick(Source):
    GAP = 0.01


def flying() -> Cluster:
    """Return a cluster at 0.135 s: n2 has received the numbers 0 to 2, and ten are in flight."""
    cluster = Cluster(Quick, size=3, seed=1, latency=0.1)
    cluster.run(0.135)
    assert [one[:4] for one in in_flight(cluster.network) if one.receiver == "n2"] == [
        ("n1", "n2", "Number", number) for number in range(1, 11)
    ]
    return cluster


def after(do) -> list[tuple[int, float]]:
    cluster = flying()
    do(cluster)
    cluster.run(0.3)
    again = Cluster(Quick, size=3, seed=1, latency=0.1, faults=eval(str(cluster.faults), NAMES))
    again.run(cluster.now)
    assert again.trace.digest() == cluster.trace.digest(), "pasted into a cell, it does the same"
    saved = Cluster(
        Quick, size=3, seed=1, latency=0.1, faults=Faults.from_json(cluster.faults.to_json())
    )
    saved.run(cluster.now)
    assert saved.trace.digest() == cluster.trace.digest()
    return came(cluster)


UNTOUCHED = after(lambda cluster: None)


def test_drop_loses_only_the_chosen_message():
    assert after(lambda cluster: cluster.drop("n1", "n2", "Number", 2)) == [
        one for one in UNTOUCHED if one[0] != 4
    ]


def test_a_delivered_message_overtakes_those_before_it():
    came_now = after(lambda cluster: cluster.deliver("n1", "n2", "Number", 3))
    assert came_now[3] == (5, 0.135) and sorted(n for n, _ in came_now) == [n for n, _ in UNTOUCHED]


def test_messages_arrive_in_the_order_of_the_deliver_calls():
    def backwards(cluster):
        cluster.deliver("n1", "n2", number=4)
        cluster.deliver("n1", "n2", number=1)

    assert [n for n, _ in after(backwards)][3:5] == [6, 3]


def test_delay_postpones_a_message_by_the_given_time():
    late = after(lambda cluster: cluster.delay("n1", "n2", seconds=0.05))
    assert dict(late)[3] == pytest.approx(dict(UNTOUCHED)[3] + 0.05)
    assert [one for one in late if one[0] != 3] == [one for one in UNTOUCHED if one[0] != 3]


def test_a_duplicate_arrives_with_the_original_or_after_the_given_time():
    assert [n for n, _ in after(lambda cluster: cluster.duplicate("n1", "n2"))][3:5] == [3, 3]
    later = after(lambda cluster: cluster.duplicate("n1", "n2", seconds=0.02))
    assert (3, 0.155) in later and len(later) == len(UNTOUCHED) + 1


@pytest.mark.parametrize("setting", [{"clog": True}, {"withhold": [{"$": "Number"}]}])
def test_deliver_passes_a_link_that_would_hold_the_message(setting):
    cluster = flying()
    cluster.link("n1", "n2", one_way=True, **setting)
    before = len(came(cluster))

    cluster.deliver("n1", "n2", "Number", 2)
    cluster.run(0.3)

    assert numbers(cluster)[before:] == [4]


def test_a_message_in_a_clogged_link_counts_as_in_flight():
    cluster = flying()
    cluster.link("n1", "n2", clog=True, one_way=True)
    cluster.run(0.05)
    before = len(came(cluster))
    cluster.deliver("n1", "n2", "Number", 2)
    cluster.drop("n1", "n2", "Number", 1)
    cluster.run(0)
    assert numbers(cluster)[before:] == [4]
    cluster.link("n1", "n2", clog=False, one_way=True)
    cluster.run(0.3)
    assert 3 not in numbers(cluster) and numbers(cluster)[before : before + 3] == [4, 5, 6]
    again = Cluster(Quick, size=3, seed=1, latency=0.1, faults=cluster.faults)
    again.run(cluster.now)
    assert again.trace.digest() == cluster.trace.digest()


def test_a_send_can_trigger_the_drop_of_its_own_message():
    when = Fault(0.0, "drop", "n1", "n3", "Number", 1, when=("send", "n1", 6))
    cluster = Cluster(Source, size=3, seed=1, faults=[when])
    cluster.run(1.0)
    assert numbers(cluster, "n2")[:3] == [0, 1, 2] and numbers(cluster, "n3")[:3] == [0, 1, 3]


def test_a_missing_message_raises_in_a_method_but_not_in_a_scheduled_fault():
    cluster = flying()
    with pytest.raises(LabkitError, match="in flight: Number 1 from n1 to n2"):
        cluster.drop("n2", "n1")
    assert not cluster.faults
    scripted = Cluster(
        Quick, size=3, seed=1, latency=0.1, faults=[Fault(0.135, "drop", "n2", "n1")]
    )
    scripted.run(0.435)
    assert came(scripted) == UNTOUCHED


@pytest.mark.parametrize(
    ("args", "options", "words"),
    [
        (("n1",), {}, "takes a sender, a receiver"),
        (("n1", "n2", "Vote", 0), {}, "takes a sender, a receiver"),
        (("n1", "n2"), {}, "needs the option seconds"),
        (("n1", "n2"), {"seconds": -1}, "non-negative"),
        (("n1", "n2"), {"seconds": 1, "loss": 0.5}, "no option 'loss'"),
    ],
)
def test_invalid_message_fault_arguments_are_refused(args, options, words):
    with pytest.raises(LabkitError, match=words):
        Fault(1.0, "delay", *args, **options)
