"""Derives the learner's copy of a unit from the solved notebook.

Answers, hints and solutions are removed. A Markdown cell that begins with `<!-- answer -->`
explains the prediction above it, and one that begins with `<!-- hint -->` is a hint for the next
step below it. Solutions are marked as in a lab. A cell that calls `predict` is replaced with a call
of `run_prediction`, because every host shows a cell's code to a learner who selects it. A text
cell with the question is put above it.
"""

from __future__ import annotations

import ast
import json
import re
from typing import Any

from labkit.catalog import Course, Unit, cells
from labkit.course.files.attachments import text_with_images
from labkit.course.notebook.hand_in import CONTENTS, RULE
from labkit.course.program.definitions import awaits_at_top_level
from labkit.engine.trace.descriptions import join_names

ANSWER = "<!-- answer -->"
HINT = "<!-- hint -->"

_PREDICTION_HEAD = """\
# Run this cell, then make your prediction.
from labkit.course import run_prediction

"""
# A stored output would do without a further cell. But Jupyter would not trust the saved notebook,
# and so not play its replays, until the learner had run every prediction.
_QUESTION_CELL = """\
<div class="labkit-predict" style="border-left:4px solid #0072b2;padding-left:13px">

**Predict.** {question}

</div>"""
_HAND_IN_CELL = """\
## Hand in

**This unit is graded{company}.** {rule}

Save your work, and run the cell below. It says what you have earned, and writes the one file to \
hand in. That file has {contents}. It leaves out your answers to any written problems, so ask \
your instructor whether to hand those in separately."""
_LINE_LENGTH = 100  # as in the rest of the course's code


def for_learners(notebook: Any) -> str:
    """Remove the answers, hints, solutions and predictions' code from a notebook, in place.

    Returns:
        What was removed, as the text of `sealed.json`, or "" if nothing was.

    Raises:
        CellError: An answer has no prediction, a step has no solution, a hint has no step, or a
            prediction shares its cell with a task.
    """
    answers = _collect_answers(notebook)
    steps = _collect_steps(notebook)
    predictions = _seal_predictions(notebook)

    notebook.cells = [cell for cell in notebook.cells if _marker(cell) not in (ANSWER, HINT)]
    for cell in notebook.cells:
        if cell.cell_type == "code":
            cell.source = _learners_source(cell)

    sections = {"answers": answers, "steps": steps, "predictions": predictions}
    if not any(sections.values()):
        return ""
    return json.dumps(sections, ensure_ascii=False, indent=1) + "\n"


def add_hand_in(course: Course, unit: Unit, solved: Any) -> None:
    """Insert the cells with which a graded unit is handed in, before the links to what is next."""
    from nbformat.v4 import new_code_cell, new_markdown_cell  # slow to import

    others = [
        f"unit {other.number}"
        for other in course.units
        if other.assignment == unit.assignment and other != unit
    ]
    company = f", together with {join_names(others)}" if others else ""
    text = _HAND_IN_CELL.format(company=company, rule=RULE, contents=CONTENTS)
    code = f"from labkit.course import submit\n\nsubmit({_literal(unit.assignment)})"

    ends = (position for position, cell in enumerate(solved.cells) if "{{next}}" in cell.source)
    end = next(ends, len(solved.cells))
    solved.cells[end:end] = [
        new_markdown_cell(text, id="labkit-hand-in"),
        new_code_cell(code, id="labkit-submit"),
    ]


def _seal_predictions(notebook: Any) -> dict[str, str]:
    """Replace each prediction's code with a call that runs it, and return the code by question."""
    from nbformat.v4 import new_markdown_cell  # slow to import

    code_by_question = {}
    for cell in list(notebook.cells):
        if cell.cell_type != "code":
            continue
        source = cells.source_of(cell)
        question = cells.first_argument(source, "predict")
        if not question:
            continue
        if cells.has_solution(source) or cells.first_argument(source, "step"):
            raise cells.CellError(
                f"cell {cell.id!r}: learners do not see the cell of a prediction, so move the task "
                "into a cell of its own"
            )
        if question in code_by_question:
            raise cells.CellError(f"cell {cell.id!r}: a prediction above has the same question")

        code = cells.python_only(source)
        code_by_question[question] = code
        cell.source = _prediction_call(question, is_awaited=awaits_at_top_level(ast.parse(code)))
        text = _QUESTION_CELL.format(question=question)
        question_cell = new_markdown_cell(text, id=f"{cell.id}-predict")
        notebook.cells.insert(notebook.cells.index(cell), question_cell)
    return code_by_question


def _prediction_call(question: str, *, is_awaited: bool) -> str:
    """Return the learner's cell for a prediction, laid out as a formatter would."""
    function = "await run_prediction" if is_awaited else "run_prediction"
    call = f"{function}({_literal(question)})"
    if len(call) <= _LINE_LENGTH:
        return _PREDICTION_HEAD + call

    lines = [""]
    for word in re.findall(r"\s*\S+\s*", question):
        if len(f"    {_literal(lines[-1] + word)}") > _LINE_LENGTH:
            lines.append("")
        lines[-1] += word
    argument = "".join(f"    {_literal(line)}\n" for line in lines)
    return f"{_PREDICTION_HEAD}{function}(\n{argument})"


def _literal(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)


def _collect_answers(notebook: Any) -> dict[str, str]:
    """Return the explanation of each prediction, by its question."""
    paragraphs: dict[str, list[str]] = {}
    question = ""
    for cell in notebook.cells:
        if cell.cell_type == "code":
            question = cells.first_argument(_learners_source(cell), "predict") or question
        elif _marker(cell) == ANSWER:
            if not question:
                raise cells.CellError(f"cell {cell.id!r}: an answer without a prediction above it")
            paragraphs.setdefault(question, []).append(_text_after_marker(cell))
    return {question: "\n\n".join(filter(None, texts)) for question, texts in paragraphs.items()}


def _collect_steps(notebook: Any) -> dict[str, dict[str, Any]]:
    """Return each step's hints, its reference code and the id of that code's cell, by name."""
    steps = {}
    hints: list[str] = []
    code = ""
    task_id = ""
    for cell in notebook.cells:
        if _marker(cell) == HINT:
            hints.append(_text_after_marker(cell))
        if cell.cell_type != "code":
            continue

        if cells.has_solution(cell.source):
            code = cells.without_markers(cell.source)
            task_id = cell.id
        if name := cells.first_argument(_learners_source(cell), "step"):
            if not code:
                raise cells.CellError(
                    f"cell {cell.id!r}: there is no solution above the step {name!r}"
                )
            steps[name] = {"hints": hints, "code": code, "cell": task_id}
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
    return text_with_images(cell).partition("\n")[2].strip()
