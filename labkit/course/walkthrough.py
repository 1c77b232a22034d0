"""Derives the learner's copy of a unit from the solved notebook.

Answers, hints and solutions are removed. A Markdown cell that begins with `<!-- answer -->`
explains the prediction above it, and one that begins with `<!-- hint -->` is a hint for the next
step below it. Solutions are marked as in a lab.
"""

from __future__ import annotations

import ast
import json
from typing import Any

from labkit.catalog import cells

ANSWER = "<!-- answer -->"
HINT = "<!-- hint -->"


def for_learners(notebook: Any) -> str:
    """Remove the answers, hints and solutions from a notebook, in place.

    Returns:
        What was removed, as the text of `sealed.json`, or "" if nothing was.

    Raises:
        CellError: An answer has no prediction, a step has no solution, or a hint has no step.
    """
    answers = _collect_answers(notebook)
    steps = _collect_steps(notebook)

    notebook.cells = [cell for cell in notebook.cells if _marker(cell) not in (ANSWER, HINT)]
    for cell in notebook.cells:
        if cell.cell_type == "code":
            cell.source = _learners_source(cell)

    if not answers and not steps:
        return ""
    return json.dumps({"answers": answers, "steps": steps}, ensure_ascii=False, indent=1) + "\n"


def _collect_answers(notebook: Any) -> dict[str, str]:
    """Return the explanation of each prediction, by its question."""
    paragraphs: dict[str, list[str]] = {}
    question = ""
    for cell in notebook.cells:
        if cell.cell_type == "code":
            question = _first_argument(_learners_source(cell), "predict") or question
        elif _marker(cell) == ANSWER:
            if not question:
                raise cells.CellError(f"cell {cell.id!r}: an answer without a prediction above it")
            paragraphs.setdefault(question, []).append(_text_after_marker(cell))
    return {question: "\n\n".join(filter(None, texts)) for question, texts in paragraphs.items()}


def _collect_steps(notebook: Any) -> dict[str, dict[str, Any]]:
    """Return the hints and the reference code of each step, by its name."""
    steps = {}
    hints: list[str] = []
    code = ""
    for cell in notebook.cells:
        if _marker(cell) == HINT:
            hints.append(_text_after_marker(cell))
        if cell.cell_type != "code":
            continue

        if cells.has_solution(cell.source):
            code = cells.without_markers(cell.source)
        if name := _first_argument(_learners_source(cell), "step"):
            if not code:
                raise cells.CellError(
                    f"cell {cell.id!r}: there is no solution above the step {name!r}"
                )
            steps[name] = {"hints": hints, "code": code}
            hints = []
            code = ""

    if hints:
        raise cells.CellError("the last hint has no step below it")
    return steps


def _learners_source(cell: Any) -> str:
    """Return the text of a code cell with a placeholder for each solution."""
    source = cells.source_of(cell)
    if cells.has_solution(source):
        return cells.without_solution(source, errors=False)
    return source


def _marker(cell: Any) -> str:
    """Return the first line of a Markdown cell, which may be `ANSWER` or `HINT`."""
    if cell.cell_type != "markdown":
        return ""
    return cells.source_of(cell).partition("\n")[0].strip()


def _text_after_marker(cell: Any) -> str:
    return cells.source_of(cell).partition("\n")[2].strip()


def _first_argument(source: str, function: str) -> str:
    """Return the string that a cell passes to a function, or "" if the cell does not call it.

    Raises:
        CellError: The argument is not a string literal. It must be one, because explanations and
            hints are stored under it.
    """
    for node in ast.walk(ast.parse(cells.python_only(source))):
        match node:
            case ast.Call(func=ast.Name(id=called_name), args=[argument, *_]) if (
                called_name == function
            ):
                if isinstance(argument, ast.Constant) and isinstance(argument.value, str):
                    return argument.value
                raise cells.CellError(
                    f"the text of a {function} must be a plain string: {ast.unparse(argument)}"
                )
    return ""
