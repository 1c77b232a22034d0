"""Turns the code in a notebook's cells into a Python file: a module, or a script of cells."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Sequence

from labkit.catalog.importer import COURSE_IMPORT
from labkit.course.program.assembly import FUTURE_IMPORT
from labkit.course.program.cell_order import in_runnable_order
from labkit.course.program.definitions import Cell, Definitions, Import, Statement
from labkit.course.program.imports import imported_modules
from labkit.course.program.selection import select_program
from labkit.engine.data.course_modules import is_course_module
from labkit.engine.trace.descriptions import join_names

# Begins each cell of a script. Editors such as VS Code recognize `# %%`, too.
_CELL_MARKER = "# %% The cell"
# A cell's title names only its last classes, because its messages usually precede its nodes.
_MAX_NAMED_CLASSES = 3


def as_script(header: str, sources: Iterable[str]) -> str:
    """Return a file with a comment and some cells, each below a line that says which one it is."""
    sections = [header]
    for source in sources:
        names = _main_names(Cell.parse("", source))
        title = f"that defines {join_names(names)}" if names else "with this code"
        # A learner may have pasted such a line along with a cell.
        lines = [line for line in source.strip().split("\n") if not line.startswith(_CELL_MARKER)]
        sections.append("\n".join([f"{_CELL_MARKER} {title}", "", *lines]))
    return "\n\n\n".join(sections) + "\n"


def cells_of_script(script: str) -> list[tuple[str, str]]:
    """Return the title and the source of each cell in a result of `as_script`."""
    _, *pieces = re.split(f"^(?={_CELL_MARKER} )", script, flags=re.MULTILINE)
    sections = [piece.removeprefix("# %% ").partition("\n") for piece in pieces]
    return [(title, source.strip()) for title, _, source in sections]


def _main_names(cell: Cell) -> list[str]:
    """Return the names by which a learner recognizes a cell: its classes, if it has any."""
    definitions = [statement.code for statement in cell.statements]
    class_names = [code.name for code in definitions if isinstance(code, ast.ClassDef)]
    return class_names[-_MAX_NAMED_CLASSES:] or sorted(cell.defined_names)


def as_module(names: Iterable[str], cells: Sequence[Cell]) -> str:
    """Return the source of a module with the cells that define some names, or what these use."""
    selection = select_program(Definitions(cells, follows_changes=False), list(names))
    ordered = in_runnable_order(selection.definitions, selection.needed, selection.added)
    source = with_course_import(_joined(ordered))
    if any(FUTURE_IMPORT in cell.source for cell in cells):
        source = f"{FUTURE_IMPORT}\n\n{source}"
    return f"{source}\n"


def with_course_import(source: str) -> str:
    """Let code that imports a module of the course find it outside a notebook too."""
    needs_course = any(map(is_course_module, imported_modules(ast.parse(source))))
    if needs_course and COURSE_IMPORT not in source:
        return f"{COURSE_IMPORT}\n{source}"
    return source


def _joined(statements: Iterable[Statement]) -> str:
    """Return the text of some statements, with two blank lines between them except for imports."""
    source = ""
    follows_import = False
    for statement in statements:
        is_import = isinstance(statement.code, Import)
        source += "\n" if is_import and follows_import else "\n\n\n"
        # A comment above an import is usually about its cell, as in "Run this cell".
        source += ast.unparse(statement.code) if is_import else statement.text
        follows_import = is_import
    return source.lstrip()
