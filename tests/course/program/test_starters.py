"""An untouched starter never displaces an answer, and never counts as the learner's work."""

from collections.abc import Iterator
from typing import Any

import nbformat
import pytest

from labkit.catalog import Course, CourseError, Lab, cells
from labkit.course.program.answer import executed_program, run_program
from labkit.course.program.assembly import Program, saved_program
from labkit.course.program.unrun_edits import find_hidden_answer
from labkit.course.publish.release import release
from labkit.grade.submissions.answers import BlankAssignment
from tests.harness.courses import Notebook, notebook

NAMES = ["Replica"]
TEMPLATE = """\
import math

FACTOR = 1


class Replica(Node):
    @staticmethod
    def value():
        {}
"""
NAIVE_LINE = "return math.floor(FACTOR)"
OWN_LINE = "return 7 * FACTOR"


def version(*lines: str) -> str:
    return TEMPLATE.format("\n        ".join(lines))


STARTER = version(NAIVE_LINE)
ANSWER = version(OWN_LINE)
ANNOTATED_STARTER = version("# Why?", NAIVE_LINE) + "print(Replica.value())"
OLD_STUB = version(cells.COMMENT, cells.RAISE)
HALF_WRITTEN = version(OWN_LINE, cells.COMMENT, cells.RAISE)
BROKEN = version("return (")
TUNED_STARTER = STARTER.replace("FACTOR = 1", "FACTOR = 3")


@pytest.fixture
def lab(course: Course) -> Lab:
    lab = course.lab("first")
    solved = cells.read(lab.solved)
    (task,) = [cell for cell in solved.cells if cells.role(cell) == "solution"]
    task.source = version(cells.BEGIN, cells.BUG + NAIVE_LINE, OWN_LINE, cells.END)
    nbformat.write(solved, lab.solved)
    release(course)
    return lab


@pytest.fixture
def session(lab: Lab) -> Iterator[Notebook]:
    with notebook() as opened:
        opened.run_cells(lab.notebook, "given")
        yield opened


def notebook_of(*sources: str) -> Any:
    return nbformat.v4.new_notebook(cells=list(map(nbformat.v4.new_code_cell, sources)))


def save(lab: Lab, *sources: str) -> Program:
    """Overwrite the handed-out notebook, as a learner does, and return the graded program."""
    nbformat.write(notebook_of(*sources), lab.notebook)
    return saved_program(lab, NAMES, notebook_of(*sources))


def value_of(program: Program) -> int:
    return run_program(program)("Replica").value()


def test_a_starter_is_graded_only_if_there_is_nothing_else(lab: Lab) -> None:
    expected_values = {
        (STARTER,): 1,
        (STARTER, STARTER): 1,
        (STARTER, ANSWER): 7,
        (ANSWER, STARTER): 7,
        (ANSWER + STARTER,): 7,
        (ANSWER, ANNOTATED_STARTER): 7,
        (ANSWER, STARTER, OLD_STUB): 7,
        (HALF_WRITTEN, STARTER): 7,
        (STARTER, HALF_WRITTEN): 7,
        (TUNED_STARTER, STARTER): 3,
    }
    for sources, value in expected_values.items():
        program = save(lab, *sources)
        assert (value_of(program), program.notes) == (value, []), sources


def test_an_edited_starter_replaces_an_older_attempt_as_a_whole(lab: Lab) -> None:
    program = save(lab, TUNED_STARTER, ANSWER)
    assert value_of(program) == 7 and program.ambiguous


def test_a_starter_does_not_hide_that_the_answer_does_not_compile(lab: Lab) -> None:
    assert save(lab, BROKEN, STARTER).compile_errors


def test_check_judges_a_starter_only_if_the_grader_would(lab: Lab, session: Notebook) -> None:
    def complaint() -> str:
        return find_hidden_answer(lab, NAMES, session.shell.user_ns, lab.notebook)

    save(lab, ANSWER, STARTER)
    session.run(ANSWER)
    assert not complaint()
    session.run(STARTER)
    assert "(number 1 of the 2 that begin so): the grader uses this one" in complaint()

    # The same history results if the learner undoes their edits, whether or not they then save.
    for saved_source in (ANSWER, STARTER):
        save(lab, saved_source)
        assert not complaint()
        assert value_of(executed_program(lab, NAMES, session.shell.user_ns)) == 1


def test_only_an_edited_starter_is_continued(lab: Lab, session: Notebook) -> None:
    call = "from labkit.course import continue_from\ncontinue_from('first', 'Replica')"
    save(lab, ANNOTATED_STARTER)
    with pytest.raises(CourseError, match="Do the lab first first"):
        session.run(call)
    save(lab, ANSWER, STARTER)
    session.run(call)
    assert session.run("Replica.value()") == 7


def test_only_an_edited_starter_is_collected_as_an_answer(course: Course, lab: Lab) -> None:
    blank = BlankAssignment(course, lab.name)
    for source in (STARTER, ANNOTATED_STARTER, OLD_STUB):
        assert not blank.is_answered_in(notebook_of(source)), source
    for source in (ANSWER, TUNED_STARTER, BROKEN, ANSWER + STARTER):
        assert blank.is_answered_in(notebook_of(source, STARTER)), source
    assert blank.has_draft_in(notebook_of(OLD_STUB))  # It may be half written.
    assert not blank.has_draft_in(notebook_of(ANNOTATED_STARTER, "print(1)"))
