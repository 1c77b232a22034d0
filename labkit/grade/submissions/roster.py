"""A class list: an LMS's gradebook export, Moodle's grading worksheet, or a plain table of ids.

The same sheet, with the marks filled in, is what the LMS imports.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from labkit.errors import LabkitError
from labkit.grade.grades import round_points
from labkit.grade.submissions.names import lower_case, spellings, words
from labkit.grade.submissions.sheets import decode_sheet, number, write_sheet
from labkit.grade.submissions.tables import (
    CANVAS_ASSIGNMENT,
    CANVAS_IDENTITY_COLUMNS,
    EMAIL_PATTERN,
    FAMILY_NAME_COLUMNS,
    GIVEN_NAME_COLUMNS,
    ID_COLUMNS,
    NAME_COLUMNS,
    find_table,
    title_of,
    whole_id,
)

MOODLE_STATUS_TITLES = ("status", "statut", "estado", "stato", "статус", "状态")
# Moodle's English status of late work, such as "Submitted for grading - 2 hours late".
MOODLE_LATE = re.compile(r"Submitted.*\d.* late\b")
MOODLE_DRAFT = "Draft (not submitted)"
MOODLE_GROUP = "group"
MOODLE_SUBMISSION_DATE = "last modified submission"
MOODLE_GRADE_DATE = "last modified grade"
# A cell of a column of dates, in any language: "-" for none, or a short line with at least the day,
# the year and the time.
MOODLE_DATE = re.compile(r"-|(?=.{,80}\Z)\D*(\d+\D+){2,}\d+\D*")


@dataclass(frozen=True)
class Student:
    """A row of a roster.

    Attributes:
        id: What labkit's tables and pages call the student.
        row: The index of the row in the `Table`.
        lms_id: The number in the names of downloaded files.
        aliases: Other texts that identify the student, in lower case.
        late: Whether the sheet calls the student's submission late.
        is_draft: Whether the sheet says that the student has uploaded work, but not submitted it.
    """

    id: str
    name: str
    row: int
    lms_id: str = ""
    aliases: frozenset[str] = frozenset()
    late: bool = False
    is_draft: bool = False


class Roster:
    """A parsed class list.

    Args:
        data: The contents of the CSV file.
        name: The file's name, for error messages.
        encoding: As in `decode_sheet`.

    Attributes:
        kind: "canvas", "moodle" or "plain".
        students: The students, in the order of the rows.
        by_id: The students by their ids.
        by_lms_id: The students by their numbers in downloads, if the sheet has those.

    Raises:
        LabkitError: The file is not a class list.
    """

    def __init__(self, data: bytes, name: str = "the roster", encoding: str | None = None):
        self.name = name
        self._table = find_table(decode_sheet(data, name, encoding), name)
        self._header = self._table.header
        self._rows = self._table.rows
        self.kind = self._table.kind

        if self.kind == "canvas":
            self.students = self._canvas_students()
        elif self.kind == "moodle":
            self.students = self._moodle_students()
        else:
            self.students = self._plain_students()

        if not self.students:
            raise LabkitError(f"{name} lists no student below its header. Export it again.")
        for id, count in Counter(student.id for student in self.students).items():
            if count > 1:
                raise LabkitError(f"{name} lists the student {id!r} twice. Remove one of the rows.")
        self.by_id = {student.id: student for student in self.students}
        self.by_lms_id = {student.lms_id: student for student in self.students if student.lms_id}
        self._by_alias: dict[str, list[Student]] = defaultdict(list)
        self._by_spelling: dict[str, list[Student]] = defaultdict(list)
        for student in self.students:
            for alias in student.aliases:
                self._by_alias[alias].append(student)
            for spelling in spellings(student.name):
                self._by_spelling[spelling].append(student)

    # --- The students

    def _canvas_students(self) -> list[Student]:
        students = []
        for index, row in enumerate(self._rows):
            cells = dict(zip(self._header, row, strict=False))
            id = cells["ID"]
            name = cells.get("Student") or f"{cells.get('LastName')}, {cells.get('FirstName')}"
            if name in ("Student, Test", "Test Student"):
                continue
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
        maximum_column = self._table.moodle_maximum
        # An anonymous worksheet has its status in place of the names.
        is_anonymous = maximum_column <= 3 or title_of(self._header[1]) in MOODLE_STATUS_TITLES
        for index, row in enumerate(self._rows):
            participant = re.sub(r"\D", "", row[0])
            name = "" if is_anonymous else row[1]
            details = row[1 : maximum_column - 1]  # the cells between the participant and the grade
            email = next((cell for cell in details if EMAIL_PATTERN.fullmatch(cell)), "")

            if email:
                id = email
            elif is_anonymous:
                id = row[0]
            elif names.count(name) > 1:
                id = numbered(name, participant)
            else:
                id = name

            student = Student(
                id,
                name,
                row=index,
                lms_id=participant,
                aliases=_aliases(name, email),
                late=any(map(MOODLE_LATE.match, details)),
                is_draft=any(cell.startswith(MOODLE_DRAFT) for cell in details),
            )
            students.append(student)
        return students

    def moodle_detail_columns(self) -> list[dict[Student, str]]:
        """Return the cells of each of a worksheet's columns that may name the students' groups.

        Moodle puts that column between the status and the grade, and only if groups hand in.
        """
        return [self._cells_in(column) for column in self._moodle_detail_indexes()]

    def moodle_group_column(self) -> dict[Student, str]:
        """Return the cells of the one among those that is titled "Group", or none."""
        for column in self._moodle_detail_indexes():
            if title_of(self._header[column]) == MOODLE_GROUP:
                return self._cells_in(column)
        return {}

    def _moodle_detail_indexes(self) -> range:
        grade_column = self._table.moodle_maximum - 1
        titles = [title_of(title) for title in self._header[:grade_column]]
        statuses = [index for index, title in enumerate(titles) if title in MOODLE_STATUS_TITLES]
        return range(max(statuses, default=1) + 1, grade_column)

    def _cells_in(self, column: int) -> dict[Student, str]:
        return {student: self._rows[student.row][column] for student in self.students}

    def _plain_students(self) -> list[Student]:
        id_columns = self._columns_titled(ID_COLUMNS)
        if self._columns_titled(["student"]) and self._columns_titled(["id", "student id"]):
            del id_columns[0]  # Beside a column of ids, "student" holds the names.
        name_columns = self._name_columns()

        students = []
        for index, row in enumerate(self._rows):
            # Some LMSs write # before an id, or leave one of the columns empty.
            cells = [whole_id(row[column].removeprefix("#")) for column in id_columns]
            ids = [cell for cell in cells if cell]
            if ids:
                name = " ".join(row[column] for column in name_columns).strip() or ids[0]
                students.append(Student(ids[0], name, row=index, aliases=_aliases(name, *ids)))
        return students

    def _name_columns(self) -> list[int]:
        full_name_columns = self._columns_titled(NAME_COLUMNS)[:1]
        if given_name_columns := self._columns_titled(GIVEN_NAME_COLUMNS):
            family_name_columns = self._columns_titled(FAMILY_NAME_COLUMNS)
            return given_name_columns + (family_name_columns or full_name_columns)
        return full_name_columns

    def _columns_titled(self, wanted_titles: Iterable[str]) -> list[int]:
        titles = [title_of(title) for title in self._header]
        return [titles.index(title) for title in wanted_titles if title in titles]

    def find(self, text: str) -> Student | None:
        """Return the student with this id, login, email address or name, if exactly one has it."""
        matches = self._find_all(text)
        return matches[0] if len(matches) == 1 else None

    def require(self, text: str, place: str) -> Student:
        """Return what `find` does, or raise a `LabkitError` that starts with `place`."""
        matches = self._find_all(text)
        if not matches and self.kind == "moodle":
            identifiers = {each: (each.lms_id, self._rows[each.row][0]) for each in self.students}
            matches = [each for each in self.students if text in identifiers[each]]
        if len(matches) == 1:
            return matches[0]
        if matches:
            ids = " or ".join(student.id for student in matches)
            raise LabkitError(f"{place}: several students are called {text!r}. Write {ids}.")
        raise LabkitError(
            f"{place}: {self.name} has no student {text!r}. Write their id, login or full name as "
            "it is there."
        )

    def _find_all(self, text: str) -> list[Student]:
        if text in self.by_id:
            return [self.by_id[text]]
        matches = self._by_alias.get(lower_case(text.strip()), [])
        # Only a name may be spelt in another way: the login `ann.lee` need not be Ann Lee's.
        if not matches and " " in text:
            matches = self._by_spelling.get(" ".join(words(text)), [])
        return matches

    # --- The marks

    def column(
        self,
        lab: str,
        wanted: str | None = None,
        *,
        stage: int | None = None,
        has_stages: bool = False,
        course_names: Collection[str] = (),
        taken: Collection[str] = (),
    ) -> str:
        """Return the header of the column for the marks of a lab, or of its checkpoint at a stage.

        In Canvas, this is the `wanted` one, or else the one whose title names the lab. If the lab
        `has_stages`, a title with "stage N" is for that checkpoint alone. A title that also names
        another of the `course_names` may be that assignment's, as "unit-paxos" is for the lab
        "paxos". The columns whose numbers are `taken` have the lab's other marks. A plain table
        need not have the column yet.

        Raises:
            LabkitError: The name matches none or several of Canvas's assignments. Canvas would
                create a new assignment for an unknown column. Or its points are not stated.
        """
        if self.kind == "moodle":
            return self._header[self._table.moodle_maximum - 1]
        name = lab if stage is None else f"{lab} stage {stage}"
        if self.kind == "plain":
            title = wanted or name
            return next((each for each in self._header if words(each) == words(title)), title)

        assignments = filter(None, map(CANVAS_ASSIGNMENT.fullmatch, self._header))
        titles = {match[0]: _normalize_words(match["title"]) for match in assignments}
        phrase = _normalize_words(wanted or lab)
        matches = [header for header in titles if phrase in _normalize_words(header)]
        if wanted is None:
            others = [other for other in map(_normalize_words, course_names) if other not in phrase]
            matches = [
                header
                for header in matches
                if not any(other in titles[header] for other in others)
                and canvas_number(header) not in taken
            ]
            if has_stages:
                stages = {each: _stage_in(titles[each].replace(phrase, " ", 1)) for each in matches}
                matches = [header for header in matches if stages[header] == stage]
        matches = [header for header in matches if titles[header] == phrase] or matches
        if wanted in titles:
            matches = [wanted]
        if len(matches) == 1:
            self._require_canvas_maximum(matches[0])
            return matches[0]
        if not titles:
            raise LabkitError(
                f"{self.name} has no assignments. Create one for {name}, and export again."
            )
        choices = ", ".join(map(repr, matches or titles))
        advice = " A checkpoint needs --stage." if has_stages and stage is None else ""
        raise LabkitError(
            f"Which column of {self.name} is for {name}? Name one with --column: {choices}. If "
            f"none is, create the assignment in Canvas, and export again.{advice}"
        )

    def numbered_column(self, wanted_number: str) -> str | None:
        """Return the header of Canvas's column with a number, whatever its title is now."""
        headers = (each for each in self._header if canvas_number(each) == wanted_number)
        return next(headers, None) if wanted_number else None

    def _require_canvas_maximum(self, column: str) -> None:
        maximum = self.maximum(column)  # It is empty for an assignment without points.
        if self._table.canvas_maxima is None or (maximum and number(maximum) is None):
            raise LabkitError(
                f"{self.name} has no row 'Points Possible' with a number for {column!r}, so the "
                "marks cannot be scaled. Export the gradebook again."
            )

    def mark_of(self, student: str, column: str) -> str:
        """Return the mark that the sheet already has for a student's id, or ""."""
        if column not in self._header:
            return ""
        cell = self._rows[self.by_id[student].row][self._header.index(column)]
        return "" if cell == "-" else cell

    def scaled(self, score: float, total: float, column: str) -> str:
        """Return a score out of `total` as the sheet writes it: out of the LMS's points, if any."""
        maximum = self.maximum(column)
        if total:
            score = score * (number(maximum) or total) / total
        text = f"{round_points(score):g}"
        return text.replace(".", ",") if "," in maximum else text

    def maximum(self, column: str) -> str:
        """Return the points that the LMS gives for a column, as the sheet writes them, or ""."""
        if self.kind == "moodle":
            return self._rows[0][self._table.moodle_maximum]
        maxima = self._table.canvas_maxima
        return maxima[self._header.index(column)] if maxima else ""

    def filled(self, column: str, marks: Mapping[str, str]) -> bytes:
        """Return the sheet to upload, with these marks, which are keyed by id, in their order.

        The other students and assignments are left out. Their cells are as old as the export, and
        would overwrite what has been entered in the LMS since.
        """
        header = self._header if column in self._header else [*self._header, column]
        marks_index = header.index(column)
        rows = [header]
        if self._table.canvas_maxima:
            rows.append(self._table.canvas_maxima)
        for student, mark in marks.items():
            row = [*self._rows[self.by_id[student].row], ""]
            row[marks_index] = mark
            rows.append(row)
        kept_columns = dict.fromkeys([*self._columns_to_upload(), marks_index])
        return write_sheet(
            [[row[index] for index in kept_columns] for row in rows], self.upload_delimiter
        )

    @property
    def upload_delimiter(self) -> str:
        """The character between the cells of a `filled` sheet: the roster's, if an LMS reads it."""
        delimiter = self._table.delimiter
        return delimiter if self.kind == "plain" or delimiter == ";" else ","

    @property
    def grade_date_column(self) -> int | None:
        """The index of Moodle's column "Last modified (grade)", or None if there is none."""
        titles = [title_of(title) for title in self._header]
        if MOODLE_GRADE_DATE in titles:
            return titles.index(MOODLE_GRADE_DATE)
        date_columns = [
            column
            for column in range(self._table.moodle_maximum + 1, len(self._header))
            if all(MOODLE_DATE.fullmatch(row[column]) for row in self._rows)
        ]
        # The submission's date precedes the grade's. A third can only be a column of comments.
        columns = [each for each in date_columns[:2] if titles[each] != MOODLE_SUBMISSION_DATE]
        return max(columns, default=None)

    def _columns_to_upload(self) -> Iterable[int]:
        if self.kind == "moodle":
            # The feedback comments follow the date. Moodle would save each one that differs from
            # its own, if only by a line break.
            return range((self.grade_date_column or self._table.moodle_maximum) + 1)
        if self.kind == "canvas":
            return [
                self._header.index(each) for each in CANVAS_IDENTITY_COLUMNS if each in self._header
            ]
        return sorted([*self._columns_titled(ID_COLUMNS), *self._name_columns()])


