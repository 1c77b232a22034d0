"""The staff's page with the answers to a lab's written questions. No student gets it."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from labkit.catalog import Course, CourseError, Lab, cells, written
from labkit.course.notebook.briefing import plain
from labkit.course.program.written_answers import Questionnaire
from labkit.grade.results import pages
from labkit.grade.results.files import remove_file, write_file
from labkit.grade.results.marks import Mark

WRITTEN = "written.html"


def write_written_page(folder: Path, course: Course, lab: str, marks: Sequence[Mark]) -> None:
    """Write the page into a folder of reports, or remove it if the assignment has no questions."""
    if page := written_page(course, lab, marks):
        write_file(folder / WRITTEN, page)
    else:
        remove_file(folder / WRITTEN)


def written_page(course: Course, lab: str, marks: Sequence[Mark]) -> str:
    """Render the answers by question, or return "" if the assignment has no written question."""
    assignment = course.assignment(lab)
    if not isinstance(assignment, Lab):
        return ""
    questions = Questionnaire([assignment.solved, assignment.notebook]).questions
    if not questions:
        return ""
    return pages.render(
        "written.html.j2",
        title=course.title,
        lab=marks[0].title if marks else lab,
        questions={name: plain(question) for name, question in questions.items()},
        models=_model_answers(assignment),
        marks=marks,
        strays=[(mark, name) for mark in marks for name in mark.written if name not in questions],
    )


def _model_answers(lab: Lab) -> dict[str, str]:
    with suppress(CourseError):  # A handout has no solved notebook.
        texts = cells.texts(lab.solved, "markdown")
        return {written.name_in_first_line(text): written.own_text(text) for text in texts}
    return {}
