"""A class list: Canvas's gradebook export, Moodle's grading worksheet, or a plain table with a
column of ids.

The same sheet, with the marks filled in, is what the LMS imports.
"""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from labkit.errors import LabkitError
from labkit.grade.grades import Submission
from labkit.grade.sheets import number, read_sheet, write_sheet

ID_COLUMNS = (
    "student",
    "id",
    "student id",
    "student_id",
    "username",
    "login",
    "email",
    "email address",
)
NAME_COLUMNS = ("name", "full name", "student name", "student")
CANVAS_IDENTITY = (
    "Student",
    "LastName",
    "FirstName",
    "ID",
    "SIS User ID",
    "SIS Login ID",
    "Integration ID",
    "Root Account",
    "Section",
)
PARTICIPANT = re.compile(r"\D+(\d+)")
EMAIL = re.compile(r"[^@\s]+@[^@\s]+")


@dataclass(frozen=True)
class Student:
    """A row of a roster.

    id: the student's key in the gradebook. lms_id: the number in the names of downloaded files.
    aliases: other texts that identify the student, in lower case. late: whether the sheet says so.
    """

    id: str
    name: str
    row: int
    lms_id: str = ""
    aliases: frozenset[str] = frozenset()
    late: bool = False


class Roster:
    """The sheet with the bytes `data`.

    name: its file's name, for errors. Raises `LabkitError` if it is no class list.

    kind: "canvas", "moodle" or "plain". students: in the order of the rows.
    """

    def __init__(self, data: bytes, name: str = "the roster"):
        self.data = data
        self.name = name
        rows, self._delimiter = read_sheet(data, name)
        self._header, *self._rows = [row for row in rows if any(row)] or [[]]
        header = self._header
        rows = self._rows
        if {"ID", "Section"} <= {*header} and header[0] in CANVAS_IDENTITY:
            self.kind, self.students = "canvas", self._canvas_students()
        elif (
            len(header) > 4
            and rows
            and all(PARTICIPANT.fullmatch(row[0]) for row in rows)
            and self._maximum()
        ):
            self.kind, self.students = "moodle", self._moodle_students()
        else:
            self.kind, self.students = "plain", self._plain_students()
        ids = [student.id for student in self.students]
        if len(set(ids)) < len(ids):
            twice = next(id for id in ids if ids.count(id) > 1)
            raise LabkitError(f"{name} lists the student {twice!r} twice. Remove one of the rows.")

    def _canvas_students(self) -> list[Student]:
        found = []
        for place, row in enumerate(self._rows):
            cell = dict(zip(self._header, row, strict=False))
            if (id := cell["ID"].strip()) and row[0] not in ("Student, Test", "Test Student"):
                name = cell.get("Student") or f"{cell.get('LastName')}, {cell.get('FirstName')}"
                aliases = _aliases(name, cell.get("SIS User ID", ""), cell.get("SIS Login ID", ""))
                found.append(Student(id, name, place, id, aliases))
        return found

    def _moodle_students(self) -> list[Student]:
        """The participant id differs between assignments, so the key is the email address, or else
        the name.
        """
        found = []
        names = [row[1] for row in self._rows]
        for place, row in enumerate(self._rows):
            participant = re.sub(r"\D", "", row[0])
            identity = row[1 : self._maximum() - 1]
            is_anonymous = self._maximum() <= 3 or names.count(row[1]) > 1
            email = next(filter(EMAIL.fullmatch, identity), "")
            id = email or (f"{row[1]} ({participant})" if is_anonymous else row[1])
            late = any(re.search(r"\d.* late\b", cell) for cell in identity)
            found.append(Student(id, row[1], place, participant, _aliases(row[1], email), late))
        return found

    def _maximum(self) -> int:
        """The column of Moodle's maximum grade, which follows the grade; 0 if there is none.

        The headers are in the teacher's language, but it is the last column that has the same
        number, with decimals, in every row.
        """
        for column in reversed(range(3, len(self._header))):
            values = {row[column] for row in self._rows}
            is_named = self._header[column].lower() == "maximum grade"
            if (
                len(values) == 1
                and number(value := values.pop())
                and (is_named or not value.isdigit())
            ):
                return column
        return 0

    def _plain_students(self) -> list[Student]:
        titles = [title.strip().lower() for title in self._header]
        ids = [titles.index(title) for title in ID_COLUMNS if title in titles]
        if "student" in titles and len(ids) > 1 and titles[ids[1]] in ID_COLUMNS[1:4]:
            ids = [*ids[1:], ids[0]]  # then "student" holds the names
        if not ids:
            raise LabkitError(
                f"{self.name} is not a class list. Give Canvas's gradebook export, Moodle's "
                "grading worksheet for an assignment that is graded in points, or a CSV file "
                "with a column called id."
            )
        name = next((titles.index(title) for title in NAME_COLUMNS if title in titles), ids[0])
        return [
            Student(
                row[ids[0]].strip(),
                row[name],
                place,
                "",
                _aliases(row[name], *(row[column] for column in ids)),
            )
            for place, row in enumerate(self._rows)
            if row[ids[0]].strip()
        ]

    def find(self, text: str) -> Student | None:
        """The one student with this id, login, email address or name."""
        exact = [student for student in self.students if student.id == text]
        found = exact or [
            student for student in self.students if text.strip().lower() in student.aliases
        ]
        return found[0] if len(found) == 1 else None

    def check(self, submissions: Iterable[Submission]) -> None:
        """Raise `LabkitError` if the sheet is evidently that of another assignment or class than
        these submissions.
        """
        names = {student.lms_id: _words(student.name) for student in self.students}
        own = [one for one in submissions if one.layout == self.kind != "plain" and one.lms_id]
        named = [one for one in own if self.kind == "moodle" and one.lms_id in names]
        differing = [one for one in named if _words(one.name) != names[one.lms_id]]
        if 2 * len(differing) > len(named) or any(
            _words(one.name) in names.values() for one in differing
        ):
            problem = f"participant {differing[0].lms_id} is not {differing[0].name} in {self.name}"
        elif len(own) > 1 and not any(one.lms_id in names for one in own):
            problem = f"none of the submissions is by a student in {self.name}"
        else:
            return
        raise LabkitError(
            f"{problem}. Give the sheet of the same assignment; if grading is anonymous, download "
            "both again after you have revealed the students."
        )

    def column(self, lab: str, wanted: str | None = None) -> str:
        """The header of the column for a lab's marks: the `wanted` one, or else the one whose title
        names the lab.

        Raises `LabkitError` if that is not exactly one of Canvas's assignments, since Canvas would
        create another.
        """
        if self.kind != "canvas":
            return self._header[self._maximum() - 1] if self.kind == "moodle" else wanted or lab
        assignments = [title for title in self._header if re.search(r"\(\d+\)$", title)]
        words = _words(wanted or lab)
        same = [
            title
            for title in assignments
            if words in (_words(title), _words(title.rpartition("(")[0]))
        ]
        found = same or [title for title in assignments if words in _words(title)]
        if len(found) == 1 or not assignments:
            return found[0] if found else wanted or lab
        choices = ", ".join(map(repr, found or assignments))
        raise LabkitError(
            f"Which column of {self.name} is for {lab}? Name one with --column: {choices}"
        )

    def filled(self, column: str, marks: Mapping[str, tuple[float, float]]) -> bytes:
        """The sheet to upload.

        marks: (score, the lab's total) by student id; they are scaled to the LMS's maximum. Other
        students keep what they had.
        """
        header = self._header + [column] * (column not in self._header)
        place = self._maximum() - 1 if self.kind == "moodle" else header.index(column)
        rows = [row + [""] * (len(header) - len(row)) for row in self._rows]
        possible = next((row for row in rows if row[0].strip() == "Points Possible"), None)
        if possible is not None and not possible[place] and marks:
            possible[place] = f"{max(total for _, total in marks.values()):g}"
        for student in self.students:
            row = rows[student.row]
            # Canvas's mark for "excused"
            if student.id in marks and row[place].strip().upper() != "EX":
                score, total = marks[student.id]
                maximum = (
                    row[place + 1] if self.kind == "moodle" else possible[place] if possible else ""
                )
                scaled = score * (number(maximum) or total) / total if total else score
                row[place] = f"{round(scaled, 2):g}".replace(".", "," if "," in maximum else ".")
        # Canvas would overwrite newer marks with those of the other assignments in the export.
        kept = [
            n
            for n, title in enumerate(header)
            if self.kind != "canvas" or title in (*CANVAS_IDENTITY, column)
        ]
        return write_sheet([[row[n] for n in kept] for row in (header, *rows)], self._delimiter)


def _aliases(*texts: str) -> frozenset[str]:
    found = {text.strip().lower() for text in texts}
    return frozenset(found | {text.partition("@")[0] for text in found}) - {""}


def _words(text: str) -> str:
    return " ".join(["", *re.findall(r"[^\W_]+", text.lower()), ""])
