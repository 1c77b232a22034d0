"""Finds the mistakes in a lab's source that no run of a correct program would reveal."""

import ast
import builtins
import inspect
import linecache
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cached_property, partial
from pathlib import Path
from types import CodeType, FunctionType, MethodType
from typing import Any

from labkit.authoring.exercise import Exercise
from labkit.authoring.parts import Part
from labkit.course.program.definitions import Cell
from labkit.course.program.skipped_cells import needed_names
from labkit.engine.data.tracebacks import SourceLocation, definition_of, function_at, label_of
from labkit.explore.runs.properties import Invariant

# The names that Python and IPython define before a notebook's first cell.
_PREDEFINED_NAMES = {*dir(builtins), "display", "get_ipython"}


def invariant_problems(exercise: Exercise, folder: Path) -> Iterator[str]:
    """Yield a sentence for each invariant that cannot report a violation properly.

    Args:
        exercise: The lab.
        folder: Where the author's own code is. An `assert` elsewhere is ignored.
    """
    linecache.checkcache()  # This process may have read an earlier version of the checks.
    rules = [rule for part in exercise.parts if isinstance(part, Part) for rule in part.rules]
    for invariant in dict.fromkeys(rule for rule in rules if isinstance(rule, Invariant)):
        if place := _first_assert(invariant.condition, folder):
            mistake = (
                f"may reach an `assert` in {place.function}, whose failure would leave a student "
                "without a mark (for an error of the lab itself, raise another exception)"
            )
        elif (place := definition_of(invariant.condition)) and _always_holds(place):
            mistake = "returns only None or True, so it always holds"
        else:
            continue
        yield (
            f"the invariant {invariant.__name__} ({label_of(place.file)}, line {place.line}) "
            f"{mistake}. Return False or a sentence if the invariant is violated."
        )


def _first_assert(condition: Any, folder: Path) -> SourceLocation | None:
    """Find an `assert` in a function, or in a helper in `folder` that it names, directly or not."""
    queue = [(condition, None)]
    visited = set()
    for helper, holder in queue:
        function, owner = _unwrap(helper, holder)
        if not inspect.isfunction(function) or (function, id(owner)) in visited:
            continue
        visited.add((function, id(owner)))
        if (place := definition_of(function)) is None:
            continue
        if not Path(place.file).resolve().is_relative_to(folder.resolve()):
            continue  # A library's assertions are about its own code.
        tree = function_at(place)
        nodes = list(ast.walk(tree)) if tree else []
        if any(map(_catches_assertions, nodes)):
            continue
        for node in nodes:
            if isinstance(node, ast.Assert):
                return SourceLocation(place.file, node.lineno, place.function)
        queue += _named_values(function, owner)
    return None


def _unwrap(value: Any, owner: Any) -> tuple[Any, Any]:
    """Return the function inside a method, a property or a wrapper, and its `self` if known."""
    match value:
        case MethodType():
            return _unwrap(value.__func__, value.__self__)
        case classmethod():
            return _unwrap(value.__func__, owner)
        case partial(func=inner) | cached_property(func=inner) | property(fget=inner):
            return _unwrap(inner, owner)
    return (inspect.unwrap(value) if callable(value) else value), owner


def _catches_assertions(node: ast.AST) -> bool:
    match node:
        case ast.ExceptHandler(type=ast.Name(id="AssertionError" | "Exception")):
            return True
    return False


def _named_values(function: FunctionType, owner: Any) -> list[tuple[Any, Any]]:
    """Return what a function names, each with the object whose attribute it is, or None.

    An attribute is looked up in every object that the function names, since nothing tells which
    of them a local variable holds.

    Args:
        function: A function or a method.
        owner: The object through which it was reached, which a method calls `self`.
    """
    names = list(_names_in(function.__code__))
    variables = [function.__globals__[name] for name in names if name in function.__globals__]
    for cell in function.__closure__ or ():
        with suppress(ValueError):  # The variable was never assigned.
            variables.append(cell.cell_contents)
    attributes = [
        (inspect.getattr_static(variable, name, None), variable)
        for variable in (*variables, owner)
        for name in names
    ]
    return [(variable, None) for variable in variables] + attributes


def _names_in(code: CodeType) -> Iterator[str]:
    """Yield the globals and attributes that code uses, also in its comprehensions and lambdas."""
    yield from code.co_names
    for nested_code in filter(inspect.iscode, code.co_consts):
        yield from _names_in(nested_code)


def _always_holds(place: SourceLocation) -> bool:
    function = function_at(place)
    return function is not None and not any(map(_may_return_violation, ast.walk(function)))


def _may_return_violation(node: ast.AST) -> bool:
    match node:
        case ast.Return(value=None | ast.Constant(value=None | True)):
            return False
    return isinstance(node, ast.Return)


def name_problems(sources: Sequence[str]) -> Iterator[str]:
    """Yield a sentence for each of a notebook's code cells that uses names which none defines."""
    cells = [Cell.parse("", source) for source in sources]
    defined_names = set(_PREDEFINED_NAMES)
    for cell in cells:
        for statement in cell.statements:
            defined_names.update(statement.binds, _indirectly_bound_names(statement.code))
    runs_a_file = any("%run" in source for source in sources)
    if runs_a_file or "*" in defined_names or any(cell.error for cell in cells):
        return  # A file, a star import, or a cell that cannot be analysed, may define any name.

    for number, cell in enumerate(cells, 1):
        # `needed_names` also has the words of quoted annotations, as in `Literal["leader"]`.
        nodes = ast.walk(ast.parse(cell.source))
        variables = {node.id for node in nodes if isinstance(node, ast.Name)}
        if names := sorted((needed_names(cell) & variables) - defined_names):
            yield (
                f"code cell {number} of the solved notebook uses {' and '.join(names)}, which no "
                "cell defines. Correct that cell."
            )


def _indirectly_bound_names(code: ast.stmt) -> Iterator[str]:
    """Yield the names that `global`, `except` and `case` bind, which `Statement.binds` omits."""
    for node in ast.walk(code):
        if isinstance(node, ast.Global):
            yield from node.names
        elif isinstance(node, ast.ExceptHandler | ast.MatchAs | ast.MatchStar) and node.name:
            yield node.name
