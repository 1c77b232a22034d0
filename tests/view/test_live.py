"""The kernel's side of the live view. A list of messages stands in for the browser."""

import asyncio
import threading
from unittest.mock import patch

import pytest

from labkit import Cluster, Node
from labkit.view import live
from labkit.view.live import LiveView
from tests.view.election import Raft


class FakeView(LiveView):
    """A view whose messages are kept instead of sent."""

    def __init__(self, *args, **options):
        self.sent: list[dict] = []
        super().__init__(*args, **options)

    def send(self, content, buffers=None):
        self.sent.append(content)


class FakeDisplay:
    """A display handle that counts how often it was updated."""

    def __init__(self):
        self.updates = []

    def update(self, shown):
        self.updates.append(shown)


def view_of(cluster, **options):
    return FakeView(cluster, asyncio.get_running_loop(), speed=0.25, **options)


def in_a_loop(test):
    """Run a coroutine function as a test."""

    def run():
        asyncio.run(test())

    run.__name__ = test.__name__
    run.__doc__ = test.__doc__
    return run


@in_a_loop
async def test_every_reply_includes_the_story_so_far():
    cluster = Cluster(Raft, size=3, seed=1)
    view = view_of(cluster)
    view.answer({"type": "advance", "to": 0.4, "have": 0})
    told = view.sent[-1]["story"]
    assert told["start"] == 0 and told["captions"][-1]["to"] == pytest.approx(0.4)
    view.answer({"type": "advance", "to": 0.8, "have": 0, "captions": len(told["captions"])})
    more = view.sent[-1]["story"]
    captions = told["captions"][: more["start"]] + more["captions"]
    assert [caption["to"] for caption in captions[:-1]] == [
        caption["from"] for caption in captions[1:]
    ]


@in_a_loop
async def test_an_advance_runs_the_cluster_and_sends_only_what_is_new():
    cluster = Cluster(Raft, size=3, seed=1)
    view = view_of(cluster)
    view.answer({"type": "advance", "to": 0.5, "have": 0})
    first = view.sent[-1]
    assert cluster.now == pytest.approx(0.5) and first["now"] == cluster.now
    view.answer({"type": "advance", "to": 0.6, "have": first["length"]})
    second = view.sent[-1]
    assert second["start"] == first["length"] == len(first["columns"]["time"])
    assert len(view.sent) == 2, "its own progress is no news to the view"


@pytest.mark.usefixtures("slow")
@in_a_loop
async def test_a_long_trace_is_sent_in_several_messages():
    cluster = Cluster(Raft, size=20, seed=1)
    view = view_of(cluster)
    cluster.run(3)
    view.sent.clear()
    have = 0
    while have < len(cluster.trace):
        view.answer({"type": "pull", "have": have})
        assert len(view.sent[-1]["columns"]["time"]) <= live.EVENTS_PER_MESSAGE
        have += len(view.sent[-1]["columns"]["time"])
    assert len(view.sent) > 1


@pytest.mark.usefixtures("slow")
@in_a_loop
async def test_one_request_blocks_the_kernel_only_for_its_time_budget():
    cluster = Cluster(Raft, size=40, seed=1)
    view = view_of(cluster)
    with patch.object(live, "ADVANCE_BUDGET_SECONDS", 0.05):
        view.answer({"type": "advance", "to": 100.0, "have": 0})
    assert 0 < cluster.now < 100


@pytest.mark.usefixtures("slow")
@in_a_loop
async def test_a_fault_from_the_player_is_recorded_like_any_other():
    cluster = Cluster(Raft, size=3, seed=1)
    view = view_of(cluster)
    cluster.run(0.5)
    view.answer({"type": "fault", "action": "crash", "args": ["n1"], "have": 0})
    assert not cluster.up("n1")
    assert [(fault.time, fault.action) for fault in cluster.faults] == [(0.5, "crash")]
    view.answer({"type": "fault", "action": "partition", "args": [["n2"], ["n3", "n1"]], "have": 0})
    assert cluster.trace[-1].kind == "partition"


@in_a_loop
async def test_an_error_reaches_the_player_with_its_advice():
    class Clumsy(Node):
        async def start(self):
            await self.note("hello")

    view = view_of(Cluster(Clumsy, size=1))
    view.answer({"type": "advance", "to": 0.1, "have": 0})
    assert "without `await`" in str(view.sent[-1]["columns"]["data"])


@in_a_loop
async def test_a_refused_fault_is_answered_with_its_error_message():
    cluster = Cluster(Raft, size=3, seed=1)
    view = view_of(cluster)
    view.answer({"type": "fault", "action": "crash", "args": ["n9"], "have": 0})
    assert "there is no node 'n9'" in view.sent[-1]["error"]
    view.answer({"type": "fault", "action": "run", "args": [5], "have": 0})
    assert "the view does not support the action 'run'" in view.sent[-1]["error"]


@pytest.mark.usefixtures("slow")
@in_a_loop
async def test_notices_of_a_growing_trace_are_rate_limited():
    cluster = Cluster(Raft, size=3, seed=1)
    view = view_of(cluster)
    for _ in range(200):
        cluster.run(0.01)
    assert {message["type"] for message in view.sent} == {"more"} and len(view.sent) < 40
    await asyncio.sleep(2 * live.NOTICE_INTERVAL)
    assert view.sent[-1]["length"] == len(cluster.trace)


@in_a_loop
async def test_a_view_opens_at_its_creation_time_and_after_a_reload_at_the_current_time():
    cluster = Cluster(Raft, size=3, seed=1)
    view = view_of(cluster)
    cluster.run(0.5)
    view.answer({"type": "hello", "have": 0})
    assert view.sent[-1]["open_at"] == 0
    view.answer({"type": "hello", "have": 0})
    assert view.sent[-1]["open_at"] == 0.5


@pytest.mark.usefixtures("slow")
@in_a_loop
async def test_pausing_saves_one_recording():
    cluster = Cluster(Raft, size=3, seed=1)
    view = view_of(cluster)
    handle = FakeDisplay()
    view.keep_in(handle)
    cluster.run(0.5)
    for _ in range(3):
        view.answer({"type": "settled", "at": 0.25})
    await asyncio.sleep(live.RECORDING_DELAY + 0.2)
    assert len(handle.updates) == 1
    assert handle.updates[0].at == 0.25


@in_a_loop
async def test_a_message_on_another_thread_is_answered_on_the_kernels_loop():
    cluster = Cluster(Raft, size=3, seed=1)
    view = view_of(cluster)
    where = []
    view.answer = lambda message: where.append(threading.current_thread())
    thread = threading.Thread(target=view._on_message, args=(view, {"type": "pull"}, []))
    thread.start()
    thread.join()
    await asyncio.sleep(0.05)
    assert where == [threading.main_thread()]


@in_a_loop
async def test_a_closed_view_stops_watching_the_cluster():
    cluster = Cluster(Raft, size=3, seed=1)
    view = view_of(cluster)
    view.close()
    cluster.run(0.5)
    assert view.sent == []


def test_outside_a_notebook_the_cluster_is_described_in_words(capsys):
    cluster = Cluster(Raft, size=3, seed=1)
    cluster.run(0.5)
    cluster.view()
    assert "3 nodes at 0.500 s" in capsys.readouterr().out


@in_a_loop
async def test_a_preview_plays_on_without_running_the_cluster():
    cluster = Cluster(Raft, size=3, seed=1)
    preview = view_of(cluster).preview()
    assert "deliver" in preview.document["events"]["kind"]
    assert cluster.now == 0
