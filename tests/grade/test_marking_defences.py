"""`labkit defence`, as an instructor runs it after class."""

from itertools import islice
from pathlib import Path

import nbformat
import pytest
from click.testing import CliRunner

from labkit.authoring.mutation import MutationSuite
from labkit.catalog import cells
from labkit.cli import main
from labkit.course import load
from labkit.course.defence.questions import questions
from labkit.course.defence.session import answer_code
from tests.grade.course import EXERCISE, SOLUTION, course, hand_in, notebook, solved


@pytest.mark.slow
def test_answers_are_marked_by_running_the_program_that_was_handed_in(tmp_path: Path) -> None:
    exercises, trial = course(tmp_path), MutationSuite(load(EXERCISE), *cells.sources(solved()))
    asked = list(islice(questions(trial.exercise, trial.build(trial.solution), "tuesday"), 5))
    assert "were negated" in asked[1].text
    answers = [one.answer for one in asked]
    answers[0] = next(option for option in asked[0].options if option != answers[0])
    said = f"Defence of {EXERCISE}, tuesday: {answer_code(asked, answers)}"
    handed_in = {"alice": SOLUTION, "bob": SOLUTION.replace("0.150", "0.250")}
    for student, solution in handed_in.items():
        made = notebook(exercises, solution)
        made["cells"][-1]["outputs"] = [nbformat.v4.new_output("display_data", {"text/plain": said})]
        hand_in(tmp_path / "collected" / f"{student}.ipynb", made)
    hand_in(tmp_path / "collected" / "carol.ipynb", notebook(exercises, SOLUTION))
    ran = CliRunner().invoke(main, ["defence", str(tmp_path / "collected"), "tuesday", "--course", str(tmp_path)])
    alice, bob, carol = ran.output.splitlines()
    assert alice == "alice\t4 of 5"
    assert "given to another program" in bob
    assert "no code" in carol
