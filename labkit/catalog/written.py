"""The mark of a Markdown cell that holds the answer to a written question.

The author writes `<!-- written: NAME -->` as the cell's first line, above the model answer. The
students' cell has the name in that line, in its metadata and in its id, because a student may
overwrite the text, and an editor may drop the other two.
"""

import re
from typing import Any

from labkit.catalog import cells

PLACEHOLDER = "Write your answer here."
_HOW_TO_EDIT = "Double-click this cell to edit it."  # No other task asks a student to edit text.
MAX_NAME_LENGTH = 40  # A cell's id has at most 64 characters.
# It begins with a letter, so that a comment such as "# Written: 2027-01-09" names no question.
NAME = rf"[A-Za-z][A-Za-z0-9_-]{{0,{MAX_NAME_LENGTH - 1}}}"
MARK = re.compile(rf"<!-- *written[ :]+({NAME}) *-->", re.IGNORECASE)
_MARK_ON_ITS_LINE = re.compile(rf"^[ \t]*{MARK.pattern}", re.IGNORECASE | re.MULTILINE)
_PLACEHOLDER = re.compile(rf"\*?({re.escape(PLACEHOLDER)}|{re.escape(_HOW_TO_EDIT)})\*?")
_ID_PREFIX = "labkit-written-"


def mark(name: str) -> str:
    """Return the line that marks a cell."""
    return f"<!-- written: {name} -->"


def standard_name(name: str) -> str:
    """Return the spelling in which the names of questions are compared and shown."""
    return name.lower().replace("_", "-")


def name_in_first_line(source: str) -> str:
    """Return the name in the mark with which a text begins, or ""."""
    first_mark = MARK.match(source.lstrip())
    return standard_name(first_mark[1]) if first_mark else ""


def name_of(cell: Any) -> str:
    """Return the name of the question that a student's cell answers, or ""."""
    if cells.role(cell):
        return ""
    if name := name_in_first_line(cells.source_of(cell)):
        return name
    match cell:
        case {"metadata": {"labkit": {"written": str(name)}}}:
            pass
        case {"id": str(cell_id)} if cell_id.startswith(_ID_PREFIX):
            name = cell_id.removeprefix(_ID_PREFIX)
    return standard_name(name) if re.fullmatch(NAME, name) else ""


def split_at_marks(source: str) -> tuple[str, list[tuple[str, str]]]:
    """Return the text above the first mark, and each mark's name with the text below it."""
    above, *pieces = _MARK_ON_ITS_LINE.split(source)
    return above, list(zip(map(standard_name, pieces[::2]), pieces[1::2], strict=True))


def own_text(text: str) -> str:
    """Return an answer without its mark, the placeholder, and the blank lines around it."""
    text = _PLACEHOLDER.sub("", _MARK_ON_ITS_LINE.sub("", text))
    return re.sub(r"\r\n?", "\n", text).strip()


def blank_cell(name: str) -> dict[str, Any]:
    """Return the cell that students get in place of a model answer."""
    return {
        "cell_type": "markdown",
        "id": f"{_ID_PREFIX}{name}",
        "metadata": {"labkit": {"written": name}},
        "source": f"{mark(name)}\n\n*{PLACEHOLDER}* *{_HOW_TO_EDIT}*",
    }
