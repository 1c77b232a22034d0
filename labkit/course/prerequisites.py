"""Labs that build on earlier labs: `earlier` and `continue_from`.

When every part of a lab passes, `check` keeps the learner's code in `exercises/passed/`. A later
lab uses that code. Without it, it uses the course's answer if that is available, and otherwise says
which lab to pass first. An answer is available if this copy of the course has the solved notebook,
and the lab is released or a later lab builds on it. Grading always uses the course's answers.
"""

from __future__ import annotations

import importlib.util
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path
from types import ModuleType
from typing import Any

from labkit.catalog import CourseError, Lab, cells, current_course, import_file
from labkit.course import sealed
from labkit.course.definitions import Definitions, Statement, statements
from labkit.course.given import given_messages, given_names, given_source
from labkit.course.kernel import executed_cells


def earlier(lab: str, *names: str) -> Any:
    """What the earlier lab `lab` defines under these names: one object, or a tuple of several.

    They are the learner's own once that lab has passed, and the course's until then. Raises
    `LabkitError` if there is no such lab or name, or the learner has not passed the lab and its
    answer is not released.
    """
    found = current_course().lab(lab)
    caller = sys._getframe(1).f_globals
    own = _own_file(found)
    if own.exists() and _is_learners(caller):
        module = _loaded(own)
        said = f"This lab builds on your own solution to {lab}."
        said += (
            f" (To use the reference solution, as grading does, delete {own}.)"
            if is_available(found)
            else ""
        )
    elif is_available(found):
        module = import_file(found, "reference")
        said = (
            f"This lab builds on the reference solution to {lab}. Once you pass that lab, it will "
            "build on yours."
        )
    else:
        raise CourseError(not_passed(found))
    if missing := [name for name in names if name not in vars(module)]:
        raise CourseError(f"the lab {lab!r} does not define {' or '.join(missing)}")
    if "_ih" in caller and not sealed.solved():
        print(said)
    values = tuple(vars(module)[name] for name in names)
    return values[0] if len(values) == 1 else values


def continue_from(lab: str, name: str, *, use_reference: bool = False) -> Any:
    """Replace this cell with the learner's own code from the earlier lab `lab`, run it, and return
    its `name`.

    If that lab has not passed, a released answer is used. In self-study, `use_reference=True` asks
    for the course's answer. Raises `LabkitError` if there is no such lab or name, or no code that
    may be used.
    """
    found = current_course().lab(lab)
    notebook = sys._getframe(1).f_globals
    own = _own_file(found)
    available = is_available(found)
    if own.exists() and not (use_reference and available):
        text = own.read_text("utf-8")
        whose = f"your own solution to {lab}"
    elif available and (found.released or use_reference):
        text = cells.read_sources(found.solved)[1]
        whose = f"the reference solution to {lab}"
    else:
        request = (
            f" Or start from the reference solution: continue_from({lab!r}, {name!r}, "
            "use_reference=True)" * available
        )
        raise CourseError(not_passed(found) + request.replace("'", '"'))
    given = given_names(found).keys() - _extended(found, notebook)
    new = [one for one in statements(text) if not _is_given(one, given)]
    if not any(name in one.binds for one in new):
        raise CourseError(f"the solution to the lab {lab!r} does not define {name}")
    text = "\n\n\n".join(one.text for one in new)
    if "_ih" in notebook:
        shell = notebook["get_ipython"]()
        shell.set_next_input(text, replace=True)
        notebook["_ih"][-1] = text  # this is the cell now, and its classes are defined here
        print(f"This cell now contains {whose}. Continue from there.")
        shell.run_cell(text, store_history=False)
    else:
        exec(text, notebook)
    return notebook[name]


def _extended(lab: Lab, notebook: Mapping[str, Any]) -> set[str]:
    """The lab's given messages, if the notebook has got them from `earlier` and the learner has
    added a field to one.

    They must then be part of the solution, because in the grader `earlier` gives the course's
    classes.
    """
    given = given_messages(statements(given_source(lab)))
    own = [
        name
        for name in given
        if getattr(notebook.get(name), "__module__", "") == f"passed.{lab.name}"
    ]
    return (
        set(own)
        if any([*notebook[name].__struct_fields__] != given[name].fields for name in own)
        else set()
    )


def not_passed(lab: Lab) -> str:
    """A sentence that asks the learner to pass this lab first; "" if they have."""
    if _own_file(lab).exists():
        return ""
    return (
        f'Pass the lab {lab.name} first: when check("{lab.name}") gives full marks in '
        f"{lab.notebook.relative_to(lab.root).as_posix()}, your code is saved for the labs that build on it."
    )


def keep(lab: Lab, nodes: Iterable[str], notebook: Mapping[str, Any]) -> str:
    """Keep a learner's passing code for later labs, and return a sentence that says where.

    That is the classes `nodes`, whatever the lab's given cells and solution cells define, and all
    that these need.
    """
    if not _is_learners(notebook):
        return ""
    file = _own_file(lab)
    try:
        names = [
            name
            for name in (*given_names(lab), *_stub_names(lab), *nodes)
            if not name.startswith("__")
        ]
        text = as_module([name for name in names if name in notebook], notebook)
        file.parent.mkdir(exist_ok=True)
        file.write_text(
            f'"""My own {lab.name}, kept when all its parts passed."""\n\n{text}', "utf-8"
        )
    except OSError as error:
        return f"your code cannot be saved for later labs: {error}"
    return f"your code is saved in {file.relative_to(lab.root).as_posix()}"


def _stub_names(lab: Lab) -> list[str]:
    """The names that the solution cells of the lab's saved notebook define."""
    try:
        return sorted(
            name for one in statements(cells.read_sources(lab.notebook)[1]) for name in one.binds
        )
    except (CourseError, SyntaxError):
        return []


def _own_file(lab: Lab) -> Path:
    return lab.folder.parent / "passed" / f"{lab.name}.py"


def is_available(lab: Lab) -> bool:
    """Whether the course's answer to this lab may be used here."""
    return lab.solved.is_file() and (lab.released or current_course().is_prerequisite(lab))


def _is_given(one: Statement, given: Iterable[str]) -> bool:
    """Whether a statement is not part of a solution: a docstring, or a definition that the lab
    gives.
    """
    return one.binds <= {*given} if one.binds else not one.reads


def as_module(names: Iterable[str], notebook: Mapping[str, Any]) -> str:
    """What the cells of a notebook define under these names, and all that it needs, as a file that
    runs by itself.
    """
    return (
        "\n\n\n".join(one.text for one in Definitions(executed_cells(notebook)).select(names))
        + "\n"
    )


def _is_learners(caller: Mapping[str, Any]) -> bool:
    """Whether these are the globals of a learner's notebook (IPython keeps its cells in `_ih`), of
    a lab that was kept, or of a `given.py`.

    An audit and a reference answer are none of these.
    """
    module = str(caller.get("__name__"))
    return (
        "_ih" in caller or module.startswith("passed.") or module.endswith(".given")
    ) and not sealed.solved()


def _loaded(file: Path) -> ModuleType:
    spec = importlib.util.spec_from_file_location(f"passed.{file.stem}", file)
    assert spec is not None and spec.loader is not None
    module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
