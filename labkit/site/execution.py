"""Executes the learner's copy of each unit for the book.

Results are cached by the content that they depend on.
"""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import nbformat
from nbclient import NotebookClient
from nbclient.exceptions import CellExecutionError, CellTimeoutError, DeadKernelError

from labkit.catalog import Course, CourseError, Lab, Unit
from labkit.catalog.course import source_files
from labkit.catalog.stock import library_files
from labkit.site.pyodide import NOT_IN_BROWSER
from labkit.view.live import LiveView

CELL_SECONDS = 600
COLOUR = re.compile(r"\x1b\[[\d;]*m")


def executed_units(
    handout: Course, entries: Iterable[Unit | Lab], cache: Path, report: Callable[[str], None]
) -> dict[Path, Any]:
    """The notebooks of the units among `entries`, with their outputs, by path.

    Raises `CourseError` if a cell fails.
    """
    library = [
        path
        for name, path in library_files().items()
        if name.split("/")[1] not in (*NOT_IN_BROWSER, "site")
    ]
    notebooks = {entry.notebook for entry in handout.entries}
    shared = [
        path
        for path in source_files(handout.root)
        if path not in notebooks and path.suffix != ".md"
    ]
    common = _digest(
        [
            Path(__file__),
            *library,
            *shared,
            *(lab.solved for lab in handout.labs if lab.solved.exists()),
        ]
    )
    executed = {}
    for unit in (entry for entry in entries if isinstance(entry, Unit)):
        file = cache / f"{unit.notebook.stem}-{common}-{_digest([unit.notebook])}.ipynb"
        if not file.is_file():
            report(f"Executing {unit.notebook.name}")
            cache.mkdir(parents=True, exist_ok=True)
            draft = file.with_suffix(f".{os.getpid()}")
            nbformat.write(_execute(unit), draft)
            draft.replace(file)
        executed[unit.notebook] = nbformat.read(file, as_version=4)
    return executed


def _digest(files: Iterable[Path]) -> str:
    parts = (file.name.encode() + hashlib.sha256(file.read_bytes()).digest() for file in files)
    return hashlib.sha256(b"".join(parts)).hexdigest()[:16]


def _execute(unit: Unit) -> Any:
    """Run a unit as a new learner would with Run All, in a copy of the handout, since cells may
    write files.
    """
    notebook = nbformat.read(unit.notebook, as_version=4)
    with tempfile.TemporaryDirectory() as folder:
        root = shutil.copytree(unit.root, Path(folder, "course"))
        environment = os.environ | {
            "LABKIT_COURSE": str(root),
            "LABKIT_PROGRESS": "",
            "LABKIT_SOLVED": "",
        }
        client = NotebookClient(
            notebook,
            timeout=CELL_SECONDS,
            startup_timeout=CELL_SECONDS,
            kernel_name="python3",
            store_widget_state=False,
            extra_arguments=[f"--ext={__name__}"],
        )
        try:
            return client.execute(
                cwd=root / "notebooks", env=environment, stderr=subprocess.DEVNULL
            )
        except (CellExecutionError, CellTimeoutError, DeadKernelError) as error:
            raise CourseError(
                f"the learner's copy of {unit.notebook.name} does not run to its end. Correct the "
                f"cell, or give it the tag raises-exception.\n{COLOUR.sub('', str(error))}"
            ) from None


def load_ipython_extension(shell: Any) -> None:
    """In the kernel that executes a unit: show a live view as a recording, since a page has no
    kernel.
    """
    shell.display_formatter.formatters["text/html"].for_type(
        LiveView, lambda view: view.preview().fragment()
    )
