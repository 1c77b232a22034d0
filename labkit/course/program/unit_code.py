"""Finds a unit's classes and functions, whether or not the notebook has run their cells.

So the challenge that opens a unit can run the code that the learner reads further down.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cached_property, lru_cache
from typing import Any

from labkit.catalog import CourseError, Unit, cells
from labkit.catalog.importer import make_course_importable
from labkit.course.program.definitions import Cell, Definitions, Statement
from labkit.engine.data.tracebacks import compile_cell


def finder(unit: Unit, notebook: Mapping[str, Any]) -> Callable[[str], Any]:
    """Return the `find` that a unit's challenges get.

    Args:
        unit: A unit of the current course.
        notebook: The globals of its notebook, or {} if there is none. They are never changed.

    Returns:
        A function that returns what the notebook calls by a name at this moment. If the name's
        cell has not run, the function builds it from the unit's given code. It raises CourseError
        for a name that is not given, such as the answer to a task.
    """
    return _UnitCode(unit, notebook).find


class _UnitCode:
    """A copy of a notebook's globals, to which missing definitions are added on demand."""

    def __init__(self, unit: Unit, notebook: Mapping[str, Any]):
        self._unit = unit
        # Rewinding must repeat the same program, even if the notebook has redefined it since.
        self._namespace = {"__name__": "__main__", **notebook}
        self._notebook_names = set(notebook)
        self._settled_names: set[str] = set()

    def find(self, name: str) -> Any:
        if name not in self._settled_names:
            self._build(name)
        return self._namespace[name]

    @cached_property
    def _definitions(self) -> Definitions:
        # Where there is a solved notebook, the learner's is generated and may be out of date.
        file = self._unit.solved if self._unit.solved.is_file() else self._unit.notebook
        sources = cells.texts(file, "code") if file.is_file() else []
        return Definitions([_as_handed_out(source) for source in sources])

    def _build(self, name: str) -> None:
        """Run the definitions that a name needs and the notebook lacks. All others are shared."""
        needed_names = self._needed_by(name) - self._settled_names
        missing_names = {needed for needed in needed_names if not self._can_share(needed)}
        for missing_name in sorted(missing_names):
            if not self._is_given(missing_name):
                raise CourseError(
                    f"This challenge needs {missing_name}, which is not defined yet. Run the cells "
                    "above in order (Run ▸ Run All Above Selected Cell), then this one again."
                )

        for statement in self._definitions.select([name]):
            if written_names := (statement.binds or statement.mutates) & missing_names:
                self._run(statement, min(written_names))
        self._settled_names |= needed_names

    def _needed_by(self, name: str) -> set[str]:
        """Return a name, and those of the unit's names that it uses directly or indirectly."""
        statements = self._definitions.select([name])
        read_names = {read for statement in statements for read in statement.reads}
        bound_names = {bound for statement in statements for bound in statement.binds}
        return {name} | (read_names & bound_names)

    def _can_share(self, name: str) -> bool:
        """Return whether to use the notebook's object, which sees only the notebook's names."""
        if name not in self._notebook_names:
            return False
        return self._needed_by(name) <= self._notebook_names or not self._is_given(name)

    def _is_given(self, name: str) -> bool:
        definition = self._definitions.last(name)
        return definition is not None and not cells.unwritten(definition.text)

    def _run(self, statement: Statement, name: str) -> None:
        make_course_importable()
        try:
            exec(compile_cell(f"the definition of {name}", statement.text), self._namespace)
        except Exception as error:
            raise CourseError(
                f"This challenge needs {name}, whose definition raises {type(error).__name__}: "
                f"{error}. Correct its cell and run it, then this one again."
            ) from error


@lru_cache(maxsize=4096)
def _as_handed_out(source: str) -> Cell:
    """Parse a cell as a learner gets it: without its solution, and empty if it is a prediction."""
    source = cells.standard_markers(source)
    if cells.has_solution(source):
        source = cells.without_solution(source, errors=False)
    cell = Cell.parse("", source)
    if any("predict" in statement.eager for statement in cell.statements):
        return Cell("", "")
    return cell
