"""`record.json`: what labkit has done for one assignment, from which its next command decides.

Unlike the reports, it cannot be made again from a download. It is a stored format, and so are the
types within `Attempt`: a new field needs a default.
"""

from datetime import datetime
from pathlib import Path
from typing import Literal

import msgspec

from labkit.course.files.stored import read_stored
from labkit.grade.results.files import write_file
from labkit.grade.submissions.attempts import Attempt

RECORD = "record.json"
REMEDY = (
    "It is unchanged. Restore it from a backup, or use the labkit that wrote it. To go on without "
    "it, move the file to a safe place first."
)


class CountedAttempt(msgspec.Struct, kw_only=True):
    """The work that has counted for a student, with its code, so that it can be graded again.

    Attributes:
        points: What it has earned, as in "4 of 10", or "" if it had no score.
        is_added: Whether it is the student's first work, and came after the first grading.
    """

    attempt: Attempt
    points: str
    is_added: bool


class OwnMark(msgspec.Struct, kw_only=True):
    """A mark that labkit has put into a sheet.

    Attributes:
        value: The mark, as the sheet has it.
        file: The file that has earned it.
        digest: The digest of that file's notebook, or "" if that is not known.
        is_late: Whether the LMS called that file late.
        written: When labkit last wrote it.
    """

    value: str
    file: str
    digest: str
    is_late: bool
    written: datetime


class Column(msgspec.Struct, kw_only=True):
    """The place in an LMS or a class list that the marks go to.

    Attributes:
        header: The column's header. Canvas's ends with the assignment's number.
        participants: Moodle's number for each student, which differs between assignments.
        written: When labkit last wrote a sheet for it, if ever.
        marks: labkit's own marks for each student, the latest last.
    """

    header: str
    participants: dict[str, str] = {}
    written: datetime | None = None
    marks: dict[str, list[OwnMark]] = {}


class Record(msgspec.Struct, kw_only=True):
    """The content of the file.

    Attributes:
        attempts: What has counted, by the students' ids.
        columns: The column for each kind of roster, as `Roster.kind` names it.
    """

    version: Literal[1] = 1
    attempts: dict[str, CountedAttempt] = {}
    columns: dict[str, Column] = {}


def read_record(folder: Path) -> Record:
    """Return the record in a folder of reports, which is empty if there is none.

    Raises:
        UnreadableFile: The file is damaged, or from a later labkit.
    """
    return read_stored(folder / RECORD, Record, REMEDY) or Record()


def write_record(folder: Path, record: Record) -> None:
    """Replace the record in a folder of reports, or raise `LabkitError`."""
    write_file(folder / RECORD, msgspec.json.encode(record))
