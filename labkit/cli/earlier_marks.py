"""Keeps `labkit grade` from replacing a class's marks by accident, and keeps replaced ones."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import count
from pathlib import Path

from labkit.catalog import Course, Lab, UnitAssignment
from labkit.cli.summary import MAX_LISTED_STUDENTS, print_line
from labkit.course.files.stored import UnreadableFile
from labkit.course.files.versions import MarkVersion, is_same_series, mark_version
from labkit.errors import LabkitError
from labkit.grade.grades import UNUSABLE, digest_of
from labkit.grade.results import columns, kept_work, reports, upload
from labkit.grade.results.files import write_file
from labkit.grade.results.marks import FEEDBACK
from labkit.grade.results.record import RECORD, Column, Record, read_record
from labkit.grade.results.reports import RecordedMark
from labkit.grade.results.store import ResultStore
from labkit.grade.results.written import WRITTEN
from labkit.grade.submissions.attempts import Attempt, Work
from labkit.grade.submissions.collect import Collection
from labkit.grade.submissions.precedence import changed_file
from labkit.grade.submissions.roster import Roster
from labkit.grade.submissions.sheets import CONTROL_CHARACTERS

REPLACED = "replaced"  # the folder, within an assignment's, for the reports that --replace keeps
REPORTS = (
    RECORD,
    reports.GRADES_JSON,
    reports.GRADES_CSV,
    reports.REVIEW,
    reports.OVERVIEW,
    WRITTEN,
    reports.FEEDBACK_ZIP,
    upload.UPLOAD,
    upload.DIFFERING,
    f"{FEEDBACK}/*",
)


@dataclass(frozen=True, kw_only=True)
class Earlier:
    """What earlier commands have left in a folder of reports."""

    folder: Path
    marks: list[RecordedMark]
    record: Record

    def column(self, roster: Roster, header: str) -> Column:
        """Return what is known about the column that these marks go to in a kind of roster."""
        recorded = self.record.columns.get(roster.kind)
        return recorded or columns.adopted_column(self.folder, self.marks, roster, header)


def read_earlier(folder: Path, *, replaces: bool) -> Earlier:
    """Read a folder of reports. If the command `replaces` them, it keeps a copy of a damaged file.

    Raises:
        UnreadableFile: A file is damaged, and would be overwritten.
    """
    tolerated = (UnreadableFile,) if replaces else ()
    marks = []
    record = Record()
    with suppress(*tolerated):
        marks = reports.read_marks(folder / reports.GRADES_JSON)
    with suppress(*tolerated):
        record = read_record(folder)
    return Earlier(folder=folder, marks=marks, record=record)


def refuse_other_column(earlier: Earlier, export: upload.Export | None) -> None:
    """Raise `LabkitError` if a folder's marks go to another assignment in the same LMS."""
    if export is None or export.roster.kind == "plain":
        return
    roster = export.roster
    header = export.column.header
    column = earlier.column(roster, header)
    if columns.is_same_column(column, roster, header):
        return
    problem = f"the marks in {earlier.folder} are for {column.header!r}, and not for {header!r}"
    if roster.kind == "moodle":
        problem = (
            f"{roster.name} numbers its participants differently, so the marks in "
            f"{earlier.folder} are for another assignment in Moodle"
        )
    raise LabkitError(
        f"nothing was graded: {problem}. Their reports would be lost.\n"
        "A checkpoint needs --stage with its last stage, and the whole lab needs no --stage.\n"
        "To grade the lab for a second assignment, give that its own folder with --out.\n"
        "If the first assignment was the wrong one, add --replace. It keeps the present reports "
        f"in {earlier.folder / REPLACED}."
    )


def refuse_lost_work(earlier: Earlier, collection: Collection, roster: Roster | None) -> None:
    """Raise `LabkitError` if the reports in a folder count work that a collection lacks."""
    folder = earlier.folder
    answers = [answer for attempt in collection.attempts.values() for answer in attempt.answers]
    downloaded_files = {each.submission.file for each in answers if not each.submission.source}
    lost_work = []
    for mark in earlier.marks:
        if not mark.submission or mark.status == UNUSABLE:
            continue
        attempt = _attempt_of(mark, collection, roster)
        counted = earlier.record.attempts.get(mark.student)
        recorded = counted.attempt if counted else None
        if mark.source:  # The download may still have the work that this file has replaced.
            if attempt is None or not _has_given_file(attempt, recorded):
                lost_work.append(f"{mark.label}, who was graded for {mark.source}")
        elif attempt is None and mark.submission not in downloaded_files:
            lost_work.append(mark.label)
        elif attempt is None and _has_left_group(mark, recorded, roster):
            lost_work.append(f"{mark.label}, whom the roster no longer lists in their group")
        elif attempt is not None and _has_only_replaced_work(attempt, mark, recorded):
            lost_work.append(f"{mark.label}, who was graded for the later {mark.submission}")
    if not lost_work:
        return
    raise LabkitError(
        f"nothing was graded: {folder} has marks for work that this command lacks, and those "
        f"marks and their feedback would be lost:\n{_listing(lost_work)}\n"
        "To add late work, give all downloads and emailed files in one command, the latest last.\n"
        "To grade sections separately, give each its own folder with --out.\n"
        f"To drop that work, add --replace. It keeps the present reports in {folder / REPLACED}."
    )


