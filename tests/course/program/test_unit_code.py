"""A challenge finds a unit's given code, whichever of its cells have run."""

import nbformat
import pytest

from labkit.catalog import CourseError, Unit, cells
from labkit.course.program.unit_code import finder

CELLS = (
    "class Ask: pass",
    "def exchange():\n    return Ask, Reply",
    "class Reply: pass",
    "def answer():\n    # BEGIN SOLUTION\n    return 42\n    # END SOLUTION",
    "raise RuntimeError('an experiment')",
)


@pytest.fixture(params=["solved", "handout"])
def unit(request, tmp_path) -> Unit:
    unit = Unit(root=tmp_path, name="asking", number=1, week=1)
    if request.param == "solved":
        files = {unit.solved: CELLS, unit.notebook: ["out of date"]}
    else:
        files = {unit.notebook: [cells.without_solution(cell, errors=False) for cell in CELLS]}
    for file, sources in files.items():
        file.parent.mkdir(parents=True)
        code_cells = [nbformat.v4.new_code_cell(source) for source in sources]
        nbformat.write(nbformat.v4.new_notebook(cells=code_cells), file)
    return unit


@pytest.mark.parametrize("executed", [(), (0,), (1,), (0, 1), (1, 2), (0, 1, 2)])
def test_classes_match_and_the_notebook_is_unchanged(unit, executed):
    notebook = {}
    for index in executed:
        exec(CELLS[index], notebook)
    before = dict(notebook)
    find = finder(unit, notebook)
    assert find("exchange")() == (find("Ask"), find("Reply"))
    assert all(find(name) is notebook[name] for name in ("Ask", "Reply") if name in notebook)
    assert notebook == before


def test_the_answer_to_a_task_comes_only_from_the_notebook(unit):
    with pytest.raises(CourseError, match="needs answer, which is not defined yet"):
        finder(unit, {})("answer")
    assert finder(unit, {"answer": print})("answer") is print
