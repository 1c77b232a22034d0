"""What `labkit grade` prints for the instructor."""

import textwrap
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import click

from labkit.engine.trace.descriptions import count_of
from labkit.grade.grades import MISSING
from labkit.grade.results import reports
from labkit.grade.results.marks import DRAFT_ADVICE, FEEDBACK, Mark, count_statuses, left_out_of_zip
from labkit.grade.results.record import RECORD
from labkit.grade.results.upload import DIFFERING, UPLOAD, Sheets
from labkit.grade.results.written import WRITTEN
from labkit.grade.submissions.roster import Roster
from labkit.grade.submissions.sheets import CONTROL_CHARACTERS

# The summary should fit on a terminal's screen. review.html has everything.
MAX_LISTED_STUDENTS = 15
MAX_LINE_LENGTH = 200
ROSTER_KINDS = {
    "canvas": "Canvas's gradebook",
    "moodle": "Moodle's grading worksheet",
    "plain": "a plain list, so marks are not scaled to the points in an LMS",
}
MOODLE_CHECKBOX = (
    "Allow updating records that have been modified more recently in Moodle than in the spreadsheet"
)
UNSAFE_WARNING = (
    "--unsafe uses no sandbox. Students' code runs with your permissions, so it can read and "
    "change your files, and it could forge its result"
)


def print_line(text: str, **style: Any) -> None:
    """Print a line, without any control characters that a submission may have put into it."""
    click.secho(CONTROL_CHARACTERS.sub(" ", text), err=True, **style)


def warn(warning: str) -> None:
    """Print a warning, which has no full stop yet."""
    print_line(f"WARNING: {warning}.", fg="red")


def print_list(title: str, lines: Sequence[str]) -> None:
    """Print the beginning of a list that `review.html` has in full, unless it is empty."""
    if not lines:
        return
    print_line(f"  {title} ({len(lines)}):")
    for line in lines[:MAX_LISTED_STUDENTS]:
        print_line(f"    {textwrap.shorten(line, MAX_LINE_LENGTH, placeholder=' ...')}")
    if len(lines) > MAX_LISTED_STUDENTS:
        print_line("    ... and more, in review.html")


def print_marks(title: str, marks: Sequence[Mark], unassigned: Sequence[str]) -> None:
    """Sum up an assignment's marks, and list what needs a person."""
    print_line(f"{title}: {count_statuses(marks)}", bold=True)
    for mark in marks:
        if mark.submission and mark.submission.source and mark.score is not None:
            points = f"{mark.score:g} of {mark.verdict.max:g}"
            print_line(f"  {mark.label}: {points}, for {mark.submission.source}")

    # The list may be cut short, so those who get no mark come first.
    reviewed = sorted(marks, key=lambda mark: mark.score is not None)
    review_lines = [f"{mark.label}: {'; '.join(mark.review)}" for mark in reviewed if mark.review]
    for mark in marks:
        for other, share in mark.similar_to.items():
            if mark.label < other:  # Both marks record the pair.
                review_lines.append(f"{mark.label} and {other}: {share:.0%} of the code in common")
    print_list("to review", review_lines)
    print_list("late, without any deduction here", [mark.label for mark in marks if mark.late])
    _print_drafts(marks)
    _print_kept_work(marks)
    missing = [mark.label for mark in marks if mark.status == MISSING]
    print_list("missing, and so without a mark", missing)
    print_list("files without a student, which were not graded", unassigned)


def print_reports(folder: Path, *, is_single: bool) -> None:
    """Say where the reports are, which may be about a single student."""
    print_line(f"Marks: {folder / reports.GRADES_CSV}")
    print_line(f"Review: {folder / reports.REVIEW}")
    if (folder / WRITTEN).is_file():
        print_line(f"Written answers: {folder / WRITTEN}")
    if is_single:
        print_line(
            "The class's files are unchanged. To include this work, give it after the download."
        )
    else:
        print_line(f"For the projector, without names: {folder / reports.OVERVIEW}")


