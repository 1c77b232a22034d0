"""A cost counts only in the standard runs of its own part, and the referee makes those itself."""

import json

import pytest

from labkit.grade.grades import Job
from labkit.grade.judging import grader
from labkit.grade.results.marks import Mark
from labkit.grade.results.pages import feedback_page
from tests.grade import echo
from tests.harness.courses import notebook

pytestmark = pytest.mark.usefixtures("checks_with_costs", "echo_course")

# The number in a scripted part's question is even in its standard runs, and odd in all others.
CHECKS = """
from labkit.authoring import Measure

no_writes = Rule("Writes", "No node writes to its disk.", "cost")
no_writes.on_write(lambda past, step: Violation("it is needless"))
no_ticks = Rule("Ticks", "No node sends a Tick.", "limit")
no_ticks.on_send("Tick")(lambda past, message: Violation("it is too many"))
writes = Measure("Writes", "", lambda trace: 1 + len([*trace.select("disk")]), full=1, none=4)

def asking(number):
    return lambda s: s.call("c1", "n1", "Ask", n=number + (s.cluster.seed >= 2))

rules = (echoes, no_ticks)
exercise = Exercise("Echo", ("Echo",), (
    Part("plain", "Plain", 1, asking(0), rules, size=2, runs=2),
    Part("ruled", "Ruled", 2, asking(10), (*rules, no_writes), size=2, runs=2),
    Part("measured", "Measured", 4, asking(20), rules, size=2, runs=2, measure=writes),
    Adversary(8, SystemModel((2,)), large, rules, runs=8, strict_runs=1),
))
"""
PROGRAM = """
class Echo(Node):
    def start(self):
        {at_start}

    @on(Ask)
    def ask(self, msg, sender):
        n = msg.n
        if {writes_if}:
            self.disk["n"] = n
        if {ticks_if}:
            self.send("n2", Tick(n=n))
        return Answer(n=-9 if {wrong_if} else n)

    @on(Tick)
    def tick(self, msg, sender):
        pass
"""
FULL_POINTS = [1, 2, 4, 8]
# For each case, the conditions on the number `n`, and the points for each part.
CASES = {
    "a missed cost does not skip the adversary": ({"writes_if": "True"}, [1, 0, 2, 8]),
    "only its own standard runs judge a cost": ({"writes_if": "n not in (10, 20)"}, FULL_POINTS),
    "a secret run judges a limit": ({"ticks_if": "n == 11"}, [1, 0, 4, 0]),
    "the adversary judges a limit": ({"ticks_if": "n == 105"}, [1, 2, 4, 0]),
    "a secret run's bug takes partial points": (
        {"writes_if": "n == 20", "wrong_if": "n == 21"},
        [1, 2, 0, 0],
    ),
    "a cost does not hide a bug from the adversary": (
        {"writes_if": "True", "wrong_if": "n in (10, 105)"},
        [1, 0, 2, 0],
    ),
}


@pytest.fixture(scope="module")
def echo_folder(tmp_path_factory):
    return tmp_path_factory.mktemp("costs")


@pytest.fixture
def checks_with_costs(monkeypatch):
    monkeypatch.setattr(echo, "CHECKS", echo.CHECKS + CHECKS)


def program(at_start="pass", writes_if="False", ticks_if="False", wrong_if="False"):
    return PROGRAM.format(
        at_start=at_start, writes_if=writes_if, ticks_if=ticks_if, wrong_if=wrong_if
    )


def graded(solution, sandbox):
    return grader.grade(Job("echo", echo.notebook(solution), "secret"), sandbox).verdict


def points_of(result):
    return [part.points for part in result.parts]


@pytest.mark.parametrize("case", CASES)
def test_submit_and_both_graders_judge_costs_alike(case, sandbox, tmp_path):
    conditions, points = CASES[case]
    solution = program(**conditions)
    file = tmp_path / "mine.ipynb"
    file.write_text(json.dumps(echo.notebook(solution)))
    with notebook() as session:
        for source in (echo.GIVEN, solution, "from labkit.course import submit"):
            session.run(source)
        assert points_of(session.run(f"submit('echo', {str(file)!r})")) == points

    verdict = graded(solution, sandbox)
    assert (points_of(verdict), verdict.search_failed) == (points, False)


def test_a_global_variable_cannot_save_a_cost_in_a_sandbox(sandbox):
    solution = "NODES = set()\n" + program("NODES.add(self.id)", writes_if="len(NODES) < 2")
    verdict = graded(solution, sandbox)
    assert points_of(verdict) == [1, 0, 2, 8]
    assert "`NODES`" in verdict.notes[0]


def test_the_feedback_draws_a_missed_average(sandbox):
    job = Job("echo", echo.notebook(program(writes_if="n == 20")), "secret")
    result = grader.grade(job, sandbox)
    page = feedback_page(Mark("ann", "", "echo", result.verdict), result.evidence)
    assert page.count('<img alt="run 1: 2') == 2  # One of them is for phones.


def test_the_feedback_counts_the_runs_that_were_judged(sandbox):
    plain, ruled, measured, _ = graded(program(), sandbox).parts
    assert plain.message == ruled.message == "no violation in 4 runs"
    assert "on average over 2 runs" in measured.message


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("option", "runs"),
    [("seed=1", ""), ("seeds=2", ""), ("seed=7", "this run"), ("seeds=5", "3 of the 5 runs")],
)
def test_a_check_says_in_which_chosen_runs_it_has_not_judged_a_cost(option, runs):
    with notebook() as session:
        session.run(echo.GIVEN)
        session.run(program(writes_if="n in (11, 21)"))
        result = session.run(f"from labkit.course import check\ncheck('echo', {option})")
    assert result.passed
    for report in result._repr_mimebundle_().values():
        assert report.count(f"The cost was not judged in {runs}") == (2 if runs else 0)
        assert report.count("is judged only with the seeds 0 to 1") == (2 if runs else 0)