def read_roster(file: Path, encoding: str | None = None) -> Roster:
    """Read a class list, or raise `LabkitError` if the file is not one."""
    if not file.is_file():
        raise LabkitError(
            f"there is no file {file.absolute()}. Give --roster the path of your LMS's export."
        )
    if file.suffix.lower() in (".zip", ".ipynb"):
        raise LabkitError(
            f"{file} is not a class list. Give the submissions first, and then --roster export.csv."
        )
    return Roster(file.read_bytes(), str(file), encoding)


def canvas_number(header: str) -> str:
    """Return the number of the assignment in a header such as "Lab 1 (55)", or ""."""
    match = CANVAS_ASSIGNMENT.fullmatch(header)
    return match["number"] if match else ""


def _stage_in(title: str) -> int | None:
    """Return the last stage that a normalized title names, as 2 for " lab stages 1 2 "."""
    match = re.search(r" stages? (?:1 (?:to |and )?)?(\d{1,3}) ", title)
    return int(match[1]) if match else None


def numbered(name: str, participant: str) -> str:
    """Return the id of a Moodle participant who has a namesake, and no known email address."""
    return f"{name} ({participant})"


def _aliases(*texts: str) -> frozenset[str]:
    """Return the texts in lower case, and the user name of each email address among them."""
    aliases = {lower_case(text.strip()) for text in texts}
    user_names = {alias.partition("@")[0] for alias in aliases}
    return frozenset(aliases | user_names) - {""}


def _normalize_words(text: str) -> str:
    """Reduce a text to lower-case words with a space on each side, so `in` matches whole words."""
    return " ".join(["", *words(text), ""])
