"""An animation draws its subject from elements, which the director records as they change."""

import json

import pytest

from labkit import Cluster, LabkitError, Message, Node, on
from labkit.view import Replay
from labkit.view.director import (
    CaptionWarning,
    Chart,
    Countdown,
    Director,
    Focus,
    Gauge,
    Item,
    Queue,
    Records,
    Series,
    Tag,
    Tally,
    cell_records,
    log_records,
    story,
)
from labkit.view.director.drawing_rows import elements_after, without_first_events
from tests.view.runs import RaftLike


class Job(Message):
    number: int


class Producer(Node):
    def start(self):
        self.sent = 0
        self.every(0.01, self.produce)

    def produce(self):
        self.sent += 1
        self.send("server", Job(number=self.sent))


class SlowServer(Node):
    def start(self):
        self.queue = []
        self.every(0.1, self.serve)

    @on(Job)
    def enqueue(self, msg: Job, sender: str):
        self.queue = [*self.queue, msg.number]

    def serve(self):
        self.queue = self.queue[1:]


def overloaded(seconds: float) -> Cluster:
    cluster = Cluster(nodes={"producer": Producer, "server": SlowServer}, seed=1)
    cluster.run(seconds)
    return cluster


def draw_queue(node, state):
    if node == "producer":
        return [Gauge(state["sent"], maximum=200, title="sent")]
    items = [Item(since=number / 100, retry=number % 3 == 0) for number in state["queue"]]
    return [Queue(items, patience=0.5), Records(["open"], title="sign", durable=True)]


def tag_job(flight):
    number = flight.message["number"]
    return Tag(f"job number {number} of very many", colour="violet") if number % 50 == 0 else None


FOCUS = Focus(draw=draw_queue, messages=tag_job, watch=lambda node, state: str(state.get("sent")))


@pytest.mark.usefixtures("slow")
def test_a_queue_is_drawn_with_all_of_its_items():
    cluster = overloaded(1.55)
    queue, _ = elements_after(story(cluster.trace, FOCUS)["drawings"], len(cluster.trace))["server"]
    waiting = cluster.nodes["server"].queue
    assert queue["count"] == len(waiting) > 99
    assert [item["since"] for item in queue["items"]] == [number / 100 for number in waiting]


@pytest.mark.usefixtures("slow")
def test_the_rows_of_a_growing_queue_grow_linearly():
    short, long = (story(overloaded(seconds).trace, FOCUS)["drawings"] for seconds in (0.5, 1.5))
    assert len(json.dumps(long)) < 3.3 * len(json.dumps(short))


@pytest.mark.usefixtures("slow")
def test_a_live_player_is_sent_each_row_once():
    cluster = overloaded(0.3)
    director = Director(cluster.trace, FOCUS)
    first = director.since()
    cluster.run(0.3)
    second = director.since(read=first["read"])
    whole = story(cluster.trace, FOCUS)
    assert first["drawings"] + second["drawings"] == whole["drawings"]
    labels = first["watched"]["producer"] + second["watched"]["producer"]
    assert labels == whole["watched"]["producer"]


def test_a_recording_without_the_first_events_draws_the_same():
    trace = overloaded(0.5).trace
    rows = story(trace, FOCUS)["drawings"]
    window = without_first_events(rows, 100)
    assert len(window) < len(rows)
    assert elements_after(window, len(trace) - 100) == elements_after(rows, len(trace))


def test_a_crashed_node_keeps_only_its_durable_elements():
    cluster = overloaded(0.1)
    cluster.crash("server")
    elements = elements_after(story(cluster.trace, FOCUS)["drawings"], len(cluster.trace))
    assert [element["title"] for element in elements["server"]] == ["sign"]


class Forgetful(RaftLike):
    def start(self):
        self.log = [[1, "stored"], [1, "only in memory"]]
        self.commit_index = 1
        self.disk["log"] = self.log[:1]


def test_a_narrator_draws_a_crashed_node_from_its_disk():
    cluster = Cluster(Forgetful, size=1)
    cluster.run(0.1)
    cluster.crash("n1")
    rows = story(cluster.trace)["drawings"]
    running, *_ = elements_after(rows, len(cluster.trace) - 1)["n1"]
    crashed, *_ = elements_after(rows, len(cluster.trace))["n1"]
    assert running["count"] == 2
    assert [item["text"] for item in crashed["cells"] if "text" in item] == ["stored"]


@pytest.mark.parametrize(("first_on_disk", "tentative"), [("a", ["b"]), ("stale", ["stale", "b"])])
def test_a_crash_does_not_make_a_committed_entry_tentative(first_on_disk, tentative):
    class Follower(RaftLike):
        def start(self):
            self.log = [[1, "a"], [1, "b"]]
            self.commit_index = 1
            self.disk["log"] = [[1, first_on_disk], [1, "b"]]

    cluster = Cluster(Follower, size=1)
    cluster.run(0.1)
    cluster.crash("n1")
    for focus, field in ((Focus(), "cells"), (Focus(messages=lambda flight: None), "items")):
        log, *_ = elements_after(story(cluster.trace, focus)["drawings"], len(cluster.trace))["n1"]
        assert [item["text"] for item in log[field] if item.get("tentative")] == tentative


def test_a_long_log_shows_its_last_entries_and_counts_the_others():
    log = [{"term": 1, "command": {"key": "x", "value": value}} for value in range(100)]
    records = log_records(log, committed=99)
    assert records.items[-2:] == [Item("x=98"), Item("x=99", tentative=True)]
    assert records.earlier + len(records.items) == 100


