"""Reads what a running notebook has executed, and detects cells that failed or ran out of order."""

from __future__ import annotations

import ast
import inspect
import linecache
from collections.abc import Collection, Container, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from typing import Any

from labkit.course.program.definitions import Cell, Definitions, FunctionOrClass, Statement
from labkit.run_times import INPUT_HISTORY, cell_ids, deletion_times

# Every check reads the whole history again, so each cell is parsed only once. This also gives a
# cell the same identity each time.
_parse_cell = lru_cache(maxsize=4096)(Cell.parse)


def is_notebook(namespace: Container[str]) -> bool:
    """Return whether these are the globals of an IPython session."""
    return INPUT_HISTORY in namespace


def executed_cells(notebook: Mapping[str, Any]) -> list[Cell]:
    """Return the cells that a notebook with these globals has executed, in that order."""
    history = notebook.get(INPUT_HISTORY, ())
    return [
        _parse_cell(f"In [{number}]", text) for number, text in enumerate(history) if text.strip()
    ]


def answer_cells(
    notebook: Mapping[str, Any], saved_trees: frozenset[str] = frozenset()
) -> list[Cell]:
    """Return the executed cells from which a lab's program is assembled.

    The grader runs each cell once, so only its latest run counts. Jupyter does not tell a kernel
    that cells were split or merged, though. So a definition that has vanished from its cell, or
    along with it, is still there for the statements that need it. The settings
    beside it stay if their trees are among the `saved_trees`.
    """
    executed = executed_cells(notebook)
    ids = cell_ids(notebook)
    deleted_ids = deletion_times(notebook)
    later_sources: set[str] = set()
    later_names: dict[str, set[str]] = {}  # what the later runs of each cell bind, by its id
    cells = []
    for cell in reversed(executed):
        cell_id = ids.get(cell.label)
        if cell_id is None:  # Some hosts send no ids, and the first cells have none.
            if cell.source not in later_sources:
                cells.append(cell)
        elif cell_id in later_names or cell_id in deleted_ids:
            rebound_names = frozenset(later_names.get(cell_id, ()))
            cells.append(_remains_of(cell, rebound_names, saved_trees.intersection(cell.trees)))
        else:
            cells.append(cell)
        later_sources.add(cell.source)
        if cell_id is not None:
            later_names.setdefault(cell_id, set()).update(*(each.binds for each in cell.statements))
    return [cell for cell in reversed(cells) if cell.statements or not cell.is_outdated]


@lru_cache(maxsize=4096)
def _remains_of(cell: Cell, rebound_names: frozenset[str], saved_trees: frozenset[str]) -> Cell:
    """Return the definitions in an earlier run of a cell that no later run of it has replaced."""
    definitions = [
        statement
        for statement in cell.statements
        if (statement.replaces and statement.binds - rebound_names - statement.eager)
        or (statement.tree in saved_trees and not statement.binds)
    ]
    return replace(Cell.parse(cell.label, cell.only(definitions)), is_outdated=True)


def defining_cell(name: str, executed: Sequence[Cell]) -> Cell | None:
    """Return the last of these cells that defines a name, if there is one."""
    for cell in reversed(executed):
        if cell.defines(name):
            return cell
    return None


def find_failed_cell(
    names: Iterable[str],
    executed: Sequence[Cell],
    notebook: Mapping[str, Any],
    exempt: Collection[str] = (),
) -> str:
    """Detect that the latest cell for a name did not compile, or stopped before defining the name.

    Args:
        names: The names to check.
        executed: The notebook's executed cells.
        notebook: The notebook's globals.
        exempt: The names whose cells only need to compile.

    Returns:
        A message for the learner, or "" if no such cell has failed.
    """
    for name in names:
        cell = defining_cell(name, executed)
        if cell is None:
            continue
        if cell.error:
            return (
                f"The cell that defines {name} does not compile: {cell.error}. Correct it and run "
                "it again."
            )

        definition = [statement for statement in cell.statements if name in statement.binds][-1]
        if name in exempt or not isinstance(definition.code, FunctionOrClass):
            continue
        if name not in notebook or _is_stale(notebook[name], definition.code.name, definition.text):
            return (
                f"The cell that defines {name} raised an error before that definition was "
                f"complete (line {definition.code.lineno}). Read the error below that cell, "
                "correct it and run it again."
            )
    return ""


def _is_stale(value: Any, name: str, definition: str) -> bool:
    """Return whether a class or function in the kernel was compiled from some other definition.

    The value's functions lead to the cell that they were compiled from. Without any functions the
    source is unknown, and the value is assumed to be current.
    """
    members = vars(value).values() if isinstance(value, type) else [value]
    codes = [inspect.unwrap(member).__code__ for member in members if inspect.isfunction(member)]
    filenames = {code.co_filename for code in codes if code.co_qualname.partition(".")[0] == name}
    sources = ["".join(linecache.getlines(filename)) for filename in filenames]
    return any(sources) and not any(definition.strip() in source for source in sources)


def find_outdated_class(selected: Sequence[Statement], definitions: Definitions) -> str:
    """Detect that a selected class was built from something that has been redefined since.

    Returns:
        A message for the learner, or "" if there is no such class.
    """
    position = {statement: index for index, statement in enumerate(definitions.cell_of)}
    for statement in selected:
        if not isinstance(statement.code, ast.ClassDef):
            continue
        earlier_statements = [other for other in selected if position[other] < position[statement]]
        for name in sorted(statement.eager - statement.binds):
            used_definitions = [other for other in earlier_statements if name in other.binds]
            latest_definition = definitions.last(name)
            if (
                not used_definitions
                or latest_definition is None
                or position[latest_definition] <= position[statement]
                # Running that cell again would change nothing.
                or definitions.cell_of[latest_definition] is definitions.cell_of[statement]
            ):
                continue
            # `class Raft(Raft)` extends the old value on purpose, and so does `Raft = Raft2`.
            extends_old_value = latest_definition.eager & _names_built_from(name, selected)
            has_changed = _origin(name, latest_definition) != _origin(name, used_definitions[-1])
            if has_changed and not extends_old_value:
                return _ask_to_rerun(statement.code, name)
    return ""


def _names_built_from(name: str, selected: Sequence[Statement]) -> set[str]:
    """Return a name, and those whose definitions use it at once, directly or indirectly."""
    names = {name}
    for statement in selected:
        if statement.eager & names:
            names |= statement.binds
    return names


def _origin(name: str, definition: Statement) -> str:
    """Identify what a statement binds a name to, whatever else it imports."""
    if isinstance(definition.code, ast.ImportFrom):
        for alias in definition.code.names:
            if (alias.asname or alias.name) == name:
                return f"{definition.code.module}.{alias.name}"
    return definition.tree


def _ask_to_rerun(outdated_definition: FunctionOrClass, redefined_name: str) -> str:
    return (
        f"The cell that defines {redefined_name} has been rerun since you defined "
        f"{outdated_definition.name} (line {outdated_definition.lineno}), which still uses the old "
        f"{redefined_name}. Run your cell again."
    )
