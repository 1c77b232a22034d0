"""The problem of the unit on load balancing."""

from statistics import fmean

import pytest

from labkit.catalog import import_file
from tests.harness.plays import play
from tests.harness.suites import COURSE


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
