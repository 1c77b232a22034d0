"""What a running notebook has executed, and mistakes in that: cells that failed, or that ran out of
order.
"""

from __future__ import annotations

import ast
import inspect
import linecache
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Any

from labkit.course.definitions import Cell, Defining, Definitions, Statement
from labkit.engine import handlers

_parse = lru_cache(maxsize=4096)(Cell.parse)


def executed_cells(notebook: Mapping[str, Any]) -> list[Cell]:
    """The cells that a notebook with these globals has executed, in that order.

    IPython keeps them in `_ih`.
    """
    return [
        _parse(f"In [{number}]", text)
        for number, text in enumerate(notebook.get("_ih", ()))
        if text.strip()
    ]


def failed_cell(
    names: Iterable[str],
    executed: Sequence[Cell],
    notebook: Mapping[str, Any],
    exempt: Collection[str] = (),
) -> str:
    """A message if the latest cell for one of these names did not compile, or stopped before it had
    defined the name.

    exempt: names of which only the first is checked.
    """
    for name in names:
        cell = next((cell for cell in reversed(executed) if cell.defines(name)), None)
        if cell is None:
            continue
        if cell.error:
            return (
                f"The cell that defines {name} does not compile: {cell.error}. Correct it and run "
                "it again."
            )
        one = next(one for one in reversed(cell.statements) if name in one.binds)
        if (
            isinstance(one.code, Defining)
            and name not in exempt
            and (name not in notebook or _is_older(notebook[name], one))
        ):
            return (
                f"The cell that defines {name} raised an error before that definition was "
                f"complete (line {one.code.lineno}). Read the error below that cell, correct it "
                "and run it again."
            )
    return ""


def _is_older(value: Any, definition: Statement) -> bool:
    """Whether a class or function in the kernel was compiled from another text than this
    definition.
    """
    if not isinstance(definition.code, Defining):
        return False
    members = vars(value).values() if isinstance(value, type) else [value]
    codes = [inspect.unwrap(member).__code__ for member in members if inspect.isfunction(member)]
    files = {
        code.co_filename
        for code in codes
        if code.co_qualname.partition(".")[0] == definition.code.name
    }
    texts = [text for file in files if (text := "".join(linecache.getlines(file)))]
    return bool(texts) and not any(definition.text.strip() in text for text in texts)


def changed_since(selected: Sequence[Statement], definitions: Definitions) -> str:
    """A message if a selected class was built from something that has been given another definition
    since.
    """
    order = list(definitions.cell_of)
    for one in (one for one in selected if isinstance(one.code, ast.ClassDef)):
        for name in sorted(one.eager - one.binds):
            used = [
                other
                for other in selected
                if name in other.binds and order.index(other) < order.index(one)
            ]
            latest = definitions.last(name)
            is_newer = (
                latest and order.index(latest) > order.index(one) and name not in latest.eager
            )
            if used and latest and is_newer and ast.dump(latest.code) != ast.dump(used[-1].code):
                return _run_again(one, name)
    return ""


def built_from_replaced(definition: Statement, notebook: Mapping[str, Any]) -> str:
    """A message if the class in the kernel refers to a base class or a message class that has been
    replaced.
    """
    kind = notebook.get(getattr(definition.code, "name", ""))
    if not isinstance(kind, type):
        return ""
    for old in (*kind.__mro__[1:], *handlers.own(kind)):
        new = notebook.get(old.__name__, old)
        if old.__module__ == kind.__module__ and isinstance(new, type) and not issubclass(new, old):
            return _run_again(definition, old.__name__)
    return ""


def _run_again(one: Statement, name: str) -> str:
    kind = getattr(one.code, "name", "")
    return (
        f"The cell that defines {name} has been rerun since you defined {kind} (line "
        f"{one.code.lineno}), which still uses the old {name}. Run your cell again."
    )
