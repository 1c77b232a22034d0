"""Runs the program of a unit's task or challenge, apart from the notebook's own globals."""

from __future__ import annotations

import linecache
from types import ModuleType
from typing import Any

from labkit.catalog import CourseError
from labkit.catalog.importer import make_course_importable
from labkit.course.program.assembly import source_to_run
from labkit.course.program.definitions import Definitions, Statement
from labkit.course.program.unit_outline import Sources, parse_cell
from labkit.engine.data.course_modules import PROGRAM_MODULE, register_program
from labkit.engine.data.tracebacks import compile_cell


class UnitProgram:
    """A program of which only those statements run that the names which are looked up depend on.

    Attributes:
        namespace: The program's globals.
    """

    def __init__(self, sources: Sources):
        make_course_importable()
        self._module = ModuleType(PROGRAM_MODULE)
        self.namespace = vars(self._module)
        self.namespace["display"] = lambda *_, **__: None
        cells = [parse_cell(label, source) for label, source in sources]
        self._definitions = Definitions(cells)
        self._bindings_only = Definitions(cells, follows_changes=False)
        self._names: list[str] = []
        self._values_bound_by: dict[Statement, dict[str, Any]] = {}

    def find(self, name: str) -> Any:
        """Return the value of a global name, or raise `CourseError` if it has none."""
        register_program(self._module)  # All programs share a name.
        if name not in self._names:
            # A name may be defined twice. Going through all statements again lets each new one see
            # the values that it would see in the notebook, and leaves the last ones in place.
            needed = set(self._bindings_only.select([*self._names, name]))
            for statement in self._definitions.select([*self._names, name]):
                if statement not in self._values_bound_by:
                    self._run(statement, is_needed=statement in needed)
                self.namespace.update(self._values_bound_by[statement])
            self._names.append(name)
        if name not in self.namespace:
            raise CourseError(
                f"The notebook does not define {name}, or computes it from a trial run."
            )
        return self.namespace[name]

    def _run(self, statement: Statement, *, is_needed: bool) -> None:
        cell = self._definitions.cell_of[statement]
        code = compile_cell(cell.label, source_to_run(cell, {statement}, [cell]))
        # A report may also quote the cell's other statements.
        lines = cell.source.splitlines(keepends=True)
        linecache.cache[cell.label] = (len(cell.source), None, lines, cell.label)
        try:
            exec(code, self.namespace)
        except Exception:
            # A mere call, such as `LOG.pop()`, may work only after a trial run.
            if is_needed or statement.assigns_into:
                raise
        bound_names = statement.binds & self.namespace.keys()
        self._values_bound_by[statement] = {name: self.namespace[name] for name in bound_names}
