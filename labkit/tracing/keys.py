"""Evaluates the key of an expression such as `self.log[msg.index - 1]`, if that is harmless."""

from __future__ import annotations

import ast
from collections.abc import Mapping
from typing import Any

from labkit.node import Node
from labkit.tracing.contents import (
    MISSING,
    attributes_of,
    base_of,
    is_plain_key,
    item_of,
    shape_of,
    size_of,
)


def evaluate_key(expression: ast.expr, variables: Mapping[str, Any]) -> Any:
    """Return the value of a key, or MISSING if only the program's own code could compute it."""
    key = _evaluate(expression, variables)
    return key if is_plain_key(key) else MISSING


def _evaluate(expression: ast.expr, variables: Mapping[str, Any]) -> Any:
    match expression:
        case ast.Name(id=name):
            return variables.get(name, MISSING)
        case ast.Constant(value=value):
            return value
        case ast.Attribute(value=owner, attr=name):
            return _attribute(_evaluate(owner, variables), name)
        case ast.Tuple(elts=elements):
            return tuple(_evaluate(element, variables) for element in elements)
        case ast.Subscript(value=container, slice=key):
            return _item(_evaluate(container, variables), evaluate_key(key, variables))
        case ast.Call(func=ast.Name(id="len"), args=[argument]):
            container = _evaluate(argument, variables)
            return size_of(container) if _is_built_in(container) else MISSING
        case ast.UnaryOp(op=ast.USub(), operand=operand):
            return _add(0, _evaluate(operand, variables), sign=-1)
        case ast.BinOp(left=left, op=ast.Add() | ast.Sub() as operator, right=right):
            sign = 1 if isinstance(operator, ast.Add) else -1
            return _add(_evaluate(left, variables), _evaluate(right, variables), sign)
        case _:
            return MISSING


def _attribute(owner: Any, name: str) -> Any:
    kind: type = type(owner)
    if issubclass(kind, Node):
        if name == "id" and kind.id is Node.id:
            return owner.id
        return attributes_of(owner).get(name, MISSING)
    if issubclass(kind, tuple) and name in getattr(kind, "_fields", ()):
        return item_of(owner, kind._fields.index(name))  # type: ignore[attr-defined]
    if shape_of(kind) == "object":
        return attributes_of(owner).get(name, MISSING)
    return MISSING


def _item(container: Any, key: Any) -> Any:
    if key is MISSING or not _is_built_in(container):
        return MISSING
    return item_of(container, key)


def _is_built_in(container: Any) -> bool:
    """Return whether this is a container whose methods the program has not overridden."""
    kind: type = type(container)
    return base_of(kind) is not None and kind.__module__ in ("builtins", "collections")


def _add(left: Any, right: Any, sign: int) -> Any:
    if type(left) is int and type(right) is int:
        return left + sign * right
    return MISSING
