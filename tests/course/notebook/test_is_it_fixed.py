"""After an edit, `check` tries the earlier failure again, and similar runs before it says more."""

import sys
from collections.abc import Iterator

import pytest

from labkit.authoring.earlier_failures import EarlierFailure
from labkit.catalog import Course
from labkit.course.notebook.remembered import FAILURES_VARIABLE
from labkit.explore.runs.saved_plan import SavedPlan
from tests.harness.courses import Notebook, notebook

CHECKS = """
from labkit.authoring import Exercise, Part

def scenario(s):
    s.wait(1.0)

roll = Part("roll", "It rolls", 10, scenario, (), size=1, runs=2)
exercise = Exercise("Dice", ("Dice",), (roll,))
"""
# A run fails if the node's timer falls in an interval. Seeds 0 and 1 pass, and 3 fails.
PROGRAM = """
from labkit import Node

class Dice(Node):
    def start(self):
        {edit}
        self.delay = self.random.random()
        self.after(self.delay, self.roll)

    def roll(self):
        assert not 0.35 < self.delay < {limit}
"""


@pytest.fixture
def session(course: Course) -> Iterator[Notebook]:
    (course.lab("first").folder / "checks.py").write_text(CHECKS)
    sys.modules.pop(f"{course.lab('first').package}.checks", None)
    with notebook() as opened:
        opened.run("from labkit.course import check")
        yield opened


def define(session: Notebook, *, edit: str = "pass", limit: float = 0.58) -> None:
    session.run(PROGRAM.format(edit=edit, limit=limit))


def fail_with_a_rare_seed(session: Notebook) -> int:
    define(session)
    assert session.run("check('first')").score == 10
    return session.run("check('first', seed=3)").counterexample.seed


def shown(result) -> str:
    return " ".join(result._repr_mimebundle_().values())


@pytest.mark.usefixtures("slow")
def test_a_failure_is_tried_first_even_if_its_seed_is_not_among_the_parts_own(session):
    seed = fail_with_a_rare_seed(session)
    (part,) = session.run("check('first')").parts
    assert (part.points, part.seed, part.runs) == (0, seed, 1)
    assert "still does" in part.retried.text


@pytest.mark.usefixtures("slow")
def test_an_edit_that_only_changes_the_schedule_does_not_hide_the_bug(session):
    seed = fail_with_a_rare_seed(session)
    define(session, edit="self.random.random()")
    result = session.run(f"check('first', part='roll', seed={seed})")
    assert result.score == 0
    assert "another course: n1's timer `roll` fires at" in shown(result)
    assert "a similar run fails" in shown(result)


@pytest.mark.usefixtures("slow")
def test_a_real_fix_gets_its_points_and_an_account_of_what_was_tried(session):
    fail_with_a_rare_seed(session)
    define(session, limit=0)
    result = session.run("check('first')")
    assert result.score == 10
    assert "Similar runs passed too: 4 with" in shown(result) and "2 ordinary runs" in shown(result)
    assert "7 runs. That is evidence of a fix, but not proof.</summary>" in shown(result)
    assert not session.run("check('first')").parts[0].retried


@pytest.mark.usefixtures("slow")
def test_a_failure_outlives_the_kernel_but_not_a_change_of_the_lab(course, session):
    fail_with_a_rare_seed(session)
    session.run(f"del {FAILURES_VARIABLE}")
    assert session.run("check('first')").score == 0
    (course.lab("first").folder / "checks.py").write_text(f"{CHECKS}\nCORRECTED = True\n")
    assert session.run("check('first')").score == 10


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("faults", ["not JSON", '[[0.1, "crash", ["n9"], {}]]'])
def test_a_damaged_failure_is_tried_with_its_seed_alone(session, faults):
    seed = fail_with_a_rare_seed(session)
    failures = session.run(FAILURES_VARIABLE)["first"].parts["roll"]
    failures[0] = EarlierFailure(SavedPlan(seed=seed, faults=faults), failures[0].outline)
    assert session.run("check('first')").parts[0].seed == seed
    define(session, limit=0)
    assert session.run("check('first')").score == 10


@pytest.mark.parametrize("runs", ["seed=0", "seeds=2"])
def test_runs_that_the_learner_chose_show_no_points(session, runs):
    define(session)
    text = shown(session.run(f"check('first', {runs})"))
    assert "not a score" in text
    assert not any(points in text for points in ("10 of 10", "10/10", "10 / 10"))


@pytest.mark.usefixtures("slow")
def test_a_check_hides_output_and_names_the_call_that_shows_it(session, capsys):
    define(session, edit="print('booting')", limit=0)
    result = session.run("result = check('first'); result")
    assert "booting" not in capsys.readouterr().out
    call = 'check("first", part="roll", seed=0)'
    assert call in result.output_note
    session.run(call)
    assert capsys.readouterr().out.count("booting") == 1
