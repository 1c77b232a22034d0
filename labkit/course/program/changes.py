"""Finds the statements that look as if they change something, in order to tell the learner.

This decides nothing about what runs. Source code does not show every change, so a report also says
which cells it has judged.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Collection, Iterator, Sequence

from labkit.course.program.definitions import (
    Definitions,
    Function,
    FunctionOrClass,
    Import,
    Statement,
    assigned_parts,
    called_for_effect,
    evaluated_nodes,
    roots,
)
from labkit.course.program.imports import notebook_only_module

# With these, a program can see in which order its classes and functions were defined.
_INTROSPECTION = re.compile(r"'(__init_subclass__|__subclasses__|metaclass|globals|modules)'")


def changed_names(statement: Statement, definitions: Definitions) -> set[str]:
    """Return the globals that a statement assigns, or whose objects it appears to change."""
    nodes = list(evaluated_nodes(statement.code))
    names = _changed_by(nodes, definitions, callers=())
    if not isinstance(statement.code, FunctionOrClass | Import):
        names |= statement.binds
    for node in nodes:  # as in `for cls in (Client, Server): cls.timeout = 1`
        if isinstance(node, ast.For) and roots([node.target]) & statement.assigns_into:
            names |= roots(getattr(node.iter, "elts", [node.iter]))
    return names


def may_depend_on_order(code: Sequence[Statement], given: Sequence[Statement]) -> bool:
    """Return whether some statements do more than define names, as a registering decorator does."""
    definitions = [each for each in [*given, *code] if not isinstance(each.code, Import)]
    own_names = {name for statement in definitions for name in statement.binds}
    for statement in code:
        nodes = list(evaluated_nodes(statement.code))
        decorators = [each for node in nodes for each in getattr(node, "decorator_list", ())]
        only_reading = {each.func for each in decorators if isinstance(each, ast.Call)}  # `@on(X)`
        for callee, arguments in _calls(nodes):
            if roots([callee] if callee in only_reading else [callee, *arguments]) & own_names:
                return True
    if any(_INTROSPECTION.search(statement.tree) for statement in definitions):
        return True
    return any(statement.assigns_into or not statement.replaces for statement in code)


def _changed_by(
    nodes: Sequence[ast.AST], definitions: Definitions, callers: Collection[Function]
) -> set[str]:
    """Return the names, local or global, whose objects some code or what it calls may change."""
    names = roots(assigned_parts(nodes))
    names.update(*(node.names for node in nodes if isinstance(node, ast.Global)))
    for_effect = {
        node.value.func
        for node in nodes
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call)
    }
    for_effect.update(called_for_effect(nodes))
    for callee, arguments in _calls(nodes):
        function = _function_called(callee, definitions)
        if function is None and callee in for_effect:
            names |= _changed_by_unknown(callee, arguments, definitions)
        elif function is not None and function not in callers:
            body = list(ast.walk(function))
            changed = _changed_by(body, definitions, [*callers, function])
            parameters = [parameter.arg for parameter in function.args.args]
            if "classmethod" in map(ast.unparse, function.decorator_list):
                arguments = [callee, *arguments]
            passed = zip(parameters, arguments, strict=False)
            names |= roots(argument for parameter, argument in passed if parameter in changed)
            names |= changed.difference(parameters)
    return names


def _changed_by_unknown(
    callee: ast.expr, arguments: Sequence[ast.expr], definitions: Definitions
) -> set[str]:
    """Return `x` for `x.append(1)` and `heappush(x, 1)`, whose code is not in the notebook."""
    origin = next((_code_of(name, definitions) for name in roots([callee])), None)
    if not isinstance(origin, Import):
        return roots([callee]) if isinstance(callee, ast.Attribute) else set()
    if notebook_only_module(origin) or "print" in ast.unparse(callee):
        return set()
    values = {
        name: getattr(_code_of(name, definitions), "value", None) for name in roots(arguments[:1])
    }
    return {name for name, value in values.items() if not isinstance(value, ast.Constant | None)}


def _calls(nodes: Sequence[ast.AST]) -> Iterator[tuple[ast.expr, list[ast.expr]]]:
    """Yield what some code calls, with the positional arguments. A decorator is called too."""
    for node in nodes:
        if isinstance(node, ast.Call):
            yield node.func, node.args
        elif isinstance(node, FunctionOrClass):
            yield from ((decorator, []) for decorator in node.decorator_list)


def _function_called(callee: ast.expr, definitions: Definitions) -> Function | None:
    """Return the learner's function or method that `f` or `C.f` stands for, if there is one."""
    match callee:
        case ast.Name(id=name) if isinstance(code := _code_of(name, definitions), Function):
            return code
        case ast.Attribute(value=ast.Name(id=name), attr=attribute):
            for member in getattr(_code_of(name, definitions), "body", ()):
                if isinstance(member, Function) and member.name == attribute:
                    return member
    return None


def _code_of(name: str, definitions: Definitions) -> ast.stmt | None:
    definition = definitions.last(name)
    return None if definition is None else definition.code
