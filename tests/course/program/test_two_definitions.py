"""With several definitions of a name, `check` judges the grader's program or says why it cannot."""

import json
import os
import re
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from labkit.course.program.answer import executed_program, run_program
from labkit.course.program.unrun_edits import find_hidden_answer
from labkit.run_times import run_times
from tests.harness.courses import Notebook, notebook
from tests.harness.suites import COURSE

LAB = COURSE.lab("bully")
ONE = "class Bully(Node): value = 1"
TWO = "class Bully(Node): value = 2"
THREE = "class Bully(Node): value = 3"
EXTENSION = "class Bully(Bully): value = Bully.value + 10"
SUBCLASS = "class Bully5(Bully): value = Bully.value + 10"
ALIAS = "Bully = Bully5"
RENAMING = f"{SUBCLASS}\n{ALIAS}"
USER = "class Bully(Node):\n    def start(self): helper"

Run = int | tuple[int, str]  # a cell's index, with its text if that has been edited since saving


@pytest.fixture
def session() -> Iterator[Notebook]:
    with notebook() as opened:
        run_times(opened.shell.user_ns)
        opened.run("from labkit import Node")
        yield opened


def complaint(session: Notebook, folder: Path, sources: list[str], runs: list[Run]) -> str:
    """Save a notebook in which each cell has a heading, and then run cells as JupyterLab does."""
    cells = []
    for index, source in enumerate(sources):
        cells.append({"cell_type": "markdown", "source": f"## H{index}\n```\n# comment\n```"})
        cells.append({"cell_type": "code", "id": str(index), "source": source})
    file = folder / "bully.ipynb"
    file.write_text(json.dumps({"cells": cells}))
    os.utime(file, (time.time() - 60, time.time() - 60))
    for run in runs:
        index, source = (run, sources[run]) if isinstance(run, int) else run
        session.shell.run_cell(source, store_history=True, cell_id=str(index)).raise_error()
    return find_hidden_answer(LAB, ["Bully"], session.shell.user_ns, file)


@pytest.mark.parametrize(
    ("sources", "runs", "value"),
    [
        pytest.param([ONE], [0, (0, TWO)], 2, id="an unsaved edit"),
        pytest.param([ONE, ONE + "  # a copy"], [1, 0], 1, id="equal copies"),
        pytest.param([ONE, TWO], [0, 1, (1, THREE)], 3, id="an edit below a backup"),
        pytest.param([ONE, TWO], [1, (1, ONE)], 1, id="a restored backup"),
        pytest.param(["Bully = continue_from('a', 'Bully')"], [(0, ONE)], 1, id="continued"),
        pytest.param([ONE, EXTENSION], [0, 1, 1], 11, id="an extension that ran twice"),
        pytest.param([ONE, RENAMING], [0, 1, (1, f"{SUBCLASS}0\n{ALIAS}")], 101, id="renamed"),
        pytest.param([ONE, SUBCLASS, ALIAS], [0, 1, 2], 11, id="renamed in another cell"),
        pytest.param(["N = 1\nclass Bully(Node): value = N\nN = 2"], [0], 1, id="a reused name"),
    ],
)
def test_check_judges_what_the_grader_will(session, tmp_path, sources, runs, value) -> None:
    assert not complaint(session, tmp_path, sources, runs)
    program = executed_program(LAB, ["Bully"], session.shell.user_ns)
    assert run_program(program)("Bully").value == value


@pytest.mark.parametrize(
    ("sources", "runs"),
    [
        pytest.param([ONE, TWO], [0, 1, 0], id="a copy below"),
        pytest.param([ONE, TWO], [0], id="a copy that never ran"),
        pytest.param([ONE, ONE], [(0, TWO)], id="an unsaved edit above a copy"),
        pytest.param(["helper = 1", "helper = 2", USER], [1, 0, 2], id="a constant"),
        pytest.param(["def helper(): 1", "def helper(): 2", USER], [1, 0, 2], id="a function"),
    ],
)
def test_both_cells_are_named_if_the_grader_takes_the_other(session, tmp_path, sources, runs):
    expected = r"cell 2, .*“H0”: you ran this one last.*\n.*cell 4, .*“H1”: the grader uses"
    assert re.search(expected, complaint(session, tmp_path, sources, runs))


@pytest.mark.parametrize("extension", [EXTENSION, RENAMING])
def test_an_extension_must_run_again_after_its_base(session, tmp_path, extension) -> None:
    assert "in this order" in complaint(session, tmp_path, [ONE, extension], [0, 1, 0])
    assert not complaint(session, tmp_path, [ONE, extension], [0, 1])


def test_a_definition_that_both_programs_need_is_not_offered_for_deletion(session, tmp_path):
    message = complaint(session, tmp_path, [ONE, TWO, EXTENSION], [0, 2])
    assert re.findall(r"H\d", message) == ["H0", "H1"]
