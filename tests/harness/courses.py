"""Courses in temporary folders, the `labkit` command, and a learner's notebook without a kernel
process.
"""

import atexit
import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import nbformat
from click.testing import CliRunner, Result
from IPython.core.interactiveshell import InteractiveShell
from traitlets.config import Config

from labkit.catalog import cells
from labkit.cli import main


def labkit(*arguments: object) -> Result:
    """Run the command in this process. An exception that it does not handle fails the test."""
    return CliRunner().invoke(
        main, list(map(str, arguments)), prog_name="labkit", catch_exceptions=False
    )


def replace_in(file: Path, old: str, new: str) -> None:
    """Edit a text file that must contain `old`."""
    text = file.read_text("utf-8")
    assert old in text
    file.write_text(text.replace(old, new, 1), "utf-8")
    # Python trusts its bytecode if the file keeps its size and changes within the same second.
    shutil.rmtree(file.parent / "__pycache__", ignore_errors=True)


def save_answer(file: Path, source: str) -> None:
    """Put code into the first solution cell of a saved notebook, and empty any others."""
    saved = nbformat.read(file, as_version=4)
    first_cell, *other_cells = [cell for cell in saved.cells if cells.role(cell) == "solution"]
    first_cell.source = source
    for cell in other_cells:
        cell.source = ""
    nbformat.write(saved, file)


def snapshot(folder: Path) -> dict[Path, bytes]:
    """The content of every file in a folder, except compiled Python."""
    return {
        path: path.read_bytes()
        for path in folder.rglob("*")
        if path.is_file() and path.suffix != ".pyc"
    }


class Notebook:
    """A learner's session."""

    def __init__(self) -> None:
        self.shell = InteractiveShell(config=Config(HistoryManager={"enabled": False}))
        # Otherwise each session lives until Python exits, and then collects all garbage once.
        atexit.unregister(self.shell.atexit_operations)
        self.shell.rl_next_input = None  # what a cell asks to be replaced by

    def run(self, cell: str) -> Any:
        """The value of a cell. Raises what the cell raises."""
        result = self.shell.run_cell(cell, store_history=True)
        result.raise_error()
        return result.result

    def run_cells(self, file: Path, *roles: str) -> None:
        """Run the cells of a notebook that have these roles."""
        for cell in nbformat.read(file, as_version=4).cells:
            if cells.role(cell) in roles:
                self.run(cell.source)


@contextmanager
def notebook() -> Iterator[Notebook]:
    """A new session. IPython replaces `__main__`, which is restored afterwards."""
    main_module = sys.modules["__main__"]
    try:
        yield Notebook()
    finally:
        sys.modules["__main__"] = main_module
