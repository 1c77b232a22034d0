"""A defence on paper: the students' sheets, the staff's key, and the table for the marks."""

import secrets
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path

from labkit.authoring.exercise import Exercise
from labkit.catalog import CourseError, current_course
from labkit.course.defence.session import QUESTION_COUNT
from labkit.course.program.answer import earlier_labs
from labkit.course.program.assembly import Program
from labkit.errors import LabkitError
from labkit.grade.confined.program import EARLIER
from labkit.grade.judging.defence import PrintedQuestion, printed_questions
from labkit.grade.judging.grader import graded_program
from labkit.grade.results.gradebook import Defence, Gradebook
from labkit.grade.results.marks import Mark
from labkit.grade.results.pages import render
from labkit.grade.sandboxing.sandbox import Sandbox, SandboxError
from labkit.grade.submissions.sheets import read_records, write_sheet
from labkit.tracing import GIVEN_LABEL

SHEETS = "sheets.html"
KEY = "key.html"
MARKS = "marks.csv"
MARK_COLUMNS = ("student", "name", "correct", "asked", "lab", "word", "no sheet")


@dataclass(frozen=True)
class Sheet:
    """One student's defence.

    Attributes:
        mark: The student's mark for the lab, whose attempt the questions are about.
        code: The title and the source of each cell that is printed.
        problem: Why there are no questions, or "".
    """

    mark: Mark
    questions: list[PrintedQuestion] = field(default_factory=list)
    code: list[tuple[str, str]] = field(default_factory=list)
    problem: str = ""


def sheet_of(mark: Mark, book: Gradebook, exercise: Exercise, sandbox: Sandbox) -> Sheet:
    """Set new questions about the program that counts for a mark.

    Raises:
        CourseError: A file of the course is missing or not valid.
        SandboxError: The machine is at fault.
    """
    if mark.attempt is None:
        return Sheet(mark, problem="nothing was handed in")
    if mark.submission.error:
        return Sheet(mark, problem=mark.submission.error)
    # Nobody can practise these questions, and the members of a group get different ones.
    word = secrets.token_hex(8)
    try:
        program = graded_program(exercise, book.notebook(mark.attempt.id))
        answers = _earlier_answers(program)
        questions = printed_questions(exercise, program, sandbox, word, answers)
    except (CourseError, SandboxError):
        raise
    except RecursionError:
        return Sheet(mark, problem="the code is nested too deeply")
    except LabkitError as error:
        return Sheet(mark, problem=str(error))

    # The whole program is printed, since a choice of lines would give away which of them run.
    code = [(f"Your {label}", text) for label, text in program.cells if label not in program.given]
    code.append(("Given code", dict(program.cells)[GIVEN_LABEL]))
    code += [(f"The answer to the {label}", text) for label, text in answers]
    return Sheet(mark, questions, code)


def _earlier_answers(program: Program) -> list[tuple[str, str]]:
    """Return the cells of the course's answers that a program uses, if they are released."""
    sources = dict(program.cells)
    labs = [lab for lab in earlier_labs(program) if EARLIER + lab in sources]
    for lab in labs:
        if not current_course().lab(lab).released:
            raise LabkitError(
                f"the sheet must show the course's answer to {lab}, which the program uses. Set "
                "`released = true` on that lab in course.toml"
            )
    return [(EARLIER + lab, sources[EARLIER + lab]) for lab in labs]


def write_printing(folder: Path, exercise: Exercise, sheets: Sequence[Sheet]) -> Path:
    """Write the three files into a new folder within `folder`, and return that.

    An earlier printing is never replaced, because its sheets may have been handed out.
    """
    number = next(n for n in count(1) if not (folder / f"{exercise.name}-{n}").exists())
    printing = folder / f"{exercise.name}-{number}"
    printing.mkdir(mode=0o700, parents=True)

    for name in (SHEETS, KEY):
        page = render(
            f"defence_{name}.j2", exercise=exercise, printing=printing.name, sheets=sheets
        )
        (printing / name).write_text(page, encoding="utf-8", errors="replace")

    rows = []
    for sheet in sheets:
        asked = len(sheet.questions) or QUESTION_COUNT  # The staff may ask the others orally.
        student = (sheet.mark.student, sheet.mark.name)
        rows.append((*student, "", asked, exercise.name, f"paper {number}", sheet.problem))
    (printing / MARKS).write_bytes(write_sheet([MARK_COLUMNS, *rows]))
    return printing


def read_paper_marks(file: Path, book: Gradebook) -> list[Defence]:
    """Return a defence for each row of a table of marks. A row without a number has no score.

    Raises:
        LabkitError: A row is not valid. The message names its line.
    """
    if not file.is_file():
        raise LabkitError(f"there is no file {file}. `labkit defence --print LAB` writes one.")
    students = book.names()
    translate = book.id_translator()
    defences = []
    for line, row in read_records(file, ("student", "correct", "asked", "lab", "word")):
        place = f"{file}, line {line}"
        if row["student"] not in students:
            raise LabkitError(
                f"{place}: the gradebook has no student {row['student']!r}. Restore the id, which "
                "a spreadsheet may have changed."
            )
        correct, asked = _score(row["correct"], row["asked"], place)
        defence = Defence(
            student=translate(row["student"], row["lab"]),
            lab=row["lab"],
            word=row["word"],
            correct=correct,
            asked=asked,
            message="" if asked else "no mark was entered",
        )
        defences.append(defence)
    return defences


def _score(correct: str, asked: str, place: str) -> tuple[int, int] | tuple[None, None]:
    if not correct:
        return None, None
    if not (correct.isdecimal() and asked.isdecimal() and int(asked) >= max(1, int(correct))):
        raise LabkitError(
            f"{place}: {correct!r} of {asked!r} is not a mark. Under `correct`, write the number "
            "of right answers, or nothing for a student who was absent."
        )
    return int(correct), int(asked)
