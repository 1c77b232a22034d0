"""Detects that the learner has edited and saved a cell, but has not run it.

A saved cell that differs from the executed one may be newer, or it may be older because the last
edit is not saved yet. It is certainly newer if the file was written after the cell ran.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from labkit.catalog import CourseError, Lab, cells
from labkit.course.files import sealed
from labkit.course.program.assembly import assemble, read_notebook
from labkit.course.program.definitions import Cell, Definitions, Import, Statement
from labkit.course.program.kernel import executed_cells
from labkit.course.program.starter import Starter
from labkit.run_times import run_times


def reported_notebook_path(notebook: Mapping[str, Any]) -> Path | None:
    """Return the running notebook's file, if Jupyter or VS Code reports it."""
    reported_path = _path_at_start(notebook)
    # Some servers report a path relative to their root, but a kernel starts in the notebook's
    # folder. Then only the bare file name leads to the file.
    for path in (reported_path, Path(reported_path.name)):
        if path.suffix == ".ipynb" and path.is_file():
            return path.resolve()
    return None


def was_renamed(notebook: Mapping[str, Any]) -> bool:
    """Return whether the notebook for which the kernel was started is no longer at its path."""
    return _path_at_start(notebook).suffix == ".ipynb" and not reported_notebook_path(notebook)


def _path_at_start(notebook: Mapping[str, Any]) -> Path:
    return Path(notebook.get("__vsc_ipynb_file__") or os.environ.get("JPY_SESSION_NAME", ""))


def find_unrun_edit(names: Iterable[str], notebook: dict[str, Any], default_file: Path) -> str:
    """Detect a saved edit to the code that some names depend on, which the kernel has not run.

    Args:
        names: The names that are about to be judged.
        notebook: The notebook's globals.
        default_file: The notebook's file, if the host does not report it.

    Returns:
        A warning for the learner, or "" if there is no such edit.
    """
    times = run_times(notebook)
    if was_renamed(notebook):
        return ""
    file = reported_notebook_path(notebook) or default_file
    try:
        saved_at = file.stat().st_mtime
        older_cells = {label for label, run_at in times.items() if run_at < saved_at}
        if not older_cells:
            return ""
        saved_cells = code_cells(file)
    except (OSError, CourseError):
        return ""  # The file is only consulted to help, so it need not exist.

    definitions = Definitions(executed_cells(notebook))
    for statement in definitions.select(names):
        label = definitions.cell_of[statement].label
        if label in older_cells and (name := _edited_name(statement, saved_cells)):
            return (
                f"You have edited `{name}` since its cell last ran, as {label}. This result is for "
                "the old code. Run that cell, then this one again."
            )
    return ""


def find_hidden_answer(
    lab: Lab, names: Sequence[str], selected: Sequence[Statement], notebook: Mapping[str, Any]
) -> str:
    """Detect that the kernel has a lab's starter where the grader would take the learner's code.

    The history alone cannot tell whether the learner has run a copy of the starter, or has undone
    their edits. Only in the first case does the saved file have both versions.

    Args:
        lab: The lab.
        names: The names that its answer defines.
        selected: The executed statements that are about to be judged.
        notebook: The notebook's globals.

    Returns:
        A message for the learner, or "" if no starter hides their code.
    """
    starter = Starter.of(lab)
    latest = {name: statement for statement in selected for name in sorted(statement.binds)}
    untouched = {name: statement for name, statement in latest.items() if statement in starter}
    if not untouched or sealed.solved() or was_renamed(notebook):
        return ""
    try:
        saved_cells = code_cells(reported_notebook_path(notebook) or lab.notebook)
    except (OSError, CourseError):
        return ""

    _, graded = assemble(lab, names, saved_cells, saved=True)
    saved_trees = {statement.tree for statement in graded.cell_of}
    for name, statement in untouched.items():
        graded_version = graded.last(name)
        if statement.tree in saved_trees and graded_version and graded_version not in starter:
            return (
                f"The untouched starter of {name} ran last, but the grader would use the other "
                f"{name} in your notebook. Delete the one that you do not want, save the notebook, "
                "and run the cell of the remaining one."
            )
    return ""


def code_cells(file: Path) -> list[Cell]:
    """Return the code cells of a saved notebook. A prediction's cell includes its sealed code.

    Raises:
        OSError: The file cannot be read.
        CourseError: The file is not a notebook.
    """
    return [Cell.parse("", sealed.with_sealed_code(source)) for source in code_sources(file)]


def code_sources(file: Path) -> list[str]:
    """Return the texts of a saved notebook's code cells. This raises like `code_cells`."""
    saved_cells = read_notebook(file.read_bytes())["cells"]
    return [cells.source_of(cell) for cell in saved_cells if cell.get("cell_type") == "code"]


def _edited_name(executed: Statement, saved_cells: Sequence[Cell]) -> str:
    """Return a name that the saved cells define, but never as this statement does, or else ""."""
    if isinstance(executed.code, Import):
        return ""  # Notebooks import a name again wherever they need it, in varying company.
    executed_tree = executed.tree
    for name in sorted(executed.binds):
        defining_cells = [cell for cell in saved_cells if cell.defines(name)]
        saved_trees = {statement.tree for cell in defining_cells for statement in cell.statements}
        if defining_cells and executed_tree not in saved_trees:
            return name
    return ""
