"""A class list: an LMS's gradebook export, Moodle's grading worksheet, or a plain table of ids.

The same sheet, with the marks filled in, is what the LMS imports.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Set
from dataclasses import dataclass, replace
from datetime import datetime
from functools import cached_property

from labkit.errors import LabkitError
from labkit.grade.grades import Submission, round_points
from labkit.grade.submissions.names import lower_case, spellings, words
from labkit.grade.submissions.path_times import time_in
from labkit.grade.submissions.sheets import number, read_sheet, write_sheet

# The titles by which a plain table's columns are recognized, in order of preference.
ID_COLUMNS = (
    "student",
    "id",
    "student id",
    "username",
    "user name",
    "login",
    "benutzername",
    "user id",
    "netid",
    "orgdefinedid",
    "org defined id",
    "identifier",
    "student number",
    "matriculation number",
    "matrikelnummer",
    "email",
    "e mail",
    "email address",
    "github username",
    "github",
)
NAME_COLUMNS = ("name", "full name", "student name", "student")
GIVEN_NAME_COLUMNS = ("first name", "firstname", "given name", "vorname")
FAMILY_NAME_COLUMNS = ("last name", "lastname", "family name", "surname", "nachname")
# How each LMS heads the column of an assignment in its export.
ASSIGNMENT_HEADERS = {
    "canvas": re.compile(r"(?P<title>.*)\(\d+\)"),
    "blackboard": re.compile(r"(?P<title>.*?)(?:\[[^\d\[]*(?P<maximum>[\d.,]+)[^\[]*\])? ?\|\d+"),
    "brightspace": re.compile(
        r"(?P<title>.*) Points Grade(?: <.*?MaxPoints:(?P<maximum>[\d.,]+).*>)?"
    ),
}
BRIGHTSPACE_LAST_COLUMN = "End-of-Line Indicator"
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
MOODLE_TIME_COLUMN = "Last modified (submission)"  # Times are only read in English.
EMAIL_PATTERN = re.compile(r"[^@\s]+@[^@\s]+")
# A title with one of these words is that of a lab's defence, and not of the lab.
DEFENCE_WORDS = frozenset({"defence", "defense"})


@dataclass(frozen=True)
class Student:
    """A row of a roster.

    Attributes:
        id: The student's key in the gradebook.
        row: The index of the row, not counting the header.
        lms_id: The number in the names of downloaded files.
        aliases: Other texts that identify the student, in lower case.
        time: When the student's submission was last changed, if the sheet says.
        late: Whether the sheet calls that submission late, or None if it does not say.
    """

    id: str
    name: str
    row: int
    lms_id: str = ""
    aliases: frozenset[str] = frozenset()
    time: datetime | None = None
    late: bool | None = None


class Roster:
    """A parsed class list.

    Args:
        data: The contents of the CSV file.
        name: The file's name, for error messages.
        more_aliases: Further texts that identify students, in lower case, by their ids.
        outsiders: Texts that identify people who are not on it, in lower case.

    Attributes:
        kind: "canvas", "moodle", "blackboard", "brightspace" or "plain".
        students: The students, in the order of the rows.
        ids: Their ids.
        by_lms_id: The students by their numbers in downloads, if the sheet has those.

    Raises:
        LabkitError: The file is not a class list.
    """

    def __init__(
        self,
        data: bytes,
        name: str = "the roster",
        *,
        more_aliases: Mapping[str, Set[str]] | None = None,
        outsiders: Set[str] = frozenset(),
    ):
        self.data = data
        self.name = name
        rows, self._delimiter = read_sheet(data, name)
        rows = [row for row in rows if any(row)]
        self._header = rows[0] if rows else []
        self._rows = rows[1:]

        self.kind = self._recognize_kind()
        if self.kind == "canvas":
            self.students = self._canvas_students()
        elif self.kind == "moodle":
            self.students = self._moodle_students()
        else:
            self.students = self._plain_students()

        if more_aliases:
            self.students = [
                replace(student, aliases=student.aliases.union(more_aliases.get(student.id, ())))
                for student in self.students
            ]
        self._outsiders = outsiders
        self._students_by_id = {student.id: student for student in self.students}
        self.ids = self._students_by_id.keys()
        self.by_lms_id = {student.lms_id: student for student in self.students if student.lms_id}

        for id, count in Counter(student.id for student in self.students).items():
            if count > 1:
                raise LabkitError(f"{name} lists the student {id!r} twice. Remove one of the rows.")

    def _recognize_kind(self) -> str:
        if self._is_from_canvas():
            return "canvas"
        if BRIGHTSPACE_LAST_COLUMN in self._header:
            return "brightspace"
        if self._assignments("blackboard"):
            return "blackboard"
        return "moodle" if self._is_from_moodle() else "plain"

    def _assignments(self, kind: str) -> dict[str, dict[str, str]]:
        """Return the title and any maximum in each header that this LMS gives an assignment."""
        if kind not in ASSIGNMENT_HEADERS:
            return {}
        matches = map(ASSIGNMENT_HEADERS[kind].fullmatch, self._header)
        return {match[0]: match.groupdict("") for match in matches if match}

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
            numbered_name = numbered(name, participant)
            if email:
                id = email
            elif is_anonymous or names.count(name) > 1:
                id = numbered_name
            else:
                id = name

            cells = dict(zip(self._header, row, strict=False))
            student = Student(
                id,
                name,
                row=index,
                lms_id=participant,
                aliases=_aliases(name, email, numbered_name),
                time=time_in(cells.get(MOODLE_TIME_COLUMN, "")),
                late=_is_late_in_moodle(cells.get("Status", "")),
            )
            students.append(student)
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
        id_columns = self._columns_titled(ID_COLUMNS)
        if not id_columns:
            raise LabkitError(
                f"{self.name} is not a class list. Give your LMS's gradebook export, Moodle's "
                "grading worksheet for an assignment that is graded in points, or a CSV file "
                "with a column called id."
            )
        if self._columns_titled(["student"]) and self._columns_titled(["id", "student id"]):
            del id_columns[0]  # Beside a column of ids, "student" holds the names.
        name_columns = self._columns_titled(NAME_COLUMNS)[:1]
        if given_name_columns := self._columns_titled(GIVEN_NAME_COLUMNS):
            name_columns = given_name_columns + (
                self._columns_titled(FAMILY_NAME_COLUMNS) or name_columns
            )

        students = []
        for index, row in enumerate(self._rows):
            # Brightspace writes # before an id, and Blackboard may leave the student id empty.
            cells = [row[column].strip().removeprefix("#") for column in id_columns]
            ids = [cell for cell in cells if cell]
            if ids:
                name = " ".join(row[column] for column in name_columns).strip() or ids[0]
                students.append(Student(ids[0], name, row=index, aliases=_aliases(name, *ids)))
        return students

    def _columns_titled(self, wanted_titles: Iterable[str]) -> list[int]:
        titles = [" ".join(words(title)) for title in self._header]
        return [titles.index(title) for title in wanted_titles if title in titles]

    def find(self, text: str) -> Student | None:
        """Return the student with this id, login, email address or name, if exactly one has it."""
        matches = self.find_all(text)
        return matches[0] if len(matches) == 1 else None

    def find_all(self, text: str) -> list[Student]:
        """Return the students with this id, or else with this login, email address or name."""
        if text in self._students_by_id:
            return [self._students_by_id[text]]
        alias = lower_case(text.strip())
        if alias in self._outsiders:
            return []
        matches = self._students_by_alias.get(alias, [])
        # Only a name may be spelt in another way: the login `ann.lee` need not be Ann Lee's.
        if not matches and " " in text:
            matches = self._students_by_spelling.get(" ".join(words(text)), [])
        return matches

    @cached_property
    def _students_by_alias(self) -> dict[str, list[Student]]:
        students = defaultdict(list)
        for student in self.students:
            for alias in student.aliases:
                students[alias].append(student)
        return students

    @cached_property
    def _students_by_spelling(self) -> dict[str, list[Student]]:
        students = defaultdict(list)
        for student in self.students:
            for spelling in spellings(student.name):
                students[spelling].append(student)
        return students

    def check(self, submissions: Iterable[Submission]) -> None:
        """Raise `LabkitError` if the submissions are evidently for another assignment or class."""
        if problem := self._find_mismatch(submissions):
            raise LabkitError(
                f"{problem}. Give the sheet of the same assignment; if grading is anonymous, "
                "download both again after you have revealed the students."
            )

    def add_times(self, submissions: Iterable[Submission]) -> None:
        """Copy what Moodle's worksheet says about lateness to the files of the same download."""
        for submission in submissions:
            student = self.by_lms_id.get(submission.lms_id)
            if student is not None and submission.layout == self.kind == "moodle":
                submission.time = student.time
                submission.late = student.late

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
                # In a group assignment, the group's name precedes the student's.
                if not _normalize_words(submission.name).endswith(names[submission.lms_id])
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

    def column(
        self,
        lab: str,
        wanted: str | None = None,
        *,
        of_defence: bool = False,
        course_names: Collection[str] = (),
    ) -> str:
        """Return the header of the column for the marks of a lab, or of its defence.

        This is the `wanted` one, or else the one whose title names the lab. A defence's title also
        has the word "defence", and the lab's does not. A title that also names another of the
        `course_names` may be that assignment's, as "unit-paxos" is for the lab "paxos".

        Raises:
            LabkitError: That matches none or several of the LMS's assignments. It would create
                a new assignment for an unknown column.
        """
        if self.kind == "moodle":
            return self._header[self._moodle_maximum_column() - 1]
        subject = defence_of(lab) if of_defence else lab
        assignments = self._assignments(self.kind)
        if not assignments:
            title = wanted or subject
            return f"{title} Points Grade" if self.kind == "brightspace" else title

        phrase = _normalize_words(wanted or lab)
        exact_matches = [
            header
            for header, fields in assignments.items()
            if phrase in (_normalize_words(header), _normalize_words(fields["title"]))
        ]
        partial_matches = [header for header in assignments if phrase in _normalize_words(header)]
        if wanted is None:
            others = [other for other in map(_normalize_words, course_names) if other not in phrase]
            partial_matches = [
                header
                for header in partial_matches
                if not any(other in _normalize_words(header) for other in others)
            ]
        matches = exact_matches or partial_matches
        if wanted is None and of_defence:
            matches = self.defence_columns(lab)
        elif wanted is None:
            matches = [header for header in matches if header not in self.defence_columns(lab)]
        if len(matches) == 1:
            return matches[0]
        choices = ", ".join(map(repr, matches or assignments))
        raise LabkitError(
            f"Which column of {self.name} is for {subject}? Name one with --column: {choices}"
        )

    def defence_columns(self, lab: str) -> list[str]:
        """Return the headers of the assignments whose titles name a lab and its defence."""
        defence_words = DEFENCE_WORDS.difference(words(lab))
        return [
            header
            for header in self._assignments(self.kind)
            if _normalize_words(lab) in _normalize_words(header)
            and not defence_words.isdisjoint(words(header))
        ]

    def is_same_assignment(self, column: str, other: "Roster", other_column: str) -> bool:
        """Return whether the LMS would import a column of this sheet and one of another as one."""
        if self.kind == other.kind == "moodle":  # A participant's id belongs to one assignment.
            return not self.by_lms_id.keys().isdisjoint(other.by_lms_id)
        return column == other_column

    @property
    def excused_mark(self) -> str:
        """What the sheet says for an excused student, or "" if its LMS imports only numbers."""
        return "EX" if self.kind in ("canvas", "plain") else ""

    def filled(
        self, column: str, marks: Mapping[str, tuple[float, float]], excused: Collection[str] = ()
    ) -> bytes:
        """Return the sheet to upload, with the marks scaled to the LMS's maximum.

        An LMS's sheet leaves out the students without a mark. Their cells are as old as the export,
        and would overwrite what has been entered in the LMS since.

        Args:
            column: The header of the column for the marks. It is added if it is missing.
            marks: The score and the lab's total, by student id.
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

        # The others give it in the header.
        header_maximum = self._assignments(self.kind).get(column, {}).get("maximum", "")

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
                maximum = maxima_row[index] if maxima_row else header_maximum
            score, total = marks[student.id]
            row[index] = _scaled_score(score, total, maximum)

        if self.kind != "plain":
            marked_ids = {*marks, *excused}
            unmarked_rows = {each.row for each in self.students if each.id not in marked_ids}
            rows = [row for position, row in enumerate(rows) if position not in unmarked_rows]
        kept_columns = self._columns_to_upload(header, column)
        return write_sheet(
            [[row[n] for n in kept_columns] for row in (header, *rows)], self._delimiter
        )

    def _columns_to_upload(self, header: list[str], column: str) -> list[int]:
        """Leave out the other assignments, whose old marks would overwrite newer ones."""
        if self.kind == "canvas":
            dropped_titles = set(header) - set(CANVAS_IDENTITY_COLUMNS)
        else:
            dropped_titles = set(self._assignments(self.kind))
        dropped_titles.discard(column)
        columns = [index for index, title in enumerate(header) if title not in dropped_titles]
        return sorted(columns, key=lambda index: header[index] == BRIGHTSPACE_LAST_COLUMN)


def _is_late_in_moodle(status: str) -> bool | None:
    """Read an English status, such as "Submitted for grading - 2 hours late"."""
    if re.search(r"\d.* late\b", status):
        return True
    return False if status.startswith("Submitted") else None


def numbered(name: str, participant: str) -> str:
    """Return the id of a Moodle participant who has a namesake, and no known email address."""
    return f"{name} ({participant})"


def defence_of(lab: str) -> str:
    """Return the name of the assignment that a lab's defence is."""
    return f"{lab} defence"


def _scaled_score(score: float, total: float, maximum: str) -> str:
    """Scale a score out of `total` to the sheet's `maximum`, and use the same decimal separator."""
    if total:
        score = score * (number(maximum) or total) / total
    text = f"{round_points(score):g}"
    return text.replace(".", ",") if "," in maximum else text


def _aliases(*texts: str) -> frozenset[str]:
    """Return the texts in lower case, and the user name of each email address among them."""
    aliases = {lower_case(text.strip()) for text in texts}
    user_names = {alias.partition("@")[0] for alias in aliases}
    return frozenset(aliases | user_names) - {""}


def _normalize_words(text: str) -> str:
    """Reduce a text to lower-case words with a space on each side, so `in` matches whole words."""
    return " ".join(["", *words(text), ""])
