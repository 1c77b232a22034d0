"""Solved notebooks print what is committed, with animations that can be read and taken over.

The learners' copies run without error. They are generated from the same code, so most of them run
only in the audit.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import nbformat
import pytest

from labkit.catalog import read_course
from labkit.explore.counterexamples.picture import MAX_COMPRESSED_BYTES
from labkit.view import assets
from labkit.view.shared_player import COPIES, holds_player
from tests.harness.audit import sampled
from tests.harness.lab import Lab
from tests.harness.loops import no_running_loop
from tests.harness.projector import Projector, read_animations
from tests.harness.suites import COURSE, LABS_WITH_STARTER, STAGED_LABS
from tools.executor import (
    REPOSITORY,
    SOLVED,
    complaints,
    differences,
    execute,
    read,
    tidy,
)
from tools.playground_opening import PLAYGROUND

# These units are about real sockets and real databases, and show no animation.
WITHOUT_CLUSTER = ("sockets", "real-systems")
UNITS = read_course(REPOSITORY).units
SOLVED_UNITS = [unit.solved for unit in UNITS]
LEARNERS = {unit.name: unit.notebook for unit in UNITS} | {"playground": PLAYGROUND}
SELF_CONTAINED_LABS = [lab for lab in LABS_WITH_STARTER if not COURSE.lab(lab).builds_on]
# `submit` repeats all runs of the `check` above it. These labs make them even outside the audit:
# one's answer is a program, and the other's is data.
ALWAYS_SUBMITTED = ("bully", "history-golf")
# These labs have a second check, which reports the points that it has added to those of the first.
CHECKED_TWICE = ("paxos",)
# These cells check a lab once more, on the learner's own parts, as test_my_system.py does.
OWN_SYSTEM_CELLS = ("own-system", "for-real")
# Outside the audit, only these notebooks' animations are inspected and taken over.
ALWAYS_INSPECTED = SOLVED[::10]
# By default nginx refuses to save a larger file.
MAX_NOTEBOOK_BYTES = 1_000_000
# Failures are temporary, and each holds the code and values of many steps.
MAX_BYTES_WITH_FAILURES = 2_000_000
# The largest run in base64, and the report's texts, style sheets and still.
FAILURE_BYTES = MAX_COMPRESSED_BYTES * 4 // 3 + 60_000


def assert_small_enough(executed: nbformat.NotebookNode) -> None:
    """Check the size of a notebook as JupyterLab would save it with three more failures.

    An open prediction holds its explanation and its replay already, folded in its static version.
    """
    outputs = [output for cell in executed.cells for output in cell.get("outputs", [])]
    missing_players = COPIES - sum(map(holds_player, outputs))
    assert missing_players >= 0
    saved_bytes = len(nbformat.writes(nbformat.v4.new_notebook(cells=executed.cells)).encode())
    saved_bytes += missing_players * len(assets.packed_player())
    assert saved_bytes < MAX_NOTEBOOK_BYTES
    assert saved_bytes + 3 * FAILURE_BYTES < MAX_BYTES_WITH_FAILURES


def cells_left_to_the_audit(path: Path) -> list[str]:
    """Return the ids of a solved notebook's cells that repeat the runs of other tests."""
    if path.stem in ALWAYS_SUBMITTED:
        return []
    ids = ["submit", *OWN_SYSTEM_CELLS]
    if path in (COURSE.lab(lab).solved for lab in STAGED_LABS if lab not in CHECKED_TWICE):
        ids.append("check")  # test_stages.py checks the program after the last edit.
    return ids


@dataclass(frozen=True)
class Execution:
    """An executed notebook, the same cells as they are committed, and its animations' folder."""

    notebook: nbformat.NotebookNode
    committed: nbformat.NotebookNode
    animations: Path | None