def _print_drafts(marks: Sequence[Mark]) -> None:
    """List the drafts by themselves, because the list of marks to review may be cut short."""
    drafts = [mark.label for mark in marks if DRAFT_ADVICE in mark.findings]
    print_list("drafts, which are graded although they were not submitted", drafts)


def _print_kept_work(marks: Sequence[Mark]) -> None:
    """List those whose earlier answer counts, because the list to review may be cut short."""
    held = [mark.label for mark in marks if mark.is_held]
    print_list("changed answers that do not count, because they came beside a later lab", held)
    if held:
        print_line("    To accept one, add `FILE --student ID`. To accept all, add --replace.")
    strays = [mark.label for mark in marks if mark.passed_over and not mark.is_held]
    print_list("earlier hand-ins that still count, because the new file is no answer", strays)
    if strays:
        print_line(
            f"    If those were from a wrong download, move {RECORD} away, and add --replace."
        )


def print_roster(roster: Roster) -> None:
    """Say what a class list has been read as."""
    students = count_of(len(roster.students), "student")
    print_line(f"Read {roster.name}, with {students}, as {ROSTER_KINDS[roster.kind]}.")


def print_sheets(folder: Path, sheets: Sheets | None) -> None:
    """Say which marks to upload, and name every mark that differs from the roster's."""
    if sheets is None:
        print_line("For a file of marks to upload to your LMS, add --roster with its export.")
        return
    if sheets.withheld:
        warn(
            f"{sheets.staleness}. So there is no {' and no '.join(sheets.withheld)}. Export the "
            "marks again, and repeat the command"
        )
    elif not sheets.safe_marks and not sheets.differences:
        print_line("Nobody has a score, so there are no marks to upload.")
    if not sheets.safe_marks and not sheets.differences:
        return
    if sheets.safe_marks:
        print_line(
            f"Marks to upload ({len(sheets.safe_marks)}, for {sheets.column.header!r}, out of "
            f"{sheets.maximum}): {folder / UPLOAD}",
            bold=True,
        )
    if sheets.differences:
        print_line(
            f"Marks that differ from the roster's ({len(sheets.differences)}): "
            f"{folder / DIFFERING}",
            bold=True,
        )
        for difference in sheets.differences:
            print_line(f"    {difference}")
        print_line("  Delete from that file the rows that should not change, and upload it.")
        print_line("  The students' feedback shows labkit's mark, even where you keep another.")
    roster = sheets.roster
    if sheets.staleness:
        print_line(f"  What is listed here has not changed, but {sheets.staleness}.")
        print_line("  If marks may have been entered since, export again before you upload.")
    else:
        print_line(
            f"  If marks were entered after you exported {roster.name}, export it again first."
        )
    if roster.kind == "moodle":
        _print_moodle_advice(roster)


def _print_moodle_advice(roster: Roster) -> None:
    print_line(f'  In Moodle\'s form, tick "{MOODLE_CHECKBOX}". Otherwise it may skip marks.')
    if roster.upload_delimiter == ";":
        print_line("  Choose the semicolon as the separator there.")
    if roster.grade_date_column is None:
        warn(
            f"{roster.name} lacks the column 'Last modified (grade)', without which Moodle "
            "imports nothing. Download the worksheet again, and give it unchanged"
        )


def print_feedback(folder: Path, archive: Path | None, marks: Sequence[Mark]) -> None:
    """Say how the feedback gets to the students, given its zip if there is one."""
    if archive is None:
        print_line(f"Feedback to send yourself: {folder / FEEDBACK}")
        return
    print_line(f"Feedback to upload: {archive}")
    # Moodle dates a grade when it gets feedback, and then takes the worksheet's row for stale.
    print_line("  Always upload the marks first, and then the feedback.")
    pages = [f"{mark.label}: {folder / mark.page}" for mark in left_out_of_zip(marks)]
    print_list("not in that zip, so send them yourself", pages)
