"""Making the students' version of a lab's notebook from the solved one."""

from pathlib import Path
from typing import Any

import nbformat
import pytest

from labkit.catalog import cells
from labkit.errors import LabkitError
from tests.grade.course import EXERCISE, solved


def stub(text: str) -> str:
    return cells.without_solution(text.strip("\n"))


def test_a_solution_in_a_function_becomes_raise_not_implemented() -> None:
    text = (
        "def f(x):\n    '''Twice x.'''\n    # BEGIN SOLUTION\n    return 2 * x\n    # END "
        "SOLUTION\n"
    )
    assert (
        stub(text)
        == "def f(x):\n    '''Twice x.'''\n    # YOUR CODE HERE\n    raise NotImplementedError"
    )


def test_a_solution_with_a_bug_becomes_the_faulty_code() -> None:
    text = "def f(x):\n    # BEGIN SOLUTION\n    # BUG: return x\n    return -x\n    # END SOLUTION"
    assert stub(text) == "def f(x):\n    return x"
    assert cells.without_markers(text) == "def f(x):\n    return -x"


@pytest.mark.parametrize(
    ("bug_lines", "starter"),
    [(["# BUG:"], "z = 3"), (["# BUG: x = 1", "# BUG:", "# BUG: y = 2"], "x = 1\n\ny = 2\nz = 3")],
)
def test_a_bug_mark_without_code_is_a_blank_line_or_nothing(bug_lines, starter: str) -> None:
    text = "\n".join([cells.BEGIN, *bug_lines, "x = 0", cells.END, "z = 3"])
    assert stub(text) == starter
    assert cells.without_markers(text) == "x = 0\nz = 3"


def test_code_around_a_solution_is_kept() -> None:
    text = (
        "def f(x):\n    y = x\n    # BEGIN SOLUTION\n    y += 1\n    # END SOLUTION\n    return y"
    )
    assert stub(text).splitlines()[1::3] == ["    y = x", "    return y"]


def test_a_solution_outside_a_function_becomes_only_a_comment() -> None:
    methods = (
        "class A:\n    n = 1\n\n    # BEGIN SOLUTION\n    def f(self):\n        return 1\n    # "
        "END SOLUTION"
    )
    assert stub(methods) == "class A:\n    n = 1\n\n    # YOUR CODE HERE"
    assert stub("# BEGIN SOLUTION\nx = 1\n# END SOLUTION\ny = 2") == "# YOUR CODE HERE\ny = 2"


def test_a_block_that_would_be_empty_gets_a_raise() -> None:
    text = "class A:\n    # BEGIN SOLUTION\n    n = 1\n    # END SOLUTION"
    assert stub(text) == "class A:\n    # YOUR CODE HERE\n    raise NotImplementedError"
    text = "if True:\n    # BEGIN SOLUTION\n    n = 1\n    # END SOLUTION\nelse:\n    n = 2"
    assert "raise NotImplementedError" in stub(text)


def test_a_solution_in_a_nested_block_of_a_method_gets_a_raise() -> None:
    text = (
        "class A:\n    async def f(self):\n        for _ in range(3):\n            # BEGIN "
        "SOLUTION\n            pass\n            # END SOLUTION\n        return 1"
    )
    assert "            raise NotImplementedError" in stub(text)


def test_magics_and_shell_commands_are_kept_in_the_stub() -> None:
    text = "%matplotlib inline\n# BEGIN SOLUTION\nx = 1\n# END SOLUTION\n!ls"
    assert stub(text) == "%matplotlib inline\n# YOUR CODE HERE\n!ls"


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("# BEGIN SOLUTION\nx = 1", "line 1: # BEGIN SOLUTION without # END SOLUTION"),
        ("x = 1\n# END SOLUTION", "line 2: # END SOLUTION without # BEGIN SOLUTION"),
        ("# BEGIN SOLUTION\n# BEGIN SOLUTION\n# END SOLUTION", "line 2: # BEGIN SOLUTION inside"),
        ("# BEGIN SOLUTION\nx = (\n# END SOLUTION\n1)", "not Python"),
    ],
)
def test_misplaced_solution_markers_are_refused(text: str, why: str) -> None:
    with pytest.raises(cells.CellError, match=why.replace("(", "\\(")):
        stub(text)


@pytest.mark.parametrize(
    ("marks", "expected"),
    [  # computed with nbgrader 0.9.6's own function
        ({"grade": False, "solution": True, "locked": False}, "3952363144b9625d080fedd1f7d073ce"),
        ({"grade": False, "solution": False, "locked": True}, "b870a1d688d10ef13a7383a917a74208"),
    ],
)
def test_checksums_match_nbgrader(marks: dict[str, Any], expected: str) -> None:
    cell = {
        "source": "x = 1",
        "cell_type": "code",
        "metadata": {"nbgrader": {"grade_id": "a", "task": False, **marks}},
    }
    assert cells.checksum(cell) == expected


def test_a_released_notebook_has_roles_but_no_outputs_or_solutions() -> None:
    notebook = cells.for_students(solved(), Path(f"{EXERCISE}.ipynb"))
    nbformat.validate(notebook)
    assert notebook.metadata.labkit.exercise == EXERCISE
    roles = {cell.id: cells.role(cell) for cell in notebook.cells}
    assert roles == {
        "title": None,
        "given": "given",
        "task": None,
        "raft": "solution",
        "play": None,
        "check": "check",
    }
    allowed = {
        "schema_version",
        "grade",
        "locked",
        "solution",
        "task",
        "grade_id",
        "checksum",
        "cell_type",
    }
    for cell in notebook.cells:
        if cell.cell_type == "code":
            assert (cell.outputs, cell.execution_count) == ([], None)
        if roles[cell.id]:
            marks = cell.metadata.nbgrader
            assert set(marks) <= allowed
            assert marks.checksum == cells.checksum(cell)
            assert marks.locked == (roles[cell.id] != "solution")
    text = nbformat.writes(notebook)
    assert "SOLUTION" not in text
    assert "enter_term" not in text


def test_two_cells_with_one_grade_id_are_refused() -> None:
    notebook = solved()
    notebook.cells[1].metadata["nbgrader"] = {"grade_id": "raft"}
    with pytest.raises(LabkitError, match="grade_id 'raft'"):
        cells.for_students(notebook, Path("lab.ipynb"))


@pytest.mark.parametrize("marker", ["### {} SOLUTION", "#{} SOLUTION", "# {} solution ###"])
def test_other_spellings_of_the_markers_do_not_leak_the_solution(
    marker: str, tmp_path: Path
) -> None:
    notebook = solved()
    notebook.cells[4].source = f"{marker.format('BEGIN')}\nsecret = 1\n{marker.format('END')}"
    nbformat.write(notebook, tmp_path / "lab.ipynb")
    assert "secret" not in nbformat.writes(
        cells.for_students(cells.read(tmp_path / "lab.ipynb"), Path("lab.ipynb"))
    )
