"""Detects that a saved notebook holds another program than the one that its kernel has run.

A saved cell that differs from the executed one may be newer, or it may be older because the last
edit is not saved yet. It is certainly newer if the file was written after the cell ran.
"""

from __future__ import annotations

import builtins
import os
from collections.abc import Iterable, Mapping, Sequence
from functools import lru_cache
from pathlib import Path
from typing import Any

from labkit.catalog import CourseError, Lab, cells
from labkit.course.files import sealed
from labkit.course.program.assembly import assemble, read_notebook
from labkit.course.program.definitions import (
    Cell,
    Definitions,
    Import,
    Statement,
    statements,
    versions,
)
from labkit.course.program.kernel import answer_cells
from labkit.course.program.placement import placed_cells, saved_cells
from labkit.course.program.starter import Starter
from labkit.run_times import cell_ids, deletion_times, run_times

# Jupyter does not tell a kernel that cells were merged, or edited without being run.
_KEEP_ONE = (
    "Delete the definition that you do not want, if it is still there. Then save the notebook, and "
    "run the cell with the other."
)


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


def presumed_file(notebook: Mapping[str, Any], usual_file: Path) -> Path | None:
    """Return the running notebook's reported or else its usual file, or None after a renaming."""
    return None if was_renamed(notebook) else reported_notebook_path(notebook) or usual_file


def _path_at_start(notebook: Mapping[str, Any]) -> Path:
    return Path(notebook.get("__vsc_ipynb_file__") or os.environ.get("JPY_SESSION_NAME", ""))


def find_unrun_edit(names: Iterable[str], notebook: dict[str, Any], file: Path | None) -> str:
    """Detect a saved edit to the code that some names depend on, which the kernel has not run.

    Args:
        names: The names that are about to be judged.
        notebook: The notebook's globals.
        file: The notebook's file, or None if that is unknown.

    Returns:
        A warning for the learner, or "" if there is no such edit.
    """
    if file is None:
        return ""
    times = run_times(notebook)
    try:
        saved_at = file.stat().st_mtime
        older_cells = {label for label, run_at in times.items() if run_at < saved_at}
        if not older_cells:
            return ""
        written_cells = code_cells(file)
    except OSError, CourseError:
        return ""  # The file is only consulted to help, so it need not exist.

    definitions = Definitions(answer_cells(notebook))
    for statement in definitions.select(names):
        label = definitions.cell_of[statement].label
        if label in older_cells and (name := _edited_name(statement, written_cells)):
            return (
                f"You have edited or deleted the `{name}` that ran as {label}. This result is for "
                "the old code. Run the cell that defines it now, then this one again. If this "
                "warning remains, restart the kernel and run all cells."
            )
    return ""


def find_deleted_statement(
    lab: Lab, names: Sequence[str], notebook: dict[str, Any], file: Path | None
) -> str:
    """Detect that a program has a statement which has run, but is no longer in the notebook.

    This takes the arguments of `find_hidden_answer`, and returns a warning for the learner or "".

    Raises:
        CourseError: The notebook has been saved without a definition that the program needs.
    """
    if file is None:
        return ""
    try:
        old_cells, new_cells = _current_cells(file, notebook)
        recent_labels = {cell.label for cell in run_since_saving(file, notebook)}
        saved = code_cells(file)
    except OSError, CourseError:
        return ""
    written = [*old_cells, *new_cells]
    # If the host does not name the open file, this may be an untouched copy.
    answers = [cell for cell in written if any(map(cell.defines, names))]
    if all(cell.error or Starter.of(lab).untouched_in(cell) for cell in answers):
        return ""

    program, executed = assemble(lab, names, placed_cells(notebook, file), saved=False)
    needed = executed.select(program.names)
    read_names = set().union(*(statement.reads for statement in needed))
    read_names -= {name for each in statements(program.cells[0][1]) for name in each.binds}
    for statement in needed:
        if (label := executed.cell_of[statement].label) not in recent_labels:
            _refuse_lost_names(statement.binds & read_names, label, [*written, *saved])

    written_trees = {tree for cell in written for tree in cell.trees}
    written_names = {name for cell in written for each in cell.statements for name in each.binds}
    for statement in needed:
        cell = executed.cell_of[statement]
        is_imported = (
            isinstance(statement.code, Import)
            and statement.binds & read_names <= written_names
            and "*" not in statement.binds
        )
        if cell.is_outdated and statement.tree not in written_trees and not is_imported:
            return _explain_deleted(cell.cite(statement))
    for place, statement in program.added_statements.items():
        is_old = program.cells[place[0]][0] not in recent_labels
        if is_old and place in program.settings and statement.tree not in written_trees:
            return _explain_deleted(program.citations[place])
    return ""


