"""A noun agrees with its number, and a report has one number for one moment."""

import re

import pytest

from labkit import Node
from labkit.authoring.result import ExerciseResult, PartResult
from labkit.authoring.result_view import result_text
from labkit.engine.trace.descriptions import count_of
from labkit.explore import Crashes, SystemModel, explore


@pytest.mark.parametrize(
    ("count", "noun", "text"),
    [
        (1.0, "point", "1 point"),
        (0.5, "point", "0.5 points"),
        (2_000, "crash", "2,000 crashes"),
        (2, "loss", "2 losses"),
        (0, "entry", "0 entries"),
        (3, "key", "3 keys"),
        (None, "message", "None messages"),
    ],
)
def test_a_noun_agrees_with_its_number(count, noun, text):
    assert count_of(count, noun) == text


def test_a_lab_of_one_point_has_no_plural():
    result = ExerciseResult(
        "tiny", "Tiny", ("Node",), (PartResult("only", "Only", 1, 1, "fine", runs=1),)
    )
    assert result_text(result).startswith("Tiny: 1 of 1 point\n")


@pytest.mark.usefixtures("slow")
def test_a_search_counts_its_faults_in_the_plural():
    report = explore(Node, model=SystemModel(faults=(Crashes(),)), runs=8, progress=False)
    assert re.search(r"Faults injected: \d+ crashes", report.text())


def test_a_counterexample_numbers_only_steps():
    class Fragile(Node):
        def start(self):
            raise ValueError("no")

    text = explore(Fragile, runs=1, progress=False).counterexample.text()
    assert re.search(r"step \d", text) and not re.search(r"event \d", text)
