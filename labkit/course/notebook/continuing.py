"""`continue_from`: copies the code that was saved in an earlier lab into a cell."""

from __future__ import annotations

import sys
from contextlib import suppress
from typing import Any

from labkit.catalog import CourseError, Lab, cells, current_course
from labkit.course.notebook.saved_answers import saved_answer
from labkit.course.notebook.scores import is_finished
from labkit.course.program.definitions import Cell, statements
from labkit.course.program.given import given_messages, given_source
from labkit.course.program.kernel import is_notebook
from labkit.course.program.modules import as_module
from labkit.course.program.starter import with_checksum
from labkit.engine.trace.descriptions import join_names
from labkit.run_times import INPUT_HISTORY


def continue_from(lab: str, name: str, *, use_reference: bool = False) -> Any:
    """Replace this cell with the learner's own code from an earlier lab, and run it.

    That is the code in that lab's notebook or source file, whichever was saved last, and whatever
    its score. Without any, the reference answer is used, provided it is released.

    Args:
        lab: The name of the earlier lab.
        name: The name of the class that the learner goes on working on.
        use_reference: Start from the reference answer instead, if the course includes it.

    Returns:
        The class called `name`.

    Raises:
        LabkitError: There is no such lab or name, or no code that may be used.
    """
    notebook = sys._getframe(1).f_globals
    new_cell, notice = continued_code(current_course().lab(lab), name, use_reference=use_reference)
    if is_notebook(notebook):
        shell = notebook["get_ipython"]()
        shell.set_next_input(new_cell, replace=True)
        notebook[INPUT_HISTORY][-1] = new_cell  # `check` looks for definitions in the history
        print(notice)
        if not shell.run_cell(new_cell, store_history=False).success:
            raise CourseError("The copied code has failed. Run the cells above, and then this one.")
    else:
        exec(new_cell, notebook)
    return notebook[name]


def continued_code(
    lab: Lab, name: str, *, use_reference: bool = False, is_file: bool = False
) -> tuple[str, str]:
    """Return the code with which a cell or a file continues a lab, and a notice on its origin."""
    source, notice = _code_to_continue(lab, name, use_reference, is_file)
    solution = Cell.parse(lab.name, source)
    if changed_messages := solution.defined_names & _messages_that_change(lab):
        solution = solution.without(changed_messages)
        notice += (
            f"\nThis lab gives new versions of {join_names(sorted(changed_messages))}. If you had "
            "added fields to those messages, add them again."
        )
    if not solution.defines(name):
        raise CourseError(f"the solution to the lab {lab.name!r} does not define {name}")
    return with_checksum(as_module(solution.defined_names, [solution]).rstrip()), notice


def _code_to_continue(lab: Lab, name: str, use_reference: bool, is_file: bool) -> tuple[str, str]:
    """Return the source that `continue_from` starts from, and a notice that says whose it is."""
    place = "file" if is_file else "cell"
    has_reference = is_available(lab)
    answer = saved_answer(lab, [name])
    if has_reference and (use_reference or (lab.released and answer.unwritten)):
        _, solution = cells.read_sources(lab.solved)
        reason = "" if use_reference else f", because {answer.unwritten[name]}"
        return solution, f"This {place} now contains the reference solution to {lab.name}{reason}."

    alternative = ""
    if is_file:
        alternative = f" To work on that lab, run `labkit check {lab.name}`."
    elif has_reference:
        call = f'continue_from("{lab.name}", "{name}", use_reference=True)'
        alternative = f" Or start from the reference solution: {call}"
    if answer.unwritten:
        raise CourseError(
            f"Do the lab {lab.name} first: {answer.unwritten[name]}. Write {name} there, and save "
            f"that file. It need not have full marks.{alternative}"
        )

    notice = f"This {place} now contains your own {name}, and what it uses, from {answer.origin}."
    if not is_finished(lab):
        check = "its check" if is_file else f'check("{lab.name}")'
        notice += (
            f"\nWarning: {check} has not given it full marks, and a bug in it may cost "
            f"points here too. You can fix it in this {place}.{alternative}"
        )
    return "\n\n".join(answer.program.own), notice


def _messages_that_change(lab: Lab) -> set[str]:
    """Return a lab's given messages that have other fields in a lab that continues it."""
    old_messages = given_messages(statements(given_source(lab)))
    names = set()
    for later_lab in _continuations(lab):
        with suppress(CourseError):  # That lab has not been handed out yet.
            for name, message in given_messages(statements(given_source(later_lab))).items():
                if name in old_messages and message.fields != old_messages[name].fields:
                    names.add(name)
    return names


def is_available(lab: Lab) -> bool:
    """Return whether the reference answer to this lab may be used here."""
    return lab.solved.is_file() and (lab.released or bool(_continuations(lab)))


def _continuations(lab: Lab) -> list[Lab]:
    return [later_lab for later_lab in current_course().labs if lab.name in later_lab.builds_on]