@pytest.fixture(scope="session")
def executed(
    subprocesses: None, tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config
) -> Callable[[Path], Execution]:
    """Executes a solved notebook, only once for all tests."""

    @cache
    def execute_once(path: Path) -> Execution:
        is_inspected = pytestconfig.getoption("audit") or path in ALWAYS_INSPECTED
        folder = tmp_path_factory.mktemp("animations") if is_inspected else None
        omitted_cells = () if pytestconfig.getoption("audit") else cells_left_to_the_audit(path)
        with no_running_loop():
            notebook = execute(path, animations=folder, with_previews=True, without=omitted_cells)
        committed = read(path, without=omitted_cells)
        return Execution(notebook=notebook, committed=committed, animations=folder)

    return execute_once


def as_parameters(paths: list[Path], *, always: list[Path]) -> list[object]:
    """Return a case for each notebook. Only the audit runs those that are not in `always`."""
    parameters: list[object] = []
    for path in paths:
        name = f"{path.parent.name}-{path.stem}"
        # The tests of one notebook go to one process, where they share its execution.
        marks = [pytest.mark.xdist_group(name)]
        if path not in always:
            marks.append(pytest.mark.audit)
        parameters.append(pytest.param(path, id=name, marks=marks))
    return parameters


@pytest.mark.notebook
@pytest.mark.parametrize("path", as_parameters(SOLVED, always=SOLVED))
def test_a_solved_notebook_prints_what_is_committed(
    path: Path, executed: Callable[[Path], Execution]
) -> None:
    notebook = executed(path).notebook
    assert_small_enough(notebook)
    fresh = tidy(notebook)
    assert not complaints(fresh)
    difference = differences(executed(path).committed, fresh)
    assert not difference, (
        f"{path.name} prints something else now. If it should, run "
        f"`make notebooks ONLY={path.stem}`:\n{difference}"
    )


@pytest.mark.notebook
@pytest.mark.parametrize("path", as_parameters(SOLVED_UNITS, always=ALWAYS_INSPECTED))
def test_every_recording_of_a_unit_can_be_taken_over(
    path: Path, executed: Callable[[Path], Execution]
) -> None:
    animations = read_animations(executed(path).animations)
    assert animations or path.stem in WITHOUT_CLUSTER
    for animation in animations:
        assert animation.take_over_problem is None, animation.title


@pytest.mark.notebook
@pytest.mark.parametrize("path", as_parameters(SOLVED, always=ALWAYS_INSPECTED))
def test_every_animation_can_be_read(
    path: Path, executed: Callable[[Path], Execution], projector: Projector
) -> None:
    problems = [
        f"animation {animation.number} ({animation.title}): {problem}"
        for animation in read_animations(executed(path).animations)
        for problem in projector.inspect(animation)
    ]
    assert not problems, "`python -m bench.strips` shows these:\n" + "\n".join(problems)


# tests/end_to_end runs the first unit, and building the site runs two more. The playground has no
# solved notebook at all.
@pytest.mark.usefixtures("subprocesses")
@pytest.mark.notebook
@pytest.mark.parametrize("unit", sampled(list(LEARNERS)[1:], always=["playground"]))
def test_run_all_in_a_learners_copy_gives_no_error(unit: str) -> None:
    executed = execute(LEARNERS[unit])
    assert not complaints(executed)
    assert_small_enough(executed)


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.notebook
@pytest.mark.parametrize("name", sampled(SELF_CONTAINED_LABS, always=["rpc", "load-balancer"]))
def test_run_all_on_a_starter_gives_no_error_and_can_be_saved(name: str) -> None:
    # The last, ungraded cells need a finished lab.
    assert_small_enough(execute(COURSE.lab(name).notebook, without=OWN_SYSTEM_CELLS))


@pytest.mark.notebook
@pytest.mark.audit  # The tests in tests/jupyterlab use Run All on smaller notebooks.
def test_run_all_in_jupyterlab_finishes_every_cell(lab: Lab) -> None:
    page = lab.open(UNITS[0].notebook)
    lab.run_all(page)
    lab.wait_idle(page)
    cells = [cell for cell in lab.cells(page) if cell["source"].strip()]
    assert [cell["count"] for cell in cells] == list(range(1, len(cells) + 1)), (
        "each cell ran once, in order"
    )
