"""`labkit defence`: prints a defence, records its marks, and prepares them for the LMS."""

from pathlib import Path

import click
from msgspec.structs import replace

from labkit.authoring.labs import load
from labkit.catalog import Course, current_course
from labkit.cli.options import course_option, out_option, reporting_errors
from labkit.course.defence.runs import require_defence
from labkit.course.defence.session import normalize_word
from labkit.errors import LabkitError
from labkit.grade.grades import Submission
from labkit.grade.judging.defence import find_code, mark
from labkit.grade.judging.grader import graded_program
from labkit.grade.judging.workers import SandboxSettings
from labkit.grade.results import paper
from labkit.grade.results.gradebook import Defence, Gradebook
from labkit.grade.results.marks import Mark, read_marks
from labkit.grade.results.reports import write_reports
from labkit.grade.sandboxing.sandbox import Sandbox
from labkit.grade.submissions.collect import Notebook, collect
from labkit.grade.submissions.directory import Directory
from labkit.grade.submissions.roster import Roster, defence_of
from labkit.grade.submissions.sheets import CONTROL_CHARACTERS

PATH = click.Path(path_type=Path)


@click.command("defence")
@click.argument("answers", type=PATH, required=False)
@click.argument("word", required=False)
@click.option("--print", "lab_to_print", metavar="LAB", help="Write a defence on paper.")
@out_option
@click.option(
    "--exercise",
    "--lab",
    help="The lab that was defended.  [default: the one that the notebooks name]",
)
@click.option(
    "--roster",
    type=PATH,
    help="Your LMS's gradebook export, or Moodle's worksheet of the defence's own assignment.",
)
@click.option(
    "--column",
    help="The assignment in the export.  [default: the one titled with the lab and 'defence']",
)
@course_option
@reporting_errors()
def defence(
    *,
    answers: Path | None,
    word: str | None,
    lab_to_print: str | None,
    out: Path | None,
    exercise: str | None,
    roster: Path | None,
    column: str | None,
) -> None:
    """Print a defence, or record the marks of one.

    \b
    --print my-lab       writes a sheet for each student, a key, and marks.csv
    marks.csv            records the marks that you have entered there
    download.zip WORD    marks the answers to defend("my-lab", "WORD")
    """  # noqa: D301
    course = current_course()
    is_table = answers is not None and answers.suffix.lower() == ".csv"
    if (answers is None) == (lab_to_print is None) or (answers and not is_table and not word):
        raise click.UsageError("Give --print LAB, or a marks.csv, or the notebooks and the word.")

    with Gradebook(out or course.root / "grades") as book:
        new_roster = book.read_roster(roster) if roster else None
        if answers is None:
            _print_sheets(book, course, str(lab_to_print))
            return
        if is_table:
            labs = _record_paper_marks(book, course, answers, new_roster, column)
        else:
            labs = _mark_notebooks(
                book, course, answers, str(word), lab=exercise, roster=new_roster, column=column
            )

        marks, warnings = write_reports(book, course)
        for lab in labs:
            if stored := book.roster(defence_of(lab)):
                click.echo(f"To upload: {book.folder / 'upload' / f'{lab}-defence.csv'}", err=True)
                warnings += _unlisted_warnings(
                    [each for each in marks if each.lab == lab], stored[0]
                )
            else:
                warnings.append(
                    f"there is nothing to upload yet. In the LMS, create an assignment titled "
                    f"'{lab} defence', and repeat this command with --roster and a new export, or "
                    "that assignment's own worksheet"
                )
        for warning in warnings:
            _warn(warning)


def _unlisted_warnings(marks: list[Mark], roster: Roster) -> list[str]:
    """Warn of each defence whose student cannot be found in the sheet to upload."""
    return [
        f"the upload has no row for {each.student}. Enter their {each.defence} in the LMS itself"
        for each in marks
        if each.defence and roster.find(each.student) is None
    ]


def _warn(warning: str) -> None:
    click.secho(f"WARNING: {warning}.", fg="red", err=True)


def _report(student: str, outcome: str) -> None:
    click.echo("\t".join(CONTROL_CHARACTERS.sub(" ", text) for text in (student, outcome)))


def _outcome(defence: Defence) -> str:
    if defence.asked:
        return f"{defence.correct} of {defence.asked}"
    return f"not marked: {defence.message}"


