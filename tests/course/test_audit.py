"""`labkit audit` on the course's own exercise, and on answers that are not as they should be."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from labkit.authoring import false_negatives
from labkit.authoring.audit import Audit, audit
from labkit.authoring.measure import Measure
from labkit.authoring.mutation import OWN, Mutant, MutationSuite
from labkit.authoring.soak import outcomes
from labkit.cli import main
from labkit.errors import LabkitError
from tests.harness.suites import SOLUTIONS, lab_suite

VOTE = "and self.voted_for in (None, msg.candidate)"
TWICE = Mutant("votes twice", [(VOTE, "")], {"memory": "voted for both"})
RAFT = lab_suite("raft-election")


def audited(*mistakes: Mutant, right: dict[str, str] | None = None) -> Audit:
    suite = MutationSuite(RAFT.exercise, RAFT.given, RAFT.solution, correct=right, mutants=mistakes)
    return audit(suite, "class Raft(Node):\n    pass", 6)


def test_an_exercise_that_is_in_order_has_no_problems() -> None:
    found = audited(TWICE)
    assert not found.problems
    assert " ".join(found.row()[:-1]) == "raft-election 5 10 1 of 1 1 of 1 0 of 0 0"


def test_a_mistake_that_wins_is_named_with_the_part_that_it_wins() -> None:
    harmless = replace(TWICE, program=[(VOTE, "and self.voted_for in (msg.candidate, None)")])
    assert audited(harmless).problems == ["mistake “votes twice” wins memory"]


def test_a_mistake_that_is_not_told_why_is_named() -> None:
    problems = audited(replace(TWICE, loses={"memory": "the moon"})).problems
    assert "mistake “votes twice” is not told “the moon” in memory, but “One vote per term: " in problems[0]


def test_a_right_answer_that_loses_is_named_with_the_reason() -> None:
    silent = {"silent": "class Raft(Node):\n    def start(self):\n        pass"}
    assert "right answer “silent” loses quiet: " in audited(TWICE, correct=silent).problems[0]


@pytest.mark.parametrize(
    ("wrong", "words"),
    [
        ({"program": [("and self.votes_for", "")]}, "'and self.votes_for', which is not in the solution"),
        ({"loses": {"memories": ""}}, "which parts does it lose? The parts are quiet"),
        ({"loses": {}}, "which parts does it lose? The parts are quiet"),
    ],
)
def test_a_mistake_that_cannot_be_tried_is_explained(wrong: dict[str, Any], words: str) -> None:
    mistake = replace(TWICE, **wrong)
    with pytest.raises(LabkitError) as error:
        MutationSuite(RAFT.exercise, RAFT.given, RAFT.solution, mutants=[mistake])
    assert words in str(error.value) and "raft-election, mistake 'votes twice'" in str(error.value)


@pytest.mark.parametrize("name", ["rpc", "nothing"])
def test_the_command_says_where_the_solved_notebooks_are_missing(name: str, tmp_path: Path) -> None:
    result = CliRunner().invoke(main, ["audit", name, "--solutions", str(tmp_path)])
    assert result.exit_code == 3
    assert f"{name}.ipynb is missing: run this where the course is, or give --solutions" in result.output


def test_the_long_search_names_the_program_the_part_and_the_seeds_that_fail() -> None:
    silent = {"silent": "class Raft(Node):\n    def start(self):\n        pass"}
    trial = MutationSuite(RAFT.exercise, RAFT.given, RAFT.solution, correct=silent)
    found = {(outcome.program, outcome.part): set(outcome.failures) for outcome in outcomes(trial, [3, 4])}
    assert found[OWN, "quiet"] == set()
    assert found["silent", "quiet"] == {3, 4}


def test_the_long_search_finds_the_grades_that_one_unlucky_run_spoils() -> None:
    luck = Measure("cost", "coins", lambda trace: 3.0 if trace.seed == 5 else 1.0, reference=1.0, full=1.5)
    exercise = replace(RAFT.exercise, parts=(replace(RAFT.part("quiet"), measure=luck, runs=2),))
    (outcome,) = outcomes(MutationSuite(exercise, RAFT.given, RAFT.solution), range(10))  # the mean of all ten is fine
    assert set(outcome.failures) == {4, 5}
    assert "at worst 2.00 times" in outcome.margin


def test_the_long_search_names_the_seed_under_which_a_scenario_raises_an_error_and_goes_on() -> None:
    broken = replace(RAFT.part("quiet"), drive=lambda cluster: [1, 3].index(cluster.seed), properties=(), guards=())
    (outcome,) = outcomes(MutationSuite(replace(RAFT.exercise, parts=(broken,)), RAFT.given, RAFT.solution), range(4))
    assert set(outcome.failures) == {0, 2}
    assert "the scenario or a rule raises ValueError" in outcome.failures[2]


def test_the_long_search_tries_the_protocols_too() -> None:
    result = CliRunner().invoke(main, ["audit", "--protocols", "--seeds", "2", "quorum-store"])
    assert result.exit_code == 0 and "the exercise" not in result.output
    assert "quorum-store, the protocol, storm: 0 of 2 runs fail" in result.output
    result = CliRunner().invoke(main, ["audit", "--right", "quorum"])
    assert result.exit_code == 3
    assert "there is no exercise and no protocol 'quorum'; there are: bully, " in result.output


def test_a_cheat_cannot_take_the_name_of_a_mistake() -> None:
    with pytest.raises(LabkitError, match="has the same name"):
        MutationSuite(RAFT.exercise, RAFT.given, RAFT.solution, mutants=[TWICE], cheats=[replace(TWICE)])


def test_a_mistake_that_only_the_notebooks_seeds_catch_is_reported() -> None:
    luck = Measure("cost", "coins", lambda trace: 9.0 if trace.seed < 4 else 1.0, reference=1.0)
    exercise = replace(RAFT.exercise, parts=(replace(RAFT.part("quiet"), measure=luck),))
    trial = MutationSuite(exercise, RAFT.given, RAFT.solution, mutants=[Mutant("lucky", [], {"quiet": ""})])
    assert trial.judge(trial.wrong("lucky")).score == 0
    assert list(false_negatives.report(trial, range(2))) == [
        ("raft-election: “lucky” gets full marks for 2 of 2 students", False),
        ("raft-election: 2 of 2 wrong submissions get through", False),
    ]


def test_any_part_may_catch_a_mistake_but_a_cheat_must_lose_its_own() -> None:
    forgets = Mutant("forgets", [('self.disk.get("term", 0)', "0")], {"minority": ""})  # where nobody restarts
    exercise = RAFT.only(["minority", "memory"])
    as_mistake = MutationSuite(exercise, RAFT.given, RAFT.solution, mutants=[forgets])
    as_cheat = MutationSuite(exercise, RAFT.given, RAFT.solution, cheats=[forgets])
    assert false_negatives.lucky_students(as_mistake, "forgets", [7]) == {}
    assert false_negatives.lucky_students(as_cheat, "forgets", [7]) == {7: "points in minority"}


def test_the_command_grades_wrong_answers_under_secret_seeds() -> None:
    result = CliRunner().invoke(main, ["audit", "--wrong", "1", "--solutions", str(SOLUTIONS), "vector-clocks"])
    assert result.exit_code == 0 and "vector-clocks: 0 of " in result.output
    assert CliRunner().invoke(main, ["audit", "--wrong", "1", "--right"]).exit_code == 3
