"""Writes the sheets that an LMS imports, so that labkit replaces only its own marks.

Those are the last of its marks that an export has shown, and all that it has written since. Any
mark that a person should decide goes into a second sheet, from which the instructor deletes the
rows that should not change.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from pathlib import Path

import msgspec

from labkit.grade.grades import student_label
from labkit.grade.results.files import remove_file, write_file
from labkit.grade.results.marks import Mark
from labkit.grade.results.record import Column, OwnMark
from labkit.grade.submissions.roster import Roster
from labkit.grade.submissions.sheets import number

UPLOAD = "upload.csv"
DIFFERING = "differing.csv"
SHEETS = (UPLOAD, DIFFERING)
ROUNDING = 0.0051  # An LMS's export has two decimals.


@dataclass(frozen=True, kw_only=True)
class Export:
    """A roster, with what labkit has recorded about its column for the marks.

    Attributes:
        modified: When the roster's file was last modified.
    """

    roster: Roster
    column: Column
    modified: datetime


@dataclass(frozen=True, kw_only=True)
class Difference:
    """A mark that must not replace the roster's unseen. Both are written as in the sheet."""

    student: str
    name: str
    old: str
    new: str
    facts: str

    def __str__(self) -> str:
        who = student_label(self.student, self.name)
        return f"{who}: {self.old} in the roster, {self.new} from labkit ({self.facts})"


@dataclass(frozen=True, kw_only=True)
class Sheets:
    """The marks for one column of a roster.

    Attributes:
        column: What to record about the column when the sheets are written.
        safe_marks: The rows of `UPLOAD`, by the students' ids.
        differences: The rows of `DIFFERING`.
        maximum: What the marks are out of.
        staleness: Why the export is too old for new sheets, or "".
        withheld: The sheets that are not written for that reason.
    """

    roster: Roster
    column: Column
    safe_marks: dict[str, str]
    differences: list[Difference]
    maximum: str
    staleness: str = ""
    withheld: list[str] = field(default_factory=list)

    def contents(self) -> dict[str, bytes]:
        """Return the content of each sheet that has any marks, by its name."""
        differing_marks = {each.student: each.new for each in self.differences}
        sheets = {UPLOAD: self.safe_marks, DIFFERING: differing_marks}
        header = self.column.header
        return {name: self.roster.filled(header, marks) for name, marks in sheets.items() if marks}


def sheets_of(export: Export, marks: Sequence[Mark], folder: Path, now: datetime) -> Sheets:
    """Decide which sheet each mark goes into. `folder` has the sheets of the last command."""
    roster = export.roster
    header = export.column.header
    own_marks = {
        student: _still_own(student_marks, roster.mark_of(student, header), export.modified)
        if student in roster.by_id
        else student_marks
        for student, student_marks in export.column.marks.items()
    }

    safe_marks = {}
    differences = []
    for mark in marks:
        if mark.score is None or mark.submission is None:
            continue
        old = roster.mark_of(mark.student, header)
        new = OwnMark(
            value=mark.scaled[0] if mark.scaled else roster.scaled(mark.score, 0, header),
            file=mark.submission.source or mark.submission.file,
            digest=mark.digest,
            is_late=mark.late,
            written=now,
        )
        own = own_marks.get(mark.student, [])
        if _may_replace(old, new, own):
            safe_marks[mark.student] = new.value
        else:
            facts = _facts(old, new, own)
            differences.append(
                Difference(
                    student=mark.student, name=mark.name, old=old, new=new.value, facts=facts
                )
            )
        own_marks[mark.student] = _with_mark(own, new)

    written = now if safe_marks or differences else export.column.written
    sheets = Sheets(
        roster=roster,
        column=msgspec.structs.replace(export.column, marks=own_marks, written=written),
        safe_marks=safe_marks,
        differences=differences,
        maximum=roster.maximum(header) or f"{max(mark.verdict.max for mark in marks):g}",
    )
    staleness = _staleness(export, now)
    return _only_unchanged(sheets, export, folder, staleness) if staleness else sheets


