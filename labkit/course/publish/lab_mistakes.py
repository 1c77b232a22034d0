"""Finds the mistakes in a lab's source that no run of a correct program would reveal."""

import ast
import builtins
import linecache
from collections.abc import Iterator, Sequence

from labkit.authoring.exercise import Exercise
from labkit.authoring.parts import Part
from labkit.course.program.definitions import Cell
from labkit.course.program.skipped_cells import needed_names
from labkit.engine.data.tracebacks import definition_of, function_at, label_of
from labkit.explore.runs.properties import Invariant

# The names that Python and IPython define before a notebook's first cell.
_PREDEFINED_NAMES = {*dir(builtins), "display", "get_ipython"}


def invariant_problems(exercise: Exercise) -> Iterator[str]:
    """Yield a sentence for each invariant that computes a condition, and forgets to return it."""
    linecache.checkcache()  # This process may have read an earlier version of the checks.
    rules = [rule for part in exercise.parts if isinstance(part, Part) for rule in part.rules]
    for invariant in dict.fromkeys(rule for rule in rules if isinstance(rule, Invariant)):
        if hasattr(invariant.condition, "__wrapped__"):
            continue  # Its decorator decides what the result means.
        place = definition_of(invariant.condition)
        if place and (function := function_at(place)) and _ignores_condition(function):
            yield (
                f"the invariant {invariant.__name__} ({label_of(place.file)}, line {place.line}) "
                "ignores the result of its condition. Return or assert the condition, because an "
                "invariant that only returns None or True always holds."
            )


def _ignores_condition(function: ast.FunctionDef | ast.AsyncFunctionDef) -> bool:
    # The lack of a `return` alone proves nothing, because a helper may assert.
    nodes = [node for statement in function.body for node in ast.walk(statement)]
    if any(map(_may_report_violation, nodes)):
        return False
    if not any(map(_may_call_helper, nodes)):
        return True
    match function.body[-1]:
        case ast.If(body=[ast.Return()], orelse=[]):
            return True
    return any(isinstance(node, ast.Expr) and _is_condition(node.value) for node in nodes)


def _may_call_helper(node: ast.AST) -> bool:
    match node:
        case ast.Call(func=ast.Name(id=name)):
            return name in ("map", "filter") or not hasattr(builtins, name)
        case ast.Expr(value=ast.Call(func=ast.Attribute())):
            return True
        case ast.Call(func=ast.Attribute(attr=name)):
            return not any(hasattr(kind, name) for kind in (dict, list, set, str))
    return isinstance(node, ast.Call)


def _is_condition(expression: ast.expr) -> bool:
    match expression:
        case ast.Call(func=ast.Name(id="all" | "any" | "bool")):
            return True
        case ast.BoolOp(values=[*_, last]):
            return _is_condition(last)
    return isinstance(expression, ast.Compare | ast.UnaryOp)


def _may_report_violation(node: ast.AST) -> bool:
    match node:
        case ast.Return(value=None | ast.Constant(value=None | True)):
            return False
    return isinstance(node, ast.Return | ast.Assert | ast.Raise)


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
    """Yield the names that `global`, `except`, `case` and the body of a class bind."""
    for node in ast.walk(code):
        if isinstance(node, ast.Global):
            yield from node.names
        elif isinstance(node, ast.ClassDef):
            for statement in Cell.parse("", "\n".join(map(ast.unparse, node.body))).statements:
                yield from statement.binds
        elif isinstance(node, ast.ExceptHandler | ast.MatchAs | ast.MatchStar) and node.name:
            yield node.name
