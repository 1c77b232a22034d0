"""Runs a learner's program in the notebook's own process, in a fresh namespace, and finds its
classes.
"""

from __future__ import annotations

import linecache
import re
import sys
import traceback
from collections.abc import Callable, Mapping, Sequence
from functools import cache
from types import ModuleType
from typing import Any

from labkit.authoring.labs import load
from labkit.catalog import CourseError, Lab, cells, current_course
from labkit.course.imports import refuse_unavailable_imports
from labkit.course.kernel import changed_since, executed_cells, failed_cell
from labkit.course.prerequisites import is_available, not_passed
from labkit.course.program import Program, assemble
from labkit.node import Node, as_node, undefined_node

Find = Callable[[str], type[Node]]


def executed_program(lab: Lab, names: Sequence[str], notebook: Mapping[str, Any]) -> Program:
    """The program for `names` in the cells as this notebook last executed them.

    Raises `CourseError` if a cell that it needs has not run, has failed, or has run out of order,
    or if it changes a given message in a way that is not allowed.
    """
    executed = executed_cells(notebook)
    program, definitions = assemble(lab, names, executed, saved=False)
    selected = definitions.select(names)
    unknown = {
        name
        for one in selected
        for name in one.reads
        if name not in notebook and not definitions.of(name)
    }
    needed = [*names, *sorted(unknown.union(*(one.binds for one in selected)) - {*names, "*"})]
    failed = failed_cell(needed, executed, notebook, exempt=unknown.union(program.missing))
    absent = _not_defined(lab, program, notebook) if program.missing else ""
    if (
        problem := failed
        or absent
        or changed_since(selected, definitions)
        or "".join(program.objections[:1])
    ):
        raise CourseError(problem)
    return program


def _not_defined(lab: Lab, program: Program, notebook: Mapping[str, Any]) -> str:
    name = program.missing[0]
    if name in notebook:
        return (
            f"{name} comes from another file or from a trial run, so it is not graded. Define it "
            "in a cell."
        )
    continued = (
        cells.continued_lab(cells.read(lab.notebook))
        if lab.builds_on and lab.notebook.is_file()
        else None
    )
    earlier = map(current_course().lab, [continued] if continued else unreleased(program))
    advice = next(filter(None, map(not_passed, earlier)), "")
    what = name if name[0].islower() else f"class {name}"
    return (
        f"This notebook has no {what} yet. "
        f"{advice or 'Run the cell that defines it, then this one again.'}"
    )


def run_program(program: Program, *, own_earlier_labs: bool = True) -> Find:
    """Run a program, and return a function that finds its node classes by name.

    own_earlier_labs: whether `earlier` gives the learner's own code for labs that they have passed.
    Raises `CourseError`, with the learner's line, if it raises or imports what the grader does not
    provide.
    """
    refuse_unavailable_imports(program.own)
    module = ModuleType("passed.__main__" if own_earlier_labs else "submitted.__main__")
    sys.modules[module.__name__] = module  # where the declared types of messages are looked up
    vars(module)["display"] = lambda *_, **__: None
    given: dict[str, Any] = {}  # a program cannot replace the lab's own nodes
    for name, source in program.cells:
        linecache.cache[name] = len(source), None, source.splitlines(keepends=True), name
        try:
            exec(compile(source, name, "exec", dont_inherit=True), vars(module))
        except CourseError:
            raise
        except Exception as error:
            raise CourseError(_does_not_run(error, program)) from None
        if name in program.given:
            given = {key: value for key, value in vars(module).items() if key not in program.names}
    return _finder(vars(module) | given | {name: undefined_node(name) for name in program.missing})


def _does_not_run(error: Exception, program: Program) -> str:
    frames = traceback.extract_tb(error.__traceback__)
    own = [frame for frame in frames if frame.filename in dict(program.cells)]
    where = (
        f"Line {own[-1].lineno} of {own[-1].filename} (`{own[-1].line}`)"
        if own
        else "Your solution"
    )
    advice = "Correct it and run that cell again."
    if isinstance(error, NameError):
        advice = (
            "Check the spelling, and run the cell that defines that name. It must not depend on "
            "a trial run."
        )
    return f"{where} raises {type(error).__name__}: {str(error).rstrip('.')}. {advice}"


def _finder(namespace: Mapping[str, Any]) -> Find:
    @cache
    def find(name: str) -> type[Node]:
        if name not in namespace:
            raise CourseError(
                f"This notebook has no class {name} yet. Run the cell that defines it, then this "
                "one again."
            )
        found = as_node(name, namespace[name])
        if not (isinstance(found, type) and issubclass(found, Node)):
            raise CourseError(
                f"{name} is not a subclass of Node. Define it as `class {name}(Node):`."
            )
        return found

    return find


def answer(
    lab: Lab, names: Sequence[str], notebook: Mapping[str, Any], *, as_graded: bool = False
) -> tuple[Find, Program]:
    """The classes and the program that the globals `notebook` hold for `names`.

    Raises `CourseError`.

    as_graded: build on the course's answers to earlier labs, as the referee does when it marks a
    defence. Outside IPython there are no cells, so the classes are taken as they are and the
    program is empty.
    """
    program = executed_program(lab, names, notebook) if "_ih" in notebook else Program()
    if as_graded and (lacking := unreleased(program)):
        raise CourseError(
            f"A defence in class is marked with the reference solution to {lacking[0]}, which "
            "your copy of the course does not include. Ask your instructor to release it. You "
            f"can practise with defend({lab.name!r})."
        )
    find = (
        run_program(program, own_earlier_labs=not as_graded) if program.cells else _finder(notebook)
    )
    for name in names:
        find(name)
    return find, program


def classes(notebook: Mapping[str, Any], lab: Lab, *, as_graded: bool = False) -> Find:
    """The classes of the learner's whole `answer`."""
    return answer(lab, load(lab.name).nodes, notebook, as_graded=as_graded)[0]


def earlier_labs(program: Program) -> list[str]:
    """The labs from which a program takes classes with `earlier`."""
    text = "\n".join(source for _, source in program.cells)
    return list(dict.fromkeys(re.findall(r"""\bearlier\(\s*["']([^"']+)""", text)))


def unreleased(program: Program) -> list[str]:
    """Those of the `earlier_labs` whose solutions this copy of the course does not have."""
    return [name for name in earlier_labs(program) if not is_available(current_course().lab(name))]