def _refuse_lost_names(names: set[str], label: str, written: Sequence[Cell]) -> None:
    for name in sorted(names - vars(builtins).keys()):
        if not any(cell.defines(name) or cell.defines("*") for cell in written):
            raise CourseError(
                f"Your program uses the `{name}` that ran as {label}, but the saved notebook does "
                "not define it in a cell that compiles, so the grader will not find it. Write it "
                "again, or save the notebook if it is still there."
            )


def _explain_deleted(citation: str) -> str:
    return (
        f"This result includes {citation}, which the notebook no longer has there. If you have "
        "moved it, run its new cell. Otherwise run the version to keep, or restart the kernel."
    )


def find_hidden_answer(lab: Lab, names: Sequence[str], notebook: dict[str, Any], file: Path) -> str:
    """Detect that the kernel and the grader choose differently among the definitions of a name.

    If the kernel has a definition that the notebook lacks, the learner has merely edited a cell.
    But if the notebook has all of them, and the grader still takes others, saving cannot help.

    Args:
        lab: The lab.
        names: The names that its answer defines.
        notebook: The notebook's globals.
        file: The notebook's file.

    Returns:
        A message for the learner, or "" if there is no such name.
    """
    try:
        current_cells, _ = _current_cells(file, notebook)  # A new cell may be anywhere.
    except OSError, CourseError:
        return ""
    program, executed = assemble(lab, names, placed_cells(notebook, file), saved=False)
    saved_program, written = assemble(lab, names, current_cells, saved=True)
    written_versions = versions(written.cell_of)
    graded_versions = versions(written.select(saved_program.used_names))

    for name, checked in versions(executed.select(program.used_names)).items():
        graded = graded_versions.get(name)
        if graded is None or list(checked) == list(graded):
            continue
        if all(tree in written_versions[name] for tree in checked):
            explanation = _explain_choice(
                checked={graded.get(tree, written_versions[name][tree]) for tree in checked},
                graded=set(graded.values()),
                written=written,
            )
            return f"{file.name} defines {name} more than once. {explanation}"

    # A loop or `+=` gives a variable another value without replacing its definition.
    selected = executed.select(program.used_names)
    unused_trees = {each.tree for each in executed.cell_of} - {each.tree for each in selected}
    read_names = set().union(*(each.reads for each in selected))
    for statement in written.select(saved_program.names):
        is_update = not (statement.replaces or isinstance(statement.code, Import))
        if is_update and statement.tree in unused_trees and statement.binds & read_names:
            return (
                f"The grader also runs {written.cell_of[statement].cite(statement)}, which changes "
                f"`{min(statement.binds & read_names)}`. If it is an experiment, move it below "
                "your classes, and save the notebook. Otherwise run your cells from the top."
            )
    return ""


def find_second_definitions(
    lab: Lab, names: Sequence[str], notebook: dict[str, Any], file: Path | None
) -> str:
    """Detect that a notebook has both the definition of a name that is judged, and another one.

    This takes the arguments of `find_hidden_answer`, and returns a warning for the learner or "".
    """
    try:
        old_cells, new_cells = _current_cells(file, notebook) if file else ([], [])
    except OSError, CourseError:
        return ""
    program, executed = assemble(lab, names, placed_cells(notebook, file), saved=False)
    _, written = assemble(lab, names, old_cells + new_cells, saved=False)
    selected = executed.select(program.used_names)
    checked_versions = versions(selected)
    written_versions = versions(written.cell_of)

    sentences = []
    for name, unused in written.other_versions(selected):
        # If the notebook lacks the definition that ran, the learner has merely edited its cell.
        if used := written_versions[name].get(list(checked_versions[name])[-1]):
            sentences.append(
                f"`{name}` is defined more than once: this result is for the one in "
                f"{_place(used, written)}, not the one in {_place(unused, written)}."
            )
    return " ".join([*sentences, _KEEP_ONE]) if sentences else ""


def _place(statement: Statement, written: Definitions) -> str:
    """Say where one of the statements in `_current_cells` is, by what the learner can see."""
    cell = written.cell_of[statement]
    cell_name = cell.label or cell.describe(dict.fromkeys(written.cell_of.values()))
    return f"line {statement.code.lineno} of {cell_name}"


