"""Refuses the markers that a release would not act on, since they may stand for an answer.

labkit shares `# BEGIN SOLUTION` with nbgrader and otter-grader, and in a lab it understands
nbgrader's solution cells. Their other notations (as of nbgrader 0.9 and otter 7) are refused, and
so are labkit's own markers in a place where they have no effect.
"""

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from labkit.catalog import Lab, Unit, cells, written
from labkit.course.files.generated import refuse
from labkit.course.publish import model_answers
from labkit.course.publish.walkthrough import ANSWER, HINT
from labkit.engine.data.shortening import shorten

_MARK_CODE = f"Put the answer in a code cell, between the lines `{cells.BEGIN}` and `{cells.END}`."
_MOVE_TESTS = "Move tests into a lab's checks.py or a unit's steps.py, which students can read."
_MOVE_TEXT = "Move what students must not see into another file in solutions/."
_MARK_TEXT = f"If it answers a written question, begin its cell with `{written.mark('NAME')}`."

# Each notation has a pattern for one line, and the advice to its author. Words that also occur in
# ordinary comments and headings count only in capitals, as those tools' manuals write them.
_SECRET_NOTATIONS = {
    r"(BEGIN|END)[ _-]+SOLUTION|(?i:(#|<!--|==) *(begin|end)[ _-]+solution\b)": _MARK_CODE,
    r"# *SOLUTION|(?i:[^#\s] *# *solution( no prompt)?$|^## *solution *##)": _MARK_CODE,
    r"BEGIN HIDDEN TESTS|(?i:^\W*begin +hidden +tests?\W*$)": _MOVE_TESTS,
    r"^#+ *HIDDEN\b|(?i:^## *hidden test *##)": _MOVE_TESTS,
    r"BEGIN MARK SCHEME|(?i:^\W*begin +mark(ing)? +scheme\W*$)": _MOVE_TEXT,
    r"^(\*\*|<strong>)SOLUTION\b": _MOVE_TEXT,
    r"# (IGNORE|SEED)$|(?i:^#+ *begin *ignore[ #]*$|^## *ignore *##$)": _MOVE_TEXT,
}
_NOTATIONS = _SECRET_NOTATIONS | {
    r"^#+ *(HASHED +)?AUTOTEST|(?i:# *begin +test(s| +config)$|^## *test *##)": _MOVE_TESTS,
    r"(?i:# *begin +prompt$)": f"Inside a solution, begin each such line with `{cells.BUG}`.",
    r"(?i:^\W*(begin +(question|assignment|plugin( export)?)|assignment +config)\W*$)|^```otter": (
        f"Remove this block of otter's. {_MARK_CODE}"
    ),
}
# A remark such as "Answers are due" is refused too, which costs less than a leak.
_ANSWER_OR_HINT = re.compile(r"<!--+\s*(answer|hint|solution)", re.IGNORECASE)
# This is otter's mark of a written answer. In a unit's notebook it may introduce a worked example.
_WRITTEN_SOLUTION = r"(?i:^(\*\*|(<p>)?<strong>)solution:?(\*\*|</strong>))"
_ANSWER_COMMENT = r"(?i:<!--+\s*(answer|solution))"
_SECRET = re.compile("|".join([*_SECRET_NOTATIONS, _WRITTEN_SOLUTION, _ANSWER_COMMENT]))
# Every secret notation must have one of these words. Looking for them first is much faster.
_SECRET_WORD = re.compile("solution|answer|hidden|scheme|ignore|seed")
_MAX_QUOTED_LENGTH = 100  # A generated file may be a single line.
_SOLUTION_TAGS = ("otter_assign_solution_cell", "solution")
_STUB = re.compile("YOUR (CODE|ANSWER) HERE")
_INLINE_CODE = re.compile(r"(?<!`)`[^`\n]+`")


def refuse_ignored_markers(owner: Unit | Lab, solved: Any) -> None:
    """Raise `CourseError` with each marker in a solved notebook that would have no effect."""
    is_lab = isinstance(owner, Lab)
    problems = list(model_answers.name_problems(solved)) if is_lab else []
    for cell in solved.cells:
        if is_lab and model_answers.model_name(cell):
            continue  # Students get nothing of this cell.
        cell_problems = [*_metadata_problems(cell, is_lab), *_source_problems(cell, is_lab)]
        problems += [f"cell {cell.id!r}, {problem}" for problem in cell_problems]
    if solved.metadata.get("otter", {}).get("tests"):
        problems.append(f"The notebook's metadata has tests under `otter`. {_MOVE_TESTS}")
    refuse(f"{owner.solved} is not released, because it could give an answer away", problems)


