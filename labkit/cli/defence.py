"""`labkit defence`: marks the answers that students gave to `defend`, and records the marks in the
gradebook.
"""

from pathlib import Path

import click

from labkit.authoring.labs import load
from labkit.catalog import current_course
from labkit.cli.options import course_option, out_option, reporting_errors
from labkit.course.defence.session import normalize_word
from labkit.errors import LabkitError
from labkit.grade.collect import Notebook, collect
from labkit.grade.defence import find_code, mark
from labkit.grade.gradebook import Defence, Gradebook
from labkit.grade.grader import graded_program
from labkit.grade.grades import Submission
from labkit.grade.reports import write_reports
from labkit.grade.sandbox import Sandbox
from labkit.grade.sheets import CONTROL
from labkit.grade.workers import Isolation


@click.command("defence")
@click.argument("submissions", type=click.Path(path_type=Path))
@click.argument("word")
@out_option
@click.option(
    "--exercise",
    "--lab",
    help="The lab that was defended.  [default: the one that the notebooks name]",
)
@course_option
@reporting_errors()
def defence(submissions: Path, word: str, out: Path | None, exercise: str | None) -> None:
    """Mark the answers that students gave in class.

    SUBMISSIONS is as for `labkit grade`; WORD is what you told the class, as in defend("my-lab",
    "tuesday"). The marks go into the gradebook, beside those of the lab, and into defences.csv.
    """
    course = current_course()
    collected = collect(submissions, course, exercise)
    where = Isolation().probe()
    with Gradebook(out or course.root / "grades") as book:
        book.identify([submission for submission, _ in collected])
        for submission, notebook in collected:
            marked = _marked(submission, notebook, normalize_word(word), where)
            book.record_defence(marked)
            said = (
                f"{marked.correct} of {marked.asked}"
                if marked.asked
                else f"not marked: {marked.message}"
            )
            click.echo("\t".join(CONTROL.sub(" ", text) for text in (submission.student, said)))
        for warning in write_reports(book, course)[1]:
            click.secho(f"WARNING: {warning}.", fg="red", err=True)


def _marked(submission: Submission, notebook: Notebook, word: str, where: Sandbox) -> Defence:
    try:
        code = find_code(notebook, submission.lab, word)
        if submission.error or code is None:
            absent = f"the notebook holds no code for {word!r}: was it saved after the last answer?"
            raise LabkitError(submission.error or absent)
        exercise = load(submission.lab)
        correct, asked = mark(exercise, graded_program(exercise, notebook), where, word, code)
    except LabkitError as error:
        return Defence(submission.student, submission.lab, word, None, None, str(error))
    return Defence(submission.student, submission.lab, word, correct, asked, "")
