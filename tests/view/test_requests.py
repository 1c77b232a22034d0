"""The requests of a live view: their clients, their card, their captions and their errors."""

import re
from unittest.mock import Mock

import pytest

from labkit import Cluster, Message, Node, on
from labkit.errors import LabkitError
from labkit.protocols import two_phase_commit
from labkit.protocols.sessions import Done, Get, Put, execute_once
from labkit.view import Replay, pictures
from labkit.view.director import Caption, say, transcript
from labkit.view.director.drawing_rows import elements_after
from labkit.view.director.your_requests import addressed
from labkit.view.live import LiveView
from labkit.view.requests import RequestButtons


class Store(Node):
    def start(self):
        self.data = {}
        self.sessions = {}

    @on(Get, Put)
    def command(self, msg, sender):
        return execute_once(self.data, self.sessions, sender, msg)


def numbered(click: int) -> list[Message]:
    return [Put("x", click, serial=click), Get("x")]


def view_of(cluster: Cluster) -> LiveView:
    stopped_loop = Mock(time=lambda: 0.0)
    return LiveView(cluster, stopped_loop, speed=None, buttons=RequestButtons(numbered, cluster))


def click(view: LiveView, to: str, index: int, **details) -> None:
    view.answer({"type": "fault", "action": "request", "args": [to, index]} | details)


def listed(replay: Replay) -> list[str]:
    data = replay.player_data()
    [requests] = elements_after(data["story"]["drawings"], len(data["events"]["time"]))["you"]
    return [item["text"] for item in requests["items"]]


def test_outstanding_requests_have_a_client_each_and_share_one_card():
    cluster = Cluster(Store, size=3, seed=1)
    view = view_of(cluster)
    cluster.partition({"n1"})
    cluster.crash("n3")
    click(view, "n3", 0)
    click(view, "n1", 0)
    cluster.run(5.0)
    click(view, "n1", 1)
    cluster.run(0.1)

    assert [operation.client for operation in cluster.history] == ["you-1", "you-2", "you-2"]
    for replay in (view.recording(), view.preview(), Replay(cluster)):
        assert listed(replay) == [
            "Put (x, 1) to n3: waiting",
            "Put (x, 2) to n1: Done",
            "Get x to n1: Value 2",
        ]
        assert pictures.RunData(replay.player_data()).clients == ["you"]
        assert "You send Put (x, 2) to n1." in replay.still().alt


def test_a_request_in_the_past_keeps_the_earlier_requests_and_replaces_the_later_ones():
    cluster = Cluster(Store, size=2, seed=1)
    view = view_of(cluster)
    click(view, "n1", 0)
    cluster.run(1.0)
    click(view, "n2", 0)
    click(view, "n1", 1, type="fork", time=0.5, count=cluster.trace.count(0.5))

    assert listed(view.recording()) == ["Put (x, 1) to n1: Done", "Get x to n1: waiting"]
    assert [operation.to for operation in cluster.history] == ["n1", "n2"]


class Careless(Node):
    @on(Put)
    async def put(self, msg, sender):
        if msg.key == "late":
            await self.sleep(1.0)
            return Done()
        if msg.key == "sent":
            self.send(sender, Done())
        if msg.key == "broken":
            raise ValueError("a bug")


@pytest.mark.parametrize(
    ("key", "sentence", "last_reply"),
    [
        ("x", "n1 receives your Put (x, 1), and has not replied yet.", "no reply yet"),
        ("late", "n1 receives your Put (late, 1), and has not replied yet.", "Done"),
        ("sent", "Done from n1 is not a reply to your Put (sent, 1).", "no reply yet"),
    ],
)
def test_a_request_that_has_arrived_says_that_it_has_no_reply_yet(key, sentence, last_reply):
    cluster = Cluster(Careless, size=1)
    cluster.client("you-1").invoke("n1", Put(key, 1), timeout=None)
    cluster.run(0.5)
    assert listed(Replay(cluster)) == [f"Put ({key}, 1) to n1: no reply yet"]
    assert sentence in transcript(cluster.trace)
    cluster.run(1.0)
    assert listed(Replay(cluster)) == [f"Put ({key}, 1) to n1: {last_reply}"]


@pytest.mark.parametrize("program", [Store, Careless])
def test_a_handler_that_replies_or_raises_gets_no_advice_on_replying(program):
    cluster = Cluster(program, size=1, raise_errors=False)
    cluster.link(duplicate=1.0)
    cluster.client("you-1").invoke("n1", Put("broken", 1), timeout=None)
    cluster.run(0.5)
    assert "A handler replies" not in transcript(cluster.trace)


def test_a_request_never_crashes_a_node_that_has_no_handler_for_it():
    cluster = Cluster(nodes={"n1": Store, "n2": two_phase_commit.Participant})
    assert view_of(cluster).preview().document["story"]["offer"]["nodes"] == ["n1"]
    with pytest.raises(LabkitError, match=r"n2 has no handler for Put.*: n1"):
        RequestButtons(numbered, cluster).send(cluster, "n2", 0)
    assert not cluster.history


@pytest.mark.parametrize(
    ("requests", "problem"),
    [
        (Get("x"), "a list of 1 to 8 messages"),
        ([], "a list of 1 to 8 messages"),
        (lambda click: None, "`requests(1)` returned None"),
        ([Get], "make a message, as in Get(key)"),
        (["Get x"], "'Get x' is not a message"),
        ([two_phase_commit.Transact("x", "1")], "no node has a handler for Transact"),
    ],
)
def test_bad_requests_get_an_error_that_lists_the_choices(requests, problem):
    with pytest.raises(LabkitError, match=re.escape(problem)) as error:
        Cluster(Store, size=1).view(requests=requests)
    assert "Get(key), Put(key, value, serial)" in str(error.value)


@pytest.mark.parametrize(
    ("template", "sentence"),
    [
        ("{} holds the lock.", "Your client holds the lock."),
        ("Get x from {} is lost.", "Get x from your client is lost."),
    ],
)
def test_captions_address_the_reader(template, sentence):
    assert say(addressed(Caption((template, "you-12"))).words) == sentence
