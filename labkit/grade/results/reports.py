"""Generates files from the gradebook: tables, pages, and uploads for the LMS."""

import hashlib
import re
import zipfile
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from datetime import UTC
from pathlib import Path
from typing import Any

import msgspec

from labkit.catalog import Course
from labkit.course.defence.session import QUESTION_COUNT
from labkit.grade.grades import Submission
from labkit.grade.results import pages
from labkit.grade.results.gradebook import Gradebook
from labkit.grade.results.marks import Mark, read_marks
from labkit.grade.results.overview import overview_page
from labkit.grade.review import similarity
from labkit.grade.submissions.adjustments import ADJUSTMENTS
from labkit.grade.submissions.roster import Roster, defence_of
from labkit.grade.submissions.sheets import write_sheet

COLUMNS = (
    "student",
    "exercise",
    "status",
    "score",
    "max",
    "name",
    "autograded",
    "late",
    "submitted",
    "attempts",
    "defence",
    "review",
    "message",
    "notes",
    "submission",
    "feedback",
    "group",
    "extension",
)


def write_reports(
    book: Gradebook, course: Course, *, feedback: bool = True
) -> tuple[list[Mark], list[str]]:
    """Bring the generated files up to date.

    Args:
        book: The gradebook, into whose folder the files go.
        course: The course that was graded.
        feedback: Whether to write the feedback pages and their zips too.

    Returns:
        The marks, and warnings for the instructor.

    Raises:
        LabkitError: A file of the policies is not valid.
    """
    with book.publishing():
        marks, warnings = read_marks(book, course)
        _name_pages(marks)
        course_labs = [lab.name for lab in course.labs]
        marks_by_lab = _group_by_lab(marks, [each.name for each in course.assignments])
        submissions = _returnable_submissions(book)
        for lab, lab_marks in marks_by_lab.items():
            _place_pages_in_zip(book, lab, lab_marks, submissions[lab])
        similar = {
            lab: _compare_programs(book, course, lab, lab_marks)
            for lab, lab_marks in marks_by_lab.items()
            if lab in course_labs
        }

        tables = dict(_tables(book, marks, marks_by_lab))
        # Files from before an --undo could show a student the work of another.
        book.prune("feedback", {mark.page for mark in marks})
        zips = {_zip_name(mark.lab) for mark in marks if mark.path_in_zip}
        book.prune("upload", {*tables, *zips})

        backups = [book.publish(name, content) for name, content in tables.items()]
        review = pages.review_page(book, course, marks_by_lab, similar)
        backups.append(book.publish("review.html", review.encode(errors="replace")))
        overview = overview_page(book, course, marks_by_lab)
        backups.append(book.publish("overview.html", overview.encode(errors="replace")))
        (book.folder / "class.html").unlink(missing_ok=True)  # An earlier labkit wrote this.
        if feedback:
            for lab, lab_marks in marks_by_lab.items():
                backups += _write_feedback(book, course, lab, lab_marks)

    for backup in backups:
        if backup is not None:
            warnings.append(
                "a file was edited by hand and has been generated again. Put changes of marks "
                f"into {ADJUSTMENTS}; your version is now {backup}"
            )
    return marks, warnings


def _group_by_lab(marks: Sequence[Mark], course_labs: list[str]) -> dict[str, list[Mark]]:
    """Group marks by lab, in the course's order. Labs that have left the course come first."""
    marks_by_lab: dict[str, list[Mark]] = defaultdict(list)
    for mark in marks:
        marks_by_lab[mark.lab].append(mark)
    positions = {lab: position for position, lab in enumerate(course_labs)}
    return {
        lab: marks_by_lab[lab]
        for lab in sorted(marks_by_lab, key=lambda lab: positions.get(lab, -1))
    }


def _name_pages(marks: Sequence[Mark]) -> None:
    """Give each page a name that is valid and unique on every file system."""
    safe_names = {mark.student: _safe_file_name(mark.student) for mark in marks}
    name_counts = Counter(name.lower() for name in safe_names.values())
    for mark in marks:
        if mark.attempt is None and not mark.adjustments:
            continue
        name = safe_names[mark.student]
        if name_counts[name.lower()] > 1:
            name += "-" + hashlib.sha256(mark.student.encode()).hexdigest()[:6]
        mark.page = f"feedback/{mark.lab}/{name}.html"


