"""What Canvas and Moodle do with an upload, by the rules in their importers' source code.

| function | its model |
|---|---|
| `canvas_marks` | `lib/gradebook_importer.rb` in canvas-lms |
| `canvas_comments` | `infer_comment_context_from_filename` in its model of an assignment |
| `MoodleAssignment.upload_worksheet` | `mod/assign/feedback/offline/` in Moodle |
| `MoodleAssignment.upload_feedback` | `mod/assign/feedback/file/importziplib.php` |

Where the LMS would refuse a file or ignore a part of it, an assertion fails.
"""

import csv
import io
import re
import zipfile
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from pathlib import Path

NOW = datetime(2030, 6, 1)
CANVAS_NAMES = (["Student", "ID"], ["LastName", "FirstName", "ID"])
CANVAS_LOGINS = (
    [],
    ["SIS Login ID"],
    ["SIS User ID", "SIS Login ID"],
    ["SIS User ID", "SIS Login ID", "Integration ID"],
)


def _rows(sheet: Path, delimiter: str) -> list[list[str]]:
    text = sheet.read_bytes().decode("utf-8-sig")
    return list(csv.reader(io.StringIO(text, newline=""), delimiter=delimiter))


def _members(archive: Path) -> dict[str, bytes]:
    with zipfile.ZipFile(archive) as files:
        return {name: files.read(name) for name in files.namelist()}


def canvas_marks(sheet: Path, points: dict[int, float]) -> dict[tuple[int, int], float]:
    """Return the marks by user and assignment, given the points of the existing assignments."""
    header, *rows = max((_rows(sheet, each) for each in ",;"), key=lambda rows: len(rows[0]))
    section = header.index("Section")
    assert header[:section] in [names + ids for names in CANVAS_NAMES for ids in CANVAS_LOGINS]
    marks = {}
    for column in range(section + 1, len(header)):
        match = re.fullmatch(r".*\((\d+)\)", header[column])
        assert match and int(match[1]) in points, "this column would become a new assignment"
        assignment = int(match[1])
        for row in rows:
            value = float(row[column].replace(",", "."))
            if "Points Possible" in row[0]:
                assert value == points[assignment], "this row would change the assignment"
            else:
                marks[int(row[header.index("ID")]), assignment] = value
    return marks


def canvas_comments(
    archive: Path, uploads: dict[tuple[int, int], str]
) -> dict[int, tuple[str, bytes]]:
    """Return each user's attachment with its name, given the uploads' names by user and file."""
    comments = {}
    for path, content in _members(archive).items():
        fields = path.rpartition("/")[2].split("_")
        user, file, *_ = (int(each) for each in fields if each.isdecimal())
        assert (user, file) in uploads and not fields[-1].startswith("link"), f"{path} is ignored"
        comments[user] = (uploads[user, file], content)
    return comments


@dataclass(kw_only=True)
class MoodleGrade:
    """Moodle's record about a participant who has been given a mark or any feedback."""

    modified: datetime
    mark: float | None = None
    comment: str = ""
    files: dict[str, bytes] = field(default_factory=dict)


@dataclass(kw_only=True)
class MoodleAssignment:
    """An assignment, with the titles that Moodle looks for in the teacher's language.

    `groups` has the participants by their group's id, if groups hand in, since Moodle 4.1.
    """

    maximum: float
    grades: dict[int, MoodleGrade]
    groups: dict[int, list[int]] | None = None
    participant: str = "Participant "
    id_title: str = "Identifier"
    mark_title: str = "Grade"
    date_title: str = "Last modified (grade)"
    comment_title: str = "Feedback comments"

    def upload_worksheet(self, sheet: Path, *, is_ticked: bool = False) -> None:
        """Import marks. The checkbox lets a row replace a record that is newer than its date."""
        header, *rows = _rows(sheet, ",")
        assert {self.id_title, self.mark_title, self.date_title} <= set(header)
        for row in rows:
            cells = dict(zip(header, row, strict=True))
            participant = int(cells[self.id_title][len(self.participant) :])
            grade = self.grades.get(participant)
            latest = _english_date(cells[self.date_title]) + timedelta(minutes=1)
            if grade and grade.modified > latest and not is_ticked:
                continue
            grade = self.grades.setdefault(participant, MoodleGrade(modified=NOW))
            grade.modified = NOW
            grade.mark = float(cells[self.mark_title].replace(",", "."))
            assert 0 <= grade.mark <= self.maximum
            grade.comment = cells.get(self.comment_title, grade.comment)

    def upload_feedback(self, archive: Path) -> None:
        """Import feedback files, which creates the record of a participant who has none."""
        for path, content in _members(archive).items():
            folder, name = path.split("/")
            _, number, *plugin = folder.split("_")
            assert plugin[:2] == ["assignsubmission", "file"] and name[0] not in ".~"
            for participant in self.groups[int(number)] if self.groups else [int(number)]:
                grade = self.grades.setdefault(participant, MoodleGrade(modified=NOW))
                grade.files[name] = content


def _english_date(text: str) -> datetime:
    """Moodle takes any other text for the beginning of 1970."""
    try:
        return datetime.strptime(text, "%A, %d %B %Y, %I:%M %p")
    except ValueError:
        return datetime(1970, 1, 1)
