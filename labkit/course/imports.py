"""Detects a learner's program that imports its answer, for example from a reference protocol."""

from __future__ import annotations

import ast
import inspect
from collections.abc import Collection, Iterator, Mapping
from importlib.util import find_spec
from typing import Any

from labkit.catalog import CourseError
from labkit.course.definitions import needed

FORBIDDEN = ("labkit.protocols", "labkit.labs", "labkit.units")


def imported_modules(tree: ast.AST) -> Iterator[str]:
    """The modules that this code imports, at any depth. `from labkit import view` imports `labkit.view`."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module == "labkit":
            yield from (name for alias in node.names if find_spec(name := f"labkit.{alias.name}"))
        elif isinstance(node, ast.ImportFrom) and node.module:
            yield node.module


def refuse_imported_answer(name: str, notebook: Mapping[str, Any], allowed: Collection[str]) -> None:
    """Raise `CourseError` if the notebook's `name` is built from a reference protocol or from the course's own code.

    allowed: the modules that it may use all the same, which are the answers to the labs that it builds on.
    """
    program = notebook[name]
    classes = program.__mro__ if isinstance(program, type) else ()
    modules = [one.__module__ for one in classes]
    for method in (one for kind in classes for one in vars(kind).values() if inspect.isfunction(one)):
        used = [method.__globals__.get(word) for word in method.__code__.co_names]
        found = map(inspect.getmodule, (one for one in (method, *used) if callable(one) or inspect.ismodule(one)))
        modules += [module.__name__ for module in found if module is not None]
    modules += imported_modules(ast.parse(needed([name], notebook.get("_ih", ()))[0]))
    for module in modules:
        if module.startswith(FORBIDDEN) and module not in allowed:
            raise CourseError(
                f"{name} uses {module}. Reference protocols and the course's own code are not available when your "
                "notebook is graded: remove that import and write the code yourself."
            )
