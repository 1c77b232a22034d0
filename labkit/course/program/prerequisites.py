"""Labs that build on earlier labs: `earlier` and `continue_from`.

When every part of a lab passes, `check` keeps the learner's code in `exercises/passed/`. A later
lab uses that code. Without it, it uses the course's answer if that is available, and otherwise says
which lab to pass first. An answer is available if this copy of the course has the solved notebook,
and the lab is released or a later lab builds on it. Grading always uses the course's answers.

`continue_from` also accepts an answer that has not passed, because the learner goes on editing it.
"""

from __future__ import annotations

import importlib.util
import re
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path
from types import ModuleType
from typing import Any

from labkit.catalog import CourseError, Lab, cells, current_course, reference_module
from labkit.catalog.course import PASSED
from labkit.course.files import sealed
from labkit.course.files.work import write_atomically
from labkit.course.program.assembly import read_notebook, saved_program
from labkit.course.program.definitions import Definitions, Import, Statement, statements
from labkit.course.program.given import given_messages, given_names, given_source
from labkit.course.program.kernel import executed_cells, is_notebook
from labkit.course.program.starter import Starter, count_gaps
from labkit.run_times import INPUT_HISTORY


class NotPassedError(CourseError):
    """An earlier lab's code is needed, but the lab is neither passed nor released."""


def earlier(lab: str, *names: str) -> Any:
    """Get classes or other objects from an earlier lab.

    They come from the learner's own answer once that lab has passed, and from the reference answer
    until then.

    Args:
        lab: The name of the earlier lab.
        *names: The names that it defines.

    Returns:
        The object if one name is given, and otherwise a tuple of the objects.

    Raises:
        LabkitError: There is no such lab or name, or the learner has not passed the lab and its
            answer is not released.
    """
    earlier_lab = current_course().lab(lab)
    caller = sys._getframe(1).f_globals
    own_file = _own_file(earlier_lab)
    if own_file.exists() and _is_learners_code(caller):
        module = _import_own_answer(own_file)
        notice = f"This lab builds on your own solution to {lab}."
        if is_available(earlier_lab):
            notice += f" (To use the reference solution, as grading does, delete {own_file}.)"
    elif is_available(earlier_lab):
        module = reference_module(earlier_lab)
        notice = (
            f"This lab builds on the reference solution to {lab}. Once you pass that lab, it will "
            "build on yours."
        )
    else:
        raise NotPassedError(advice_to_pass(earlier_lab))

    if missing_names := [name for name in names if name not in vars(module)]:
        raise CourseError(f"the lab {lab!r} does not define {' or '.join(missing_names)}")
    if is_notebook(caller) and not sealed.solved():
        print(notice)
    values = tuple(vars(module)[name] for name in names)
    return values[0] if len(values) == 1 else values


def labs_used_by(source: str) -> list[str]:
    """Return the names of the labs that this code passes to `earlier`, without duplicates."""
    return list(dict.fromkeys(re.findall(r"""\bearlier\(\s*["']([^"']+)""", source)))


def continue_from(lab: str, name: str, *, use_reference: bool = False) -> Any:
    """Replace this cell with the learner's own code from an earlier lab, and run it.

    That is the code that last got full marks. If none has, it is the code in that lab's saved
    notebook, with a warning. Without any, the reference answer is used, provided it is released.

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

    given = given_names(earlier_lab).keys() - _extended_messages(earlier_lab, notebook)
    solution = [statement for statement in statements(source) if _is_solution(statement, given)]
    if not any(name in statement.binds for statement in solution):
        raise CourseError(f"the solution to the lab {lab!r} does not define {name}")
    new_cell = "\n\n\n".join(statement.text for statement in solution)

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
    alternative = ""
    if has_reference:
        call = f'continue_from("{lab.name}", "{name}", use_reference=True)'
        alternative = f" Or start from the reference solution: {call}"

    if not (use_reference and has_reference):
        notice = f"This cell now contains your own solution to {lab.name}."
        if _own_file(lab).exists():
            return _own_file(lab).read_text("utf-8"), f"{notice} Continue from there."
        if draft := _saved_draft(lab, name):
            warning = (
                f'Warning: check("{lab.name}") has not given it full marks, and any bug in it will '
                f"cost points here too. You can fix it in this cell.{alternative}"
            )
            return draft, f"{notice}\n{warning}"
    if has_reference and (lab.released or use_reference):
        _, solution = cells.read_sources(lab.solved)
        notice = f"This cell now contains the reference solution to {lab.name}."
        return solution, f"{notice} Continue from there."
    raise CourseError(_advice_to_write(lab, name) + alternative)


def _saved_draft(lab: Lab, name: str) -> str:
    """Return the code of `name` in a lab's saved notebook, or "" if it is missing or unwritten."""
    try:
        program = saved_program(lab, [name], read_notebook(lab.notebook.read_bytes()))
    except (OSError, CourseError):
        return ""
    source = "\n\n".join(program.own)
    starter = Starter.of(lab)
    is_untouched = all(
        statement in starter or isinstance(statement.code, Import)
        for statement in statements(source)
    )
    return "" if program.missing or count_gaps(source) or is_untouched else source


