"""A cost is charged to one part, in a notebook and by the grader alike."""

import pytest

from labkit.authoring.result_view import result_html, result_text
from labkit.explore.counterexamples import last_failure
from labkit.grade.grades import Job
from labkit.grade.judging import grader
from labkit.grade.sandboxing.sandbox import NO_SANDBOX, probe
from tests.grade import echo
from tests.harness.courses import notebook

pytestmark = pytest.mark.usefixtures("lab_with_a_cost")

COST_RULE = """
few = Rule("Cost", "No node writes to its disk.", "cost")

@few.on_write
def _is_needless(past, step):
    return Violation("it is needless")

exercise = Exercise("Echo", ("Echo",), (
    Part("early", "Early", 2, small, (echoes, few), size=2, runs=2),
    Part("cheap", "Cheap", 3, small, (echoes, few), size=2, runs=2, pays_for=(few,)),
    Adversary(1, SystemModel((2,)), large, (echoes, few), runs=8, strict_runs=1),
))
"""
SHARED_COST_RULE = COST_RULE.replace("runs=2)", "runs=2, pays_for=(few,))")


@pytest.fixture
def cost_rule():
    return COST_RULE


@pytest.fixture
def lab_with_a_cost(echo_course, tmp_path, monkeypatch, slow, cost_rule):
    monkeypatch.setattr(echo, "CHECKS", echo.CHECKS + cost_rule)
    echo.course(tmp_path)


def program(wasteful_if, wrong_if="False"):
    waste = f"if {wasteful_if}: self.disk['n'] = n"
    return echo.wrong(wrong_if).replace("return Answer", f"{waste}\n        return Answer")


def checked(solution, *arguments):
    with notebook() as session:
        for source in (echo.GIVEN, solution, "from labkit.course import check"):
            session.run(source)
        return [session.run(f"check('echo', {argument})") for argument in arguments]


@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize(
    ("solution", "points", "found_in"),
    [
        (program("True"), [2, 0, 1], "early"),
        (program("n == 105"), [2, 0, 1], "adversary"),
        (program("n == 105", wrong_if="n == 105"), [2, 0, 0], "adversary"),
    ],
    ids=["everywhere", "only in the search", "in a run with a bug"],
)
def test_only_the_paying_part_loses_points_for_a_cost(solution, points, found_in):
    (result,) = checked(solution, "all_parts=True")
    assert [part.points for part in result.parts] == points
    job = Job("echo", echo.notebook(solution), echo.SEEDS.secret("echo"))
    for sandbox in (probe(), NO_SANDBOX):
        verdict, page = echo.with_page(grader.grade(job, sandbox))
        assert [part.points for part in verdict.parts] == points
        assert not verdict.search_failed
        assert f'part="{found_in}", seed=' in page and 'part="cheap"' not in page


@pytest.mark.parametrize("wasteful_if", ["True", "n == 105"])
def test_check_shows_a_cost_without_waiting_for_the_adversary(wasteful_if):
    first, again = checked(program(wasteful_if), "", "")
    for result in (first, again):
        assert result.counterexample.recording
        assert "not checked: adversary" in result_text(result)
        assert "charged only to" in result_html(result)
    assert "still violates" in again.retried
    charged = again.failed_parts[0]
    assert last_failure.recall("echo", charged.found_in) is charged.counterexample
    (replayed,) = checked(program(wasteful_if), f"part={charged.found_in!r}, seed={charged.seed}")
    assert replayed.counterexample.violation == charged.counterexample.violation


def test_a_cost_does_not_hide_the_bug_in_a_run_that_is_replayed():
    result, again = checked(program("True", wrong_if="n == 105"), "part='adversary', seed=5", "")
    assert "still violates “Echo”" in again.retried
    assert [part.cause[0] for part in result.parts] == ["Cost", "Echo"]
    assert result.counterexample.violation.property == "Echo"


def test_checking_a_single_part_says_how_to_get_past_a_charge():
    finder, payer = checked(program("n == 105"), "part='adversary'", "part='cheap'")
    assert 'part="adversary", all_parts=True' in result_text(finder)
    assert "records no points" in result_text(payer)


@pytest.mark.usefixtures("sandbox")
@pytest.mark.parametrize("cost_rule", [SHARED_COST_RULE], ids=["shared"])
def test_of_several_parts_with_a_limit_the_first_that_exceeds_it_pays():
    solution = program("True")
    # The later part has failed last, which must not make it the one that pays.
    alone, result = checked(solution, "part='cheap'", "all_parts=True")
    assert alone.score == 0
    assert result.counterexample.recording
    verdict = grader.grade(Job("echo", echo.notebook(solution), echo.SEEDS.secret("echo")), probe())
    for parts in (result.parts, echo.with_page(verdict)[0].parts):
        assert [part.points for part in parts] == [0, 3, 1]
    assert "because `early` has paid for it" in result.parts[1].message
