"""`check` points out an edit that was saved but not run, and no other difference."""

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import nbformat
import pytest

from labkit.course.program.unrun_edits import find_unrun_edit
from labkit.run_times import run_times
from tests.harness.courses import Notebook, notebook

EXECUTED = ["LIMIT = 1", "class Answer:\n    limit = LIMIT", "unused = 1"]
AN_HOUR = 3600.0


@pytest.fixture
def session() -> Iterator[Notebook]:
    with notebook() as opened:
        run_times(opened.shell.user_ns)
        for source in EXECUTED:
            opened.run(source)
        yield opened


def warning(session: Notebook, file: Path, sources: list[str], seconds_later: float) -> str:
    cells = [nbformat.v4.new_code_cell(source) for source in sources]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), file)
    saved_at = time.time() + seconds_later
    os.utime(file, (saved_at, saved_at))
    return find_unrun_edit(["Answer"], session.shell.user_ns, file)


@pytest.mark.parametrize(
    ("index", "edited", "expected"),
    [
        (0, "LIMIT = 2", "`LIMIT` that ran as In [1]"),
        (1, "class Answer:\n    limit = LIMIT + 1", "`Answer` that ran as In [2]"),
        (1, "class Answer:\n    limit = (", "`Answer` that ran as In [2]"),
    ],
)
def test_a_saved_edit_that_has_not_run_is_pointed_out(session, tmp_path, index, edited, expected):
    sources = list(EXECUTED)
    sources[index] = edited
    assert expected in warning(session, tmp_path / "lab.ipynb", sources, AN_HOUR)


def test_an_edit_that_has_run_but_is_not_saved_raises_no_alarm(session, tmp_path):
    assert not warning(session, tmp_path / "lab.ipynb", ["class Answer: ..."], -AN_HOUR)


def test_comments_and_unused_code_raise_no_alarm(session, tmp_path):
    sources = ["LIMIT = 1  # one", EXECUTED[1], "unused = 2", "class Answer: 'an old attempt'"]
    assert not warning(session, tmp_path / "lab.ipynb", sources, AN_HOUR)


@pytest.mark.usefixtures("subprocesses")
def test_an_edit_before_the_first_check_is_pointed_out(tmp_path):
    file = tmp_path / "lab.ipynb"
    edited = nbformat.v4.new_code_cell("class Answer(Node): limit = 2")
    nbformat.write(nbformat.v4.new_notebook(cells=[edited]), file)
    cells = [
        "from labkit import Node",
        "class Answer(Node): limit = 1",
        f"import os, pathlib, time; file = pathlib.Path({str(file)!r})",
        "time.sleep(0.05); os.utime(file); time.sleep(0.05)",  # The learner saves the edit.
        "from labkit.course.program.unrun_edits import find_unrun_edit",
        "print(find_unrun_edit(['Answer'], globals(), file))",
    ]
    # It takes a new process, because only the first import of labkit starts the record.
    script = (
        "from IPython import InteractiveShell\n"
        f"for cell in {cells!r}: InteractiveShell.instance().run_cell(cell, store_history=True)"
    )
    environment = os.environ | {"IPYTHONDIR": str(tmp_path)}
    printed = subprocess.check_output([sys.executable, "-c", script], env=environment, text=True)
    assert "`Answer` that ran as In [2]" in printed
