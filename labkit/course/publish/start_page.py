"""The start notebook, whose stored output shows the course before any cell has run."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from labkit.catalog import Course
from labkit.course.files.generated import Files
from labkit.course.files.manifest import encode_notebook
from labkit.course.files.work import write_atomically
from labkit.course.notebook.overview import course_map, learners_map
from labkit.course.notebook.plans import describe_plans
from labkit.course.publish.text import START
from labkit.course.updates.notebooks import Notebook, parse_notebook
from labkit.display import Card

_MAP_ID = "overview"  # of the cell that shows the map
_UNITS_ID = "progress-in-units"  # of the cell that a course without units does not need
_PLAYGROUND_ID = "playground"  # of the cell that links to the playground


def start_notebook(course: Course, files: Files, *, has_playground: bool) -> Files:
    """Generate the notebook that shows the map of the course, unless a unit has its file name.

    Its saved output is the map of the notebooks among `files`, without any progress.
    """
    if any(unit.notebook == course.root / START for unit in course.units):
        return {}
    template = (Path(__file__).parents[1] / "template" / "start.ipynb").read_text("utf-8")
    template = template.replace("PLAYGROUND_FILE", Path(course.playground).name)
    escaped_title = json.dumps(course.title, ensure_ascii=False)[1:-1]  # without the quotes
    start = json.loads(template.replace("COURSE_TITLE", escaped_title))
    if not course.units:
        start["cells"] = [cell for cell in start["cells"] if cell["id"] != _UNITS_ID]
    if not has_playground:
        start["cells"] = [cell for cell in start["cells"] if cell["id"] != _PLAYGROUND_ID]

    names = {entry: entry.notebook.relative_to(course.root).as_posix() for entry in course.entries}
    notebooks = {entry: files[name] for entry, name in names.items() if name in files}
    card = course_map(course, notebooks, (course.root / START).parent, plan=course.default_plan)
    return {START: _with_map(start, card, course)}


def show_progress(course: Course) -> None:
    """Store the learner's progress in the start page of the current course, which is their copy.

    This runs none of the course's code.

    Raises:
        OSError: The page is missing or cannot be written. It is unchanged then.
    """
    file = course.root / START
    content = file.read_bytes()
    start = parse_notebook(content)
    if start is None:
        return
    new_content = _with_map(start, learners_map(course, file.parent), course)
    if new_content != content:
        write_atomically(file, new_content)  # The page may hold the learner's notes.


def _with_map(start: Notebook, card: Card, course: Course) -> bytes:
    for cell in start["cells"]:
        if cell.get("id") == _MAP_ID and cell["cell_type"] == "code":
            cell["outputs"] = [_as_output(card, course)]
    return encode_notebook(start)


def _as_output(card: Card, course: Course) -> dict[str, Any]:
    html = card.html
    if course.plans:
        html += describe_plans(course, "To choose another plan, click here and press Shift+Enter.")
    # Line by line, so that two changes to the course can be merged.
    html_lines = html.replace("</div>", "</div>\n").replace("</tr>", "</tr>\n")
    data = {
        "text/html": html_lines.splitlines(keepends=True),
        "text/plain": card.text.splitlines(keepends=True),
    }
    return {"data": data, "metadata": {}, "output_type": "display_data"}