def _safe_file_name(student: str) -> str:
    name = re.sub(r"[^\w.@ -]", "_", student).strip(". ")
    return name[:50] or "_"


def _compare_programs(
    book: Gradebook, course: Course, lab: str, marks: Sequence[Mark]
) -> similarity.Similarity:
    """Compare a lab's programs, and record on each mark what its code resembles."""
    # A group's members share one result, which is compared once, under the first member's id.
    authors: dict[int, list[Mark]] = defaultdict(list)
    for mark in marks:
        if mark.result is not None:
            authors[mark.result].append(mark)
    marks_of = {members[0].student: members for members in authors.values()}
    programs = {student: book.tokens(members[0].result) for student, members in marks_of.items()}

    similar = similarity.compare(course, course.lab(lab), programs)
    for student, (share, reference) in similar.references.items():
        for mark in marks_of[student]:
            mark.findings.append(f"{share:.0%} of the code matches {reference}")
    for number, cluster in enumerate(similar.clusters, 1):
        for student in cluster.students:
            for mark in marks_of[student]:
                mark.cluster = number
    return similar


def _json_row(mark: Mark) -> dict[str, Any]:
    """Return a mark's entry in `grades.json`."""
    submission = mark.submission
    verdict = mark.verdict
    submitted_at = ""
    if mark.counted and mark.counted.time:
        submitted_at = mark.counted.time.astimezone(UTC).isoformat(" ", "seconds")
    review = mark.review
    if mark.cluster:
        review.append(f"similar code, cluster {mark.cluster}")

    return {
        "student": mark.student,
        "name": mark.name,
        "exercise": mark.lab,
        "submission": submission.file,
        **msgspec.to_builtins(verdict),
        "status": mark.status,
        "score": mark.score,
        "autograded": verdict.score,
        "group": mark.group,
        "extension": mark.extended_until,
        "late": mark.late,
        "submitted": submitted_at,
        "attempts": len(mark.attempts),
        "defence": mark.defence,
        "adjustments": msgspec.to_builtins(mark.adjustments),
        "review": review,
        "feedback": mark.page,
    }


def _csv_row(json_row: dict[str, Any]) -> list[object]:
    """Convert an entry of `grades.json` to a row of `grades.csv`."""
    cells = json_row | {
        "late": "late" if json_row["late"] else "",
        "review": "; ".join(json_row["review"]),
        "notes": "; ".join(json_row["notes"]),
    }
    return [cells[column] for column in COLUMNS]


def _tables(
    book: Gradebook, marks: Sequence[Mark], marks_by_lab: dict[str, list[Mark]]
) -> Iterator[tuple[str, bytes]]:
    """Yield the name and the content of each generated table."""
    rows = [_json_row(mark) for mark in marks]
    document = {"format": "labkit-grades", "version": 2, "grades": rows}
    yield "grades.json", msgspec.json.format(msgspec.json.encode(document), indent=1)
    yield "grades.csv", write_sheet([COLUMNS, *map(_csv_row, rows)])

    defences = book.defences()
    if defences:
        defences.sort(key=lambda defence: (defence.lab, defence.word, defence.student))
        header = list(vars(defences[0]))
        defence_rows = [list(vars(defence).values()) for defence in defences]
        yield "defences.csv", write_sheet([header, *defence_rows])

    for lab, lab_marks in marks_by_lab.items():
        if roster_and_column := book.roster(lab):
            roster, column = roster_and_column
            scores = {
                mark.student: (mark.score, mark.verdict.max)
                for mark in lab_marks
                if mark.score is not None
            }
            excused = [mark.student for mark in lab_marks if mark.excused]
            yield f"upload/{lab}-marks.csv", roster.filled(column, scores, excused)
        if roster_and_column := book.roster(defence_of(lab)):
            roster, column = roster_and_column
            scores = _defence_scores(lab_marks, roster)
            yield f"upload/{lab}-defence.csv", roster.filled(column, scores)


