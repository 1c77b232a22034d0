"""Solved notebooks run and print what is committed, and the learners' copies run without error."""

from pathlib import Path

import nbformat
import pytest

from labkit.catalog import read_course
from labkit.view import assets
from labkit.view.shared_player import COPIES, holds_player
from tests.course.test_failure_report import MAX_BYTES_IN_NOTEBOOK as FAILURE_BYTES
from tests.harness.lab import Lab
from tests.notebooks.executor import REPOSITORY, SOLVED, complaints, differences, execute, tidy

QUICK = ("01-welcome", "rpc")  # these run in `make test`
LEARNERS = [unit.notebook for unit in read_course(REPOSITORY).units]
# By default nginx refuses to save a larger file.
MAX_NOTEBOOK_BYTES = 1_000_000


def assert_small_enough(executed: nbformat.NotebookNode) -> None:
    """Check the size of a notebook as JupyterLab would save it with three more failures.

    An open prediction holds its explanation and its replay already, folded in its static version.
    """
    outputs = [output for cell in executed.cells for output in cell.get("outputs", [])]
    missing_players = COPIES - sum(map(holds_player, outputs))
    assert missing_players >= 0
    saved_bytes = len(nbformat.writes(nbformat.v4.new_notebook(cells=executed.cells)).encode())
    further_bytes = missing_players * len(assets.packed_player()) + 3 * FAILURE_BYTES
    assert saved_bytes + further_bytes < MAX_NOTEBOOK_BYTES


def as_parameters(paths: list[Path]) -> list[object]:
    return [
        pytest.param(path, id=path.stem, marks=() if path.stem in QUICK else pytest.mark.slow)
        for path in paths
    ]


@pytest.mark.notebook
@pytest.mark.parametrize("path", as_parameters(SOLVED))
def test_a_solved_notebook_prints_what_is_committed(path: Path) -> None:
    executed = execute(path)
    assert_small_enough(executed)
    fresh = tidy(executed)
    assert not complaints(fresh)
    difference = differences(nbformat.read(path, as_version=4), fresh)
    assert not difference, (
        f"{path.name} prints something else now; if it should, run `make notebooks`:\n{difference}"
    )


@pytest.mark.notebook
@pytest.mark.parametrize("path", as_parameters(LEARNERS))
def test_run_all_in_a_learners_copy_gives_no_error(path: Path) -> None:
    executed = execute(path)
    assert not complaints(executed)
    assert_small_enough(executed)


@pytest.mark.slow
@pytest.mark.notebook
def test_run_all_in_jupyterlab_finishes_every_cell(lab: Lab) -> None:
    page = lab.open(LEARNERS[0])
    lab.run_all(page)
    lab.wait_idle(page)
    cells = [cell for cell in lab.cells(page) if cell["source"].strip()]
    assert [cell["count"] for cell in cells] == list(range(1, len(cells) + 1)), (
        "each cell ran once, in order"
    )
