"""Finds the column of a roster that a folder's marks go to, and what labkit has written for it."""

from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path

from labkit.grade.results.kept_work import present_id
from labkit.grade.results.record import Column, OwnMark, Record, read_record
from labkit.grade.results.reports import RecordedMark
from labkit.grade.results.upload import SHEETS
from labkit.grade.submissions.roster import Roster, canvas_number


def modification_time(file: Path) -> datetime:
    """Return when a file was last modified."""
    return datetime.fromtimestamp(file.stat().st_mtime, UTC)


def recorded_header(record: Record, roster: Roster) -> str | None:
    """Return the present header of the Canvas column in a record, if the roster has it."""
    column = record.columns.get("canvas")
    if column is None or roster.kind != "canvas":
        return None
    return roster.numbered_column(canvas_number(column.header))


def canvas_numbers(folders: Sequence[Path]) -> list[str]:
    """Return the numbers of the Canvas columns that some folders' marks go to."""
    columns = (read_record(folder).columns.get("canvas") for folder in folders)
    return [canvas_number(column.header) for column in columns if column is not None]


def is_same_column(column: Column, roster: Roster, header: str) -> bool:
    """Return whether a recorded column is the one with a header in a roster of its kind."""
    if roster.kind == "canvas":
        return canvas_number(column.header) == canvas_number(header)
    if roster.kind == "plain":
        return column.header == header
    known = [each for each in roster.students if each.id in column.participants]
    return not known or any(column.participants[each.id] == each.lms_id for each in known)


def continued_column(
    of_class: Column, single_folders: Sequence[Path], roster: Roster, header: str
) -> Column:
    """Return a roster's column, with the marks that labkit has written for it.

    Args:
        of_class: What the record of the class says. It may be about another column.
        single_folders: The reports on notebooks that were graded alone. Their marks are added if
            labkit has written them after the class's last sheets.
        roster: The roster.
        header: The column's header there.
    """
    base = of_class if is_same_column(of_class, roster, header) else Column(header=header)
    marks = dict(base.marks)
    times = [base.written] if base.written else []
    for folder in single_folders:
        single = read_record(folder).columns.get(roster.kind)
        if single is None or not is_same_column(single, roster, header):
            continue
        for student, own_marks in single.marks.items():
            newer = [each for each in own_marks if not base.written or each.written > base.written]
            merged = sorted([*marks.get(student, ()), *newer], key=lambda each: each.written)
            marks[student] = list({each.value: each for each in merged}.values())
            times += [each.written for each in newer]

    participants = dict(base.participants)
    if roster.kind == "moodle":
        participants |= {student.id: student.lms_id for student in roster.students}
    written = max(times, default=None)
    return Column(header=header, participants=participants, written=written, marks=marks)


def adopted_column(
    folder: Path, marks: Sequence[RecordedMark], roster: Roster, header: str
) -> Column:
    """Return a column for reports whose sheets have no record: they hold the reports' marks."""
    times = [modification_time(folder / name) for name in SHEETS if (folder / name).is_file()]
    if not times:
        return Column(header=header)
    own_marks = {}
    for mark in marks:
        if mark.score is not None:
            own_mark = OwnMark(
                value=roster.scaled(mark.score, mark.max, header),
                file=mark.source or mark.submission,
                digest="",
                is_late=mark.late,
                written=max(times),
            )
            own_marks[present_id(mark.student, mark.name, (), roster)] = [own_mark]
    return Column(header=header, written=max(times), marks=own_marks)