def _explain_choice(checked: set[Statement], graded: set[Statement], written: Definitions) -> str:
    """Say where the kernel's and the grader's definitions of a name are, and what to do."""
    if checked - graded and graded - checked:
        listed = checked ^ graded  # A base class that both extend must not be deleted.
        advice = (
            "To keep the one that you ran last, delete the other, and save the notebook.\n"
            "To keep the grader's, delete the one that you ran last, save, and run the grader's."
        )
    else:
        listed = checked | graded
        advice = (
            "They did not last run in this order. Run your cells from the first of these to the "
            "last. Or delete a definition that you no longer want, and save the notebook."
        )

    lines = ["From top to bottom:"]
    for statement in written.cell_of:
        if statement not in listed:
            continue
        place = f"  In {_place(statement, written)}"
        if statement in graded:
            lines.append(f"{place}: the grader uses this one.")
        else:
            lines.append(f"{place}: you ran this one last, but the grader ignores it.")
    return "\n".join([*lines, advice])


def _current_cells(file: Path, notebook: dict[str, Any]) -> tuple[list[Cell], list[Cell]]:
    """Return a notebook's code cells, with the changes that the kernel has seen since its saving.

    A cell's label is that of its latest run, which Jupyter shows beside it, or else "".

    Returns:
        The cells that the file has, in order, and those that have been added.
    """
    ids = cell_ids(notebook)
    labels = {cell_id: label for label, cell_id in ids.items()}
    sources = {cell_id: cell.source for cell_id, cell in saved_cells(file).items()}
    saved_ids = list(sources)

    # Some hosts send no ids, and VS Code sends others than those in the file.
    has_saved_ids = not labels.keys().isdisjoint(saved_ids)
    for run in run_since_saving(file, notebook):
        if has_saved_ids and (run_id := ids.get(run.label)):
            if run_id not in sources:
                sources |= {old: "" for old in sources if _may_be_split(sources[old], run)}
            sources[run_id] = run.source
    saved_at = file.stat().st_mtime
    sources |= {old: "" for old, time in deletion_times(notebook).items() if time >= saved_at}

    current = {key: Cell.parse(labels.get(key, ""), source) for key, source in sources.items()}
    return [current.pop(key) for key in saved_ids], list(current.values())


def _may_be_split(old_source: str, new_cell: Cell) -> bool:
    """Return whether a new cell defines an old cell's first name, and not what it ends with.

    JupyterLab moves the upper part of a split cell into a new one, without telling the kernel.
    """
    first_names, last_names = _first_and_last_names(old_source)
    return bool(first_names & new_cell.defined_names) and not last_names & new_cell.defined_names


@lru_cache(maxsize=4096)  # Each new cell is compared with all others.
def _first_and_last_names(source: str) -> tuple[set[str], set[str]]:
    code = Cell.parse("", source).statements
    names = [each.binds for each in code if not isinstance(each.code, Import)] or [set()]
    return next(filter(None, names), set()), names[-1]


def run_since_saving(file: Path, notebook: dict[str, Any]) -> list[Cell]:
    """Return the cells that have run since a file was saved. Raises OSError if it is missing."""
    times = run_times(notebook)
    saved_at = file.stat().st_mtime
    # The cell that is running has no time yet.
    return [cell for cell in answer_cells(notebook) if times.get(cell.label, saved_at) >= saved_at]


def code_cells(file: Path) -> list[Cell]:
    """Return the code cells of a saved notebook. A prediction's cell includes its sealed code.

    Raises:
        OSError: The file cannot be read.
        CourseError: The file is not a notebook.
    """
    return [Cell.parse("", sealed.with_sealed_code(source)) for source in code_sources(file)]


def code_sources(file: Path) -> list[str]:
    """Return the texts of a saved notebook's code cells. This raises like `code_cells`."""
    written_cells = read_notebook(file.read_bytes())["cells"]
    return [cells.source_of(cell) for cell in written_cells if cell.get("cell_type") == "code"]


def _edited_name(executed: Statement, written_cells: Sequence[Cell]) -> str:
    """Return a name that the saved cells define, but never as this statement does, or else ""."""
    if isinstance(executed.code, Import):
        return ""  # Notebooks import a name again wherever they need it, in varying company.
    executed_tree = executed.tree
    for name in sorted(executed.binds):
        defining_cells = [cell for cell in written_cells if cell.defines(name)]
        saved_trees = {statement.tree for cell in defining_cells for statement in cell.statements}
        if defining_cells and executed_tree not in saved_trees:
            return name
    return ""