def _defence_scores(marks: Sequence[Mark], roster: Roster) -> dict[str, tuple[float, float]]:
    """Return each student's score and total. That is five, even if fewer questions were found."""
    scores = {}
    for mark in marks:
        student = roster.find(mark.student)  # The lab's own roster may have other ids.
        if student is not None and mark.best_defence is not None:
            correct, asked = mark.best_defence
            scores[student.id] = (QUESTION_COUNT * correct / asked, float(QUESTION_COUNT))
    return scores


def _write_feedback(
    book: Gradebook, course: Course, lab: str, marks: Sequence[Mark]
) -> list[Path | None]:
    """Write the feedback pages that have changed, and the lab's zip of them.

    Returns the result of `Gradebook.publish` for each file: its backup, if it was edited by hand.
    """
    backups = []
    members = {}  # each page's file and the digest of its inputs, by its path in the zip
    for mark in marks:
        if not mark.page:
            continue
        page_inputs = (
            mark.result,
            mark.group,
            mark.deadline,
            mark.name,
            mark.verdict,
            mark.attempts,
            [unit.points for unit in course.units if unit.assignment == lab],
            mark.adjustments,
            mark.defence,
            pages.version(),
        )
        inputs_digest = _digest(page_inputs)
        if not book.is_generated_from(mark.page, inputs_digest):
            page = pages.feedback_page(mark, book.evidence(mark.result))
            backups.append(book.publish(mark.page, page.encode(errors="replace"), inputs_digest))
        if mark.path_in_zip:
            members[mark.path_in_zip] = (mark.page, inputs_digest)

    name = _zip_name(lab)
    inputs_digest = _digest(members)
    if members and not book.is_generated_from(name, inputs_digest):
        draft = book.draft(name)
        with zipfile.ZipFile(draft, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
            for member, (page, _) in members.items():
                archive.write(book.folder / page, member)
        backups.append(book.publish(name, draft, inputs_digest))
    return backups


def _zip_name(lab: str) -> str:
    return f"upload/{lab}-feedback.zip"


def _returnable_submissions(book: Gradebook) -> dict[str, list[Submission]]:
    """Return the submissions to which an LMS can attach a page, by lab, the oldest first."""
    submissions = [each for attempt in book.attempts() for each in attempt.submissions]
    submissions_by_lab = defaultdict(list)
    for submission in sorted(submissions, key=lambda each: (each.order, each.feedback)):
        if submission.feedback:
            submissions_by_lab[submission.lab].append(submission)
    return submissions_by_lab


def _place_pages_in_zip(
    book: Gradebook, lab: str, marks: Sequence[Mark], submissions: Sequence[Submission]
) -> None:
    """Note each page's path in the lab's zip, which is for one LMS: the roster's, if possible."""
    if not submissions:
        return
    layouts = Counter(submission.layout for submission in submissions)
    layout = max(sorted(layouts), key=layouts.__getitem__)
    lms_ids = {}
    if roster_and_column := book.roster(lab):
        roster, _ = roster_and_column
        if roster.kind in layouts:
            layout = roster.kind
            lms_ids = {student.id: student.lms_id for student in roster.students}

    # The LMS attaches the page to the student's latest file, even if an earlier one counts.
    latest = {each.student: each for each in submissions if each.layout == layout}
    example = next(iter(latest.values()))
    for mark in marks:
        if not mark.has_page_to_send:
            continue
        if mark.student in latest:
            mark.path_in_zip = latest[mark.student].feedback
        else:
            mark.path_in_zip = _path_like(example, mark, lms_ids.get(mark.student, ""))


def _path_like(example: Submission, mark: Mark, lms_id: str) -> str:
    """Model the path for a student who has uploaded nothing on a classmate's, or return "".

    That does not work in Canvas, which ignores a page unless it names a file of the student's own.
    """
    folder, _, inner_path = example.feedback.partition("/")
    if example.layout == "nbgrader" and folder == example.student:  # It may be a login instead.
        return f"{_safe_file_name(mark.student)}/{inner_path}"
    if example.layout == "moodle" and lms_id:
        name = re.sub(r"[_/\\]", " ", mark.name)
        _, marker, ending = example.feedback.rpartition("_assignsubmission_")
        return f"{name}_{lms_id}{marker}{ending}"
    return ""


def _digest(value: object) -> str:
    return hashlib.sha256(msgspec.json.encode(value)).hexdigest()