def _choose_column(book: Gradebook, lab: str, roster: Roster | None, column: str | None) -> None:
    """Store where the marks of a lab's defence go, if that is known.

    Without a new roster, the lab's own will do if it has a column for the defence.
    """
    assignment = defence_of(lab)
    if roster is None:
        stored = book.roster(assignment) or book.roster(lab)
        if stored is None:
            return
        roster, _ = stored
        is_chosen = book.roster(assignment) is not None
        if column is None and (is_chosen or not roster.defence_columns(lab)):
            return
    book.set_roster(assignment, roster, roster.column(lab, column, of_defence=True))


# --- On paper


def _print_sheets(book: Gradebook, course: Course, lab: str) -> None:
    exercise = load(lab)
    require_defence(exercise)
    all_marks, _ = read_marks(book, course)
    marks = [mark for mark in all_marks if mark.lab == lab]
    if not marks:
        raise LabkitError(f"{book.file} has no submissions for {lab}. Run `labkit grade` first.")

    sandbox = SandboxSettings().probe()
    sheets = []
    for student_mark in sorted(marks, key=lambda mark: (mark.name or mark.student).casefold()):
        sheet = paper.sheet_of(student_mark, book, exercise, sandbox)
        outcome = f"{len(sheet.questions)} questions"
        _report(student_mark.student, f"no sheet: {sheet.problem}" if sheet.problem else outcome)
        sheets.append(sheet)
    if not any(sheet.questions for sheet in sheets):
        raise LabkitError("no student has a sheet, for the reasons above. Nothing was written.")

    folder = paper.write_printing(book.folder / "defence", exercise, sheets)
    click.echo(
        f"Print {folder / paper.SHEETS}, and mark the sheets with {paper.KEY} beside it. Then fill "
        f"in the column `correct`, and run: labkit defence {folder / paper.MARKS}",
        err=True,
    )


def _record_paper_marks(
    book: Gradebook, course: Course, file: Path, roster: Roster | None, column: str | None
) -> list[str]:
    """Record a table of marks, and return the labs that it names."""
    defences = paper.read_paper_marks(file, book)
    labs = sorted({course.lab(defence.lab).name for defence in defences})
    removed_marks = _marks_removed_by(defences, book)
    book.replace_defences(defences)
    for defence in defences:
        _report(defence.student, _outcome(defence))
    if removed_marks:
        _warn(
            f"the earlier marks of {', '.join(removed_marks)} were removed, because `correct` is "
            "empty. If several people mark, each must delete the rows of the others"
        )
    for lab in labs:
        _choose_column(book, lab, roster, column)
    return labs


def _marks_removed_by(rows: list[Defence], book: Gradebook) -> list[str]:
    """Describe the recorded marks that a table's empty rows would replace."""
    empty_rows = {(row.student, row.lab, row.word) for row in rows if not row.asked}
    return [
        f"{defence.student} ({_outcome(defence)})"
        for defence in book.defences()
        if defence.asked and (defence.student, defence.lab, defence.word) in empty_rows
    ]


# --- In notebooks


def _mark_notebooks(
    book: Gradebook,
    course: Course,
    download: Path,
    word: str,
    *,
    lab: str | None,
    roster: Roster | None,
    column: str | None,
) -> list[str]:
    """Mark the notebooks of a download, and return the labs that they are for."""
    sandbox = SandboxSettings().probe()
    class_list = roster or book.class_list(lab)
    collected = collect(download, course, lab, Directory(class_list) if class_list else None)
    labs = sorted({submission.lab for submission, _ in collected})
    # Moodle's ids in this download are those of the defence's assignment, not of the lab's.
    hand_ins = [replace(submission, lab=defence_of(submission.lab)) for submission, _ in collected]
    if roster is not None:
        roster.check(hand_ins)
    for name in labs:
        _choose_column(book, name, roster, column)
    book.identify(hand_ins)

    for (submission, notebook), hand_in in zip(collected, hand_ins, strict=True):
        submission.student = hand_in.student
        marked_defence = _mark_defence(submission, notebook, normalize_word(word), sandbox)
        book.record_defence(marked_defence)
        _report(submission.student, _outcome(marked_defence))
    return labs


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
