"""Copies diagrams from a solved notebook into the learner's, which then shows them unrun."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from labkit.catalog import Course, CourseError, Lab, Unit, cells
from labkit.display import markup
from labkit.view.pictures.picture import Picture

# In a solved notebook, the output of each of these functions shows an answer.
_REVEALING_FUNCTIONS = ("predict", "step", "challenge", "check")
_DEFAULT_DESCRIPTION = "A diagram"
# custom.css gives a bare image the full width, as an opening needs. This one stays in the column.
_DIAGRAM = '<div class="labkit-diagram">{{ image }}</div>'
# A picture is understood at a glance, so one that is near its task waits behind a click.
_SPOILER_TAG = "spoiler"
_FOLDED = (
    "<details><summary>Show the diagram. (It gives away an answer above, so try that first.)"
    "</summary>{% for picture in pictures %}{{ picture|safe }}{% endfor %}</details>"
)
_PNG = '<img alt="{{ description }}" src="data:image/png;base64,{{ data }}">'


def add_diagrams(owner: Unit | Lab, solved: Any, notebook: Any) -> None:
    """Give each cell with the tag `diagram` the pictures that it has in the solved notebook.

    Args:
        owner: The unit or lab.
        solved: The solved notebook of the unit or lab.
        notebook: The learner's notebook, which is changed in place.

    Raises:
        CourseError: A tagged cell is a task, a check, a prediction or a challenge.
    """
    from nbformat.v4 import new_output  # slow to import

    learners_cells = {cell.id: cell for cell in notebook.cells}
    for cell in filter(cells.is_diagram, solved.cells):
        if _shows_an_answer(cell):
            raise CourseError(
                f"{owner.solved}, cell {cell.id!r}: its output would give an answer away. Remove "
                f"the tag `{cells.DIAGRAM_TAG}`, or draw the diagram in a cell of its own."
            )
        pictures = list(_pictures(cell))
        if pictures and _SPOILER_TAG in cell.metadata.tags:
            pictures = [_folded(pictures)]
        outputs = [new_output("display_data", picture) for picture in pictures]
        learners_cells[cell.id].outputs = outputs


def missing_diagrams(course: Course) -> Iterator[str]:
    """Yield a warning for each tagged cell that has no picture in its solved notebook."""
    for owner in course.entries:
        for cell in filter(cells.is_diagram, cells.read_cells(owner.solved, "code")):
            if not any(_pictures(cell)):
                yield (
                    f"{owner.solved}, cell {cell['id']!r}: it has the tag `{cells.DIAGRAM_TAG}`, "
                    "but no saved picture, so learners see none until they run it. Run the solved "
                    "notebook, save it, and release again."
                )


def _shows_an_answer(cell: Any) -> bool:
    if cells.has_solution(cell.source) or cells.role(cell) in ("solution", "check"):
        return True
    return any(cells.first_argument(cell.source, name) for name in _REVEALING_FUNCTIONS)


def _folded(pictures: list[dict[str, str]]) -> dict[str, str]:
    """Return one MIME bundle that shows these pictures after a click."""
    html = markup(_FOLDED, pictures=[_as_html(picture) for picture in pictures])
    text = "\n".join(picture["text/plain"] for picture in pictures)
    return {"text/html": str(html), "text/plain": text}


def _as_html(picture: dict[str, str]) -> str:
    if "text/html" in picture:
        return picture["text/html"]
    return str(markup(_PNG, description=picture["text/plain"], data=picture["image/png"]))


def _pictures(cell: Any) -> Iterator[dict[str, str]]:
    """Yield the MIME bundle of each picture or table, in a form that needs no trust."""
    caption = cell["metadata"].get("labkit", {}).get("caption")
    description = caption or _DEFAULT_DESCRIPTION
    for output in cell["outputs"]:
        data = output.get("data", {})
        if "text/html" in data:
            text = "".join(data.get("text/plain", description))
            yield {"text/html": "".join(data["text/html"]), "text/plain": text}
        elif "image/svg+xml" in data:
            picture = Picture(svg="".join(data["image/svg+xml"]), alt=description)
            html = markup(_DIAGRAM, image=picture.html())
            yield {"text/html": str(html), "text/plain": description}
        elif "image/png" in data:
            yield {"image/png": "".join(data["image/png"]), "text/plain": description}
