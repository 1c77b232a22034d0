"""The defaults do not guess what a message or a record means, and they mark a rounded number."""

import json
import math
from random import Random

import pytest

from labkit import Cluster, Message, Node, on
from labkit.engine.data.shortening import number_text
from labkit.engine.data.values import plain
from labkit.engine.trace.descriptions import brief, with_short_decimals
from labkit.view.director import Focus, Gauge, log_records, say, short, story, transcript
from labkit.view.director.default_captions import full_label, message_label
from labkit.view.director.drawing_rows import describe_nodes, elements_data
from labkit.view.director.your_requests import request_text
from labkit.view.layout.text import text_width, truncated
from tests.harness.frontend import run_with_frontend
from tests.view.test_exact_values import cells_of, holding


class Scale(Message):
    key: str
    value: int


class Swap(Message):
    key: str
    old: int | None
    value: int


class Ballot(Message):
    value: str
    abstains: bool


class Bid(Message):
    lot: str
    number: int


class Veto(Message):
    final: bool


@pytest.mark.parametrize(
    ("message", "brief_label", "label", "listed_request"),
    [
        (Scale("y", 3), "Scale (y, 3)", "Scale (y, 3)", "Scale (y, 3)"),
        (Swap("y", 1, 2), "Swap (y, 1, 2)", "Swap (y, old 1, value 2)", "Swap (y, 1, 2)"),
        (Swap("y", None, 2), "Swap (y, None, 2)", "Swap (y, None, 2)", "Swap (y, None, 2)"),
        (Bid("vase", 9), "Bid (vase, 9)", "Bid (vase, 9)", "Bid (vase, 9)"),
        (Veto(False), "Veto (final=False)", "Veto (final=False)", "Veto final=False"),
        (
            Ballot("A", True),
            "Ballot (A, …)",
            "Ballot (A, abstains=True)",
            "Ballot (A, abstains=True)",
        ),
    ],
)
def test_a_message_keeps_its_name_and_drops_no_field_silently(
    message, brief_label, label, listed_request
):
    data = plain(message)
    assert message_label(data) == brief_label
    assert full_label(data) == label
    assert request_text(data) == listed_request


def test_a_multiplication_is_neither_captioned_nor_labelled_as_an_assignment():
    class Multiplier(Node):
        def start(self):
            self.data = {"y": 4}

        @on(Scale)
        def scale(self, msg, sender):
            self.data[msg.key] *= msg.value

    cluster = Cluster(Multiplier, size=2)
    cluster.run(0.1)
    cluster.send("n2", "n1", Scale("y", 3))
    cluster.run(0.1)
    [caption] = [caption for caption in story(cluster.trace)["captions"] if "messages" in caption]
    assert say(caption["words"]) == "n1 receives Scale (y, 3) from n2."
    assert [label for _, label in caption["messages"]] == ["Scale (y, 3)"]


@pytest.mark.parametrize(
    ("entry", "text"),
    [
        (Scale("y", 3), "Scale(y, 3)"),
        ({"op": "decrement", "key": "y", "value": 3}, "decrement, y, 3"),
        ({"op": "refund", "amount": 5}, "refund, 5"),
        ({"value": "a", "version": 2, "deleted": True}, "a @ 2, deleted=True"),
        ({"command": "ship", "outcome": "undone"}, "ship, undone"),
        ({"term": 2, "command": Scale("y", 3)}, "Scale(y, 3)"),
        ({"term": 2, "members": ["n1"], "op": "evict"}, "n1, evict"),
        (("move", (3, 4)), "move, (3, 4)"),
    ],
)
def test_a_cell_says_what_its_record_holds(entry, text):
    [cell] = cells_of(holding({"data": [entry]}))
    assert cell["text"] == text


def test_a_narrators_log_writes_no_other_command_than_put_as_an_assignment():
    commands = [{"$": "Put", "key": "y", "value": 3}, plain(Scale("y", 3))]
    records = log_records([{"term": 1, "command": command} for command in commands])
    assert [item.text for item in records.items] == ["y=3", "Scale y 3"]


