"""Reads `adjustments.csv`, in which teaching staff set or change marks by hand."""

import json
import re
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import msgspec

from labkit.errors import LabkitError
from labkit.grade.grades import round_points
from labkit.grade.submissions.sheets import number, read_records

ADJUSTMENTS = "adjustments.csv"
COLUMNS = ("student", "lab", "points", "reason", "who")
EXCUSED = "excused"
_NUMBER = r"\d+(?:[.,]\d+)?"
POINTS_PATTERN = re.compile(
    rf"(?P<sign>[+-]|add)? *(?P<amount>{_NUMBER}) *(?:(?P<percent>%)|of *(?P<total>{_NUMBER}))?"
)


class Adjustment(msgspec.Struct):
    """A row of `adjustments.csv`.

    Attributes:
        points: "7.5" replaces the score. "-2", "-10%" and "+1" change it, and so does "add 1",
            which Excel does not turn into a number. "excused" excuses the student from the lab.
            "7.5 of 10" and "-2 of 10" also say which total they refer to.
        line: The row's line number in the file.
        key: Identifies the row, even if it is moved or its reason is edited.
        out_of: The assignment's points when the row was first read, or 0 if that is unknown.
    """

    student: str
    lab: str
    points: str
    reason: str
    who: str
    line: int
    key: str = ""
    out_of: float = 0.0

    @property
    def is_override(self) -> bool:
        """Whether it replaces the score."""
        return self.points[0].isdigit()

    @property
    def is_deduction(self) -> bool:
        """Whether it lowers the score."""
        return self.points.startswith("-")

    @property
    def blames_lateness(self) -> bool:
        """Whether its reason says that the work was late."""
        return re.search(r"\blate(ness)?\b", self.reason, re.IGNORECASE) is not None

    @property
    def has_implied_total(self) -> bool:
        """Whether it is a number of points that does not say out of how many. 0 need not."""
        match = POINTS_PATTERN.fullmatch(self.points)
        if match is None or match["percent"] or match["total"]:
            return False
        return number(match["amount"]) != 0

    def amount(self, score: float, max_points: float) -> float:
        """Return its signed points, keeping their share of the total if that has changed.

        Args:
            score: What a percentage refers to.
            max_points: The assignment's present points.
        """
        match = POINTS_PATTERN.fullmatch(self.points)
        assert match is not None
        amount = number(match["amount"]) or 0.0
        total = number(match["total"] or "") or self.out_of
        if match["percent"]:
            amount *= score / 100
        elif total and max_points:
            amount *= max_points / total
        return -amount if self.is_deduction else amount

    def describe(self, max_points: float) -> str:
        """Return its points as they were written, and what they come to if the total differs."""
        match = POINTS_PATTERN.fullmatch(self.points)
        text = f"set to {self.points}" if self.is_override else self.points
        if match is None or match["percent"]:
            return text
        if not match["total"]:
            if self.out_of in (0, max_points):
                return text
            text += f" of {self.out_of:g}"
        return f"{text}, which is {round_points(self.amount(0, max_points)):g} of {max_points:g}"


def read_adjustments(file: Path, labs: Sequence[str] | None) -> list[Adjustment]:
    """The rows of the file, if it exists. They must name one of `labs`, unless that is None.

    Raises `LabkitError`, naming the line, for one that is not valid.
    """
    adjustments = []
    repetitions: Counter[tuple[str, str, str]] = Counter()
    for line, fields in read_records(file, COLUMNS):
        place = f"{file}, line {line}"
        fields["points"] = fields["points"].lower().replace("−", "-").replace("–", "-")
        if labs is not None:
            check_lab(fields["lab"], labs, place)
        _check_points(fields["points"], place)
        content = (fields["student"], fields["lab"], fields["points"])
        repetitions[content] += 1
        key = json.dumps([*content, repetitions[content]])
        adjustments.append(Adjustment(**fields, line=line, key=key, out_of=0.0))
    return adjustments


def check_lab(lab: str, labs: Sequence[str], place: str) -> None:
    """Raise `LabkitError` if the row at `place` names an unknown assignment."""
    if lab not in labs:
        raise LabkitError(
            f"{place}: the course has no assignment {lab!r}. Use one of: {', '.join(labs)}."
        )


def _check_points(points: str, place: str) -> None:
    if points == EXCUSED:
        return
    match = POINTS_PATTERN.fullmatch(points)
    if not match or (match["percent"] and not match["sign"]) or number(match["total"] or "") == 0:
        raise LabkitError(
            f"{place}: {points!r} is not valid as points. Write 7.5 to set the score; -2, -10% or "
            f"add 1 to change it; or {EXCUSED}."
        )


def adjusted(
    score: float | None, adjustments: Sequence[Adjustment], max_points: float
) -> float | None:
    """Apply the last override and then all changes to a score. The result is never below 0.

    A percentage refers to the score before the changes. Without a score or an override, the result
    is None.
    """
    for adjustment in adjustments:
        if adjustment.is_override:
            score = adjustment.amount(0, max_points)
    if score is None:
        return None

    change = 0.0
    for adjustment in adjustments:
        if not adjustment.is_override:
            change += adjustment.amount(score, max_points)
    return round_points(max(0.0, score + change))
