"""Finds the statements that look as if they change something, in order to tell the learner.

This decides nothing about what runs. Source code does not show every change, so a report also says
which cells it has judged.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator, Sequence
from types import MappingProxyType

from labkit.course.program.definitions import (
    Definitions,
    Function,
    FunctionOrClass,
    Import,
    Statement,
    assigned_parts,
    evaluated_nodes,
    global_reads,
    roots,
)
from labkit.course.program.imports import notebook_only_module

# With these, a program can see in which order its classes and functions were defined.
_INTROSPECTION = re.compile(r"'(__init_subclass__|__subclasses__|metaclass|globals|modules)'")
# The methods of values that cannot change.
_READING_METHODS = {
    name for kind in (MappingProxyType, frozenset, str, tuple, type) for name in dir(kind)
}


def changed_names(statement: Statement, definitions: Definitions) -> set[str]:
    """Return the globals that a statement assigns, or whose objects it appears to change."""
    nodes = list(evaluated_nodes(statement.code))
    names = _changed_by(nodes, definitions, known={})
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
        decorators = {each for node in nodes for each in getattr(node, "decorator_list", ())}
        for call in _calls(nodes):  # `@on(Ping)` only reads its argument.
            if call not in decorators and roots([call.func, *call.args]) & own_names:
                return True
    if any(_INTROSPECTION.search(statement.tree) for statement in definitions):
        return True
    return any(statement.assigns_into or not statement.replaces for statement in code)


def _changed_by(
    nodes: Sequence[ast.AST], definitions: Definitions, known: dict[Function, set[str]]
) -> set[str]:
    """Return the names, local or global, whose objects some code or what it calls may change.

    `known` has the result for each function that has been visited.
    """
    names = roots(assigned_parts(nodes))
    names.update(*(node.names for node in nodes if isinstance(node, ast.Global)))
    unused_results = {node.value for node in nodes if isinstance(node, ast.Expr)}
    for call in _calls(nodes):
        function = _function_called(call.func, definitions)
        if function is None:
            if call in unused_results or not hasattr(call, "lineno"):  # as for a decorator
                names |= _changed_by_unknown(call, definitions)
            continue
        if function not in known:
            known[function] = set()
            known[function] = _changed_by(list(ast.walk(function)), definitions, known)
        parameters = [parameter.arg for parameter in function.args.args]
        is_of_class = "classmethod" in map(ast.unparse, function.decorator_list)
        passed = dict(
            zip(parameters, [call.func, *call.args] if is_of_class else call.args, strict=False)
        )
        passed |= {str(keyword.arg): keyword.value for keyword in call.keywords}
        names |= roots(passed[name] for name in known[function] & passed.keys())
        names |= known[function] & global_reads(function)
    return names


def _changed_by_unknown(call: ast.Call, definitions: Definitions) -> set[str]:
    """Return `x` for `x.append(1)` and `heappush(x, 1)`, whose code is not in the notebook."""
    origin = next((_code_of(name, definitions) for name in roots([call.func])), None)
    if not isinstance(origin, Import):
        is_method = isinstance(call.func, ast.Attribute) and call.func.attr not in _READING_METHODS
        return roots([call.func]) if is_method else set()
    if notebook_only_module(origin) or "print" in ast.unparse(call.func):
        return set()
    values = {
        name: getattr(_code_of(name, definitions), "value", None) for name in roots(call.args[:1])
    }
    return {name for name, value in values.items() if not isinstance(value, ast.Constant | None)}


def _calls(nodes: Sequence[ast.AST]) -> Iterator[ast.Call]:
    """Yield the calls in some code. A decorator is called too, in a call that has no line."""
    for node in nodes:
        if isinstance(node, ast.Call):
            yield node
        for decorator in getattr(node, "decorator_list", ()):
            yield ast.Call(decorator.func if isinstance(decorator, ast.Call) else decorator)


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
