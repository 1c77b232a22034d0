"""Every concept: right programs pass, each wrong one loses its parts and is told why, and what learners are given gets
nothing. `labkit audit` does the same with many more runs."""

import pytest
from labkit.catalogue import FOLDER

from labkit.authoring.exercise import Part
from labkit.authoring.false_negatives import lucky_students
from labkit.authoring.labs import exercises
from labkit.authoring.mutation import MutationSuite, stub
from labkit.authoring.result_view import result_text
from tests.harness.suites import LABS, PROTOCOLS, SOLUTIONS, lab_suite, protocol_suite
from tests.view.claims import false_claims, tell

FILES = {
    "__init__", "answers", "beats", "cheats", "exercise", "figures", "mistakes", "protocol", "rules", "scenarios",
    "solution", "words",
}  # fmt: skip
ALL = [*map(protocol_suite, PROTOCOLS), *map(lab_suite, LABS)]
NAMES = exercises()


def each(kind: str) -> list[object]:
    """Each of the "right" programs, or of the "mistakes", as parameters of a test."""
    found = [(suite, name) for suite in ALL for name in getattr(suite, kind)]
    return [pytest.param(suite, name, id=f"{suite.exercise.name}: {name}") for suite, name in found]


@pytest.mark.parametrize("folder", sorted(path.parent for path in FOLDER.glob("*/__init__.py")), ids=lambda p: p.name)
def test_a_folder_says_what_it_is_and_has_a_protocol_or_a_file_for_each_algorithm(folder) -> None:
    files = {path.stem for path in folder.glob("*.py")}
    assert (folder / "__init__.py").read_text().startswith('"""')
    assert "protocol" in files or files - FILES or "exercise" in files
    assert ("answers" in files) == ("cheats" in files) == ("exercise" in files)
    assert ("mistakes" in files) == bool({"exercise", "scenarios"} & files)


@pytest.mark.parametrize("tried", ALL, ids=lambda suite: suite.exercise.name)
def test_an_exercise_is_tried_by_many_mistakes_and_each_part_is_lost_by_one(suite: MutationSuite) -> None:
    assert len(suite.mutants) >= 2
    if suite in map(lab_suite, LABS):
        assert len(suite.mutants) >= 6 and len(suite.correct) >= 2 and 2 <= len(suite.exercise.parts) <= 8
        lost = {part for mistake in suite.mutants.values() for part in mistake.loses}
        assert lost == {part.name for part in suite.exercise.parts}


@pytest.mark.parametrize(("tried", "right"), each("right"))
def test_a_right_program_passes(suite: MutationSuite, right: str) -> None:
    result = suite.judge(suite.correct[right], range(3))
    assert result.score == result.max, result_text(result)


@pytest.mark.parametrize(("tried", "name"), [*each("mistakes"), *each("cheats")])
def test_a_wrong_program_loses_its_parts_and_all_that_is_said_of_it_is_true(suite: MutationSuite, name: str) -> None:
    wrong, program = (suite.mutants | suite.cheats)[name], suite.wrong(name)
    told = False
    for part, words in wrong.loses.items():
        if isinstance(suite.part(part), Part):
            run = suite.run(program, part, wrong.seed)
            if not told:
                told = True
                assert not false_claims(run.trace, tell(run.trace)[:60])
            if run.violation is not None:
                assert words in f"{run.violation}. {run.violation.hint}"
                continue
        (result,) = suite.judge(program, [wrong.seed], [part]).parts
        assert words in result.told and (result.points == 0 if name in suite.cheats else not result.passed)


@pytest.mark.parametrize(
    ("lab", "name"),
    [
        ("bully", "answers-whether-it-leads-or-not"),
        ("fenced-lock", "keeps-the-greatest-token-in-memory"),
        ("mutual-exclusion", "tags-without-a-name"),
        ("raft-election", "counts-a-vote-that-comes-twice"),
        ("shards", "forgets-a-shard-as-it-sends-it"),
    ],
)
def test_a_mistake_that_random_faults_seldom_show_is_caught_under_secret_seeds(lab: str, name: str) -> None:
    assert not lucky_students(lab_suite(lab), name, range(6))


@pytest.mark.parametrize("name", NAMES)
def test_the_untouched_stub_gets_nothing_and_is_told_why(name: str) -> None:
    result = lab_suite(name).judge(stub(SOLUTIONS / f"{name}.ipynb"), range(1))
    assert result.score == 0, result_text(result)
    told = (
        "NotImplementedError",
        "There is no history yet",
        "There is no schedule yet",
        "has no log",
        "has no discarded",
    )
    assert any(said in result.parts[0].message for said in told)


def test_the_capstone_does_not_keep_restarting_servers_that_cannot_boot() -> None:
    run = lab_suite("sharded-store").run(stub(SOLUTIONS / "sharded-store.ipynb"), "together", 0)
    assert len(list(run.trace.select("start"))) < 200


def test_a_storm_of_messages_ends_a_run_on_a_slow_network() -> None:
    suite = lab_suite("failure-detector")
    run = suite.run(suite.wrong("does-not-number-its-lives"), "slow", 0)
    assert run.violation is not None and run.seconds < 25
