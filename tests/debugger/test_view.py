"""The kernel's side of a session's live view, and of taking over a replay."""

import asyncio

import pytest

from labkit import Cluster
from labkit.debugger import debug
from labkit.debugger.bridge import MAX_OFFERS, Bridge
from labkit.debugger.live import MAX_OPEN_VIEWS, SessionView, take_over
from labkit.view import Replay
from labkit.view.director import Focus, say
from labkit.view.take_over import Offer
from tests.debugger.programs import Buy, SleepySeller, failure


@pytest.fixture
def loop():
    loop = asyncio.new_event_loop()
    yield loop
    loop.close()


@pytest.fixture
def sent(monkeypatch):
    """The last message of each type that a widget has sent to the browser."""
    messages = {}

    def send(widget, message):
        messages[message.get("type")] = message

    monkeypatch.setattr(SessionView, "send", send)
    monkeypatch.setattr(Bridge, "send", send)
    return messages


def offer_of(subject):
    return Offer(subject, ["cluster"], "compact", Focus())


def test_the_session_and_the_cursor_follow_each_other(loop, sent):
    session = debug(failure("timetable"))
    view = SessionView(session, loop, opened_by="cell")
    session.back()
    assert sent["go"]["count"] == len(session.trace)
    assert "replaced" not in sent, "going back keeps the future on screen"
    assert sent["status"]["printed"] == ["0.110 s  n1 sells"]

    view.answer({"type": "cursor", "run": 0, "count": session.trace.count(0.03), "time": 0.03})
    assert (session.now, list(session.nodes)) == (0.03, ["n1", "n2"])


@pytest.mark.usefixtures("slow")
def test_a_choice_in_the_past_replaces_the_run_once_and_its_violation_is_marked(loop, sent):
    session = debug(failure("timetable")).back()
    view = SessionView(session, loop, opened_by="cell")
    for text in ("n2 receives Sold() from n1", "n3's timer give_away fires"):
        texts = [option.text for option in session.options()]
        view.answer({"type": "command", "name": "choose", "option": texts.index(text)})
    assert (sent["replaced"]["run"], sent["replaced"]["is_copy"]) == (1, False)

    view.answer({"type": "pull", "run": 1})
    assert sent["events"]["columns"] == session.trace.columns()
    assert [mark["time"] for mark in sent["events"]["marks"]] == [session.now]


def test_returning_to_the_recorded_run_replaces_the_changed_one(loop, sent):
    session = debug(failure("timetable")).back()
    step = session.next_step
    view = SessionView(session, loop, opened_by="cell")
    session.crash("n2").step()
    changed_trace = session.trace
    session.go_to(step).run()

    shared = sent["replaced"]["shared"]
    assert 0 < shared < len(changed_trace)
    assert changed_trace.columns(0, shared) == session.trace.columns(0, shared)
    view.answer({"type": "pull", "run": sent["replaced"]["run"]})
    assert sent["events"]["columns"] == session.trace.columns()


@pytest.mark.usefixtures("slow")
def test_a_cursor_in_a_replaced_run_does_not_move_the_session(loop, sent):
    session = debug(failure("timetable")).back()
    view = SessionView(session, loop, opened_by="cell")
    session.crash("n2")
    view.answer({"type": "cursor", "run": 0, "count": 0, "time": 0.0})
    assert session.trace[-1].kind == "crash"


def test_a_fault_by_mouse_forks_the_run_which_keeps_its_remaining_requests(loop, sent):
    session = debug(failure("timetable"))
    view = SessionView(session, loop, opened_by="cell")
    moment = {"count": session.trace.count(0.08), "time": 0.08}
    view.answer({"type": "fork", "action": "crash", "args": ["n2"], **moment})
    view.answer({"type": "advance", "run": 1, "to": 0.2})
    assert sent["events"]["columns"]["kind"].count("invoke") == 2
    assert sent["events"]["marks"] == []


def test_a_failure_is_taken_over_at_the_moment_of_its_picture_which_omits_events(loop, sent):
    original = failure("timetable")
    events = original.picture["events"]
    count = events["kind"].index("deliver")
    view = take_over(offer_of(original), {"count": count, "time": 0.105}, loop)
    view.answer({"type": "hello"})
    assert sent["go"]["count"] == next(original.trace.select("deliver")).seq > count
    assert sent["go"]["time"] == 0.105


def test_the_bridge_opens_a_replay_of_a_cluster_or_says_why_not(loop, sent):
    cluster = Cluster(SleepySeller, size=2)
    cluster.client("c1").call("n1", Buy())
    cluster.send("n1", "n2", Buy())
    bridge = Bridge(loop)
    bridge.add("key", offer_of(Replay(cluster).subject))
    request = {"request": "1", "key": "key", "count": len(cluster.trace), "time": cluster.now}
    bridge.answer(request)
    assert sent[None]["model"] and sent[None]["error"] is None

    for number in range(MAX_OFFERS):
        bridge.add(str(number), offer_of(cluster.trace))
    bridge.answer(request)
    assert "key" not in bridge.offered
    assert "forgotten" in sent[None]["error"]


@pytest.mark.usefixtures("slow")
def test_only_the_newest_views_stay_open(loop, sent):
    original = failure("schedule")
    views = [
        SessionView(debug(original), loop, opened_by="cell") for _ in range(MAX_OPEN_VIEWS + 1)
    ]
    assert [view.comm is None for view in views] == [True] + [False] * MAX_OPEN_VIEWS


def test_with_a_kernel_a_replay_is_offered_to_the_bridge(loop, monkeypatch):
    bridge = Bridge(loop)
    monkeypatch.setattr("labkit.view.take_over.main_loop", lambda: loop)
    monkeypatch.setattr("labkit.debugger.bridge.kernel_bridge", lambda: bridge)
    fragment = failure("schedule").view().fragment()
    (key,) = bridge.offered
    assert f'data-offer="{key}"' in fragment


def test_without_a_kernel_a_replay_offers_nothing():
    assert "data-offer" not in failure("schedule").view().fragment()


def test_a_replays_captions_stay_until_the_reader_changes_the_run(loop, sent):
    cluster = Cluster(SleepySeller, size=2)
    for client in ("c1", "c2"):
        cluster.client(client).call("n1", Buy())
        cluster.run(1.0)
    focus = Focus(says={"invoke": "{node} queues for a ticket."})
    offer = Offer(cluster.trace, ["cluster"], "minimal", focus)

    def clients_who_queue(*requests):
        view = take_over(offer, {"count": cluster.trace.count(0.5), "time": 0.5}, loop)
        assert view.header["layout"] == "full"
        for request in (*requests, {"type": "advance", "to": 1.5}):
            view.answer(request)
        while sent["events"]["now"] < 1.5:
            view.answer({"type": "advance", "to": 1.5})
        sentences = [say(caption["words"]) for caption in sent["events"]["story"]["captions"]]
        return [client for client in ("c1", "c2") if f"{client} queues for a ticket." in sentences]

    assert clients_who_queue() == ["c1", "c2"]
    assert clients_who_queue({"type": "fault", "action": "crash", "args": ["n2"]}) == ["c1"]
