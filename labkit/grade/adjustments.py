"""Reads `adjustments.csv`, in which teaching staff set or change marks by hand."""

import re
from collections.abc import Sequence
from pathlib import Path

import msgspec

from labkit.errors import LabkitError
from labkit.grade.sheets import read_sheet

COLUMNS = ("student", "lab", "points", "reason", "who")
POINTS_PATTERN = re.compile(r"(?P<sign>[+-]|add)? *(?P<amount>\d+(?:[.,]\d+)?) *(?P<percent>%?)")


class Adjustment(msgspec.Struct):
    """A row of `adjustments.csv`.

    Attributes:
        points: "7.5" replaces the score. "-2", "-10%" and "+1" change it, and so does "add 1",
            which Excel does not turn into a number.
        line: The row's line number in the file.
    """

    student: str
    lab: str
    points: str
    reason: str
    who: str
    line: int

    @property
    def is_override(self) -> bool:
        """Whether it replaces the score."""
        return self.points[0].isdigit()


def read_adjustments(file: Path, labs: Sequence[str]) -> list[Adjustment]:
    """The rows of the file, if it exists.

    Raises `LabkitError`, naming the line, for one that is not valid.
    """
    rows = read_sheet(file.read_bytes(), str(file))[0] if file.exists() else []
    header = [title.strip().lower() for title in rows[0]] if rows else list(COLUMNS)
    if not set(COLUMNS) <= set(header):
        raise LabkitError(f"{file} must start with the line: {','.join(COLUMNS)}")

    adjustments = []
    for line, row in enumerate(rows[1:], 2):
        if not any(cell.strip() for cell in row):
            continue
        # In a spreadsheet, a leading apostrophe marks a cell as text.
        fields = {name: row[header.index(name)].strip().removeprefix("'") for name in COLUMNS}
        fields["points"] = fields["points"].lower().replace("−", "-").replace("–", "-")
        adjustment = Adjustment(**fields, line=line)
        if problem := _find_problem(adjustment, labs, extra_cells=row[len(header) :]):
            raise LabkitError(f"{file}, line {line}: {problem}.")
        adjustments.append(adjustment)
    return adjustments


def _find_problem(
    adjustment: Adjustment, labs: Sequence[str], extra_cells: list[str]
) -> str | None:
    """Say why a row is not valid, or return None if it is."""
    if any(extra_cells):
        return "it has too many fields. Put quotation marks around a text that contains a comma"
    if adjustment.lab not in labs:
        return f"the course has no lab {adjustment.lab!r}. Use one of: {', '.join(labs)}"
    match = POINTS_PATTERN.fullmatch(adjustment.points)
    if not match or (match["percent"] and not match["sign"]):
        return (
            f"{adjustment.points!r} is not valid as points. Write 7.5 to set the score, or -2, "
            "-10% or add 1 to change it"
        )
    return None


def adjusted(score: float | None, adjustments: Sequence[Adjustment]) -> float | None:
    """Apply the last override and then all changes to a score. The result is never below 0.

    A percentage refers to the score before the changes. Without a score or an override, the result
    is None.
    """
    for adjustment in adjustments:
        if adjustment.is_override:
            score = _parse_points(adjustment.points, percent_of=0)
    if score is None:
        return None

    change = 0.0
    for adjustment in adjustments:
        if not adjustment.is_override:
            change += _parse_points(adjustment.points, percent_of=score)
    return round(max(0.0, score + change), 2)


def _parse_points(points: str, percent_of: float) -> float:
    """Convert the text of valid points to a signed number."""
    match = POINTS_PATTERN.fullmatch(points)
    assert match is not None
    amount = float(match["amount"].replace(",", "."))
    if match["percent"]:
        amount = amount * percent_of / 100
    return -amount if match["sign"] == "-" else amount