def _advice_to_write(lab: Lab, name: str) -> str:
    """Return a sentence that asks the learner to write the class that a later lab continues."""
    notebook = lab.notebook.relative_to(lab.root).as_posix()
    return (
        f"Do the lab {lab.name} first: complete {name} in {notebook}, and save that notebook. It "
        "need not have full marks."
    )


def _extended_messages(lab: Lab, notebook: Mapping[str, Any]) -> set[str]:
    """Return the lab's given messages that must be copied into the continued solution.

    That is necessary if the notebook got them from `earlier` and the learner has added a field to
    any of them, because in the grader `earlier` returns the course's classes without that field.
    """
    given = given_messages(statements(given_source(lab)))
    own_module = f"passed.{lab.name}"
    own_messages = {
        name for name in given if getattr(notebook.get(name), "__module__", "") == own_module
    }
    is_extended = any(
        list(notebook[name].__struct_fields__) != given[name].fields for name in own_messages
    )
    return own_messages if is_extended else set()


def _is_solution(statement: Statement, given: set[str]) -> bool:
    """Return whether a statement is more than a docstring or a definition of given names."""
    if statement.binds:
        return not statement.binds <= given
    return bool(statement.reads)


def advice_to_pass(lab: Lab) -> str:
    """Return a sentence that asks the learner to pass this lab first, or "" if they have."""
    if _own_file(lab).exists():
        return ""
    notebook = lab.notebook.relative_to(lab.root).as_posix()
    return (
        f'Pass the lab {lab.name} first: when check("{lab.name}") gives full marks in {notebook}, '
        "your code is saved for the labs that build on it."
    )


def save_passing_answer(
    lab: Lab, node_class_names: Iterable[str], notebook: Mapping[str, Any]
) -> str:
    """Save a learner's passing code for later labs.

    The file gets the named node classes, whatever the lab's given cells and solution cells define,
    and everything that those need.

    Returns:
        A note for the learner on where the code is, or "" if this is not a learner's notebook.
    """
    if not _is_learners_code(notebook):
        return ""
    file = _own_file(lab)
    docstring = f'"""My own {lab.name}, kept when all its parts passed."""'
    try:
        candidates = [*given_names(lab), *_solution_names(lab), *node_class_names]
        names = [name for name in candidates if name in notebook and not name.startswith("__")]
        code = as_module(names, notebook)
        write_atomically(file, f"{docstring}\n\n{code}".encode())
    except OSError as error:
        return f"your code cannot be saved for later labs: {error}"
    return f"your code is saved in {file.relative_to(lab.root).as_posix()}"


def _solution_names(lab: Lab) -> list[str]:
    """Return the names that the solution cells of the learner's saved notebook define."""
    try:
        _, solution = cells.read_sources(lab.notebook)
        return sorted(name for statement in statements(solution) for name in statement.binds)
    except (CourseError, SyntaxError):
        return []


def as_module(names: Iterable[str], notebook: Mapping[str, Any]) -> str:
    """Return a standalone module with a notebook's definitions of these names and what they use."""
    selected_statements = Definitions(executed_cells(notebook)).select(names)
    return "\n\n\n".join(statement.text for statement in selected_statements) + "\n"


def is_available(lab: Lab) -> bool:
    """Return whether the reference answer to this lab may be used here."""
    return lab.solved.is_file() and (lab.released or current_course().is_prerequisite(lab))


def _own_file(lab: Lab) -> Path:
    """Return the file in which the learner's passing answer to a lab is kept."""
    return lab.folder.parent / PASSED / f"{lab.name}.py"


def _is_learners_code(caller: Mapping[str, Any]) -> bool:
    """Return whether code with these globals should build on the learner's own answers.

    That holds for a learner's notebook, for a kept answer and for a `given.py`, but not for an
    audit or a reference answer.
    """
    if sealed.solved():
        return False
    module = str(caller.get("__name__"))
    return is_notebook(caller) or module.startswith("passed.") or module.endswith(".given")


def _import_own_answer(file: Path) -> ModuleType:
    spec = importlib.util.spec_from_file_location(f"passed.{file.stem}", file)
    assert spec is not None and spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    sys.modules[spec.name] = module
    spec.loader.exec_module(module)
    return module
