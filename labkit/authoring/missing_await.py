"""Detects a missing `await`, as in a bare `self.sleep(0.1)`, for which Python gives only a warning."""

from __future__ import annotations

import ast
import linecache
from collections.abc import Iterable

from labkit.catalog.cells import python_only
from labkit.node import Node

AWAITED = ("sleep", "call", "receive")  # what a node can only await


def find_missing_await(source: str) -> str:
    """Describe a line that lacks an `await`, or calls a timer's method instead of passing it; "" if there is none."""
    try:
        tree = ast.parse(python_only(source))
    except SyntaxError:
        return ""
    for node in ast.walk(tree):
        if not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Call)):
            continue
        called = node.value.func
        if _is_timer(node.value):
            method = ast.unparse(node.value.args[1])
            return (
                f"Line {node.lineno} calls `{method}` at once. A timer needs the method itself, without parentheses: "
                f"`{ast.unparse(called)}(..., {method.partition('(')[0]})`"
            )
        if isinstance(called, ast.Attribute) and called.attr in AWAITED and ast.unparse(called.value) == "self":
            return f"Line {node.lineno} lacks an `await`: `{ast.unparse(node.value)}` does nothing without it"
    return ""


def _is_timer(call: ast.Call) -> bool:
    """Whether this is `self.after(0.1, self.tell())`."""
    names = ast.unparse(call.func) in ("self.after", "self.every") and len(call.args) > 1
    return names and isinstance(call.args[1], ast.Call) and ast.unparse(call.args[1].func).startswith("self.")


def sources(programs: Iterable[type[Node]]) -> list[str]:
    """The texts of the cells or files in which these classes are defined."""
    codes = [getattr(member, "__code__", None) for program in programs for member in vars(program).values()]
    files = dict.fromkeys(code.co_filename for code in codes if code is not None)
    return ["".join(linecache.getlines(file)) for file in files]
