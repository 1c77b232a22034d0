"""Derives the learner's copy of a unit from the solved notebook, by removing answers, hints and
solutions.

A Markdown cell that begins with `<!-- answer -->` explains the prediction above it, and one with
`<!-- hint -->` is a hint for the next step below it. Solutions are marked as in a lab.
"""

from __future__ import annotations

import ast
import json
from typing import Any

from labkit.catalog import cells

ANSWER = "<!-- answer -->"
HINT = "<!-- hint -->"


def for_learners(notebook: Any) -> str:
    """Remove answers, hints and solutions from the notebook in place.

    Returns them as JSON, or "" if there are none. Raises `CellError` for an explanation without a
    question, a step without code, or a hint without a step.
    """
    answers: dict[str, str] = {}
    steps: dict[str, dict[str, Any]] = {}
    kept: list[Any] = []
    code = ""
    question = ""
    hints: list[str] = []
    for cell in notebook.cells:
        if cell.cell_type == "markdown":
            mark, _, text = cell.source.partition("\n")
            if mark.strip() == ANSWER:
                if not question:
                    raise cells.CellError(
                        f"cell {cell.id!r}: an answer without a prediction above it"
                    )
                answers[question] = "\n\n".join(filter(None, [answers.get(question), text.strip()]))
                continue
            if mark.strip() == HINT:
                hints.append(text.strip())
                continue
        elif cell.cell_type == "code":
            if cells.has_solution(cell.source):
                code = cells.without_markers(cell.source)
                cell.source = cells.without_solution(cell.source, errors=False)
            question = _first_word(cell.source, "predict") or question
            if name := _first_word(cell.source, "step"):
                if not code:
                    raise cells.CellError(
                        f"cell {cell.id!r}: there is no solution above the step {name!r}"
                    )
                steps[name] = {"hints": hints, "code": code}
                code = ""
                hints = []
        kept.append(cell)
    if hints:
        raise cells.CellError("the last hint has no step below it")
    notebook.cells = kept
    if not answers and not steps:
        return ""
    return json.dumps({"answers": answers, "steps": steps}, ensure_ascii=False, indent=1) + "\n"


def _first_word(source: str, function: str) -> str:
    """The text that a cell calls this function with; "" if it doesn't.

    Raises `CellError` if it isn't a plain string: an explanation is found by its question, and a
    hint by its step.
    """
    for node in ast.walk(ast.parse(cells.python_only(source))):
        if (
            isinstance(node, ast.Call)
            and isinstance(node.func, ast.Name)
            and node.func.id == function
            and node.args
        ):
            word = node.args[0]
            if not (isinstance(word, ast.Constant) and isinstance(word.value, str)):
                raise cells.CellError(
                    f"the text of a {function} must be a plain string: {ast.unparse(word)}"
                )
            return word.value
    return ""