def remove_sheets(folder: Path, sheets: Sheets | None) -> None:
    """Remove the sheets of an earlier command, except those that a stale export leaves in place."""
    kept = sheets.contents() if sheets and sheets.staleness else {}
    for name in SHEETS:
        if name not in kept:
            remove_file(folder / name)


def write_sheets(folder: Path, sheets: Sheets) -> None:
    """Write `UPLOAD` and `DIFFERING`, but no sheet without marks, and none for a stale export."""
    if not sheets.staleness:
        for name, content in sheets.contents().items():
            write_file(folder / name, content)


# --- labkit's own marks


def _still_own(own: Sequence[OwnMark], shown: str, exported: datetime) -> list[OwnMark]:
    """Forget the marks from before an export, if that shows another of labkit's."""
    shown_mark = _find(own, shown)
    if shown_mark is None:
        return list(own)
    return [each for each in own if each is shown_mark or each.written > exported]


def _with_mark(own: Sequence[OwnMark], new: OwnMark) -> list[OwnMark]:
    same = _find(own, new.value)
    if same is not None and new.is_late and not same.is_late:
        new = msgspec.structs.replace(same, written=new.written)  # Punctual work has earned it.
    return [*(each for each in own if each is not same), new]


def _may_replace(old: str, new: OwnMark, own: Sequence[OwnMark]) -> bool:
    if not old or _are_equal(old, new.value):
        return True
    shown = _find(own, old)
    if shown is None or (new.is_late and not shown.is_late):
        return False
    return (number(new.value) or 0) > (number(old) or 0)


def _facts(old: str, new: OwnMark, own: Sequence[OwnMark]) -> str:
    """Say which file has earned which mark."""
    shown = _find(own, old)
    others = [each for each in own if not _are_equal(each.value, new.value)]
    earlier = shown or (others[-1] if others else None)

    facts = [] if shown else [f"labkit's record does not show the {old} as its own"]
    if earlier is not None:
        facts.append(f"labkit wrote {earlier.value} for {_file_of(earlier)}")
    if earlier is None:
        facts.append(f"{new.value} is for {_file_of(new)}")
    elif earlier.digest == new.digest and earlier.is_late == new.is_late:
        facts.append(f"{new.value} is for the same file, unchanged")
    elif earlier.digest not in ("", new.digest) and earlier.file == new.file:
        facts.append(f"{new.value} is for a changed {'and late ' if new.is_late else ''}file")
    else:
        facts.append(f"{new.value} is for {_file_of(new)}")
    return "; ".join(facts)


def _file_of(mark: OwnMark) -> str:
    return f"the late {mark.file}" if mark.is_late else mark.file


def _find(own: Sequence[OwnMark], value: str) -> OwnMark | None:
    return next((each for each in own if _are_equal(each.value, value)), None)


def _are_equal(first: str, second: str) -> bool:
    first_points = number(first)
    second_points = number(second)
    if first_points is None or second_points is None:
        return False
    return abs(first_points - second_points) < ROUNDING


# --- A stale export


def _staleness(export: Export, now: datetime) -> str:
    """Return why an export cannot show the marks that the LMS has now, or ""."""
    written = export.column.written
    if export.roster.kind == "plain" or written is None or export.modified >= written:
        return ""
    day = export.modified.astimezone().date()
    if day >= now.astimezone().date():
        return ""
    return (
        f"{export.roster.name} is from {day}, before labkit last wrote marks to upload, so it "
        "cannot show what has been entered in the LMS since"
    )


def _only_unchanged(sheets: Sheets, export: Export, folder: Path, staleness: str) -> Sheets:
    """Leave out each sheet that the folder does not have already."""
    withheld = [
        name
        for name, content in sheets.contents().items()
        if not ((folder / name).is_file() and (folder / name).read_bytes() == content)
    ]
    return replace(
        sheets,
        column=export.column,
        safe_marks={} if UPLOAD in withheld else sheets.safe_marks,
        differences=[] if DIFFERING in withheld else sheets.differences,
        staleness=staleness,
        withheld=withheld,
    )
