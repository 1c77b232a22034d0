"""Writes an assignment's tables and pages, and the one table of all assignments."""

import io
import zipfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import msgspec

from labkit.catalog import Course
from labkit.course.files.stored import UnreadableFile, read_stored
from labkit.grade.grades import round_points, student_label
from labkit.grade.results import pages
from labkit.grade.results.attachments import attachment
from labkit.grade.results.figures import Figures
from labkit.grade.results.files import remove_file, write_file
from labkit.grade.results.marks import FEEDBACK, Mark, compare_programs
from labkit.grade.results.overview import overview_page
from labkit.grade.results.store import RESULTS
from labkit.grade.results.upload import Sheets
from labkit.grade.results.written import write_written_page
from labkit.grade.submissions.sheets import write_sheet

GRADES_JSON = "grades.json"
GRADES_VERSION = 4
GRADES_CSV = "grades.csv"
REVIEW = "review.html"
OVERVIEW = "overview.html"
FEEDBACK_ZIP = "feedback.zip"
ALL_MARKS = "all.csv"
CHECKPOINT = "stage-"  # with a number, the folder for a checkpoint within its lab's
FIGURES = "figures"  # the folder, within that of the results, for the drawings of failing runs
COLUMNS = (
    "student",
    "name",
    "status",
    "score",
    "max",
    "late",
    "submitted",
    "sandbox",
    "review",
    "submission",
    "feedback",
)


class RecordedMark(msgspec.Struct, kw_only=True):
    """What later commands read of an entry in `grades.json`.

    Attributes:
        submission: The path of the student's file in its download, or "" if there is none.
        source: As in `Submission`.
        version: The text of its `MarkVersion`, or "" if nothing was judged.
        secret: The secret from which the seeds of its runs were derived, or "".
        replaced_digests: As in `Submission`.
    """

    student: str
    name: str
    status: str
    score: float | None
    max: float
    late: bool
    submission: str
    source: str
    version: str
    secret: str
    replaced_digests: list[str] = []

    @property
    def label(self) -> str:
        """The student's name and id."""
        return student_label(self.student, self.name)


class _GradesHeader(msgspec.Struct):
    version: int


class _GradesFile(msgspec.Struct):
    grades: list[RecordedMark]


def write_reports(
    folder: Path,
    course: Course,
    lab: str,
    marks: Sequence[Mark],
    unassigned: Sequence[str] = (),
    *,
    sheets: Sheets | None = None,
) -> None:
    """Write the tables and the pages about some marks, in place of any earlier ones.

    Args:
        folder: Where the reports go.
        course: The course.
        lab: The assignment.
        marks: The marks. What their code resembles is recorded on them.
        unassigned: As in `Collection`.
        sheets: The marks that go to the LMS, if there is a roster.
    """
    similar = compare_programs(course, lab, marks)
    page_files = {folder / mark.page: mark for mark in marks if mark.page}
    for file in set((folder / FEEDBACK).glob("*.html")) - page_files.keys():
        remove_file(file)  # After a wrong --student, it shows one student the work of another.
    figures = _figures_in(folder, lab)
    for file, mark in page_files.items():
        write_file(file, pages.feedback_page(mark, mark.evidence(), figures))

    review = pages.review_page(course, lab, marks, similar, unassigned=unassigned, sheets=sheets)
    write_file(folder / REVIEW, review)
    write_file(folder / OVERVIEW, overview_page(course, lab, marks))
    write_written_page(folder, course, lab, marks)
    rows = [_json_row(mark) for mark in marks]
    write_file(folder / GRADES_CSV, _grades_sheet(course, marks, rows))
    document = {"format": "labkit-grades", "version": GRADES_VERSION, "grades": rows}
    write_file(folder / GRADES_JSON, msgspec.json.format(msgspec.json.encode(document), indent=1))


def _figures_in(folder: Path, lab: str) -> Figures:
    return Figures(lab, folder / RESULTS / FIGURES)


def _json_row(mark: Mark) -> dict[str, Any]:
    """Return a mark's entry in `grades.json`."""
    submission = mark.submission
    review = mark.review
    for label, share in mark.similar_to.items():
        review.append(f"{share:.0%} of the code in common with {label}")
    return {
        "student": mark.student,
        "name": mark.name,
        "exercise": mark.lab,
        **msgspec.to_builtins(mark.verdict),
        "status": mark.status,
        "submission": submission.file if submission else "",
        "source": submission.source if submission else "",
        "replaced_digests": submission.replaced_digests if submission else [],
        "submitted": submission.time if submission else "",
        "late": mark.late,
        "review": review,
        "feedback": mark.page,
    }


