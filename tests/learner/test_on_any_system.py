"""A learner's first hour works on this system, and runs give the same traces as everywhere.

This file needs only what installing labkit brings:

    pip install .
    python -m pytest --noconftest tests/learner

That command also runs the cases that are otherwise left to the audit.
"""

import os
import subprocess
import sys
from pathlib import Path

import nbformat
import pytest
from nbclient import NotebookClient  # JupyterLab depends on it

from labkit.catalog import Course, read_course
from labkit.catalog.cells import has_solution
from tests.harness.audit import in_audit

REPOSITORY = Path(__file__).parents[2]
CELL_TIMEOUT = 180  # seconds
# Beyond the simulator and its widgets, these use what differs between systems: sockets and TLS.
UNITS = ("welcome", "sockets", "security")
LAB = "rpc"

pytestmark = pytest.mark.usefixtures("subprocesses")


@pytest.fixture(scope="module")
def subprocesses() -> None:
    """Stands in for the shared fixture of this name, which `--noconftest` leaves out."""


def learners_environment() -> dict[str, str]:
    """Return the environment variables, without those that lead out of the learner's folder."""
    redirections = ("LABKIT_COURSE", "LABKIT_PROGRESS")
    return {name: value for name, value in os.environ.items() if name not in redirections}


def run_module(*arguments: str, folder: Path) -> None:
    """Run `python -m`, and fail with its output unless it succeeds."""
    result = subprocess.run(
        [sys.executable, "-m", *arguments],
        cwd=folder,
        env=learners_environment(),
        capture_output=True,
        errors="replace",
        check=False,
    )
    assert result.returncode == 0, result.stdout + result.stderr


def run_all(notebook: nbformat.NotebookNode, folder: Path) -> None:
    """Run a notebook in a new kernel. An exception in a cell fails the test."""
    client = NotebookClient(notebook, timeout=CELL_TIMEOUT)
    client.execute(cwd=folder, env=learners_environment())


@pytest.fixture(scope="module")
def learners_course(subprocesses: None, tmp_path_factory: pytest.TempPathFactory) -> Course:
    """The copy that `labkit start` makes, under a name with a space, a quote and Unicode."""
    home = tmp_path_factory.mktemp("learner")
    name = "Zoë's 课程"
    run_module("labkit.cli", "start", name, "--no-lab", folder=home)
    return read_course(home / name)


@pytest.mark.audit  # tests/end_to_end runs the first unit.
@pytest.mark.parametrize("name", UNITS)
def test_a_unit_runs_without_an_error(learners_course: Course, name: str) -> None:
    (path,) = [unit.notebook for unit in learners_course.units if unit.name == name]
    run_all(nbformat.read(path, as_version=4), path.parent)


def test_a_correct_answer_to_a_lab_gets_full_marks(learners_course: Course) -> None:
    path = learners_course.lab(LAB).notebook
    notebook = nbformat.read(path, as_version=4)
    learners_cells = {cell.id: cell for cell in notebook.cells}
    solved_notebook = nbformat.read(read_course(REPOSITORY).lab(LAB).solved, as_version=4)
    answers = [cell for cell in solved_notebook.cells if has_solution(cell.source)]
    notebook.cells = [learners_cells["given"], *answers, learners_cells["check"]]

    run_all(notebook, path.parent)

    track = notebook.cells[-1].outputs[0].data["text/plain"]
    assert "10 of 10 points" in track


@pytest.mark.parametrize("options", [["--sample"], in_audit([])], ids=["sample", "all"])
def test_runs_have_their_recorded_digests(options: list[str]) -> None:
    run_module("tests.engine.determinism.recorded", *options, folder=REPOSITORY)
