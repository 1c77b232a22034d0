"""What a notebook in the repository must look like on disk."""

import re
from pathlib import Path

import nbformat
import pytest
from nbformat import NotebookNode

from labkit.catalog import read_course
from labkit.course.release import START
from tests.notebooks.executor import PLAYER, REPOSITORY

FOLDERS = ["notebooks", "exercises", "solutions"]
NOTEBOOKS = [
    path
    for folder in FOLDERS
    for path in sorted((REPOSITORY / folder).glob("**/*.ipynb"))
    if ".ipynb_checkpoints" not in path.parts
]
WITHOUT_OUTPUTS = [
    path
    for path in NOTEBOOKS
    if path.relative_to(REPOSITORY).parts[0] != "solutions" and path != REPOSITORY / START
]
ABSOLUTE_PATH = re.compile(
    r"(?<![\w./:\-])(?:/(?:home|Users|root|work|tmp|var|opt|usr|mnt|srv|private)/\w|[A-Z]:\\\w)"
)

every_notebook = pytest.mark.parametrize(
    "path", NOTEBOOKS, ids=lambda path: str(path.relative_to(REPOSITORY))
)


def read(path: Path) -> NotebookNode:
    return nbformat.read(path, as_version=4)


@every_notebook
def test_a_notebook_is_valid_and_every_cell_has_an_id_of_its_own(path: Path) -> None:
    notebook = read(path)
    nbformat.validate(notebook)
    assert (notebook.nbformat, notebook.nbformat_minor) >= (4, 5), "older formats have no cell ids"
    ids = [cell.id for cell in notebook.cells]
    assert len(set(ids)) == len(ids)


@every_notebook
def test_a_notebook_contains_no_absolute_path(path: Path) -> None:
    for cell in read(path).cells:
        outputs = str(cell.get("outputs", ""))
        assert not ABSOLUTE_PATH.search(cell.source + outputs), f"cell {cell.id}"


@every_notebook
def test_a_notebook_asks_for_the_plain_kernel(path: Path) -> None:
    assert read(path).metadata.kernelspec.name == "python3"


@every_notebook
def test_a_notebook_holds_no_players_no_widgets_and_no_timings(path: Path) -> None:
    notebook = read(path)
    assert "widgets" not in notebook.metadata
    for cell in notebook.cells:
        assert "execution" not in cell.metadata, f"cell {cell.id}"
        for output in cell.get("outputs", []):
            kinds = output.get("data", {})
            assert not any("widget" in kind for kind in kinds), f"cell {cell.id}"
            html = "".join(kinds.get("text/html", ""))
            assert not PLAYER.search(html), f"cell {cell.id}"
            assert 'class="labkit-replay"' not in html, f"cell {cell.id}"


@pytest.mark.parametrize(
    "path", WITHOUT_OUTPUTS, ids=lambda path: str(path.relative_to(REPOSITORY))
)
def test_the_learners_copies_have_no_outputs(path: Path) -> None:
    for cell in read(path).cells:
        if cell.cell_type == "code":
            assert (cell.outputs, cell.execution_count) == ([], None), f"cell {cell.id}"


def test_the_start_page_links_to_every_notebook_and_names_the_plans_before_it_is_run() -> None:
    (output,) = (
        output for cell in read(REPOSITORY / START).cells for output in cell.get("outputs", [])
    )
    html = output.data["text/html"]
    course = read_course(REPOSITORY)
    links = {
        (REPOSITORY / "notebooks" / link).resolve() for link in re.findall(r'href="(.*?)"', html)
    }
    assert links == {entry.notebook for entry in course.entries}
    assert all(plan.title in html for plan in course.plans)
