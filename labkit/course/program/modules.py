"""Turns the code in a notebook's cells into a Python module that runs without the notebook."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Sequence

from labkit.catalog.importer import COURSE_IMPORT
from labkit.course.program.assembly import FUTURE_IMPORT
from labkit.course.program.definitions import Cell, Definitions, Import, Statement
from labkit.course.program.imports import imported_modules
from labkit.engine.data.course_modules import is_course_module


def as_module(names: Iterable[str], cells: Sequence[Cell]) -> str:
    """Return the source of a module with the cells' definitions of some names, and all they use."""
    source = _joined(Definitions(cells).select(names))
    if any(map(is_course_module, imported_modules(ast.parse(source)))):
        source = f"{COURSE_IMPORT}\n{source}"
    if any(FUTURE_IMPORT in cell.source for cell in cells):
        source = f"{FUTURE_IMPORT}\n\n{source}"
    return f"{source}\n"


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
