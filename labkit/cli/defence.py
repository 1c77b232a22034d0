"""`labkit defence`: marks students' answers to `defend`, and records the marks in the gradebook."""

from pathlib import Path

import click

from labkit.authoring.labs import load
from labkit.catalog import current_course
from labkit.cli.options import course_option, out_option, reporting_errors
from labkit.course.defence.runs import require_defence
from labkit.course.defence.session import normalize_word
from labkit.errors import LabkitError
from labkit.grade.grades import Submission
from labkit.grade.judging.defence import find_code, mark
from labkit.grade.judging.grader import graded_program
from labkit.grade.judging.workers import SandboxSettings
from labkit.grade.results.gradebook import Defence, Gradebook
from labkit.grade.results.reports import write_reports
from labkit.grade.sandboxing.sandbox import Sandbox
from labkit.grade.submissions.collect import Notebook, collect
from labkit.grade.submissions.directory import Directory
from labkit.grade.submissions.sheets import CONTROL_CHARACTERS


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
    sandbox = SandboxSettings().probe()
    with Gradebook(out or course.root / "grades") as book:
        roster = book.class_list(exercise)
        directory = Directory(roster) if roster else None
        collected = collect(submissions, course, exercise, directory)
        book.identify([submission for submission, _ in collected])
        for submission, notebook in collected:
            marked_defence = _mark_defence(submission, notebook, normalize_word(word), sandbox)
            book.record_defence(marked_defence)
            if marked_defence.asked:
                outcome = f"{marked_defence.correct} of {marked_defence.asked}"
            else:
                outcome = f"not marked: {marked_defence.message}"
            click.echo(
                "\t".join(
                    CONTROL_CHARACTERS.sub(" ", text) for text in (submission.student, outcome)
                )
            )

        _, warnings = write_reports(book, course)
        for warning in warnings:
            click.secho(f"WARNING: {warning}.", fg="red", err=True)


def _mark_defence(
    submission: Submission, notebook: Notebook, word: str, sandbox: Sandbox
) -> Defence:
    """Mark one student's answers. If that is impossible, the result says why and has no score."""
    student = submission.student
    lab = submission.lab
    try:
        code = find_code(notebook, lab, word)
        if submission.error:
            raise LabkitError(submission.error)
        exercise = load(lab)
        require_defence(exercise)
        if code is None:
            raise LabkitError(
                f"the notebook holds no code for {word!r}: was it saved after the last answer?"
            )
        correct, asked = mark(exercise, graded_program(exercise, notebook), sandbox, word, code)
    except LabkitError as error:
        return Defence(student, lab, word, correct=None, asked=None, message=str(error))
    return Defence(student, lab, word, correct=correct, asked=asked, message="")
