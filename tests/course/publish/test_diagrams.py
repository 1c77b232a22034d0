"""The diagrams that a learner sees without running a cell: how they are released and updated."""

from pathlib import Path

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook, new_output

from labkit.catalog import Unit, cells, use_course
from labkit.course.program.definitions import Cell
from labkit.course.program.skipped_cells import needed_names
from labkit.course.publish.diagrams import missing_diagrams
from labkit.course.updates.merging import merge_notebook
from tests.harness.courses import labkit
from tests.harness.suites import COURSE

SVG = {"image/svg+xml": "<svg/>"}
TABLE = {"text/html": "<table></table>", "text/plain": "A table"}
PNG = {"image/png": "AAAA", "text/plain": "A run."}
IMAGE = {
    "text/html": '<div class="labkit-diagram">'
    '<img alt="A run." src="data:image/svg+xml;base64,PHN2Zy8+"></div>',
    "text/plain": "A run.",
}


def diagram(source: str, *bundles: dict, **fields) -> dict:
    outputs = [new_output("display_data", bundle) for bundle in bundles]
    metadata = {"tags": ["diagram"], "labkit": {"caption": "A run."}}
    return new_code_cell(source, id="run", outputs=outputs, metadata=metadata, **fields)


def unit_with(root: Path, *code_cells: dict) -> Unit:
    root.mkdir(exist_ok=True)
    (root / "course.toml").write_text('units = [{name = "pings"}]')
    unit = use_course(root).unit("pings")
    unit.solved.parent.mkdir(parents=True)
    nbformat.write(new_notebook(cells=[new_markdown_cell("# Pings"), *code_cells]), unit.solved)
    return unit


def test_a_release_keeps_only_the_pictures_of_tagged_cells(tmp_path: Path) -> None:
    tagged = diagram("1 / 0", SVG, {"text/plain": "42"}, TABLE, PNG, execution_count=3)
    unit = unit_with(tmp_path, tagged, new_code_cell("draw()", outputs=tagged["outputs"]))
    assert "Warning" not in labkit("release").output
    _, kept, untagged = cells.read(unit.notebook).cells
    assert [output.data for output in kept.outputs] == [IMAGE, TABLE, PNG]
    assert kept.execution_count is None and not untagged.outputs


def test_a_release_folds_all_pictures_of_a_spoiler(tmp_path: Path) -> None:
    spoiler = diagram("draw()", SVG, PNG)
    spoiler["metadata"]["tags"].append("spoiler")
    unit = unit_with(tmp_path, spoiler)
    assert labkit("release").exit_code == 0
    (output,) = cells.read(unit.notebook).cells[1].outputs
    html = output.data["text/html"]
    assert html.startswith("<details>") and html.count("<img") == 2
    assert output.data["text/plain"] == "A run.\nA run."


@pytest.mark.parametrize(
    ("source", "status", "problem"),
    [
        ("draw()", 0, "no saved picture"),
        ('predict("How many?", answer=2)', 2, "would give an answer away"),
        (f"{cells.BEGIN}\ndraw()\n{cells.END}", 2, "would give an answer away"),
    ],
)
def test_a_release_names_an_unusable_diagram(tmp_path: Path, source, status, problem) -> None:
    unit_with(tmp_path, diagram(source))
    result = labkit("release")
    assert result.exit_code == status
    assert "cell 'run'" in result.output and problem in result.output


@pytest.mark.parametrize(
    ("students", "new_source", "expected"),
    [
        (diagram("draw(1)", TABLE), "draw(1)", ("draw(1)", IMAGE, 0)),
        (diagram("draw(1)", SVG, execution_count=1), "draw(1)", ("draw(1)", SVG, 0)),
        (diagram("draw(1)", SVG, execution_count=1), "draw(2)", ("draw(2)", IMAGE, 0)),
        (diagram("draw(3)", TABLE), "draw(2)", ("draw(3)", TABLE, 1)),
    ],
)
def test_an_update_keeps_what_a_student_made_of_a_diagram(students, new_source, expected) -> None:
    versions = [diagram("draw(1)", TABLE), students, diagram(new_source, IMAGE)]
    merged = merge_notebook(*(new_notebook(cells=[cell]) for cell in versions))
    cell = merged.notebook["cells"][0]
    assert (cell["source"], cell["outputs"][0]["data"], merged.note_count) == expected


@pytest.mark.usefixtures("slow")
def test_every_stock_diagram_has_a_picture_and_can_be_skipped() -> None:
    assert not list(missing_diagrams(COURSE))
    for unit in COURSE.units:
        diagrams_names = set()
        other_names = set()
        for cell in cells.read_cells(unit.solved, "code"):
            code = Cell.parse("", cells.source_of(cell))
            assert not needed_names(code) & (diagrams_names - other_names), (unit.name, cell["id"])
            names = diagrams_names if cells.is_diagram(cell) else other_names
            names.update(name for statement in code.statements for name in statement.binds)


@pytest.mark.usefixtures("slow")
def test_every_folded_stock_cell_begins_with_a_label() -> None:
    for entry in COURSE.entries:
        for cell in cells.read_cells(entry.solved, "code"):
            if cell["metadata"].get("jupyter", {}).get("source_hidden"):
                assert cells.source_of(cell).startswith("# "), (entry.name, cell["id"])
