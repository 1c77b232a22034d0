"""`adjustments.csv`: the marks that teaching staff set or change by hand. labkit only ever reads
it.
"""

import re
from collections.abc import Sequence
from pathlib import Path

import msgspec

from labkit.errors import LabkitError
from labkit.grade.sheets import read_sheet

COLUMNS = ("student", "lab", "points", "reason", "who")
POINTS = re.compile(r"(?P<sign>[+-]|add)? *(?P<amount>\d+(?:[.,]\d+)?) *(?P<percent>%?)")


class Adjustment(msgspec.Struct):
    """A row. points: "7.5" replaces the score; "-2", "-10%" and "+1" (or "add 1", which Excel
    leaves alone) change it.

    line: its number in the file.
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
    if not {*COLUMNS} <= {*header}:
        raise LabkitError(f"{file} must start with the line: {','.join(COLUMNS)}")
    found = []
    for line, row in enumerate(rows[1:], 2):
        student, lab, points, reason, who = (
            row[header.index(column)].strip().removeprefix("'") for column in COLUMNS
        )
        points = points.lower().replace("−", "-").replace("–", "-")
        if not any(cell.strip() for cell in row):
            continue
        problem = ""
        if any(row[len(header) :]):
            problem = (
                "it has too many fields. Put quotation marks around a text that contains a comma"
            )
        elif lab not in labs:
            problem = f"the course has no lab {lab!r}. Use one of: {', '.join(labs)}"
        elif not (valid := POINTS.fullmatch(points)) or (valid["percent"] and not valid["sign"]):
            problem = (
                f"{points!r} is not valid as points. Write 7.5 to set the score, or -2, -10% or "
                "add 1 to change it"
            )
        if problem:
            raise LabkitError(f"{file}, line {line}: {problem}.")
        found.append(Adjustment(student, lab, points, reason, who, line))
    return found


def adjusted(score: float | None, adjustments: Sequence[Adjustment]) -> float | None:
    """The score after the last override, and then all changes; never below 0.

    A percentage is of the score before the changes. Without a score or an override there is none.
    """
    change = 0.0
    for one in sorted(adjustments, key=lambda one: not one.is_override):
        found = POINTS.fullmatch(one.points)
        assert found is not None
        amount = float(found["amount"].replace(",", "."))
        if one.is_override:
            score = amount
        elif score is not None:
            change += (-1 if found["sign"] == "-" else 1) * (
                amount * score / 100 if found["percent"] else amount
            )
    return None if score is None else round(max(0.0, score + change), 2)
