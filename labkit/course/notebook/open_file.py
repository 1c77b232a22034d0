"""Decides which of a lab's notebooks is the open one, for `check` and `submit`.

A kernel is told its notebook's name only when it starts, and on some hosts never. After a renaming,
that name belongs to no file, or to another one. So the files are also compared with the code that
the kernel has run.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from labkit.catalog import Course, CourseError, Lab, current_course
from labkit.catalog.course import SOLUTIONS
from labkit.course.files import sealed
from labkit.course.files.work import notebooks_in, short_path
from labkit.course.program.assembly import Program, assemble, lab_of, read_notebook
from labkit.course.program.definitions import statements
from labkit.course.program.placement import placed_cells
from labkit.course.program.unrun_edits import (
    code_cells,
    presumed_file,
    reported_notebook_path,
    run_since_saving,
    was_renamed,
)
from labkit.engine.trace.descriptions import join_names


def file_to_judge(
    lab: Lab, names: Sequence[str], notebook: dict[str, Any], named_file: str | Path | None
) -> tuple[Path, list[str]]:
    """Return the named or the open file, with a note for the learner if another could be open.

    Args:
        lab: The lab.
        names: The names that its answer defines.
        notebook: The notebook's globals.
        named_file: The file that the learner has named, if any.

    Raises:
        CourseError: There are several files, and the evidence singles out none of them.
    """
    if named_file:
        return Path(named_file).resolve(), []
    reported = reported_notebook_path(notebook)
    if sealed.solved() or reported == lab.solved:
        return reported or lab.solved, []
    files = notebooks_of(lab, reported)
    if not files:
        return lab.notebook, []  # The caller reports that it is missing.
    if files == [reported or lab.notebook] and not was_renamed(notebook):
        return files[0], []

    executed = _executed_statements(lab, names, notebook)
    matches = [file for file in files if executed and executed <= _saved_statements(file)]
    candidates = matches or files
    last_saved = max(files, key=os.path.getmtime)
    # The kernel's code must agree with a second clue: the reported name, or else the last save.
    if reported in candidates:
        chosen = reported
    elif reported is None and (last_saved in matches or len(files) == 1):
        chosen = last_saved
    else:
        calls = "".join(f"\n  {_call_for(lab, file)}" for file in files)
        raise CourseError(
            f"You have several notebooks of the lab {lab.name}, and labkit cannot tell which one "
            f"is open. Save yours, and name its file:{calls}"
        )

    note = f"this judged {short_path(chosen, lab.root)}"
    if others := [short_path(file, lab.root) for file in files if file != chosen]:
        note += f", and not {join_names(others)}"
    return chosen, [f'{note}. If you work in another file, name it: submit("{lab.name}", "FILE")']


def file_to_compare(lab: Lab, names: Sequence[str], notebook: dict[str, Any]) -> Path | None:
    """Return the open file for `check`, or None if it is unclear which one that is."""
    file = presumed_file(notebook, lab.solved if sealed.solved() else lab.notebook)
    if file and file.is_file():
        return file  # A check is too frequent to search the course's folder without need.
    try:
        file, _ = file_to_judge(lab, names, notebook, named_file=None)
    except CourseError:
        return None
    return file


def added_notebooks(course: Course) -> list[Path]:
    """Return the notebooks that may be the learner's renamed, moved or copied ones."""
    usual_files = {entry.notebook for entry in course.entries}
    return [
        file
        for file in notebooks_in(course.root)
        if file not in usual_files and not file.is_relative_to(course.root / SOLUTIONS)
    ]


def differs_from_kernel(
    lab: Lab, saved: Program, notebook: dict[str, Any], file: Path | None
) -> bool:
    """Return whether the answer that the kernel has executed differs from the saved one."""
    executed = _executed_statements(lab, saved.names, notebook, file)
    return bool(executed) and executed != _normalized_statements(saved)


def has_unsaved_changes(
    lab: Lab, names: Sequence[str], notebook: dict[str, Any], file: Path
) -> bool:
    """Return whether a cell of the answer has run since a file was saved, and is not in it."""
    program, _ = assemble(lab, names, placed_cells(notebook, file), saved=False)
    labels = {label for label, _ in program.cells}
    saved_cells = [cell.trees for cell in code_cells(file)]
    newer_cells = run_since_saving(file, notebook)
    return any(cell.label in labels and cell.trees not in saved_cells for cell in newer_cells)


def notebooks_of(lab: Lab, reported: Path | None) -> list[Path]:
    """Return all of the learner's notebooks of a lab, including the one that the host reports."""
    files = [file for file in (reported, lab.notebook) if file and file.is_file()]
    for file in added_notebooks(current_course()):
        with suppress(OSError, CourseError):
            if lab_of(read_notebook(file.read_bytes())) == lab.name:
                files.append(file)
    return sorted({file.resolve() for file in files})


def _call_for(lab: Lab, file: Path) -> str:
    with suppress(ValueError):  # On Windows, no relative path leads to another drive.
        file = Path(os.path.relpath(file))
    return f'submit("{lab.name}", "{file.as_posix()}")'


def _saved_statements(file: Path) -> set[str]:
    """Return all statements in a file, or none if it cannot be read."""
    try:
        return {tree for cell in code_cells(file) for tree in cell.trees}
    except OSError, CourseError:
        return set()


def _executed_statements(
    lab: Lab, names: Sequence[str], notebook: dict[str, Any], file: Path | None = None
) -> set[str]:
    program, _ = assemble(lab, names, placed_cells(notebook, file), saved=False)
    return _normalized_statements(program)


def _normalized_statements(program: Program) -> set[str]:
    """Return the learner's statements in a form that ignores their order, layout and comments."""
    return {statement.tree for source in program.own for statement in statements(source)}
