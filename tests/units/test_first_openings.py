"""In the first clusters to touch, a few clicks bring about what the title asks about."""

import pytest

from tests.harness.plays import play


@pytest.mark.usefixtures("slow")
def test_the_cafe_reads_two_orders_as_one():
    moves = [
        ("press", "Order tea"),
        ("press", "Order cake"),
        ("finish",),
        ("press", "The café reads"),
    ]
    attempt = play("sockets", "a stream of bytes", 0, moves)
    assert attempt.cluster.nodes["cafe"].orders == ["teacake"]


def test_only_the_slowest_radio_causes_a_false_alarm():
    attempts = [play("failure-detection", "false alarm", 0, delay=delay) for delay in (2, 3)]
    assert [attempt.cluster.nodes["guard"].flights > 0 for attempt in attempts] == [False, True]


@pytest.mark.usefixtures("slow")
def test_anns_fast_clock_defeats_bobs_later_change():
    moves = [("press", "Ann edits the list"), ("finish",), ("press", "Bob edits the list")]
    attempt = play("clocks", "the shopping list", 0, moves)
    assert attempt.cluster.nodes["ann"].text == "milk"


@pytest.mark.usefixtures("slow")
def test_the_first_audit_misses_coins():
    attempt = play("snapshots", "count the coins", 0, [("press", "Count the coins")])
    assert attempt.cluster.nodes["auditor"].total < 400


@pytest.mark.usefixtures("slow")
def test_bob_reads_the_old_dinner_after_anns_write_is_confirmed():
    moves = [
        ("press", "Ann changes the dinner in Paris"),
        ("run", 4.0),
        ("press", "Bob reads in Tokyo"),
    ]
    attempt = play("consistency", "what is for dinner", 0, moves)
    assert attempt.cluster.nodes["tokyo"].dinners == ["sushi"]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("unit", "name", "label"),
    [
        ("consistency", "what is for dinner", "Ann changes the dinner in Paris"),
        ("gossip-and-crdts", "three doors", "Enter by the north door"),
    ],
)
def test_a_press_that_begins_a_race_pauses_the_picture_each_time(unit, name, label):
    attempt = play(unit, name, 0, [("press", label), ("finish",), ("press", label)])
    assert [turn.time for turn in attempt.turns] == [move.time for move in attempt.moves]
    assert attempt.loss is None


@pytest.mark.usefixtures("slow")
def test_two_visitors_in_one_round_count_as_one():
    moves = [
        ("press", "Enter by the north door"),
        ("run", 0.5),
        ("press", "Enter by the east door"),
    ]
    attempt = play("gossip-and-crdts", "three doors", 0, moves)
    assert {door.visitors for door in attempt.cluster.nodes.values()} == {1}
