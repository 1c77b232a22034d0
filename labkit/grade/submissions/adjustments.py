"""Reads `adjustments.csv`, in which teaching staff set or change marks by hand."""

import re
from collections.abc import Sequence
from pathlib import Path

import msgspec

from labkit.errors import LabkitError
from labkit.grade.submissions.sheets import read_records

COLUMNS = ("student", "lab", "points", "reason", "who")
EXCUSED = "excused"
POINTS_PATTERN = re.compile(r"(?P<sign>[+-]|add)? *(?P<amount>\d+(?:[.,]\d+)?) *(?P<percent>%?)")


class Adjustment(msgspec.Struct):
    """A row of `adjustments.csv`.

    Attributes:
        points: "7.5" replaces the score. "-2", "-10%" and "+1" change it, and so does "add 1",
            which Excel does not turn into a number. "excused" excuses the student from the lab.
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
    adjustments = []
    for line, fields in read_records(file, COLUMNS):
        place = f"{file}, line {line}"
        fields["points"] = fields["points"].lower().replace("−", "-").replace("–", "-")
        check_lab(fields["lab"], labs, place)
        _check_points(fields["points"], place)
        adjustments.append(Adjustment(**fields, line=line))
    return adjustments


def check_lab(lab: str, labs: Sequence[str], place: str) -> None:
    """Raise `LabkitError` if the row at `place` names an unknown lab."""
    if lab not in labs:
        raise LabkitError(f"{place}: the course has no lab {lab!r}. Use one of: {', '.join(labs)}.")


def _check_points(points: str, place: str) -> None:
    if points == EXCUSED:
        return
    match = POINTS_PATTERN.fullmatch(points)
    if not match or (match["percent"] and not match["sign"]):
        raise LabkitError(
            f"{place}: {points!r} is not valid as points. Write 7.5 to set the score; -2, -10% or "
            f"add 1 to change it; or {EXCUSED}."
        )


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
