"""A picture shows the value that a node holds, and values that differ look different."""

import re

import pytest

from labkit import Cluster, Message, Node, on
from labkit.engine.data.values import plain
from labkit.protocols.sessions import Done, Value
from labkit.view import Replay
from labkit.view.big_integers import with_big_integers
from labkit.view.director import Focus, say, story
from labkit.view.director.default_captions import full_label
from tests.view.test_tables import last_elements, words

BIG = 2**60
LONG_TEXT = "the same words, over and over again, until at last: "
LOOK_ALIKES = [
    (BIG + 1, BIG + 2),
    (-BIG - 1, -BIG - 2),
    (2**90 + 1, 2**90 + 2),
    (0.1 + 0.2, 0.3),
    (1, True),
    ([0], [False]),
    (1, "1"),
    (None, "None"),
    ("a b", "a  b"),
    ("a", "a "),
    ("a b", "a\tb"),
    (LONG_TEXT + "yes", LONG_TEXT + "no", "other " + LONG_TEXT, LONG_TEXT + "yes!"),
    ([[1, 2], [3]], [[1], [2, 3]]),
    ({"value": "a", "writer": "n1"}, {"value": "a", "writer": "n2"}, {"value": "a"}),
    ({"key": "x", "value": 1, "serial": 1}, {"key": "x", "value": 1, "serial": 2}),
]


def holding(*attributes: dict) -> Cluster:
    class Holder(Node):
        def start(self):
            vars(self).update(attributes[int(self.id[1:]) - 1])

    cluster = Cluster(Holder, size=len(attributes))
    cluster.run(0.1)
    return cluster


def cells_of(cluster: Cluster) -> list[dict]:
    return [last_elements(cluster, id, show=["data"])[0]["cells"][0] for id in cluster.ids]


@pytest.mark.parametrize("values", LOOK_ALIKES, ids=str)
def test_replicas_that_differ_have_different_tints_and_texts(values):
    cells = cells_of(holding(*({"data": {"x": value}} for value in values)))
    assert len({cell["colour"] for cell in cells}) == len(values)
    assert len({" ".join(cell["text"].split()) for cell in cells}) == len(values)


def test_equal_numbers_and_reordered_dicts_do_not_differ():
    first, second = cells_of(
        holding({"data": {"x": {"a": 1, "b": 2}}}, {"data": {"x": {"b": 2.0, "a": 1}}})
    )
    assert first == second
    assert "colour" not in first


def test_log_entries_and_members_that_differ_in_one_field_have_different_texts():
    entries = [{"term": 1, "command": "a", "serial": serial} for serial in (1, 2)]
    cells = cells_of(holding(*({"data": [entry]} for entry in entries)))
    assert [cell["text"] for cell in cells] == ["a, 1", "a, 2"]

    (row,) = last_elements(holding({"data": {(1, "a"), ("1", "a")}}))
    assert len({cell["head"] for cell in row["cells"]}) == 2


def test_a_narrow_cell_shows_where_its_text_differs():
    cluster = holding(*({"data": dict.fromkeys("abcdefgh", BIG + last)} for last in (1, 2)))
    assert {"…977", "…978"} <= set(words(Replay(cluster, at=0.1).first_frame().svg))


@pytest.mark.parametrize("values", [(BIG + 1, BIG + 2), (1, "1"), ("a b", "a  b")], ids=str)
def test_watched_values_that_differ_have_different_labels_and_outcomes(values):
    told = story(holding(*({"x": value, "y": 0} for value in values)).trace, Focus(watch="x"))
    assert len({rows[-1][1] for rows in told["watched"].values()}) == 2
    outcomes = [re.findall(" is (.*) at", say(words)) for words in told["outcome"]["phrases"]]
    assert outcomes[0] != outcomes[1]


def test_big_integers_travel_beside_the_data_which_stays_as_it_is():
    data = {"safe": 2**53 - 1, "nested": [{"a": -(2**53)}], "float": 1e20, "text": f" {BIG},"}
    assert with_big_integers(data) == data | {
        "big_integers": [[["nested", 0, "a"], "-9007199254740992"]]
    }


def test_a_flag_that_is_an_answer_is_written_with_its_value():
    labels = [full_label(plain(message)) for message in (Done(), Done(False), Value(False))]
    assert labels == ["Done (result=True)", "Done (result=False)", "Value (value=False)"]


class Announcement(Message):
    text: str


class Neighbour(Node):
    def start(self):
        self.heard = 0
        if self.id == "n2":
            self.after(0.1, self.send, "n3", Announcement("for my nearest neighbour"))

    @on(Announcement)
    def hear(self, msg, sender):
        self.heard += 1


def test_a_moving_picture_has_no_label_that_would_hide_its_nodes():
    def has_label(size):
        cluster = Cluster(Neighbour, size=size, latency=0.1)
        cluster.run(0.3)
        svg = Replay(cluster).opening().svg
        return any(text.startswith("Announcement (") for text in words(svg))

    assert has_label(3)
    assert not has_label(8)