def test_a_message_is_tagged_even_if_its_step_changes_nothing():
    class Silent(Node):
        def start(self):
            self.after(0.1, self.tell)

        def tell(self):
            self.send("server", Job(number=50))

    cluster = Cluster(nodes={"producer": Silent, "server": SlowServer})
    cluster.run(0.2)
    [(_, message_id, tag)] = story(cluster.trace, Focus(messages=tag_job))["drawings"]
    assert message_id == next(iter(cluster.trace.select("send"))).id
    assert tag == {"text": "job number 50 of very many", "colour": "violet"}


def test_with_tags_a_caption_does_not_label_the_other_messages_that_its_step_sends():
    def labels(**options):
        told = story(overloaded(0.015).trace, Focus(says={"sent": "It sends."}, **options))
        return [label for caption in told["captions"] for _, label in caption.get("messages", ())]

    assert labels() == ["Job 1"]
    assert labels(messages=tag_job) == []


@pytest.mark.parametrize(
    ("result", "error"),
    [
        (Records(["a"]), "it returned a Records; return a list of elements"),
        (["text"], "'text' is not an element"),
        ([Records("abc")], "Records.items is 'abc', but must be a list"),
        ([Records([Item("a", colour="teal")])], "no colour 'teal'"),
        ([Queue([3])], "3 is not an Item"),
        ([Tally([], needed=4, out_of=3)], "cannot need 4 votes out of 3"),
        ([Gauge(float("nan"), maximum=1)], "Gauge.value is nan, but must be a finite number"),
        ([Chart([], maximum=1, capacity=0)], "must be positive"),
        ([Gauge(1, maximum=0)], "must be positive"),
        ([Countdown("lease", start=1.0)], "both `start` and `end`"),
    ],
)
def test_a_bad_result_of_draw_is_reported_once(result, error):
    with pytest.warns(CaptionWarning, match=f"`draw` failed with .*{error}"):
        told = story(overloaded(0.05).trace, Focus(draw=lambda node, state: result))
    assert len(told["problems"]) == 1
    assert told["captions"]


def test_an_exception_in_an_authors_function_names_its_line():
    with pytest.warns(CaptionWarning, match=r"`messages` failed in test_elements.py, line \d+"):
        story(overloaded(0.05).trace, Focus(messages=lambda flight: flight.message["amount"]))


@pytest.mark.parametrize(
    ("groups", "error"),
    [
        ({"A": ["sever"]}, "names 'sever', but the nodes are producer and server"),
        ({"A": ["server"], "B": ["server"]}, "server is in the groups 'A' and 'B'"),
        ({"A": "server"}, "needs a list of node ids"),
    ],
)
def test_a_group_must_name_nodes_of_its_own(groups, error):
    with pytest.raises(LabkitError, match=error):
        Replay(overloaded(0.01), groups=groups)


def test_an_absurd_queue_length_is_not_drawn():
    class Swamped(Node):
        drawn = {"protocol": "load_balancing"}

        def start(self):
            self.queue = 3 if self.id == "n1" else 10**15
            self.active = 0

    cluster = Cluster(Swamped, size=2)
    cluster.run(0.01)
    told = story(cluster.trace)
    elements = elements_after(told["drawings"], len(cluster.trace))
    queues = [node for node in elements for element in elements[node] if element["kind"] == "queue"]
    assert queues == ["n1"]
    assert not told["problems"]


def test_a_long_key_is_shortened():
    [item] = cell_records({"store": {"k" * 1000: 1}}).items
    assert len(item.text) < 40


def test_the_still_picture_states_the_elements_in_words():
    cluster = overloaded(0.055)
    fragment = Replay(cluster, at=cluster.now, draw=draw_queue).fragment()
    assert f"queue: {len(cluster.nodes['server'].queue)} waiting; sign: open" in fragment
    assert "sent: 5 of 200" in fragment


def test_a_gauge_with_a_unit_does_not_state_its_maximum():
    cluster = overloaded(0.01)
    gauge = Gauge(6, maximum=30, title="sent", unit="a second")
    replay = Replay(cluster, at=cluster.now, draw=lambda node, state: [gauge])
    assert "sent: 6 a second" in replay.fragment()


def test_a_chart_keeps_its_latest_values_and_states_the_last():
    trace = overloaded(0.01).trace
    chart = Chart([Series("sent", [6, 12, 24])], maximum=30, capacity=2)
    drawings = story(trace, Focus(draw=lambda node, state: [chart]))["drawings"]
    (drawn,) = elements_after(drawings, len(trace))["server"]
    assert drawn["series"] == [{"text": "24 sent", "values": [12, 24], "colour": None}]


def test_the_player_is_told_the_capacity_of_a_queue():
    trace = overloaded(0.01).trace
    focus = Focus(draw=lambda node, state: [Queue([Item()], capacity=8)])
    (queue,) = elements_after(story(trace, focus)["drawings"], len(trace))["server"]
    assert (queue["count"], queue["slots"]) == (1, 8)


def test_a_run_that_is_taken_over_keeps_its_drawing():
    focus = Focus(draw=draw_queue, messages=tag_job, groups={"A": ["server"]})
    assert focus.for_any_run() == focus


def test_a_long_text_in_a_store_shows_what_was_appended_last():
    [item] = cell_records({"store": {"x": "ann10 bob10 joe11 joe11 "}}).items
    assert item.text == "x = …joe11 joe11"


def test_an_append_in_a_log_does_not_look_like_an_assignment():
    log = [{"$": kind, "key": "x", "value": "a"} for kind in ("Put", "Append")]
    assert [item.text for item in log_records(log).items] == ["x=a", "x+=a"]


def test_a_stored_string_is_drawn_even_if_it_looks_like_an_object():
    [item] = cell_records({"store": {"x": "<Empty>"}}).items
    assert item.text == "x = <Empty>"
