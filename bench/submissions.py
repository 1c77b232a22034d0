"""Makes the notebooks that the benchmarks hand in."""

from pathlib import Path

import nbformat

from labkit.catalog import cells, current_course


def hand_in(exercise: str, program: str, path: Path) -> None:
    """Write the exercise's notebook with this program in its last solution cell, and nothing in the
    others.
    """
    notebook = nbformat.read(current_course().lab(exercise).notebook, as_version=4)
    *others, last = [cell for cell in notebook.cells if cells.role(cell) == "solution"]
    for cell in others:
        cell.source = "pass"
    last.source = program
    nbformat.write(notebook, path)
