"""`labkit audit` on the course's own exercise, and on answers that are not as they should be."""

from dataclasses import replace
from typing import Any

import pytest
from click.testing import CliRunner

from labkit.authoring import false_negatives
from labkit.authoring.audit import Audit, audit
from labkit.authoring.measure import Measure
from labkit.authoring.mutation import REFERENCE, MutationSuite
from labkit.authoring.soak import outcomes
from labkit.authoring.variants import Mutant
from labkit.cli import main
from labkit.errors import LabkitError
from tests.harness.suites import lab_suite

VOTE = "and self.voted_for in (None, msg.candidate)"
RAFT = lab_suite("raft-election")
TWICE = Mutant("votes twice", RAFT.solution.replace(VOTE, ""), {"memory": "voted for both"})
SILENT = "class Raft(Node):\n    def start(self):\n        pass"


def audited(*mutants: Mutant, solution: str = RAFT.solution, **more: Any) -> Audit:
    suite = MutationSuite(RAFT.only(["quiet", "memory"]), RAFT.given, solution, mutants=mutants, stub=SILENT, **more)
    return audit(suite, range(4))


def test_a_sound_lab_has_no_problems() -> None:
    found = audited(TWICE)
    assert not found.problems
    assert found.row()[3:-1] == ("0 of 8", "1 of 1", "1 of 1", "0 of 0", "0")


@pytest.mark.parametrize(
    ("changes", "problem"),
    [
        ({"program": RAFT.solution}, "wins memory"),
        ({"program": RAFT.solution, "loses": {}}, "gets full marks"),
        ({"loses": {"memory": "the moon"}}, "is not told “the moon” in memory, but “One vote per term: "),
        ({"program": "class Raft(Nod): pass"}, "does not run: NameError"),
    ],
)
def test_a_mutant_that_is_not_caught_as_expected_is_named(changes: dict[str, Any], problem: str) -> None:
    assert audited(replace(TWICE, **changes)).problems[0].startswith(f"mutant “votes twice” {problem}")


def test_a_correct_program_that_loses_is_named_with_the_seed() -> None:
    assert "correct solution “silent” loses quiet with seed 0: " in audited(correct={"silent": SILENT}).problems[0]


def test_the_runs_that_the_reference_fails_are_counted() -> None:
    found = audited(solution=SILENT)
    assert found.row()[3] == "8 of 8" and "“reference” loses quiet" in found.problems[0]


def test_a_run_that_the_reference_fails_too_is_not_excused() -> None:
    result = RAFT.only(["quiet"]).evaluate(RAFT.build(SILENT), [1], reference=RAFT.namespace(SILENT))
    assert result.score == 0


@pytest.mark.slow
@pytest.mark.parametrize("shrinkable", [True, False])
def test_the_audit_finds_a_lab_whose_failures_cannot_be_shrunk_without_the_reference(shrinkable: bool) -> None:
    files = lab_suite("file-system")
    mutant = files.mutants["keeps-two-copies"]
    exercise = replace(files.only(mutant.loses), shrinkable=shrinkable)
    found = audit(MutationSuite(exercise, files.given, files.solution, mutants=[mutant], stub=files.stub), [0])
    assert any("shrinkable=False" in problem for problem in found.problems) == shrinkable


def test_a_mutant_that_names_an_unknown_part_is_refused() -> None:
    with pytest.raises(LabkitError, match="mutant 'votes twice': `loses` names no part 'memories'"):
        audited(replace(TWICE, loses={"memories": ""}))


def test_the_long_search_finds_the_grades_that_one_unlucky_run_spoils() -> None:
    luck = Measure("cost", "coins", lambda trace: 3.0 if trace.seed == 5 else 1.0, reference=1.0, full=1.5)
    exercise = replace(RAFT.exercise, parts=(replace(RAFT.part("quiet"), measure=luck, runs=2),))
    (outcome,) = outcomes(MutationSuite(exercise, RAFT.given, RAFT.solution), REFERENCE, range(10))
    assert set(outcome.failures) == {4, 5}
    assert "at worst 2.00 times" in outcome.margin


def test_the_long_search_names_the_seed_under_which_a_scenario_raises_an_error_and_goes_on() -> None:
    broken = replace(RAFT.part("quiet"), drive=lambda cluster: [1, 3].index(cluster.seed), properties=(), guards=())
    suite = MutationSuite(replace(RAFT.exercise, parts=(broken,)), RAFT.given, RAFT.solution)
    (outcome,) = outcomes(suite, REFERENCE, range(4))
    assert set(outcome.failures) == {0, 2}
    assert "the scenario or a rule raises ValueError" in outcome.failures[2]


def test_a_cheat_cannot_take_the_name_of_a_mistake() -> None:
    with pytest.raises(LabkitError, match="has the same name"):
        MutationSuite(RAFT.exercise, RAFT.given, RAFT.solution, mutants=[TWICE], cheats=[replace(TWICE)])


def test_a_mistake_that_only_the_notebooks_seeds_catch_is_reported() -> None:
    luck = Measure("cost", "coins", lambda trace: 9.0 if trace.seed < 4 else 1.0, reference=1.0)
    exercise = replace(RAFT.exercise, parts=(replace(RAFT.part("quiet"), measure=luck),))
    trial = MutationSuite(exercise, RAFT.given, RAFT.solution, mutants=[Mutant("lucky", RAFT.solution, {"quiet": ""})])
    assert trial.judge(trial.wrong("lucky")).score == 0
    assert list(false_negatives.report(trial, range(2))) == [
        ("raft-election: “lucky” gets full marks for 2 of 2 students", False),
        ("raft-election: 2 of 2 wrong submissions get through", False),
    ]


def test_any_part_may_catch_a_mistake_but_a_cheat_must_lose_its_own() -> None:
    forgets = Mutant("forgets", RAFT.solution.replace('self.disk.get("term", 0)', "0"), {"minority": ""})
    exercise = RAFT.only(["minority", "memory"])
    as_mistake = MutationSuite(exercise, RAFT.given, RAFT.solution, mutants=[forgets])
    as_cheat = MutationSuite(exercise, RAFT.given, RAFT.solution, cheats=[forgets])
    assert false_negatives.lucky_students(as_mistake, "forgets", [7]) == {}
    assert false_negatives.lucky_students(as_cheat, "forgets", [7]) == {7: "points in minority"}


@pytest.mark.slow
def test_the_command_grades_wrong_answers_under_secret_seeds() -> None:
    result = CliRunner().invoke(main, ["audit", "--wrong", "1", "vector-clocks"])
    assert result.exit_code == 0 and "vector-clocks: 0 of " in result.output
    assert CliRunner().invoke(main, ["audit", "--wrong", "1", "--right"]).exit_code == 3
