"""The template's lab with two written questions, and a student's ways to answer them."""

import json
from pathlib import Path
from typing import Any

from labkit.catalog import Lab, cells, use_course
from tests.harness.courses import labkit

Cell = dict[str, Any]

# The two questions are alike, so that nothing can tell them apart by their words.
QUESTIONS = {
    "why-disk": "## Explain\n\nWhy does a replica write its number to the disk?",
    "why-repeat": "Why does a replica repeat its number to the others?",
}
SECRET = "quokka"  # in every model answer


def text(source: str, cell_id: str = "added", **fields: Any) -> Cell:
    return {"cell_type": "markdown", "id": cell_id, "metadata": {}, "source": source} | fields


def code(source: str, cell_id: str = "added", **fields: Any) -> Cell:
    return text(source, cell_id, cell_type="code", outputs=[], execution_count=None, **fields)


def question_cells(questions: dict[str, str], model: str = SECRET) -> list[Cell]:
    return [
        cell
        for name, question in questions.items()
        for cell in (
            text(question, f"q-{name}"),
            text(f"<!-- written: {name} -->\nThe {model} of {name}.", f"q-model-{name}"),
        )
    ]


def put_cells(lab: Lab, new_cells: list[Cell]) -> None:
    """Put cells into the solved notebook, in place of earlier ones, whose ids begin with "q-"."""
    solved = json.loads(lab.solved.read_bytes())
    kept = [cell for cell in solved["cells"] if not cell["id"].startswith("q-")]
    place = [cell["id"] for cell in kept].index("model-text")
    solved["cells"] = [*kept[:place], *new_cells, *kept[place:]]
    lab.solved.write_text(json.dumps(solved), "utf-8")


def release(lab: Lab, new_cells: list[Cell]) -> dict[str, Any]:
    """Release the lab with these cells, and return the students' notebook."""
    put_cells(lab, new_cells)
    result = labkit("release", "--course", lab.root)
    assert result.exit_code == 0, result.output
    return json.loads(lab.notebook.read_bytes())


def new_lab(folder: Path) -> Lab:
    """Create and release a course with the lab "first", which asks `QUESTIONS`."""
    assert labkit("course", "new", folder).exit_code == 0
    assert labkit("lab", "new", "first").exit_code == 0
    lab = use_course(folder).lab("first")
    release(lab, question_cells(QUESTIONS))
    return lab


def solved_copy(lab: Lab) -> dict[str, Any]:
    """Return the students' notebook with correct code, and no written answer."""
    notebook = json.loads(lab.notebook.read_bytes())
    (solution,) = [cell for cell in notebook["cells"] if cells.role(cell) == "solution"]
    solution["source"] = cells.read_sources(lab.solved)[1]
    return notebook


def place_of(notebook: dict[str, Any], name: str) -> int:
    """Return the index of a question's blank cell."""
    return [cell["id"] for cell in notebook["cells"]].index(f"labkit-written-{name}")


def answered(notebook: dict[str, Any], name: str, answer: str) -> dict[str, Any]:
    """Overwrite the whole text of a question's cell."""
    notebook["cells"][place_of(notebook, name)]["source"] = answer
    return notebook
