"""A tiny course of four weeks, with the changes that its instructor and its students make."""

from pathlib import Path

import nbformat
from nbformat import NotebookNode
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from labkit.catalog import Course, read_course
from tests.grade import echo
from tests.harness.courses import replace_in

DETOUR = '{ name = "detour", week = 1 },'
COURSE_FILE = f"""
title = "A short term"
units = [
    {DETOUR}
    {{ name = "messages", week = 1 }},
    {{ name = "timeouts", week = 2 }},
]
labs = [
    {{ name = "echo", week = 1, released = false }},
    {{ name = "relay", week = 4, reveals = ["echo"] }},
]
"""
METADATA = {"language_info": {"name": "python"}}  # JupyterLite chooses its kernel by this
CORRECTED_TASK = "Answer with the number of the question, even if it is 7."
RELAY_GIVEN = echo.GIVEN + echo.SOLUTION.replace("class Echo", "class Base")
RELAY_SOLUTION = "\nclass Echo(Base):\n    pass\n"


def write_course(folder: Path) -> Course:
    """Write the course's source, without releasing it."""
    folder.mkdir()
    (folder / "course.toml").write_text(COURSE_FILE)
    course = read_course(folder)
    for unit in course.units:
        _write_notebook(unit.solved, [new_code_cell("notes = []", id="solution")])

    labs = {
        "echo": (echo.GIVEN, echo.SOLUTION, echo.CHECKS.replace(f"runs={echo.RUNS}", "runs=8")),
        "relay": (RELAY_GIVEN, RELAY_SOLUTION, "from ..echo.checks import exercise\n"),
    }
    for name, (given, solution, checks) in labs.items():
        lab = course.lab(name)
        lab.folder.mkdir(parents=True)
        (lab.folder / "checks.py").write_text(checks)
        sources = {
            "given": given.strip(),
            "solution": f"# BEGIN SOLUTION{solution}# END SOLUTION",
            "check": f'from labkit.course import check, submit\n\ncheck("{name}")',
        }
        code_cells = [
            new_code_cell(source, id=role, metadata={"labkit": {"role": role}})
            for role, source in sources.items()
        ]
        _write_notebook(lab.solved, code_cells)
    return course


def _write_notebook(path: Path, code_cells: list[NotebookNode]) -> None:
    title = new_markdown_cell(f"# {path.stem.title()}", id="title")
    task = new_markdown_cell("Answer the question.", id="task")
    notebook = new_notebook(cells=[title, task, *code_cells], metadata=METADATA)
    path.parent.mkdir(parents=True, exist_ok=True)
    nbformat.write(notebook, path)


def correct_echo(course: Course) -> None:
    """Change the lab's text, and make its first part ask for 7 instead of 0 or 1."""
    lab = course.lab("echo")
    write_cell(lab.solved, "task", CORRECTED_TASK)
    replace_in(lab.folder / "checks.py", "n=s.cluster.seed % 2", "n=7")


def drop_detour(course: Course) -> None:
    """Drop the first unit, which renumbers the others."""
    replace_in(course.file, DETOUR, "")


def write_cell(path: Path, cell_id: str, source: str) -> None:
    notebook = nbformat.read(path, as_version=4)
    (cell,) = (cell for cell in notebook.cells if cell.id == cell_id)
    cell.source = source
    nbformat.write(notebook, path)


def read_cell(path: Path, cell_id: str) -> str:
    notebook = nbformat.read(path, as_version=4)
    return next(cell.source for cell in notebook.cells if cell.id == cell_id)
