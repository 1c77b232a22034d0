"""What a notebook in the repository must look like on disk.

A unit of the stock course has these parts, in this order. Not all of this can be tested.

1. The title is the topic's standard name, in sentence case. A subtitle in italics may follow, then
   two or three sentences and the opening picture.
2. The aims begin the cell with `{{hours}}`: "After this unit, you will be able to explain ...".
3. The problem comes before its solution. Nothing visible gives away a prediction, a task or a
   challenge; fold such text in `<details>`. A sealed explanation says what happened in that run.
   The concept belongs in the ordinary text, and never only in a hint, a verdict or a model answer.
4. Each protocol is explained once, under a heading such as `### How Paxos works`: its purpose, a
   normal run beside a diagram, its rules, why they are safe, what each failure does, and a real
   system that uses it. Use the standard names, and never print the code that a lab asks for. The
   diagram comes from a real run, in a folded cell that begins with a comment such as `# This cell
   draws a run without failures.` The text must be understandable without it.
5. Its rules are a block quote in a cell of their own, like figure 2 of the Raft paper: `**Rules:
   NAME**`, `**State.**`, a list for each role, and `**Guarantees.**`
6. An optional section has "optional" in its heading, and defines no name that the others need. In
   `## Summary`, what it teaches goes last, after "From the optional part."
7. `## Problems` has one or two numbered exam problems, which `answers.md` answers under `## Problem
   1` and so on.

One unit in each part of the course has `## A worked problem` before its summary, which also names a
tempting mistake. The last unit of each part ends its problems with `### Design question`, for 25
marks, and `### A paper to read`, with three questions. Their items have letters, and `answers.md`
has a section for each, the first with a marking scheme. In the part "Databases", they end the unit
distributed-databases, because the plan `introduction` has the unit files without what they need.
"""

import json
import re
from collections.abc import Callable, Iterator
from functools import cache
from pathlib import Path

import nbformat
import pytest
from nbformat import NotebookNode

from labkit.catalog import read_course
from labkit.catalog.cells import is_diagram
from labkit.course.files.openings import OPENING_ID
from labkit.course.publish.text import START
from tests.notebooks.test_glossary import GLOSSARY, entries
from tools.executor import PLAYER, REPOSITORY

FOLDERS = ["notebooks", "exercises", "solutions"]
NOTEBOOKS = [
    path
    for folder in FOLDERS
    for path in sorted((REPOSITORY / folder).glob("**/*.ipynb"))
    if ".ipynb_checkpoints" not in path.parts
]
ABSOLUTE_PATH = re.compile(
    r"(?<![\w./:\-])(?:/(?:home|Users|root|work|tmp|var|opt|usr|mnt|srv|private)/\w|[A-Z]:\\\w)"
)
LINK_TO_FILE = re.compile(r'\]\((?!https?:|mailto:|#)([^()\s#]+)(?:#([^()\s]*))?(?: "[^"]*")?\)')


@cache
def read(path: Path) -> NotebookNode:
    """Read a notebook as it is. `nbformat.read` would repair missing and duplicate cell ids."""
    return nbformat.v4.to_notebook(json.loads(path.read_bytes()))


def invalid_format(path: Path) -> Iterator[str]:
    notebook = read(path)
    for error in nbformat.validator.iter_validate(notebook):
        yield error.message
    if (notebook.nbformat, notebook.nbformat_minor) < (4, 5):
        yield "its format is too old to have cell ids"
    if len({cell.get("id") for cell in notebook.cells}) < len(notebook.cells):
        yield "two cells have the same id"
    if notebook.metadata.kernelspec.name != "python3":
        yield "its kernel is not python3"


def absolute_paths(path: Path) -> Iterator[str]:
    for cell in read(path).cells:
        if match := ABSOLUTE_PATH.search(cell.source + str(cell.get("outputs", ""))):
            yield f"cell {cell.id} contains {match.group()}"


def players_widgets_or_timings(path: Path) -> Iterator[str]:
    notebook = read(path)
    if "widgets" in notebook.metadata:
        yield "it holds the state of widgets"
    for cell in notebook.cells:
        if "execution" in cell.metadata:
            yield f"cell {cell.id} holds timings"
        for output in cell.get("outputs", []):
            kinds = output.get("data", {})
            if any("widget" in kind for kind in kinds):
                yield f"cell {cell.id} holds a widget"
            html = kinds.get("text/html", "")
            if PLAYER.search(html) or 'class="labkit-replay"' in html:
                yield f"cell {cell.id} holds a player"


def outputs_in_a_learners_copy(path: Path) -> Iterator[str]:
    if path.is_relative_to(REPOSITORY / "solutions") or path == REPOSITORY / START:
        return
    for cell in read(path).cells:
        has_output = cell.get("outputs") and cell.id != OPENING_ID and not is_diagram(cell)
        if has_output or cell.get("execution_count") is not None:
            yield f"cell {cell.id} has been run"


def dead_links(path: Path) -> Iterator[str]:
    text = "\n".join(cell.source for cell in read(path).cells if cell.cell_type == "markdown")
    return dead_links_in(text, path.parent)


def names_that_only_the_opening_imports(path: Path) -> Iterator[str]:
    """A learner may skip the opening, whose cell is folded."""
    if not path.is_relative_to(REPOSITORY / "solutions" / "units"):
        return
    cells = [cell for cell in read(path).cells if cell.cell_type == "code"]
    code = "\n".join(cell.source for cell in cells if cell.id != OPENING_ID)
    if "challenge(" in code and not re.search(r"import .*\bchallenge\b", code):
        yield "only the opening imports `challenge`"


def dead_links_in(markdown: str, folder: Path) -> Iterator[str]:
    glossary_anchors = {entry.anchor for entry in entries()}
    for file, anchor in LINK_TO_FILE.findall(markdown):
        target = (folder / file).resolve()
        if not target.exists():
            yield f"there is no {file}"
        elif target == GLOSSARY and anchor and anchor not in glossary_anchors:
            yield f"there is no {anchor} in the glossary"


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "find_flaws",
    [
        invalid_format,
        absolute_paths,
        players_widgets_or_timings,
        outputs_in_a_learners_copy,
        dead_links,
        names_that_only_the_opening_imports,
    ],
)
def test_no_notebook_has_a_flaw(find_flaws: Callable[[Path], Iterator[str]]) -> None:
    assert NOTEBOOKS
    flaws = [f"{path}: {flaw}" for path in NOTEBOOKS for flaw in find_flaws(path)]
    assert not flaws, "\n".join(flaws)


def test_no_worked_answer_has_a_dead_link() -> None:
    for unit in read_course(REPOSITORY).units:
        markdown = unit.answers.read_text("utf-8")
        assert not list(dead_links_in(markdown, unit.answers.parent)), unit.answers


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
