"""The faults that a live view injects. One in the past replaces the run on screen by a copy."""

import asyncio
import gc
import weakref
from unittest.mock import patch

import pytest

from labkit import Cluster, Fault, Faults, LabkitError
from labkit.engine.runtime.watchdog import watchdog
from labkit.view import live
from labkit.view.live import show_live
from labkit.view.player_faults import inject_now, requested_fault
from tests.engine.faults.broken_nodes import Source
from tests.view.election import Raft, RequestVote
from tests.view.test_live import FakeDisplay, in_a_loop, view_of

EACH = [
    ("crash", ["n1"], {}),
    ("restart", ["n1"], {}),
    ("pause", ["n1"], {}),
    ("resume", ["n1"], {}),
    ("slow", ["n1"], {"seconds": 0.05}),
    ("clock", ["n1"], {"jump": 1, "drift": 0.01}),
    ("clock", ["n1"], {"offset": 1, "rate": 1.01}),
    ("disk", ["n1"], {"latency": 0.05, "full": False, "torn": 1}),
    ("link", ["n1", "n2"], {"cut": True, "one_way": True}),
    ("link", [], {"loss": 0.5, "latency": [0.01, 0.1]}),
    ("partition", [["n1"], ["n2", "n3"]], {}),
    ("heal", [], {}),
]


def pasted(text: str, node=Raft, **options) -> Cluster:
    """Return the cluster that a cell creates from the printed code of these faults."""
    return Cluster(
        node, size=3, seed=1, faults=eval(text, {"Fault": Fault, "Faults": Faults}), **options
    )


@pytest.mark.parametrize(("action", "args", "options"), EACH)
def test_a_fault_injected_in_the_view_replays_from_its_printed_code(action, args, options):
    cluster = Cluster(Raft, size=3, seed=1)
    cluster.run(0.5)
    inject_now(cluster, requested_fault({"action": action, "args": args, "options": options}))
    cluster.run(0.5)
    again = pasted(str(cluster.faults))
    again.run(cluster.now)
    assert len(cluster.faults) == 1 and again.trace.digest() == cluster.trace.digest()


@pytest.mark.parametrize(
    ("action", "options"),
    [("drop", {}), ("deliver", {}), ("duplicate", {}), ("delay", {"seconds": 0.2})],
)
def test_a_fault_of_one_message_is_injected_by_id_and_replays_from_its_printed_code(
    action, options
):
    cluster = Cluster(Source, size=3, seed=1, latency=0.05)
    cluster.run(0.12)
    id = [event.id for event in cluster.trace.select("send")][-1]
    fault = requested_fault({"action": action, "args": [id], "options": options})
    inject_now(cluster, fault)
    cluster.run(0.5)
    assert cluster.faults[0].args == ("n1", "n3", "Number", 1)
    with pytest.raises(LabkitError, match="no longer in flight"):
        inject_now(cluster, fault)
    again = pasted(str(cluster.faults), Source, latency=0.05)
    again.run(cluster.now)
    assert again.trace.digest() == cluster.trace.digest()


def viewed_cluster():
    """Return a cluster that has run for a second, and a live view of it."""
    cluster = Cluster(Raft, size=3, seed=1)
    cluster.run(1.0)
    return cluster, view_of(cluster)


def crash_in_the_past(view, node: str, time: float, run: int = 0) -> dict:
    """Ask as the player does, and return the view's reply."""
    view.answer({"type": "pull", "run": run})
    count = sum(event_time <= time for event_time in view.sent[-1]["columns"]["time"])
    moment = {"run": run, "time": time, "count": count}
    view.answer({"type": "fork", "action": "crash", "args": [node]} | moment)
    return view.sent[-1]


def crashed_nodes(document: dict) -> list[str]:
    rows = zip(document["events"]["kind"], document["events"]["node"], strict=True)
    return [node for kind, node in rows if kind == "crash"]


@in_a_loop
async def test_a_fault_in_the_past_replaces_the_run_and_leaves_the_cluster_alone():
    cluster, view = viewed_cluster()
    digest = cluster.trace.digest()
    count = cluster.trace.count(0.5)
    reply = crash_in_the_past(view, "n1", 0.5)
    expected = {"type": "replaced", "run": 1, "shared": count, "time": 0.5, "is_copy": True}
    assert expected.items() <= reply.items()

    view.answer({"type": "advance", "run": 1, "to": 1.5, "have": count})
    assert view.sent[-1]["columns"]["kind"][0] == "crash"
    assert view.sent[-1]["now"] == 1.5
    assert (cluster.now, cluster.trace.digest()) == (1.0, digest)


@in_a_loop
async def test_a_fault_before_the_first_event_takes_effect_at_time_zero():
    _, view = viewed_cluster()
    view.answer({"type": "fork", "action": "crash", "args": ["n1"], "time": 0.0, "count": 0})
    assert view.sent[-1]["type"] == "replaced"

    view.answer({"type": "pull", "run": 1})
    columns = view.sent[-1]["columns"]
    assert columns["time"][columns["kind"].index("crash")] == pytest.approx(0.0)


@pytest.mark.usefixtures("slow")
@in_a_loop
async def test_a_further_fault_keeps_the_earlier_ones_and_replaces_the_later_ones():
    _, view = viewed_cluster()
    for run, (node, time) in enumerate([("n1", 0.3), ("n2", 0.7), ("n3", 0.5)]):
        crash_in_the_past(view, node, time, run)
        view.answer({"type": "advance", "run": run + 1, "to": 1.0})
    assert crashed_nodes(view.recording().document) == ["n1", "n3"]