def _has_only_replaced_work(attempt: Attempt, mark: RecordedMark, recorded: Attempt | None) -> bool:
    """Return whether a later download had replaced all of these answers when a mark was made."""
    if recorded is not None and attempt.work < recorded.work:
        return False  # The recorded answer goes on counting.
    return all(digest_of(answer.notebook) in mark.replaced_digests for answer in attempt.answers)


def _has_given_file(attempt: Attempt, recorded: Attempt | None) -> bool:
    """Return whether a file is given by itself again, or the download has the same work."""
    if attempt.first.submission.source:
        return True
    return recorded is not None and not changed_file(recorded, attempt)


def _has_left_group(mark: RecordedMark, recorded: Attempt | None, roster: Roster | None) -> bool:
    """Return whether a student who now has no work was graded with a group, and is still listed."""
    is_listed = roster is not None and mark.student in roster.by_id
    return is_listed and recorded is not None and bool(recorded.first.submission.group)


def _attempt_of(
    mark: RecordedMark, collection: Collection, roster: Roster | None
) -> Attempt | None:
    student = kept_work.present_id(mark.student, mark.name, collection.attempts, roster)
    return collection.attempts.get(student)


def refuse_unrecorded_loss(
    earlier: Earlier,
    course: Course,
    collection: Collection,
    roster: Roster | None,
    store: ResultStore,
) -> None:
    """Raise `LabkitError` if an earlier answer should go on counting, but the record lacks it.

    Reports from before labkit 1.2 have no record, and `kept_work` needs the answer's code.
    """
    later_labs = kept_work.labs_after(course, collection.lab)
    students = []
    for mark in earlier.marks:
        attempt = _attempt_of(mark, collection, roster)
        if attempt is None or mark.score is None or mark.student in earlier.record.attempts:
            continue
        if mark.score and attempt.work < Work.ANSWER:
            problem = "has no answer here"
        elif labs := kept_work.later_answers(attempt, later_labs):
            problem = f"also answers {' and '.join(labs)}"
        else:
            continue
        # The results show whether these files are the ones that have earned the mark.
        scores = [store.scores_of(answer.notebook) for answer in attempt.answers]
        if not (all(scores) and any(mark.score in each for each in scores)):
            students.append(f"{mark.label}, who {problem}")
    if students:
        raise LabkitError(
            f"nothing was graded: {earlier.folder} has no record of the answers that earned its "
            "marks, and these students' files may be other ones, which must not replace them:\n"
            f"{_listing(students)}\n"
            "If you have graded another download before, grade that once more, which records its "
            "answers, and then this one.\n"
            "If this is the same download, or if these files should count, add --replace. It keeps "
            f"the present reports in {earlier.folder / REPLACED}."
        )


def _listing(students: Sequence[str]) -> str:
    lines = [CONTROL_CHARACTERS.sub(" ", each) for each in students[:MAX_LISTED_STUDENTS]]
    if len(students) > MAX_LISTED_STUDENTS:
        lines.append(f"... and {len(students) - MAX_LISTED_STUDENTS} more")
    return "\n".join(f"  {line}" for line in lines)


def other_conditions_warning(
    earlier_marks: Path, assignment: Lab | UnitAssignment, secret: str
) -> str:
    """Return a warning if a `grades.json` was made with another key or minor release, or else "".

    That happens in a course that has changed over, or was never locked.
    """
    judged = _judged_marks(earlier_marks)
    builds = {MarkVersion.parse(mark.version).labkit for mark in judged}
    changes = [f"labkit {build}" for build in sorted(builds) if not is_same_series(build)]
    has_secret_runs = isinstance(assignment, Lab)
    if has_secret_runs and any(mark.secret not in ("", secret) for mark in judged):
        changes.append("another key")
    if not changes:
        return ""
    return (
        f"the earlier marks in {earlier_marks} were made with {' and '.join(changes)}, so the same "
        "work may now get another mark. Make sure that you have your class's labkit and key"
    )


def announce_changed_checks(earlier_marks: Path, assignment: Lab | UnitAssignment) -> None:
    """Say so if the marks in a `grades.json` were made with other checks."""
    versions = {MarkVersion.parse(mark.version).lab for mark in _judged_marks(earlier_marks)}
    if versions - {MarkVersion.parse(mark_version(assignment.name)).lab}:
        print_line(f"The checks have changed since {earlier_marks}, so marks can rise or fall.")


def _judged_marks(file: Path) -> list[RecordedMark]:
    """Return the marks in a `grades.json` that have a valid version."""
    try:
        marks = [mark for mark in reports.read_marks(file) if mark.version]
        for mark in marks:
            MarkVersion.parse(mark.version)
    except LabkitError:
        return []  # A file that this command would overwrite has been refused, or is kept aside.
    return marks


def keep_aside(folder: Path) -> Path | None:
    """Copy the reports in a folder into a new numbered one, and return that if there are any."""
    files = [file for pattern in REPORTS for file in folder.glob(pattern) if file.is_file()]
    if not files:
        return None
    numbered_folders = (folder / REPLACED / str(number) for number in count(1))
    copy = next(each for each in numbered_folders if not each.exists())
    for file in files:
        write_file(copy / file.relative_to(folder), file.read_bytes())
    return copy
