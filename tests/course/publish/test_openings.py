"""The picture on which a unit opens: how it is released, reused and updated."""

import json
from pathlib import Path

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook, new_output

from labkit.catalog import Course, Unit, use_course
from labkit.catalog.cells import is_diagram, read_cells
from labkit.course import overview
from labkit.course.files.openings import OPENING_ID, Opening, stored_opening
from labkit.course.publish import handout
from labkit.course.updates import apply_update
from tests.harness.courses import labkit, replace_in
from tests.harness.suites import COURSE

MAX_UNIT_BYTES = 100_000  # without its diagrams
MAX_DIAGRAM_BYTES = 80_000
PREVIEW = "lambda attempt: attempt.run(2.0)"
CHALLENGES = f"""\
from dataclasses import replace
from tests.harness.challenges import COUNTING, drop_one

CHALLENGES = (replace(COUNTING, name="counting", preview={PREVIEW}),)
"""
STEPS = """\
from labkit.authoring import Repair, StepCheck

STEPS = (StepCheck("fix", ("fix",), lambda find: "Good.", repairs=Repair({})),)
"""
TASK = """\
def fix():
    ### BEGIN SOLUTION
    return 2
    ### END SOLUTION
"""


@pytest.fixture
def unit(tmp_path: Path) -> Unit:
    """The only unit of a released course."""
    root = tmp_path / "course"
    root.mkdir()
    (root / "course.toml").write_text('units = [{name = "pings"}]')
    unit = use_course(root).unit("pings")
    unit.solved.parent.mkdir(parents=True)
    unit.folder.mkdir(parents=True)
    (unit.folder / "challenges.py").write_text(CHALLENGES)
    cells = [
        new_markdown_cell("# Pings"),
        new_code_cell('challenge("counting")', id=OPENING_ID),
        new_code_cell("LIMIT = 1"),
    ]
    nbformat.write(new_notebook(cells=cells), unit.solved)
    assert labkit("release").exit_code == 0
    return unit


def edit_challenge(unit: Unit, old: str, new: str) -> Course:
    replace_in(unit.folder / "challenges.py", old, new)
    use_course(COURSE.root)  # unloads the old module
    return use_course(unit.root)


def opening_of(file: Path) -> Opening | None:
    return stored_opening(file.read_bytes())


def run_opening(file: Path) -> None:
    notebook = nbformat.read(file, as_version=4)
    notebook.cells[1].outputs = [new_output("display_data", {"text/plain": "live"})]
    nbformat.write(notebook, file)


@pytest.mark.usefixtures("slow")
def test_every_stock_unit_opens_on_a_folded_cell_with_a_picture() -> None:
    for unit in COURSE.units:
        cell = nbformat.read(unit.notebook, as_version=4).cells[1]
        assert cell.id == OPENING_ID and cell.metadata.jupyter.source_hidden, unit.name
        assert opening_of(unit.notebook), unit.name


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("repair", "problem"),
    [
        ('"counting", {"LIMIT": "fix"}', None),
        ('"cuonting", {"LIMIT": "fix"}', "no challenge 'cuonting'"),
        ('"counting", {"LIMIT": "fix"}, goal=9', "has no goal 9"),
        ('"counting", {"LIMT": "fix"}', "defines no LIMT"),
        ('"counting", {"LIMIT": "fxi"}', "defines no fxi"),
    ],
)
def test_a_repair_with_an_unknown_name_is_refused(
    unit: Unit, repair: str, problem: str | None
) -> None:
    (unit.folder / "steps.py").write_text(STEPS.format(repair))
    notebook = nbformat.read(unit.solved, as_version=4)
    notebook.cells += [new_code_cell(TASK), new_code_cell('step("fix")')]
    nbformat.write(notebook, unit.solved)
    result = labkit("release")
    assert (result.exit_code == 0) == (problem is None), result.output
    assert problem is None or problem in result.output


