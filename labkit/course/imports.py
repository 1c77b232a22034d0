"""Detects imports that work in a learner's notebook but not in the grader."""

from __future__ import annotations

import ast
import re
import site
import sys
from collections.abc import Iterable, Iterator
from importlib.util import find_spec

from labkit.catalog import CourseError

GRADED_MODULES = re.compile(  # what the grader's sandbox provides of labkit
    r"labkit(\.(course|errors|message|node|client)|\.(shared_memory|cluster|engine)(\..*)?)?"
)


def imported_modules(tree: ast.AST) -> Iterator[str]:
    """The modules that this code imports, at any depth.

    `from labkit import view` imports `labkit.view`.
    """
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module == "labkit":
            yield from (name for alias in node.names if find_spec(name := f"labkit.{alias.name}"))
        elif isinstance(node, ast.ImportFrom) and node.module:
            yield node.module


def refuse_unavailable_imports(sources: Iterable[str]) -> None:
    """Raise `CourseError` if this code imports a reference protocol, the course's code or a file of
    the learner's.
    """
    for module in (module for source in sources for module in imported_modules(ast.parse(source))):
        package = module.partition(".")[0]
        if package == "labkit" and not GRADED_MODULES.fullmatch(module):
            raise CourseError(
                f"Your solution imports {module}, which is not available when your notebook is "
                "graded: remove that import and write the code yourself."
            )
        if package != "labkit" and _is_local(package):
            raise CourseError(
                f"Your solution imports {module}, a file outside the notebook. Only the notebook "
                "is graded: copy that code into a cell."
            )


def _is_local(package: str) -> bool:
    if package in sys.stdlib_module_names or package == "__main__":
        return False
    spec = find_spec(package)
    installed = (*site.getsitepackages(), site.getusersitepackages(), sys.prefix, sys.base_prefix)
    return spec is not None and not (spec.origin or "").startswith(installed)