def _grades_sheet(course: Course, marks: Sequence[Mark], rows: Sequence[dict[str, Any]]) -> bytes:
    """Return `grades.csv`, given each mark's entry in `grades.json`."""
    points = [_points_by_part(course, mark) for mark in marks]
    parts = list(dict.fromkeys(part for each in points for part in each))
    titles = [f"part {part}" if part in COLUMNS else part for part in parts]
    table: list[list[object]] = [[*COLUMNS, *titles]]
    for row, part_points in zip(rows, points, strict=True):
        cells = row | {"late": "late" if row["late"] else "", "review": "; ".join(row["review"])}
        table.append([*(cells[column] for column in COLUMNS), *map(part_points.get, parts)])
    return write_sheet(table)


def _points_by_part(course: Course, mark: Mark) -> dict[str, float | None]:
    """Return what each part of a lab, or each unit, adds to a score. Without a score it is None."""
    points = {part.name: part.points for part in mark.verdict.parts}
    unit_points = {unit.name: unit.points or 0 for unit in course.units}
    for work in mark.verdict.units:
        points[work.unit] = unit_points[work.unit] * work.share
    return {
        part: None if earned is None or mark.score is None else round_points(earned)
        for part, earned in points.items()
    }


def read_marks(file: Path) -> list[RecordedMark]:
    """Return the marks in a `grades.json`, or none if it does not exist.

    Raises:
        UnreadableFile: The file is damaged, or has another version.
    """
    remedy = (
        "It is unchanged. Restore it from a backup, or use the labkit that wrote it. To grade "
        "that assignment anew, move the file to a safe place first."
    )
    header = read_stored(file, _GradesHeader, remedy, is_whole=False)
    if header is not None and header.version != GRADES_VERSION:
        raise UnreadableFile(
            f"{file} has version {header.version}, but this labkit reads version "
            f"{GRADES_VERSION}. {remedy}"
        )
    document = read_stored(file, _GradesFile, remedy, is_whole=False)
    return document.grades if document else []


def write_feedback_zip(folder: Path, course: Course, marks: Sequence[Mark]) -> Path | None:
    """Pack the feedback for which the LMS has a place, and return the zip if there is any."""
    path = folder / FEEDBACK_ZIP
    members = {
        mark.submission.feedback: mark
        for mark in marks
        if mark.submission and mark.submission.feedback
    }
    if not members:
        return None
    figures = _figures_in(folder, marks[0].lab)
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, mark in members.items():
            archive.writestr(name, attachment(name, folder / mark.page, mark, course, figures))
    write_file(path, packed.getvalue())
    return path


def class_folder(out: Path, lab: str, stage: int | None) -> Path:
    """Return the folder for a class's reports on an assignment, or on its checkpoint."""
    return out / lab if stage is None else out / lab / f"{CHECKPOINT}{stage}"


def class_folders(out: Path, lab: str) -> dict[int | None, Path]:
    """Return the `class_folder` of each checkpoint that has one, by its stage, and of the whole."""
    suffixes = [each.name.removeprefix(CHECKPOINT) for each in (out / lab).glob(f"{CHECKPOINT}*/")]
    stages = sorted(int(suffix) for suffix in suffixes if suffix.isdecimal())
    return {stage: class_folder(out, lab, stage) for stage in (*stages, None)}


def write_all_marks(out: Path, course: Course) -> None:
    """Write a row for each student, with their score or else their status in each assignment."""
    names: dict[str, str] = {}
    columns: dict[str, dict[str, float | str]] = {}
    for assignment in course.assignments:
        for stage, folder in class_folders(out, assignment.name).items():
            title = assignment.name if stage is None else f"{assignment.name} stage {stage}"
            for mark in read_marks(folder / GRADES_JSON):
                names[mark.student] = mark.name or names.get(mark.student, "")
                column = columns.setdefault(title, {})
                column[mark.student] = mark.status if mark.score is None else mark.score

    rows: list[list[object]] = [["id", "name", *columns]]
    for student in sorted(names, key=lambda student: (names[student] or student).casefold()):
        rows.append([student, names[student], *(each.get(student) for each in columns.values())])
    write_file(out / ALL_MARKS, write_sheet(rows))
