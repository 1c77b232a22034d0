"""Solved notebooks run and print what is committed, and the learners' copies run without error."""

from pathlib import Path

import nbformat
import pytest

from labkit.catalog import read_course
from tests.harness.lab import Lab
from tests.notebooks.executor import REPOSITORY, SOLVED, complaints, differences, execute, tidy

QUICK = ("01-welcome", "rpc")  # these run in `make test`
LEARNERS = [unit.notebook for unit in read_course(REPOSITORY).units]


def as_parameters(paths: list[Path]) -> list[object]:
    return [
        pytest.param(path, id=path.stem, marks=() if path.stem in QUICK else pytest.mark.slow)
        for path in paths
    ]


@pytest.mark.notebook
@pytest.mark.parametrize("path", as_parameters(SOLVED))
def test_a_solved_notebook_prints_what_is_committed(path: Path) -> None:
    fresh = tidy(execute(path))
    assert not complaints(fresh)
    difference = differences(nbformat.read(path, as_version=4), fresh)
    assert not difference, (
        f"{path.name} prints something else now; if it should, run `make notebooks`:\n{difference}"
    )


@pytest.mark.notebook
@pytest.mark.parametrize("path", as_parameters(LEARNERS))
def test_run_all_in_a_learners_copy_gives_no_error(path: Path) -> None:
    assert not complaints(execute(path))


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
