"""Finds the table of students in a class list, and recognizes which LMS has written it.

People add a title, remarks and totals to an export, so the header is found by what it says.
"""

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from labkit.errors import LabkitError
from labkit.grade.submissions.names import words
from labkit.grade.submissions.sheets import DELIMITERS, number, split_rows

Row = list[str]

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
    "学号",
    "email",
    "e mail",
    "email address",
    "github username",
    "github",
    "sid",  # Gradescope's. It comes last, so that a list with emails keeps those as its ids.
)
NAME_COLUMNS = ("name", "full name", "student name", "student", "姓名")
GIVEN_NAME_COLUMNS = ("first name", "firstname", "given name", "vorname")
FAMILY_NAME_COLUMNS = ("last name", "lastname", "family name", "surname", "nachname")
KNOWN_TITLES = {*ID_COLUMNS, *NAME_COLUMNS, *GIVEN_NAME_COLUMNS, *FAMILY_NAME_COLUMNS}
EMAIL_PATTERN = re.compile(r"[^@\s]+@[^@\s]+")
# The label of a row of totals, such as "Class average" or "Total: 30 students", as `title_of` it.
TOTALS_LABEL = re.compile(
    r"((class|grand|overall) )?"
    r"(totals?|totale|sum|count|average|avg|mean|median|summe|gesamt\w*|anzahl|durchschnitt"
    r"|mittelwert|moyenne|promedio|итого|всего|合计|总计|合計|平均)( \d+)?( students)?"
    r"|\d+ (students|rows)"
)

CANVAS_ASSIGNMENT = re.compile(r"(?P<title>.*)\((?P<number>\d+)\)")  # the header of a column
# The columns of Canvas's export that describe the student, in the order that its import expects.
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
CANVAS_MAXIMA = "    Points Possible"  # the label of a row, as Canvas writes it

# Moodle's first column: "Participant 12", in any language.
PARTICIPANT_PATTERN = re.compile(r"(?P<word>\D+)\d+")
# These spellings reveal a worksheet even if its columns have been moved or deleted.
KNOWN_PARTICIPANT = re.compile(r"(Part[ie]cipante?|Teilnehmer/in|Deelnemer|Участник) ?\d+")
# Moodle's word is longer than the letters before the number of a login. Counted in UTF-8, this also
# holds for the three characters of the Chinese and the Japanese word.
MIN_PARTICIPANT_BYTES = 7
MOODLE_MAXIMUM = "maximum grade"
MOODLE_FIRST_MAXIMUM_COLUMN = 3  # The participant, the status and the grade always precede it.


@dataclass(frozen=True, kw_only=True)
class Table:
    """The part of a class list that is about its students.

    Attributes:
        header: The titles of the columns.
        rows: The rows below the header, without totals. Each has a cell for every title.
        delimiter: The character between the cells in the file.
        canvas_maxima: Canvas's row with the points of each assignment, if there is one.
        moodle_maximum: The index of Moodle's column "Maximum grade", which follows the grade.
    """

    kind: Literal["canvas", "moodle", "plain"]
    header: Row
    rows: list[Row]
    delimiter: str
    canvas_maxima: Row | None = None
    moodle_maximum: int = 0


def title_of(cell: str) -> str:
    """Return a cell in the form in which titles are compared: "E-Mail:" becomes "e mail"."""
    return " ".join(words(cell))


def whole_id(cell: str) -> str:
    """Return an id without the decimals of a program that has taken it for a number: "1042.0"."""
    return re.sub(r"\A(\d+)[.,]00?\Z", r"\1", cell)


def find_table(text: str, name: str) -> Table:
    """Find the table of students in the text of a CSV file.

    Args:
        text: The file's text.
        name: The file's name, for error messages.

    Raises:
        LabkitError: There is no such table, or it is an LMS's but lacks what its marks need.
    """
    delimiter = max(DELIMITERS, key=lambda each: _header_width(_rows_in(text, each, name)))
    rows = _rows_in(text, delimiter, name, is_strict=True)
    headers = _possible_headers(rows)
    if not headers:
        raise LabkitError(
            f"{name} is not a class list, because no column is called id, login, username or "
            "email. Give that title to the column of the students' ids, or use Canvas's gradebook "
            "export or Moodle's grading worksheet."
        )
    header = headers[0]
    if others := [other for other in headers if other != header]:
        raise LabkitError(
            f"{name} has two rows that could be its header: {_quote(header)} and "
            f"{_quote(others[0])}. Delete the one that is not."
        )

    rows = [row for row in rows[rows.index(header) + 1 :] if row != header]
    rows = [row for row in _without_footer(rows) if not _is_totals(row)]
    # A table need not begin in a spreadsheet's first column.
    start = min(next(n for n, cell in enumerate(row) if cell) for row in [header, *rows])
    rows = [(row + [""] * len(header))[start : len(header)] for row in rows]
    header = header[start:]
    if _is_from_canvas(header, rows):
        return _canvas_table(header, rows, delimiter, name)
    if _is_from_moodle(header, rows):
        return _moodle_table(header, rows, delimiter, name)
    return Table(kind="plain", header=header, rows=rows, delimiter=delimiter)