def secret_marker(content: bytes) -> str:
    """Return what marks an answer in a file that is copied as it is, or ""."""
    for cell in _cells_of(content):
        source = cells.source_of(cell)
        if _is_declared_solution(cell) and not _STUB.search(source):
            return "a cell's metadata"
        if (name := written.name_in_first_line(source)) and written.own_text(source):
            return f"`{written.mark(name)}`"
        for line in map(str.strip, source.splitlines()):
            if _is_secret_marker(line):
                return f"`{shorten(line, _MAX_QUOTED_LENGTH)}`"
    return ""


def _cells_of(content: bytes) -> list[Any]:
    """Return a notebook's cells. Any other file is like a single cell."""
    # Markers are ASCII, so this also finds them in UTF-16, which PowerShell writes.
    text = content.replace(b"\0", b"").decode("utf-8-sig", errors="ignore")
    with suppress(ValueError):
        match json.loads(text):
            case {"cells": [{"cell_type": _}, *_] as all_cells}:
                return list(all_cells)
    return [{"source": text}]


def _is_secret_marker(line: str) -> bool:
    return bool(_SECRET_WORD.search(line.lower()) and _SECRET.search(_without_mentions(line)))


def _without_mentions(line: str) -> str:
    """Remove what a sentence quotes in backticks. A quotation alone on its line stays."""
    return _INLINE_CODE.sub("", line) or line


def _is_declared_solution(cell: Any) -> bool:
    metadata = cell.get("metadata", {})
    return (
        cells.role(cell) == "solution"
        or bool(metadata.get("nbgrader", {}).get("solution"))
        or "continues" in metadata.get("labkit", {})
        or any(tag in _SOLUTION_TAGS for tag in metadata.get("tags", []))
    )


def _metadata_problems(cell: Any, is_lab: bool) -> Iterator[str]:
    role = cell.metadata.get("labkit", {}).get("role")
    if role not in (None, *cells.ROLES):
        yield f"metadata: there is no role {role!r}. Use one of: {', '.join(cells.ROLES)}."
    if role != "check" and cell.metadata.get("nbgrader", {}).get("points"):
        yield f"metadata: labkit does not award nbgrader's `points`, so remove them. {_MOVE_TESTS}"
    if advice := model_answers.metadata_advice(cell):
        yield f"metadata: {advice}"

    is_replaced_whole = is_lab and cells.solved_role(cell) == "solution"
    if _is_declared_solution(cell) and not (is_replaced_whole or cells.has_solution(cell.source)):
        advice = _MARK_CODE if cell.cell_type == "code" else _MOVE_TEXT
        if is_lab and cell.cell_type == "markdown":
            advice += f" {_MARK_TEXT}"
        yield f"metadata: the cell is marked as a solution, but labkit would keep it. {advice}"


def _source_problems(cell: Any, is_lab: bool) -> Iterator[str]:
    is_code = cell.cell_type == "code"
    is_text = cell.cell_type == "markdown"
    is_in_solution = False
    for number, line in enumerate(map(str.strip, cell.source.splitlines()), 1):
        if is_code and line in (cells.BEGIN, cells.END):
            is_in_solution = line == cells.BEGIN
            continue
        seals_cell = is_text and not is_lab and number == 1 and line in (ANSWER, HINT)
        if is_in_solution or seals_cell:
            continue

        unquoted_line = _without_mentions(line) if is_text else line
        advice = model_answers.line_advice(unquoted_line, is_lab=is_lab, is_text=is_text)
        if advice := advice or _advice(unquoted_line, is_lab):
            yield f"line {number}: labkit would hide nothing for `{line}`. {advice}"


def _advice(line: str, is_lab: bool) -> str:
    """Return what to write in place of a line's marker, or "" if the line has none."""
    if _ANSWER_OR_HINT.search(line):
        if is_lab:
            return (
                f"Only a unit has such cells. Fold a hint into <details>. {_MOVE_TEXT} {_MARK_TEXT}"
            )
        return f"Write exactly `{ANSWER}` or `{HINT}` as the first line of a Markdown cell."
    if is_lab and re.match(r"""predict\(($|["'])""", line):
        return "Only a unit hides the answer to a prediction, so move it into one."
    if is_lab and re.match(_WRITTEN_SOLUTION, line):
        return f"{_MOVE_TEXT} {_MARK_TEXT}"
    if line.startswith(cells.BUG):
        return f"Move it below `{cells.BEGIN}`, or reword it if it is an ordinary comment."
    return next((advice for pattern, advice in _NOTATIONS.items() if re.search(pattern, line)), "")
