"""A program that sends subclasses of the given messages makes the same runs as one that doesn't."""

import ast
from typing import Any

import pytest

from labkit.authoring.mutation import MutationSuite
from labkit.authoring.parts import Part
from labkit.course.publish.edits.declaration import Edit, Fixed
from labkit.course.publish.edits.editor import Editor
from tests.harness.audit import sampled
from tests.harness.suites import LABS, lab_suite

# The first reference tests `type(msg) is Proposal`, and the second creates no given message.
UNSUITABLE_LABS = ("byzantine", "replicated-store")
SIMULATED_LABS = [
    lab for lab in LABS if lab_suite(lab).exercise.has_simulated_runs and lab not in UNSUITABLE_LABS
]
SOME_LABS = sampled(SIMULATED_LABS, always=["two-phase-commit", "paxos"])


def with_subclasses(suite: MutationSuite, source: str) -> str:
    """Return a program that creates an empty subclass wherever this one creates a given message."""
    return Editor(suite, Fixed()).apply(source, [Edit.SUBCLASSES])[0]


def outcome(suite: MutationSuite, source: str, part: str, seed: int) -> tuple[Any, ...]:
    run = suite.run(source, part, seed)
    if any(run.trace.select("error")):  # Its text has a line number, and may name the class.
        return run.violation and run.violation.property, len(run.trace)
    return run.violation and run.violation.cause, run.trace.digest()


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("lab", SOME_LABS)
def test_the_reference_makes_the_same_runs_with_subclasses(lab: str) -> None:
    suite = lab_suite(lab)
    subclassed = with_subclasses(suite, suite.solution)
    assert subclassed.strip() != ast.unparse(ast.parse(suite.solution))
    for part in suite.exercise.parts:
        if isinstance(part, Part):
            expected = outcome(suite, suite.solution, part.name, seed=1)
            assert outcome(suite, subclassed, part.name, seed=1) == expected, part.name


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("lab", SOME_LABS)
def test_a_mutant_fails_in_the_same_way_with_subclasses(lab: str) -> None:
    suite = lab_suite(lab)
    for mutant in list(suite.mutants.values())[:3]:
        source = str(mutant.program)
        part = next(iter(mutant.loses))
        seed = suite.known_seed(mutant, part)
        if isinstance(suite.part(part), Part):
            expected = outcome(suite, source, part, seed)
            assert outcome(suite, with_subclasses(suite, source), part, seed) == expected, mutant