def _quote(row: Row) -> str:
    return repr(", ".join(_filled(row))[:80])


def _filled(row: Row) -> list[str]:
    return [cell for cell in row if cell]


# --- The header and the footer


def _rows_in(text: str, delimiter: str, name: str, *, is_strict: bool = False) -> list[Row]:
    """Return the rows that are not empty, without the spaces around their cells."""
    rows = split_rows(text, delimiter, name, is_strict=is_strict)
    return [[cell.strip() for cell in row] for row in rows if any(map(words, row))]


def _header_width(rows: Sequence[Row]) -> int:
    return max((len(_filled(header)) for header in _possible_headers(rows)), default=0)


def _possible_headers(rows: Sequence[Row]) -> list[Row]:
    """Return the rows that look most like a header. A remark may also have a word like "Email"."""
    participants = _participants([_filled(row) for row in rows])
    if participants:  # Moodle's titles are translated, but they are the widest row above these.
        first = [_filled(row) for row in rows].index(participants[0])
        if first > 0:
            return [max(reversed(rows[:first]), key=lambda row: len(_filled(row)))]

    def likeness(row: Row) -> tuple[int, int]:
        return sum(title_of(cell) in KNOWN_TITLES for cell in row), len(_filled(row))

    headers = [
        row
        for row in rows
        if any(title_of(cell) in ID_COLUMNS for cell in row)
        and not any(map(EMAIL_PATTERN.fullmatch, row))
    ]
    best = max(map(likeness, headers), default=None)
    return [row for row in headers if likeness(row) == best]


def _without_footer(rows: list[Row]) -> list[Row]:
    """Drop the totals and the remarks below the last student."""
    # Where no student's row begins with several words, a sentence by itself is a remark.
    full_rows = [row for row in rows if len(_filled(row)) > 1 and not _is_totals(row)]
    has_short_ids = bool(full_rows) and not any(" " in row[0] for row in full_rows)
    end = len(rows)
    for row in reversed(rows):
        is_remark = has_short_ids and len(_filled(row)) == 1 and " " in row[0]
        if not (is_remark or _is_totals(row)):
            break
        end -= 1
    return rows[:end]


def _is_totals(row: Row) -> bool:
    texts = [cell for cell in row if any(map(str.isalpha, cell)) and not cell.startswith("=")]
    is_labelled = bool(texts) and all(TOTALS_LABEL.fullmatch(title_of(text)) for text in texts)
    is_login = len(_filled(row)) == 1 and row[0].islower()  # such as "sum"
    return is_labelled and not is_login


# --- Canvas


def _is_maxima(row: Row) -> bool:
    return title_of(CANVAS_MAXIMA) in map(title_of, row)


def _is_from_canvas(header: Row, rows: Sequence[Row]) -> bool:
    titles = set(map(title_of, header))
    has_own_titles = not titles.isdisjoint(["sis user id", "sis login id"])
    has_usual_titles = {"id", "section"} <= titles and not titles.isdisjoint(
        ["student", "lastname"]
    )
    has_assignment = any(map(CANVAS_ASSIGNMENT.fullmatch, header))
    return any(map(_is_maxima, rows)) or (has_assignment and (has_own_titles or has_usual_titles))


def _canvas_table(header: Row, rows: Sequence[Row], delimiter: str, name: str) -> Table:
    spellings = {title_of(title): title for title in CANVAS_IDENTITY_COLUMNS}
    header = [spellings.get(title_of(title), title) for title in header]
    for title in ("LastName" if "LastName" in header else "Student", "ID", "Section"):
        if title not in header:
            raise LabkitError(
                f"{name} looks like Canvas's gradebook, but lacks the column {title!r}, which "
                "Canvas needs to import marks. Export it again."
            )

    id_column = header.index("ID")
    students = [row for row in rows if row[id_column] and not _is_maxima(row)]
    for row in students:
        row[id_column] = whole_id(row[id_column])
        if not row[id_column].isdecimal():
            raise LabkitError(
                f"{name} has {row[id_column]!r} in place of Canvas's ID, in the row {_quote(row)}. "
                "Correct or delete that row, or export the gradebook again."
            )
    maxima = next(filter(_is_maxima, rows), None)
    if maxima is not None:
        maxima = [CANVAS_MAXIMA if _is_maxima([cell]) else cell for cell in maxima]
    return Table(
        kind="canvas", header=header, rows=students, delimiter=delimiter, canvas_maxima=maxima
    )


