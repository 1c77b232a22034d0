"""Tells the code that a lab hands out from the learner's own work.

A stub shows by its gaps that it is unwritten. A starter is a naive program without gaps, so only a
comparison can show that. The learner's notebook cannot serve for the comparison, because they edit
it, and therefore a release keeps the starter in a file of its own. It does the same with the
examples, which are the cells that are neither given code nor a part of the answer.

A lab that continues another starts from the learner's own code, of which the grader has no copy.
That code therefore carries a checksum.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Sequence

from labkit.catalog import Lab, cells
from labkit.course.program.definitions import Cell, Import, Statement, statements

STARTER_FILE = "starter.txt"  # not a module, because it runs only after the given code
EXAMPLES_FILE = "examples.txt"
# Matches a gap that the learner has not filled: in a function, a list or a string.
_GAP = re.compile(rf"{cells.COMMENT}\s*({cells.RAISE}|\]|\"\"\")")
_CHECKSUM_COMMENT = "# Copied from the earlier lab. A checksum tells the grader if it is unedited: "


def count_gaps(source: str) -> int:
    """Return how many of a stub's gaps are still unfilled in some code."""
    return len(_GAP.findall(source))


def with_checksum(source: str) -> str:
    """Put a comment above the code that starts a lab, by which `is_unedited_copy` recognizes it."""
    return f"{_CHECKSUM_COMMENT}{_checksum(source)}\n\n{source}"


def is_unedited_copy(text: str) -> bool:
    """Return whether a cell or a file ends with an unchanged result of `with_checksum`.

    A main block may follow it.
    """
    _, _, copy = text.partition(_CHECKSUM_COMMENT)
    checksum, _, source = copy.partition("\n")
    cell = Cell.parse("", source)
    return checksum.strip() == _checksum(cell.only(cell.outside_main_blocks))


def _checksum(source: str) -> str:
    without_spaces = "".join(source.split())  # An editor may change the ends of the lines.
    return hashlib.sha256(without_spaces.encode(errors="replace")).hexdigest()[:8]


class Starter:
    """The definitions in some handed-out code.

    A statement is `in` the starter if it differs from one of them only in layout, comments,
    docstrings and parameter types. A copy from before the course changed those is still recognized.
    """

    def __init__(self, source: str):
        definitions = _definitions(Cell.parse("the starter", source))
        self._names = set(definitions)
        self._trees = {statement.tree_without_docstrings for statement in definitions.values()}

    @classmethod
    def of(cls, lab: Lab) -> Starter:
        """Return a lab's starter or stub as it was released. It is empty if the file is lost."""
        file = lab.folder / STARTER_FILE
        return cls(file.read_text("utf-8") if file.is_file() else "")

    def __contains__(self, statement: Statement) -> bool:
        return statement.tree_without_docstrings in self._trees

    def is_all_of(self, sources: Iterable[str]) -> bool:
        """Return whether some code has nothing but the starter's statements and imports."""
        return all(
            statement in self or isinstance(statement.code, Import)
            for source in sources
            for statement in statements(source)
        )

    def untouched_in(self, cell: Cell) -> set[Statement]:
        """Return the starter's definitions in a cell, unless the learner has changed any of them.

        A cell with a changed definition is an answer as a whole, including the constants and
        helpers that the learner has had no reason to change.
        """
        versions = {
            statement for name, statement in _definitions(cell).items() if name in self._names
        }
        return versions if all(statement in self for statement in versions) else set()


def examples_in(notebook: Sequence[Cell], lab: Lab, names: Sequence[str]) -> set[Statement]:
    """Return the statements of a lab's examples, outside the cells that define one of `names`."""
    file = lab.folder / EXAMPLES_FILE
    examples = Cell.parse("the examples", file.read_text("utf-8") if file.is_file() else "")
    trees = {statement.tree for statement in examples.statements}
    other_cells = [cell for cell in notebook if not any(map(cell.defines, names))]
    return {each for cell in other_cells for each in cell.statements if each.tree in trees}


def _definitions(cell: Cell) -> dict[str, Statement]:
    """Return a cell's last definition of each name. An import is not a definition."""
    definitions: dict[str, Statement] = {}
    for statement in cell.statements:
        if statement.replaces and not isinstance(statement.code, Import):
            definitions |= dict.fromkeys(statement.binds, statement)
    return definitions
