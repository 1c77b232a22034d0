"""Evaluates an expression such as `self.log[msg.index - 1].term`, if that is harmless.

The result is MISSING whenever only the program's own code could compute it, as for a property, an
overridden `__getitem__`, or a key that a `defaultdict` lacks.
"""

from __future__ import annotations

import ast
from collections.abc import Mapping
from types import FunctionType, MemberDescriptorType
from typing import Any

from labkit.engine.data.definition import MAPPINGS
from labkit.engine.runtime.disk import CorruptDisk, Disk, stored_items, stored_key, unreadable_keys
from labkit.engine.runtime.timers import Timer
from labkit.node import Node
from labkit.tracing.contents import (
    MISSING,
    attributes_of,
    base_of,
    has_plain_keys,
    is_plain_key,
    item_of,
    shape_of,
    size_of,
)

# `isinstance` is slow for an abstract base class such as that of `Disk`.
DISK_TYPES = (Disk, CorruptDisk)
# These only look something up in the engine.
_HARMLESS_PROPERTIES = {name: vars(Node)[name] for name in ("id", "peers", "now", "disk")}


def evaluate_key(expression: ast.expr, variables: Mapping[str, Any]) -> Any:
    """Return the value of a key, or MISSING if it cannot be computed or hashed harmlessly."""
    key = evaluate(expression, variables)
    return key if is_plain_key(key) else MISSING


def evaluate(expression: ast.expr, variables: Mapping[str, Any]) -> Any:
    """Return the value of an expression, or MISSING."""
    match expression:
        case ast.Name(id=name):
            return variables.get(name, MISSING)
        case ast.Constant(value=value):
            return value
        case ast.Attribute(value=owner, attr=name):
            return _attribute(evaluate(owner, variables), name)
        case ast.Tuple() | ast.List() | ast.Dict():
            return _display(expression, variables)
        case ast.Subscript(value=sequence, slice=ast.Slice() as bounds):
            return _slice(evaluate(sequence, variables), bounds, variables)
        case ast.Subscript(value=container, slice=key):
            return _item(evaluate(container, variables), evaluate_key(key, variables))
        case ast.Call():
            return _call(expression, variables)
        case ast.UnaryOp(op=ast.USub(), operand=operand):
            return _add(0, evaluate(operand, variables), sign=-1)
        case ast.BinOp(left=left, op=ast.Add() | ast.Sub() as operator, right=right):
            sign = 1 if isinstance(operator, ast.Add) else -1
            return _add(evaluate(left, variables), evaluate(right, variables), sign)
        case _:
            return MISSING


def _display(display: ast.Tuple | ast.List | ast.Dict, variables: Mapping[str, Any]) -> Any:
    """Evaluate a key such as `(view, n)`, or the default in `self.disk.get("log", [])`."""
    if isinstance(display, ast.Dict):
        return MISSING if display.keys else {}
    items = [evaluate(element, variables) for element in display.elts]
    if any(item is MISSING for item in items):
        return MISSING
    return tuple(items) if isinstance(display, ast.Tuple) else items


def _call(call: ast.Call, variables: Mapping[str, Any]) -> Any:
    match call:
        case ast.Call(func=ast.Name(id="len"), args=[argument]) if variables.get("len", len) is len:
            container = evaluate(argument, variables)
            if type(container) in (str, bytes):
                return len(container)
            return size_of(container) if _is_built_in(container) else MISSING
        case ast.Call(func=ast.Attribute(value=owner, attr="get"), args=[key, *rest], keywords=[]):
            default = evaluate(rest[0], variables) if rest else None
            mapping = evaluate(owner, variables)
            if type(mapping) in DISK_TYPES or base_of(type(mapping)) in MAPPINGS:
                return _item(mapping, evaluate_key(key, variables), default)
    return MISSING


def _attribute(owner: Any, name: str) -> Any:
    kind: type = type(owner)
    if issubclass(kind, tuple) and name in getattr(kind, "_fields", ()):
        return item_of(owner, kind._fields.index(name))  # type: ignore[attr-defined]
    if kind is Timer and name == "pending":
        return owner.pending
    is_node = issubclass(kind, Node)
    if not is_node and shape_of(kind) != "object":
        return MISSING
    if type(kind.__getattribute__) is FunctionType:
        return MISSING

    inherited = _class_attribute(kind, name)
    if is_node and inherited is _HARMLESS_PROPERTIES.get(name):
        return _engine_attribute(owner, name)
    inherited_kind = type(inherited)
    if inherited is MISSING or not hasattr(inherited_kind, "__get__"):
        return attributes_of(owner).get(name, inherited)
    # A descriptor comes before the object's own attribute only if it can also be set.
    if inherited_kind is MemberDescriptorType or not hasattr(inherited_kind, "__set__"):
        return attributes_of(owner).get(name, MISSING)
    return MISSING


def _engine_attribute(node: Node, name: str) -> Any:
    try:
        return getattr(node, name)
    except AttributeError:  # The program has created this node itself, so it has no process.
        return MISSING


def _class_attribute(kind: type, name: str) -> Any:
    for base in kind.__mro__:
        if (attribute := base.__dict__.get(name, MISSING)) is not MISSING:
            return attribute
    return MISSING


def _item(container: Any, key: Any, default: Any = MISSING) -> Any:
    if key is MISSING:
        return MISSING
    if type(container) in DISK_TYPES:
        key = stored_key(container, key)
        if key in unreadable_keys(container):
            return MISSING
        container = stored_items(container)
    if not _is_built_in(container) or shape_of(type(container)) == "set":
        return MISSING
    item = item_of(container, key)
    if item is not MISSING or default is MISSING:
        return item
    return default if has_plain_keys(container) else MISSING  # Another key may equal this one.


def _slice(sequence: Any, bounds: ast.Slice, variables: Mapping[str, Any]) -> Any:
    parts = (bounds.lower, bounds.upper, bounds.step)
    start, stop, step = (part and evaluate(part, variables) for part in parts)
    are_indices = all(index is None or type(index) is int for index in (start, stop, step))
    if type(sequence) in (list, tuple, str, bytes) and are_indices and step != 0:
        return sequence[start:stop:step]
    return MISSING


def _is_built_in(container: Any) -> bool:
    """Return whether this is a container whose methods the program has not overridden."""
    kind: type = type(container)
    return base_of(kind) is not None and kind.__module__ in ("builtins", "collections")


def _add(left: Any, right: Any, sign: int) -> Any:
    if type(left) is int and type(right) is int:
        return left + sign * right
    return MISSING
