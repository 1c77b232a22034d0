"""`continue_from`: copies the code in an earlier lab's saved notebook into a cell."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from typing import Any

from labkit.catalog import CourseError, Lab, cells, current_course
from labkit.course.notebook.saved_answers import is_finished, saved_answer
from labkit.course.program.definitions import Cell, statements
from labkit.course.program.given import given_messages, given_source
from labkit.course.program.kernel import is_notebook
from labkit.course.program.modules import as_module
from labkit.run_times import INPUT_HISTORY


def continue_from(lab: str, name: str, *, use_reference: bool = False) -> Any:
    """Replace this cell with the learner's own code from an earlier lab, and run it.

    That is the code in that lab's saved notebook, whatever its score. Without any, the reference
    answer is used, provided it is released.

    Args:
        lab: The name of the earlier lab.
        name: The name of the class that the learner goes on working on.
        use_reference: Start from the reference answer instead, if the course includes it.

    Returns:
        The class called `name`.

    Raises:
        LabkitError: There is no such lab or name, or no code that may be used.
    """
    earlier_lab = current_course().lab(lab)
    notebook = sys._getframe(1).f_globals
    source, notice = _code_to_continue(earlier_lab, name, use_reference)

    solution = Cell.parse(lab, source).without(_superseded_names(earlier_lab, notebook))
    if not solution.defines(name):
        raise CourseError(f"the solution to the lab {lab!r} does not define {name}")
    new_cell = as_module(solution.defined_names, [solution]).rstrip()

    if is_notebook(notebook):
        shell = notebook["get_ipython"]()
        shell.set_next_input(new_cell, replace=True)
        notebook[INPUT_HISTORY][-1] = new_cell  # `check` looks for definitions in the history
        print(notice)
        shell.run_cell(new_cell, store_history=False)
    else:
        exec(new_cell, notebook)
    return notebook[name]


def _code_to_continue(lab: Lab, name: str, use_reference: bool) -> tuple[str, str]:
    """Return the source that `continue_from` starts from, and a notice that says whose it is."""
    has_reference = is_available(lab)
    answer = saved_answer(lab, [name])
    if has_reference and (use_reference or (lab.released and answer.unwritten)):
        _, solution = cells.read_sources(lab.solved)
        reason = "" if use_reference else f", because {answer.unwritten[name]}"
        return solution, f"This cell now contains the reference solution to {lab.name}{reason}."

    alternative = ""
    if has_reference:
        call = f'continue_from("{lab.name}", "{name}", use_reference=True)'
        alternative = f" Or start from the reference solution: {call}"
    if answer.unwritten:
        raise CourseError(
            f"Do the lab {lab.name} first: {answer.unwritten[name]}. Write {name} there, and save "
            f"that notebook. It need not have full marks.{alternative}"
        )

    notice = f"This cell now contains your own code from {answer.origin}. Continue from there."
    if not is_finished(lab):
        notice += (
            f'\nWarning: check("{lab.name}") has not given it full marks, and a bug in it may cost '
            f"points here too. You can fix it in this cell.{alternative}"
        )
    return "\n\n".join(answer.program.own), notice


def _superseded_names(earlier_lab: Lab, notebook: Mapping[str, Any]) -> set[str]:
    """Return the earlier lab's given messages of which the open lab gives another version.

    The learner's versions of the other messages are copied, with any fields that they have added.
    """
    messages = given_messages(statements(given_source(earlier_lab)))
    return {
        name
        for name, message in messages.items()
        if not set(getattr(notebook.get(name), "__struct_fields__", ())) <= set(message.fields)
    }


def is_available(lab: Lab) -> bool:
    """Return whether the reference answer to this lab may be used here."""
    return lab.solved.is_file() and (lab.released or current_course().is_prerequisite(lab))
