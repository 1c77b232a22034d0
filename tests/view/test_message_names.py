"""A live view names the messages of any program. A recording would hide a name that comes late."""

import pickle
from functools import partial

import pytest

from labkit import Cluster, Message, Node, on
from labkit.protocols.raft import RaftLog
from labkit.view.director import Focus, transcript
from labkit.view.director.default_captions import full_label
from labkit.view.director.news import MAX_NAMES_IN_FLIGHT, News
from labkit.view.requests import RequestButtons
from tests.harness.plans import plan_problems
from tests.view.first_programs import Alarm, Beating, Order, saga
from tests.view.test_speed_curve import Kernel


@pytest.fixture(autouse=True)
def endless_lease(monkeypatch):
    monkeypatch.setattr("labkit.view.lease.LEASE_SECONDS", 100.0)


def watch(cluster, until, **options):
    """Play up to a virtual time. Return the kernel, and the sends whose names came with them."""
    kernel = Kernel(cluster, **options)
    kernel.play(cluster.now)
    kernel.wait(lambda: cluster.now >= until)
    named_sends = [
        (cluster.trace[seq], text)
        for batch in kernel.batches
        for seq, text in batch["story"]["names"]
        if batch["start"] <= seq < batch["length"]
    ]
    return kernel, named_sends


def seconds_in_flight(kernel, send):
    changes = [change for batch in kernel.batches for change in batch["speed_curve"]["changes"]]
    ends = [time for time, _ in changes[1:]] + [send.due]
    return sum(
        max(0, min(end, send.due) - max(start, send.time)) / rate
        for (start, rate), end in zip(changes, ends, strict=True)
    )


def test_each_message_of_a_saga_is_named_as_it_is_sent_and_flies_for_a_second():
    cluster = saga()
    cluster.client("ann").invoke("orchestrator", Order("hat", 500))
    kernel, named_sends = watch(cluster, until=0.5)
    assert [text for _, text in named_sends] == [
        "Order (hat, 500)",
        "Do (hat, 500)",
        "Result (ok=True)",
        "Do (hat, 500)",
        "Result (ok=False)",
        "Undo (hat)",
        "Result (ok=True)",
        "Result (ok=False)",
    ]
    assert all(seconds_in_flight(kernel, send) > 0.99 for send, _ in named_sends)


def test_a_recording_does_not_take_another_class_of_message_for_a_repetition():
    cluster = saga()
    for order, amount in [("hat", 1), ("cap", 2), ("car", 500)]:
        cluster.client("ann").call("orchestrator", Order(order, amount))
    assert "inventory receives Undo (car)" in transcript(cluster.trace)


def test_routine_messages_are_named_where_they_are_all_there_is():
    cluster = Cluster(Beating, size=2, seed=1)
    _, named_sends = watch(cluster, until=0.55)
    assert len(named_sends) == len(list(cluster.trace.select("send"))) == 10


def test_a_busy_picture_names_a_few_messages_and_then_only_those_that_are_new():
    cluster = Cluster(Beating, size=5, seed=1)
    cluster.run(0.35)
    cluster.client("ann").invoke("n2", Alarm())
    _, named_sends = watch(cluster, until=0.75)
    labels = {(round(send.time, 2), send.node, text) for send, text in named_sends}
    first_labels = {label for label in labels if label[0] == 0.1}
    assert len(first_labels) == MAX_NAMES_IN_FLIGHT
    assert labels - first_labels == {(0.35, "ann", "Alarm"), (0.4, "n2", "Beat (n2, 20 items)")}


def test_messages_that_wait_for_a_paused_node_leave_room_for_other_names():
    cluster = Cluster(Beating, size=2, seed=1)
    cluster.pause("n2")
    _, named_sends = watch(cluster, until=0.85)
    assert len(named_sends) == len(list(cluster.trace.select("send"))) == 8


@pytest.mark.parametrize(
    ("node_class", "focus"), [(RaftLog, Focus()), (Beating, Focus(watch=lambda *_: "busy"))]
)
def test_nothing_is_named_where_a_narrator_or_an_author_speaks(node_class, focus):
    cluster = Cluster(node_class, size=3, seed=1)
    _, named_sends = watch(cluster, until=0.4, focus=focus)
    assert any(cluster.trace.select("send"))
    assert not named_sends


@pytest.mark.parametrize(
    ("fields", "label"),
    [
        ({}, "Note"),
        ({"hops": 3}, "Note 3"),
        ({"low": 1, "high": 2}, "Note (low 1, high 2)"),
        ({"key": "x", "value": 7}, "Note (x, 7)"),
        ({"clock": [1, 0, 2]}, "Note [1, 0, 2]"),
        ({"state": dict.fromkeys(range(50))}, "Note (50 items)"),
        ({"leader": None, "text": ""}, "Note"),
        ({"source": "the savings account", "target": "the loan"}, "Note"),
    ],
)
def test_a_label_has_the_fields_that_are_short(fields, label):
    assert full_label({"$": "Note"} | fields) == label


class Word(Message):
    text: str


class Babbler(Node):
    """Never says the same thing twice."""

    def start(self):
        self.every(0.05, self.babble)

    def babble(self):
        self.broadcast(Word("".join(self.random.choices("abcdefgh", k=12))))

    @on(Word)
    def hear(self, msg, sender):
        pass


@pytest.mark.usefixtures("slow")
def test_what_is_remembered_for_the_names_does_not_grow_with_the_run(monkeypatch):
    monkeypatch.setattr("labkit.view.director.news.MAX_REMEMBERED_NAMES", 50)
    cluster = Cluster(Babbler, size=3, seed=1)
    cluster.link(loss=0.2)
    news = News(bool, {})
    sizes = []
    for seconds in (3, 30):
        start = len(cluster.trace)
        cluster.run(seconds)
        assert news.read(cluster.trace[start:])
        sizes.append(len(pickle.dumps(news)))
    assert sizes[1] < 1.2 * sizes[0]


def widest_layout(plan, width):
    return next(layout for layout in plan["floors"] if layout["width"] <= width)


def test_your_card_and_a_lone_server_have_their_own_columns_where_there_is_room():
    cluster = saga()
    cluster.run(0)
    buttons = RequestButtons([Order("hat", 500)], cluster)
    plan = Kernel(cluster, buttons=buttons).view.header["story"]["plan"]
    assert not plan_problems(plan)
    # The second layout is that of JupyterLab on a laptop, beside the file browser.
    wide, laptop, narrower = (
        {id: card["column"] for id, card in layout["cards"].items()}
        for layout in map(partial(widest_layout, plan), (1120, 935, 750))
    )
    assert wide == laptop == {"you": 0, "orchestrator": 1, "inventory": 2, "payment": 2}
    assert set(narrower.values()) == {0, 1}