@pytest.mark.parametrize(
    ("value", "text"),
    [
        (4321.75, "4321.75"),
        (3.0, "3"),
        (123456789, "123456789"),
        (123456789.0, "123456789"),
        (123456789.25, "≈123456789"),
        (0.1 + 0.7, "≈0.8"),
        (2.9999999, "≈3"),
        (-2 / 3, "≈-0.666667"),
        (1e-9 / 3, "≈3.33333e-10"),
        (math.inf, "inf"),
        ([1.5, 200 / 3], "[1.5, ≈66.6667]"),
    ],
)
def test_a_number_has_six_digits_and_a_mark_if_it_is_rounded(value, text):
    assert short(value) == text


def test_close_numbers_differ_on_cards_in_tables_and_on_gauges():
    values = [4321.12, 4321.24, 4321.36]
    texts = list(map(str, values))
    cluster = holding(*({"data": value, "other": 0} for value in values))
    assert [cell["text"] for cell in cells_of(cluster)] == texts
    watched = story(cluster.trace, Focus(watch="data"))["watched"]
    assert [rows[-1][1] for rows in watched.values()] == [f"data {text}" for text in texts]

    gauges = {"n1": elements_data([Gauge(4321.12, 5000), Gauge(1 / 3, 1)])}
    assert describe_nodes(gauges, 0.0) == {"n1": "4321.12 of 5000; ≈0.333333 of 1"}


@pytest.mark.parametrize(
    ("text", "fitted"), [("87.6543", "≈88"), ("≈0.666667", "≈0.67"), ("mean 2.71828", "mean ≈2.7")]
)
def test_a_narrow_place_rounds_a_fraction_further(text, fitted):
    assert truncated(text, text_width(fitted), 12) == fitted


def test_a_failures_texts_mark_rounded_numbers_and_keep_different_ones_apart():
    assert brief([0.1 + 0.7, 0.8, 10 / 3]) == "[≈0.8, 0.8, ≈3.333333]"
    assert with_short_decimals("0.0000123456789") == "≈1.23457e-05"
    assert with_short_decimals("5.00000001 < 5.00000002") == "5.00000001 < 5.00000002"


@pytest.mark.usefixtures("nodejs", "slow")
def test_the_player_writes_numbers_as_python_does(tmp_path):
    rng = Random(1)
    numbers = [0.0, -0.0, 0.125, 2.5, 1234.625, 999999.5, 0.00009999999, 1e-4, 1e16, 1e16 - 2]
    for power in range(-12, 24):
        numbers += [10.0**power, rng.uniform(-1, 1) * 10.0**power]
    cases = [(number, digits) for number in numbers for digits in (1, 2, 6)]
    script = f"""
    import {{ formatNumber }} from "./frontend/base/words.js";
    console.log(JSON.stringify({json.dumps(cases)}.map((pair) => formatNumber(...pair))));
    """
    assert json.loads(run_with_frontend(script, tmp_path)) == [number_text(*pair) for pair in cases]


def test_a_short_label_shows_where_it_leaves_fields_out():
    message = {"$": "CompareAndSet", "key": "x", "expected": 8, "value": 42}
    assert message_label(message) == "CompareAndSet (x, …, 42)"
    request = {"$": "Request", "client": "client1", "number": 2, "command": {"$": "Get"}}
    assert message_label(request) == "Request (…, 2, …)"


def test_a_transcript_has_the_time_of_the_arrival_and_a_write_to_the_disk_is_a_change():
    class Bump(Message):
        is_shown: bool

    class Counter(Node):
        def start(self):
            self.count = 0

        @on(Bump)
        def bump(self, msg, sender):
            if msg.is_shown:
                self.count += 1
            self.disk["bumps"] = self.disk.get("bumps", 0) + 1

    cluster = Cluster(Counter, size=2, latency=0.25)
    cluster.run(0)
    for is_shown in (True, False, False):
        cluster.send("n2", "n1", Bump(is_shown))
        cluster.run(1.0)
    text = transcript(cluster.trace)
    assert "0.250 s  n1 receives Bump" in text
    assert "nothing changes" not in text
