"""The files that teaching staff edit beside the gradebook: groups, extensions and adjustments.

They are applied whenever marks are read, so an edit needs no grading, and deleting a row undoes it.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from labkit.errors import LabkitError
from labkit.grade.submissions.adjustments import (
    ADJUSTMENTS,
    Adjustment,
    check_lab,
    read_adjustments,
)
from labkit.grade.submissions.adjustments import COLUMNS as ADJUSTMENT_COLUMNS
from labkit.grade.submissions.roster import Roster
from labkit.grade.submissions.sheets import read_records, write_sheet

EXTENSIONS = "extensions.csv"
GROUPS = "groups.csv"
COLUMNS = {
    ADJUSTMENTS: ADJUSTMENT_COLUMNS,
    EXTENSIONS: ("student", "lab", "due"),
    GROUPS: ("group", "student", "lab"),
}


@dataclass(frozen=True)
class GroupMembership:
    """A row of `groups.csv`. An empty `lab` means every lab, and an empty `group` means alone."""

    group: str
    student: str
    lab: str
    line: int


@dataclass(frozen=True)
class Extension:
    """A row of `extensions.csv`: the deadline of one student or group, perhaps without a zone."""

    student: str
    lab: str
    due: datetime
    line: int


@dataclass(frozen=True)
class Policies:
    """The rows of the three files."""

    memberships: list[GroupMembership]
    extensions: list[Extension]
    adjustments: list[Adjustment]

    def groups(
        self, lab: str, roster: Roster | None, leavers: Mapping[str, str] | None = None
    ) -> dict[str, list[str]]:
        """Return the ids of each group's members in one lab, by the group's name.

        A student's row for this lab takes precedence over their row for every lab. Students who
        are not on the roster are left out, except for the `leavers`.

        Args:
            lab: The lab.
            roster: Its class list, if there is one.
            leavers: The ids of students who have left the class, by what the rows call them.

        Raises:
            LabkitError: A student is in two groups, or a group is named after an outsider.
        """
        memberships = self._memberships_in("", roster, leavers or {})
        memberships |= self._memberships_in(lab, roster, leavers or {})
        groups: dict[str, list[str]] = {}
        for student, membership in memberships.items():
            if membership.group:
                groups.setdefault(membership.group, []).append(student)

        for group, members in groups.items():
            namesake = roster.find(group) if roster else None
            if namesake is not None and namesake.id not in members:
                raise LabkitError(
                    f"{GROUPS}, line {memberships[members[0]].line}: {group!r} also names the "
                    f"student {namesake.name}. Give the group another name."
                )
        return groups

    def _memberships_in(
        self, lab: str, roster: Roster | None, leavers: Mapping[str, str]
    ) -> dict[str, GroupMembership]:
        memberships: dict[str, GroupMembership] = {}
        for row in self.memberships:
            if row.lab != lab:
                continue
            id = leavers.get(row.student, row.student)
            if roster is not None and row.student not in leavers:
                student = roster.find(row.student)
                if student is None:
                    continue
                id = student.id
            first_row = memberships.setdefault(id, row)
            if first_row.group != row.group:
                raise LabkitError(
                    f"{GROUPS}, line {row.line}: line {first_row.line} puts {row.student} into "
                    "another group. Remove one of the rows, or name the lab that each is for."
                )
        return memberships


def create_policy_files(folder: Path) -> None:
    """Create those of the three files that are missing, each with its header."""
    for name, columns in COLUMNS.items():
        with suppress(FileExistsError), (folder / name).open("xb") as file:
            file.write(write_sheet([columns]))


def read_policies(folder: Path, labs: Sequence[str]) -> Policies:
    """Read the three files, as far as they exist.

    Args:
        folder: The gradebook's folder.
        labs: The assignments that a row may name.

    Raises:
        LabkitError: A row is not valid. The message names its file and line.
    """
    return Policies(
        memberships=list(_read_memberships(folder / GROUPS, labs)),
        extensions=list(_read_extensions(folder / EXTENSIONS, labs)),
        adjustments=read_adjustments(folder / ADJUSTMENTS, labs),
    )


def _read_memberships(file: Path, labs: Sequence[str]) -> Iterator[GroupMembership]:
    for line, fields in read_records(file, COLUMNS[GROUPS]):
        place = f"{file}, line {line}"
        if not fields["student"]:
            raise LabkitError(f"{place}: the student is missing. Write one row for each member.")
        if fields["lab"]:
            check_lab(fields["lab"], labs, place)
        yield GroupMembership(**fields, line=line)


def _read_extensions(file: Path, labs: Sequence[str]) -> Iterator[Extension]:
    for line, fields in read_records(file, COLUMNS[EXTENSIONS]):
        place = f"{file}, line {line}"
        check_lab(fields["lab"], labs, place)
        due = parse_time(fields["due"], place)
        yield Extension(student=fields["student"], lab=fields["lab"], due=due, line=line)


def parse_time(text: str, place: str) -> datetime:
    """Parse a time, which need not have a zone. A date alone means the end of that day.

    Raises:
        LabkitError: The text is not a time. The message starts with `place`.
    """
    full_text = text if ":" in text else f"{text} 23:59:59"
    try:
        return datetime.fromisoformat(full_text)
    except ValueError:
        raise LabkitError(
            f"{place}: {text!r} is not a time. Write '2027-03-01 23:59', or add a zone, as in "
            "'+01:00'"
        ) from None