@pytest.mark.usefixtures("slow")
@in_a_loop
async def test_a_replaced_copy_is_freed():
    _, view = viewed_cluster()
    # The watchdog's thread would hold the cluster that it saw last until its next check.
    with patch.object(watchdog, "watch", lambda loop: None):
        crash_in_the_past(view, "n1", 0.5)
        first_copy = weakref.ref(view._cluster)
        crash_in_the_past(view, "n2", 0.4, run=1)
    gc.collect()
    assert first_copy() is None


@pytest.mark.usefixtures("slow")
@in_a_loop
async def test_a_refused_fault_in_the_past_leaves_the_run_on_screen():
    cluster, view = viewed_cluster()
    reply = crash_in_the_past(view, "n9", 0.5)
    assert reply["type"] == "refused"
    assert "there is no node 'n9'" in reply["error"]
    cluster.run(0.1)
    assert (view.sent[-1]["type"], view.sent[-1]["run"]) == ("more", 0)


@in_a_loop
async def test_a_fork_can_begin_between_two_events_of_one_instant():
    cluster = Cluster(Source, size=4, seed=1, latency=0.05)
    view = view_of(cluster)
    cluster.run(0.5)
    first, second = list(cluster.trace.select("deliver"))[:2]
    assert first.time == second.time
    moment = {"run": 0, "time": first.time, "count": first.seq + 1}
    view.answer({"type": "fork", "action": "drop", "args": [second.id]} | moment)
    events = view.recording().document["events"]
    assert (events["kind"][-1], events["id"][-1]) == ("drop", second.id)


VOTE_REQUEST = RequestVote(term=9, candidate="n1")
CHANGES = {
    "run": lambda cluster: cluster.run(0.1),
    "fault": lambda cluster: cluster.pause("n2"),
    "scheduled fault": lambda cluster: cluster.inject([Fault(2.0, "pause", "n2")]),
    "request": lambda cluster: cluster.client("c1").invoke("n2", VOTE_REQUEST),
    "message": lambda cluster: cluster.send("n1", "n2", VOTE_REQUEST),
}


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
def test_the_view_returns_to_the_cluster_when_a_cell_changes_it(change):
    async def cell():
        cluster, view = viewed_cluster()
        crash_in_the_past(view, "n1", 0.5)
        crash_in_the_past(view, "n2", 0.4, run=1)
        change(cluster)
        expected = {"type": "replaced", "run": 3, "shared": 0, "time": 1.0, "is_copy": False}
        assert expected.items() <= view.sent[-1].items()
        view.answer({"type": "pull", "run": 3})
        assert view.sent[-1]["columns"] == cluster.trace.columns()

    asyncio.run(cell())


@pytest.mark.usefixtures("slow")
@in_a_loop
async def test_another_view_that_plays_the_cluster_does_not_take_the_copy_away():
    cluster, view = viewed_cluster()
    other_view = view_of(cluster)
    reply = crash_in_the_past(view, "n1", 0.5)
    assert other_view.sent == []
    other_view.answer({"type": "advance", "to": 1.2})
    assert cluster.now == 1.2
    assert view.sent[-1] is reply


@in_a_loop
async def test_a_slider_for_loss_acts_on_the_copy_and_keeps_it():
    cluster, view = viewed_cluster()
    crash_in_the_past(view, "n1", 0.5)
    cluster.link(loss=0.5)
    view.answer({"type": "pull", "run": 1})
    kinds = view.sent[-1]["columns"]["kind"]
    assert "crash" in kinds
    assert kinds[-1] == "link"

    cluster.run(0.1)
    assert view.sent[-1]["is_copy"] is False


@in_a_loop
async def test_the_saved_recording_is_of_the_run_on_screen():
    cluster, view = viewed_cluster()
    handle = FakeDisplay()
    view.keep_in(handle)
    with patch.object(live, "RECORDING_DELAY", 0.0):
        crash_in_the_past(view, "n1", 0.5)
        await asyncio.sleep(0.01)
        cluster.crash("n2")
        await asyncio.sleep(0.01)
    assert [crashed_nodes(replay.document) for replay in handle.updates] == [["n1"], ["n2"]]


@pytest.mark.parametrize("kind", ["hello", "pull", "advance", "fault", "fork", "settled"])
@pytest.mark.usefixtures("slow")
def test_a_request_about_a_replaced_run_is_only_told_of_the_current_run(kind):
    """This is also how a page that has been reloaded finds the copy."""

    async def cell():
        cluster, view = viewed_cluster()
        crash_in_the_past(view, "n1", 0.5)
        view.sent.clear()
        details = {"to": 2.0, "action": "crash", "args": ["n2"], "time": 0.0, "count": 0}
        view.answer({"type": kind, "run": 0} | details)
        (reply,) = view.sent
        expected = {"type": "replaced", "run": 1, "shared": 0, "time": 0.5, "is_copy": True}
        assert expected.items() <= reply.items()
        assert crashed_nodes(view.recording().document) == ["n1"]
        assert (cluster.now, len(cluster.faults)) == (1.0, 0)

    asyncio.run(cell())


@in_a_loop
async def test_a_view_opened_at_a_given_time_stays_there():
    cluster = Cluster(Raft, size=3, seed=1)
    cluster.run(1.0)
    view = view_of(cluster, at=0.4)
    view.answer({"type": "hello", "run": 0})
    assert (view.sent[-1]["open_at"], view.sent[-1]["stay"]) == (0.4, True)
    view.answer({"type": "hello", "run": 0})
    assert (view.sent[-1]["open_at"], view.sent[-1]["stay"]) == (1.0, False)


def test_a_view_can_open_only_at_a_time_that_the_run_has_reached():
    with pytest.raises(LabkitError, match="has only reached 0 s"):
        show_live(Cluster(Raft, size=3), at=1.0)
