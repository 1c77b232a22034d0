"""The referee's scoring: strict runs, parts without a score, and the search for rare bugs."""

import re
from html import unescape

import pytest

from labkit.authoring.labs import load
from labkit.grade.judging import grader, referee
from labkit.grade.results.marks import Mark
from labkit.grade.sandboxing.budget import SubmissionLimits
from tests.grade.echo import (
    CHECKS,
    RUNS,
    SOLUTION,
    STRICT_RUNS,
    checked,
    graded,
    graded_verbatim,
    wrong,
)
from tests.redteam.attacks import in_the_search

pytestmark = pytest.mark.usefixtures("sandbox", "echo_course")

FEW_RUNS = 6
SEARCH_TROUBLES = {
    "a crash": in_the_search("1 / 0"),
    "an unconfirmed failure": in_the_search("Echo.start = lambda self: 1 / 0"),
}


def test_a_correct_program_passes_all_strict_runs_and_the_whole_search(sandbox_name: str) -> None:
    made, _ = graded(SOLUTION, sandbox_name)
    assert (made.status, made.score, made.notes) == ("ok", 4, [])
    assert (len(made.seeds), made.strict_runs, made.search_runs) == (
        2 + STRICT_RUNS,
        STRICT_RUNS,
        2 * RUNS,
    )


def test_a_bug_that_only_the_search_finds_is_confirmed_and_can_be_replayed() -> None:
    made, page = graded(wrong("n == 175"))
    assert (made.status, made.score, made.notes, made.search_runs) == ("wrong", 3, [], 76)
    seed = made.parts[-1].seed
    assert (
        f'check("echo", part="adversary", seed={seed}, version=' in unescape(page)
        and "<iframe" in page
    )
    assert checked(wrong("n == 175"), seed=seed).parts[-1].message == made.parts[-1].message


def test_the_whole_class_gets_the_same_runs() -> None:
    ann, bob = (graded(wrong("n == 101"))[0] for name in ("ann", "bob"))
    assert (ann.seeds, ann.parts) == (bob.seeds, bob.parts)


def test_the_adversary_is_skipped_after_a_violation() -> None:
    made, page = graded(wrong("n == 1"))
    assert (made.status, made.score, made.strict_runs, made.search_runs) == ("wrong", 0, 0, 0)
    assert [part.status for part in made.parts] == ["", "skipped"]
    assert "'adversary' was skipped" in made.message and "0 of 1, skipped" in page


@pytest.mark.parametrize(("condition", "points"), [("n == 1", [None, 1]), ("n > 100", [3, None])])
def test_an_undecided_part_has_no_score(condition: str, points: list[int | None]) -> None:
    made, page = graded(wrong(condition, -1))
    assert (made.status, made.score) == ("undecided", None)
    assert [part.points for part in made.parts] == points
    assert re.search(r"– of \d, undecided", page)


def test_a_single_undecided_adversarial_run_costs_nothing() -> None:
    assert graded(wrong("n == 101", -1))[0].score == 4


@pytest.mark.parametrize("condition", ["n == 1", "n == 175"])
def test_an_exception_in_a_rule_is_the_labs_error(condition: str) -> None:
    made, page = graded(wrong(condition, -2))
    assert (made.status, made.score) == ("lab error", None)
    place = f"echo/checks.py, line {CHECKS.splitlines().index('        return 1 / 0') + 1}"
    assert place in made.message and place in page


def test_a_missing_await_is_pointed_out() -> None:
    assert (
        "is missing an <code>await"
        in graded(SOLUTION.replace("return await self.call", "self.call"))[1]
    )


def test_long_runs_cut_the_search_short_at_no_cost(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(referee, "SEARCH_EVENTS", 1)
    first, second = (graded(SOLUTION)[0] for _ in range(2))
    assert (first.score, first.notes) == (4, [referee.SEARCH_CUT_SHORT_NOTE])
    assert RUNS < first.search_runs == second.search_runs < 2 * RUNS


@pytest.fixture
def few_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make it cheap to replace the search. The secret strict runs then ask for 100 to 103."""
    monkeypatch.setattr(referee, "EXTRA_RUNS_FACTOR", 0)
    monkeypatch.setattr(grader, "load_up_to", lambda name, stage: load(name).limited(FEW_RUNS))


@pytest.mark.usefixtures("few_runs")
@pytest.mark.parametrize("trouble", SEARCH_TROUBLES)
def test_the_standard_runs_that_a_failed_search_leaves_are_made_strictly(trouble: str) -> None:
    last_seed = FEW_RUNS - 1
    verdict, _ = graded_verbatim(wrong(f"n == {100 + last_seed}") + SEARCH_TROUBLES[trouble])
    assert (verdict.score, verdict.parts[-1].seed) == (3, last_seed)
    assert not verdict.search_failed


@pytest.mark.usefixtures("few_runs")
@pytest.mark.parametrize("trouble", SEARCH_TROUBLES)
def test_full_marks_after_a_failed_search_are_listed_for_review(trouble: str) -> None:
    verdict, _ = graded_verbatim(SOLUTION + SEARCH_TROUBLES[trouble])
    assert verdict.score == 4
    assert "its search broke or reported" in Mark("ann", "", "echo", verdict).review[-1]


@pytest.mark.usefixtures("few_runs")
def test_a_search_that_never_answers_is_replaced() -> None:
    slow = SOLUTION + "import sys\nwhile 'labkit.explore' in sys.modules:\n    pass\n"
    made, _ = graded_verbatim(slow, SubmissionLimits(event_cpu=0.2))
    assert (made.score, made.notes, made.strict_runs) == (
        4,
        [referee.SEARCH_BROKEN_NOTE],
        STRICT_RUNS + FEW_RUNS,
    )
