"""The problem of the unit on load balancing."""

from itertools import starmap
from statistics import fmean

import pytest

from labkit.catalog import import_file
from tests.harness.audit import every_nth, in_audit
from tests.harness.plays import play
from tests.harness.suites import COURSE
from tests.harness.units import judge, passes, rejection


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("servers", "work", "expected"), [(2, 0.5, 2.0), (1, 0.25, 1.0)])
def test_problem_1_one_fast_server_halves_the_response_time(servers, work, expected, monkeypatch):
    queueing = import_file(COURSE.unit("load-balancing"), "queueing")
    monkeypatch.setattr(queueing, "WORK", work)
    day = queueing.simulate(queueing.at_random, servers, load=3 * work / servers, orders=40_000)
    assert fmean(day.times) == pytest.approx(expected, rel=0.1)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("goal", "moves", "reason"),
    [
        (0, [("set", "load", 6)], "1.5 a second, and can do 0.67"),
        (0, [("set", "load", 1)], "can carry more"),
        (0, [("set", "load", 3)], "0.75 a second, and can do 0.67"),
        (1, [("set", "policy", "least connections")], "at 5 a second, but"),
        (1, [("set", "policy", "least connections"), ("set", "load", 7)], "together cannot do 7"),
        (1, [("set", "policy", "random")], "s4 gets a quarter"),
        (1, [("set", "policy", "least connections"), ("set", "load", 8)], "together cannot do 8"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(goal, moves, reason):
    assert reason in play("load-balancing", "one slow server", goal, moves).loss.reason


NEEDED = """
def servers_needed(rate, work, target):
    for count in range(1, {limit}):
        if rate * work < count and {seconds} <= target:
            return count
"""
SECONDS = "work / (1 - rate * work / count)"
CHOOSE = "def choose(servers, length, random): return min({}, key=length)"
REMOVES_A_SERVER = """
def choose(servers, length, random):
    first = random.choice(servers)
    servers.remove(first)
    return min(first, random.choice(servers), key=length)
"""
LUCKY_ANSWERS = [
    ("enough servers", NEEDED.format(limit=1000, seconds=SECONDS), "returned None"),
    ("enough servers", NEEDED.format(limit=10**6, seconds=f"round({SECONDS}, 4)"), "returned"),
    ("two looks", CHOOSE.format("random.sample(servers[:100], 2)"), "Only 100 of the"),
    ("two looks", CHOOSE.format("random.sample(range(len(servers)), 2)"), "not in `servers`"),
]
# Answers with rarer mistakes, such as a limit that the task does not have.
RARELY_WRONG = [
    ("two looks", REMOVES_A_SERVER, "has changed the list"),
    ("enough servers", NEEDED.format(limit=100_000, seconds=SECONDS), "returned None"),
    (
        "enough servers",
        NEEDED.format(limit=10**6, seconds=f"rate * work / count < 0.9995 and {SECONDS}"),
        "1 would be enough",
    ),
    ("two looks", CHOOSE.format("random.sample(servers[:256], 2)"), "Only 256 of the"),
]
OTHER_STYLES = [
    ("enough servers", "def servers_needed(r, w, t): return -int(-r // (1 / w - 1 / t))"),
    ("two looks", CHOOSE.format("[random.choice(servers[side::2]) for side in (0, 1)]")),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [*every_nth(2, LUCKY_ANSWERS), *starmap(in_audit, RARELY_WRONG)],
    ids=lambda value: value[-30:],
)
def test_an_answer_that_fits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("load-balancing", step, code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"), every_nth(2, OTHER_STYLES), ids=lambda value: value[-30:]
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("load-balancing", step, code)
    assert passes(card), card.text


ROUNDS_UP_A_WHOLE_NUMBER = """
def servers_needed(rate, work, target):
    return int(rate * work / (1 - work / target)) + 1
"""


@pytest.mark.usefixtures("slow")
def test_a_count_that_meets_the_target_exactly_is_enough():
    verdict = rejection("load-balancing", "enough servers", ROUNDS_UP_A_WHOLE_NUMBER)
    assert "4 would be enough" in verdict