# --- Moodle


def _is_from_moodle(header: Row, rows: Sequence[Row]) -> bool:
    has_participant = bool(rows) and any(map(KNOWN_PARTICIPANT.fullmatch, rows[0]))
    return has_participant or MOODLE_MAXIMUM in map(title_of, header) or bool(_participants(rows))


def _participants(rows: Sequence[Row]) -> list[Row]:
    """Return the rows that begin with Moodle's word for a participant and a number."""
    row_words = [_participant_word(row) for row in rows]
    counts = Counter(filter(None, row_words))
    if not counts:
        return []
    [(word, _)] = counts.most_common(1)
    # A remark such as "Semester 2" has that form too, but it is narrower than the rows of a table.
    participants = [row for row, each in zip(rows, row_words, strict=True) if each == word]
    width = min(len(_filled(row)) for row in participants)
    rows_below = rows[rows.index(participants[0]) :]
    count = len({row[0] for row in participants})  # Many students may share "Tutorial 2".
    is_most = count > sum(len(_filled(row)) >= width for row in rows_below) / 2
    return participants if is_most else []


def _participant_word(row: Row) -> str:
    match = PARTICIPANT_PATTERN.fullmatch(row[0])
    if match is None or len(_filled(row)) < MOODLE_FIRST_MAXIMUM_COLUMN:
        return ""
    word = title_of(match["word"])
    is_login = match["word"].islower() or word == "student"
    is_too_short = len(word.encode()) < MIN_PARTICIPANT_BYTES
    return word if word == "participant" or not (is_login or is_too_short) else ""


def _moodle_table(header: Row, rows: Sequence[Row], delimiter: str, name: str) -> Table:
    participants = _participants(rows)
    advice = "Download the grading worksheet again, and give it unchanged."
    if not participants:
        raise LabkitError(
            f"{name} looks like Moodle's grading worksheet, but it has no rows that begin with "
            f"an identifier such as 'Participant 12'. {advice}"
        )
    word = _participant_word(participants[0])
    for row in rows:
        if _participant_word(row) != word and any(map(EMAIL_PATTERN.fullmatch, row)):
            raise LabkitError(
                f"{name} is Moodle's grading worksheet, but the row {_quote(row)} does not begin "
                f"with an identifier such as {participants[0][0]!r}. {advice}"
            )

    columns = _moodle_maximum_columns(header, participants)
    if len(columns) != 1:
        raise LabkitError(
            f"{name} looks like Moodle's grading worksheet, but it does not show the maximum "
            "grade, which is the same number in every row, to the right of the grade. The "
            f"assignment must be graded in points, and not on a scale. {advice}"
        )
    return Table(
        kind="moodle",
        header=header,
        rows=participants,
        delimiter=delimiter,
        moodle_maximum=columns[0],
    )


def _moodle_maximum_columns(header: Row, rows: Sequence[Row]) -> list[int]:
    """Return the columns that may be "Maximum grade", whose title is in the teacher's language."""
    constant_columns = []
    for column in range(MOODLE_FIRST_MAXIMUM_COLUMN, len(header)):
        values = {number(row[column]) for row in rows}
        if len(values) == 1 and values.pop():
            constant_columns.append(column)

    titles = [title_of(title) for title in header]
    if MOODLE_MAXIMUM in titles:
        return [
            column
            for column in constant_columns
            if titles[column - 1 : column + 1] == ["grade", MOODLE_MAXIMUM]
        ]
    # Moodle writes it with decimals. Only the grade, to its left, may look the same.
    if with_decimals := [each for each in constant_columns if not rows[0][each].isdigit()]:
        return with_decimals[-1:]
    # A spreadsheet has dropped the decimals, so it could be mistaken for a room or a year.
    return [
        column
        for column in constant_columns
        if all(_is_grade(row[column - 1]) for row in rows) and column + 1 not in constant_columns
    ]


def _is_grade(cell: str) -> bool:
    return cell in ("", "-") or number(cell) is not None
