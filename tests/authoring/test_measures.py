"""Parts that are scored by a metric, between two targets."""

import math

import pytest
from hypothesis import given
from hypothesis import strategies as st

from labkit import Cluster, Node
from labkit.authoring.exercise import Exercise
from labkit.authoring.measure import Measure
from labkit.authoring.parts import Part


class Chatty(Node):
    NOTES = 4

    def start(self):
        for n in range(self.NOTES):
            self.note(f"{n}")


def notes(trace):
    return sum(1 for _ in trace.select("note"))


def evaluate(program):
    measure = Measure("remarks", "notes", notes, full=4, none=16)
    part = Part("few", "Few remarks", 10, lambda s: s.wait(0.1), (), size=1, measure=measure)
    return Exercise("Notes", ("Chatty",), (part,)).evaluate(
        lambda **o: Cluster(program, **o), range(3)
    )


def test_meeting_the_target_earns_all_points():
    outcome = evaluate(Chatty)
    assert outcome.score == 10 and outcome.parts[0].passed
    assert (
        "4 notes on average over 3 runs; full marks up to 4 notes, and none from 16 notes"
        in outcome.parts[0].message
    )


def test_twice_the_target_earns_partial_points_with_an_explanation():
    class Twice(Chatty):
        NOTES = 8

    outcome = evaluate(Twice)
    assert outcome.score == 5 and not outcome.parts[0].passed
    assert "8 notes" in outcome.parts[0].message and "none from 16" in outcome.parts[0].message
    assert "◐" in outcome._repr_mimebundle_()["text/html"]


def test_an_event_that_never_occurs_earns_no_points():
    measure = Measure("time to detect", "s", lambda trace: math.inf, full=1, none=4)
    assert measure.share([0.5, math.inf]) == 0
    assert "never occurred in 1 of 2 runs" in measure.sentence([0.5, math.inf])


@given(st.lists(st.floats(0, 1e6), min_size=1), st.floats(0.01, 1e3))
def test_higher_values_never_earn_more_points(values, target):
    measure = Measure("x", "s", notes, full=target, none=4 * target)
    share = measure.share(values)
    worse = measure.share([2 * value + 1 for value in values])
    assert 0 <= worse <= share <= 1


def test_the_share_falls_with_the_logarithm_of_the_ratio():
    measure = Measure("x", "s", notes, full=1.0, none=16.0)
    assert [measure.share([ratio]) for ratio in (1, 2, 4, 8, 16)] == pytest.approx(
        [1, 0.75, 0.5, 0.25, 0]
    )
