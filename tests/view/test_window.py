"""A long run is cut to its last events for a saved notebook, without changing their scenes."""

import pytest

from labkit import Cluster, Fault, Trace
from labkit.view.scene import moment
from labkit.view.window import last
from tests.engine.faults.broken_nodes import Keeper

FAULTS = [
    Fault(0.1, "crash", "n1"),
    Fault(0.2, "restart", "n1"),
    Fault(0.25, "crash", "n2"),
    Fault(0.3, "pause", "n3"),
    Fault(0.3, "partition", ["n1"], ["n2", "n3"]),
]


@pytest.fixture(scope="module")
def run() -> Cluster:
    cluster = Cluster(Keeper, size=3, seed=1, faults=FAULTS)
    cluster.run(0.5)
    cluster.trace.mark(10, "early")
    cluster.trace.mark(len(cluster.trace) - 5, "late")
    return cluster


@pytest.mark.parametrize("events", [1, 10, 60, 200])
def test_a_shortened_run_has_the_same_scenes_as_the_whole_run(run: Cluster, events: int):
    whole = run.trace.document()
    part = last(run.trace, events)
    times = part["events"]["time"]
    assert len(times) < len(run.trace) and times == sorted(times)
    shift = part["left_out"]["events"]
    assert len(times) == len(run.trace) - shift
    for seq in range(len(run.trace) - events, len(run.trace)):
        was = moment(whole, seq=seq)
        here = moment(part, seq=seq - shift)
        assert [(n.id, n.up, n.paused, n.crash_reason, n.attributes) for n in here.nodes] == [
            (
                n.id,
                n.up,
                n.paused,
                n.crash_reason,
                {k: v for k, v in n.attributes.items() if v is not None},
            )
            for n in was.nodes
        ]
        assert (here.groups, here.time) == (was.groups, was.time)
        assert here.flights == was.flights
    assert [mark["label"] for mark in part["marks"]] == (["late"] if events >= 5 else [])
    for mark in part["marks"]:
        assert times[mark["seq"]] == mark["time"]


def test_a_short_run_is_kept_whole(run: Cluster):
    assert last(run.trace, len(run.trace)) == run.trace.document()


@pytest.mark.usefixtures("slow")
def test_a_shortened_run_does_not_bring_back_faults_that_have_ended():
    faults = [
        Fault(0.1, "pause", "n1"),
        Fault(0.1, "link", "n1", "n2", cut=True),
        Fault(0.2, "restart", "n1"),
        Fault(0.2, "heal"),
        Fault(0.3, "partition", ["n1", "n2"], ["n3"]),
    ]
    cluster = Cluster(Keeper, size=3, seed=1, faults=faults)
    cluster.run(0.5)
    state = Trace.from_document(last(cluster.trace, 1)).at(0.5)
    assert not state.paused
    assert not any(state.cuts.values())
