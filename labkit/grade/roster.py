"""A class list: Canvas's gradebook export, Moodle's grading worksheet, or a plain table of ids.

The same sheet, with the marks filled in, is what the LMS imports.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from labkit.errors import LabkitError
from labkit.grade.grades import Submission
from labkit.grade.sheets import number, read_sheet, write_sheet

# The titles by which a plain table's columns are recognized, in order of preference.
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
# The columns of Canvas's export that describe the student.
CANVAS_IDENTITY_COLUMNS = (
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
# Moodle's first column: "Participant 12", in any language.
PARTICIPANT_PATTERN = re.compile(r"\D+(\d+)")
EMAIL_PATTERN = re.compile(r"[^@\s]+@[^@\s]+")


@dataclass(frozen=True)
class Student:
    """A row of a roster.

    Attributes:
        id: The student's key in the gradebook.
        row: The index of the row, not counting the header.
        lms_id: The number in the names of downloaded files.
        aliases: Other texts that identify the student, in lower case.
        late: Whether the sheet marks the student's submission as late.
    """

    id: str
    name: str
    row: int
    lms_id: str = ""
    aliases: frozenset[str] = frozenset()
    late: bool = False


class Roster:
    """A parsed class list.

    Args:
        data: The contents of the CSV file.
        name: The file's name, for error messages.

    Attributes:
        kind: "canvas", "moodle" or "plain".
        students: The students, in the order of the rows.

    Raises:
        LabkitError: The file is not a class list.
    """

    def __init__(self, data: bytes, name: str = "the roster"):
        self.data = data
        self.name = name
        rows, self._delimiter = read_sheet(data, name)
        rows = [row for row in rows if any(row)]
        self._header = rows[0] if rows else []
        self._rows = rows[1:]

        if self._is_from_canvas():
            self.kind = "canvas"
            self.students = self._canvas_students()
        elif self._is_from_moodle():
            self.kind = "moodle"
            self.students = self._moodle_students()
        else:
            self.kind = "plain"
            self.students = self._plain_students()

        for id, count in Counter(student.id for student in self.students).items():
            if count > 1:
                raise LabkitError(f"{name} lists the student {id!r} twice. Remove one of the rows.")

    def _is_from_canvas(self) -> bool:
        return {"ID", "Section"} <= set(self._header) and self._header[0] in CANVAS_IDENTITY_COLUMNS

    def _is_from_moodle(self) -> bool:
        return (
            len(self._header) > 4
            and len(self._rows) > 0
            and all(PARTICIPANT_PATTERN.fullmatch(row[0]) for row in self._rows)
            and self._moodle_maximum_column() > 0
        )

    def _canvas_students(self) -> list[Student]:
        students = []
        for index, row in enumerate(self._rows):
            cells = dict(zip(self._header, row, strict=False))
            id = cells["ID"].strip()
            if not id or row[0] in ("Student, Test", "Test Student"):
                continue
            name = cells.get("Student") or f"{cells.get('LastName')}, {cells.get('FirstName')}"
            aliases = _aliases(name, cells.get("SIS User ID", ""), cells.get("SIS Login ID", ""))
            students.append(Student(id, name, row=index, lms_id=id, aliases=aliases))
        return students

    def _moodle_students(self) -> list[Student]:
        """Read Moodle's rows.

        The participant id differs between assignments, so a student's id is the email address, or
        else the name.
        """
        students = []
        names = [row[1] for row in self._rows]
        maximum_column = self._moodle_maximum_column()
        for index, row in enumerate(self._rows):
            participant = re.sub(r"\D", "", row[0])
            name = row[1]
            details = row[1 : maximum_column - 1]  # the cells between the participant and the grade
            email = next((cell for cell in details if EMAIL_PATTERN.fullmatch(cell)), "")

            is_anonymous = maximum_column <= 3  # There is no room for a column of names.
            if email:
                id = email
            elif is_anonymous or names.count(name) > 1:
                id = f"{name} ({participant})"
            else:
                id = name

            late = any(re.search(r"\d.* late\b", cell) for cell in details)
            aliases = _aliases(name, email)
            students.append(
                Student(id, name, row=index, lms_id=participant, aliases=aliases, late=late)
            )
        return students

    def _moodle_maximum_column(self) -> int:
        """Return the index of Moodle's column "Maximum grade", which follows the grade, or 0.

        The headers are in the teacher's language, but it is the last column that has the same
        number, with decimals, in every row.
        """
        for column in reversed(range(3, len(self._header))):
            values = {row[column] for row in self._rows}
            if len(values) != 1:
                continue
            value = values.pop()
            has_english_title = self._header[column].lower() == "maximum grade"
            if number(value) and (has_english_title or not value.isdigit()):
                return column
        return 0

    def _plain_students(self) -> list[Student]:
        titles = [title.strip().lower() for title in self._header]
        id_columns = [titles.index(title) for title in ID_COLUMNS if title in titles]
        if not id_columns:
            raise LabkitError(
                f"{self.name} is not a class list. Give Canvas's gradebook export, Moodle's "
                "grading worksheet for an assignment that is graded in points, or a CSV file "
                "with a column called id."
            )
        id_column = id_columns[0]
        if "student" in titles and {"id", "student id", "student_id"} & set(titles):
            id_column = id_columns[1]  # Beside a column of ids, "student" holds the names.
        name_columns = [titles.index(title) for title in NAME_COLUMNS if title in titles]
        name_column = name_columns[0] if name_columns else id_column

        students = []
        for index, row in enumerate(self._rows):
            if id := row[id_column].strip():
                name = row[name_column]
                aliases = _aliases(name, *(row[column] for column in id_columns))
                students.append(Student(id, name, row=index, aliases=aliases))
        return students

    def find(self, text: str) -> Student | None:
        """Return the student with this id, login, email address or name, if exactly one has it."""
        matches = [student for student in self.students if student.id == text]
        if not matches:
            alias = text.strip().lower()
            matches = [student for student in self.students if alias in student.aliases]
        return matches[0] if len(matches) == 1 else None

    def check(self, submissions: Iterable[Submission]) -> None:
        """Raise `LabkitError` if the submissions are evidently for another assignment or class."""
        if problem := self._find_mismatch(submissions):
            raise LabkitError(
                f"{problem}. Give the sheet of the same assignment; if grading is anonymous, "
                "download both again after you have revealed the students."
            )

    def _find_mismatch(self, submissions: Iterable[Submission]) -> str | None:
        names = {student.lms_id: _normalize_words(student.name) for student in self.students}
        lms_submissions = [
            submission
            for submission in submissions
            if submission.layout == self.kind != "plain" and submission.lms_id
        ]
        listed_submissions = [
            submission for submission in lms_submissions if submission.lms_id in names
        ]

        if self.kind == "moodle":
            # A few names may just be spelt differently. If most differ, or one belongs to another
            # participant, then the ids are those of another assignment.
            misnamed_submissions = [
                submission
                for submission in listed_submissions
                if _normalize_words(submission.name) != names[submission.lms_id]
            ]
            is_swapped = any(
                _normalize_words(submission.name) in names.values()
                for submission in misnamed_submissions
            )
            if is_swapped or len(misnamed_submissions) > len(listed_submissions) / 2:
                return (
                    f"participant {misnamed_submissions[0].lms_id} is not "
                    f"{misnamed_submissions[0].name} in {self.name}"
                )
        if len(lms_submissions) > 1 and not listed_submissions:
            return f"none of the submissions is by a student in {self.name}"
        return None

    def column(self, lab: str, wanted: str | None = None) -> str:
        """Return the header of the column for a lab's marks.

        This is the `wanted` one, or else the one whose title names the lab.

        Raises:
            LabkitError: That matches none or several of Canvas's assignments. Canvas would create
                a new assignment for an unknown column.
        """
        if self.kind == "moodle":
            return self._header[self._moodle_maximum_column() - 1]
        # In Canvas, the title of an assignment ends with its id in parentheses.
        assignments = [title for title in self._header if re.search(r"\(\d+\)$", title)]
        if self.kind == "plain" or not assignments:
            return wanted or lab

        words = _normalize_words(wanted or lab)
        exact_matches = [
            title
            for title in assignments
            if words in (_normalize_words(title), _normalize_words(title.rpartition("(")[0]))
        ]
        matches = exact_matches or [
            title for title in assignments if words in _normalize_words(title)
        ]
        if len(matches) == 1:
            return matches[0]
        choices = ", ".join(map(repr, matches or assignments))
        raise LabkitError(
            f"Which column of {self.name} is for {lab}? Name one with --column: {choices}"
        )

    @property
    def excused_mark(self) -> str:
        """What the sheet says for an excused student, or "" if its LMS imports only numbers."""
        return "EX" if self.kind in ("canvas", "plain") else ""

    def filled(
        self, column: str, marks: Mapping[str, tuple[float, float]], excused: Collection[str] = ()
    ) -> bytes:
        """Return the sheet to upload, with the marks scaled to the LMS's maximum.

        Args:
            column: The header of the column for the marks. It is added if it is missing.
            marks: The score and the lab's total, by student id. Other rows do not change.
            excused: The ids of the students who are excused.
        """
        header = list(self._header)
        if column not in header:
            header.append(column)
        rows = [row + [""] * (len(header) - len(row)) for row in self._rows]
        if self.kind == "moodle":
            index = self._moodle_maximum_column() - 1
        else:
            index = header.index(column)

        # Canvas gives the maximum in a row of its own, and Moodle in the next cell of each row.
        maxima_row = next((row for row in rows if row[0].strip() == "Points Possible"), None)
        if maxima_row is not None and not maxima_row[index] and marks:
            maxima_row[index] = f"{max(total for _, total in marks.values()):g}"

        for student in self.students:
            row = rows[student.row]
            if student.id in excused:
                row[index] = self.excused_mark
            is_excused = row[index].strip().upper() == "EX"  # Canvas's mark for "excused"
            if student.id not in marks or is_excused:
                continue
            if self.kind == "moodle":
                maximum = row[index + 1]
            else:
                maximum = maxima_row[index] if maxima_row else ""
            score, total = marks[student.id]
            row[index] = _scaled_score(score, total, maximum)

        kept_columns = list(range(len(header)))
        if self.kind == "canvas":
            # Canvas would overwrite newer marks with those of the other assignments in the export.
            kept_columns = [
                n for n in kept_columns if header[n] in (*CANVAS_IDENTITY_COLUMNS, column)
            ]
        return write_sheet(
            [[row[n] for n in kept_columns] for row in (header, *rows)], self._delimiter
        )


def _scaled_score(score: float, total: float, maximum: str) -> str:
    """Scale a score out of `total` to the sheet's `maximum`, and use the same decimal separator."""
    if total:
        score = score * (number(maximum) or total) / total
    text = f"{round(score, 2):g}"
    return text.replace(".", ",") if "," in maximum else text


def _aliases(*texts: str) -> frozenset[str]:
    """Return the texts in lower case, and the user name of each email address among them."""
    aliases = {text.strip().lower() for text in texts}
    user_names = {alias.partition("@")[0] for alias in aliases}
    return frozenset(aliases | user_names) - {""}


def _normalize_words(text: str) -> str:
    """Reduce a text to lower-case words with a space on each side, so `in` matches whole words."""
    return " ".join(["", *re.findall(r"[^\W_]+", text.lower()), ""])
