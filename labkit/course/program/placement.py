"""Works out where the cells that a kernel has run stand in their notebook.

The grader reads a notebook from top to bottom, so `check` needs that order too. The saved file has
it for the cells that it holds. Any other cell is taken to be below those, by its first run.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from labkit.catalog import CourseError, cells
from labkit.course.program.assembly import read_notebook
from labkit.course.program.definitions import Cell, FunctionOrClass
from labkit.course.program.kernel import answer_cells, executed_cells
from labkit.course.program.written_answers import is_answer_cell
from labkit.run_times import cell_ids, run_times


def placed_cells(notebook: dict[str, Any], file: Path | None) -> list[Cell]:
    """Return the `answer_cells` of the notebook with these globals, each with its `place`."""
    try:
        saved = saved_cells(file) if file else {}
        saved_at = file.stat().st_mtime if file else 0
    except OSError, CourseError:
        saved = {}
        saved_at = 0
    times = run_times(notebook)
    places = _places(executed_cells(notebook), cell_ids(notebook), saved)
    saved_versions = {cell.trees for cell in saved.values()}

    def has_gone(cell: Cell) -> bool:
        """Some hosts never tell a kernel that an experiment has been deleted."""
        is_old = times.get(cell.label, saved_at) < saved_at
        has_code = any(isinstance(each.code, FunctionOrClass) for each in cell.statements)
        return is_old and cell.trees not in saved_versions and not has_code

    return [
        replace(
            cell,
            place=places[cell.label],
            is_new=places[cell.label] >= len(saved),
            is_outdated=cell.is_outdated or has_gone(cell),
        )
        for cell in answer_cells(notebook, frozenset().union(*saved_versions))
    ]


def saved_cells(file: Path) -> dict[str, Cell]:
    """Return the cells of a notebook that the grader reads, by id, or raise `OSError`."""
    return {
        str(cell.get("id", f"cell {index}")): Cell.parse("", cells.source_of(cell))
        for index, cell in enumerate(read_notebook(file.read_bytes())["cells"])
        if cell.get("cell_type") == "code" or cells.role(cell) == "solution"
        if not is_answer_cell(cell)
    }


def _places(
    runs: Sequence[Cell], ids: Mapping[str, str], saved: Mapping[str, Cell]
) -> dict[str, int]:
    """Return the place of each run's cell, by the run's label."""
    by_id = {cell_id: place for place, cell_id in enumerate(saved)}
    by_trees = {cell.trees: place for place, cell in reversed(list(enumerate(saved.values())))}
    by_names: dict[frozenset[str], int] = {}
    if by_id.keys().isdisjoint(ids.values()):  # VS Code sends other ids than those in the file.
        saved_runs = [run for run in runs if run.label in ids and run.trees in by_trees]
        by_id = {ids[run.label]: by_trees[run.trees] for run in saved_runs}
    unnamed: dict[tuple[str, ...], int] = {}  # A session's first runs have no ids.
    places = {}
    for new_place, run in enumerate(runs, len(saved)):
        # A run without an id is taken to be edited by the next that defines all of its names.
        edited = (by_names[names] for names in reversed(by_names) if names <= run.defined_names)
        place = unnamed.get(run.trees, next(edited, new_place))
        if cell_id := ids.get(run.label):
            places[run.label] = by_id.setdefault(cell_id, place)
            continue
        places[run.label] = unnamed[run.trees] = by_trees.get(run.trees, place)
        if names := frozenset(run.defined_names):
            by_names.pop(names, None)
            by_names[names] = places[run.label]
    return places