def test_no_stock_unit_is_large() -> None:
    for unit in COURSE.units:
        diagrams = filter(is_diagram, read_cells(unit.notebook, "code"))
        sizes = [len(json.dumps(cell["outputs"])) for cell in diagrams]
        assert max(sizes, default=0) <= MAX_DIAGRAM_BYTES, unit.name
        assert unit.notebook.stat().st_size - sum(sizes) <= MAX_UNIT_BYTES, unit.name


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        (PREVIEW, "None", "it has no preview"),
        (PREVIEW, "drop_one", "gives the first goal away"),
        (PREVIEW, "lambda attempt: None", "no time passes"),
        (PREVIEW, "lambda attempt: 1 / 0", "`preview` raised ZeroDivisionError"),
        (
            "attempt.run",
            "setattr(attempt.cluster.nodes['n2'], 'step', None) or attempt.run",
            "n2 raised TypeError",
        ),
        ('"counting"', '"other"', "no challenge 'counting'"),
    ],
)
def test_an_unusable_opening_is_refused(unit: Unit, old: str, new: str, problem: str) -> None:
    edit_challenge(unit, old, new)
    result = labkit("release")
    assert result.exit_code == 2
    assert "pings.ipynb, cell 'opening'" in result.output and problem in result.output


def test_a_handout_reuses_the_picture_of_unchanged_code(unit: Unit, monkeypatch) -> None:
    monkeypatch.delattr("labkit.view.Replay.opening")
    files = handout.build(use_course(unit.root))
    assert stored_opening(files["notebooks/01-pings.ipynb"]) == opening_of(unit.notebook)


def test_a_change_outside_the_unit_is_drawn_on_request(unit: Unit, monkeypatch) -> None:
    new_opening = opening_of(unit.notebook)._replace(text="drawn by a newer labkit")
    monkeypatch.setattr("labkit.course.publish.opening_pictures._draw", lambda *_: new_opening)
    assert "0 files written" in labkit("release").output
    assert "--redraw" in labkit("release", "--check").output
    labkit("release", "--redraw")
    assert opening_of(unit.notebook) == new_opening


def test_a_release_restores_the_picture_of_a_notebook_that_was_run(unit: Unit) -> None:
    run_opening(unit.notebook)
    assert labkit("release").exit_code == 0
    assert opening_of(unit.notebook)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("has_work", [False, True])
def test_an_update_brings_a_new_picture_and_sees_no_work_in_the_old_one(
    unit: Unit, tmp_path: Path, has_work: bool
) -> None:
    folder = tmp_path / "work"
    apply_update(folder, handout.build(use_course(unit.root)))
    file = folder / "notebooks" / unit.notebook.name
    old_picture = opening_of(file).html
    run_opening(file)
    if has_work:
        replace_in(file, "LIMIT = 1", "LIMIT = 2")

    course = edit_challenge(unit, "run(2.0)", "crash('n3') or attempt.run(3.0)")
    report = apply_update(folder, handout.build(course))
    assert opening_of(file).html != old_picture
    assert ("LIMIT = 2" in file.read_text("utf-8")) == has_work
    assert bool(report.backup) == has_work


@pytest.mark.usefixtures("slow")
def test_an_update_replaces_a_conflicting_opening_and_quotes_the_students_code(
    unit: Unit, tmp_path: Path
) -> None:
    folder = tmp_path / "work"
    apply_update(folder, handout.build(use_course(unit.root)))
    file = folder / "notebooks" / unit.notebook.name
    run_opening(file)
    replace_in(file, "challenge(", "my_experiment(")

    replace_in(unit.solved, "counting", "adding")
    apply_update(folder, handout.build(edit_challenge(unit, '"counting"', '"adding"')))
    _, opening, note, _ = nbformat.read(file, as_version=4).cells
    assert opening.source == 'challenge("adding")' and opening_of(file)
    assert 'my_experiment("counting")' in note.source


@pytest.mark.usefixtures("slow")
def test_the_start_page_keeps_the_pictures_of_a_unit_that_was_run(unit: Unit, tmp_path) -> None:
    apply_update(tmp_path / "work", handout.build(use_course(unit.root)))
    run_opening(use_course(tmp_path / "work").unit("pings").notebook)
    opening = opening_of(unit.notebook)
    assert opening.html in overview().html and opening.thumbnail in overview().html
    assert overview().text.startswith("Begin")
