"""The public API: which modules and names belong to it, and its reference pages."""

from __future__ import annotations

import importlib
import inspect
import pkgutil
import re
import textwrap
from collections.abc import Collection, Iterator
from typing import Any

import labkit.protocols

INDEX = "api/index.rst"
_MODULES = (
    "labkit",
    "labkit.course",
    "labkit.check",
    "labkit.explore",
    "labkit.shared_memory",
    "labkit.transport",
    "labkit.view",
    "labkit.view.director",
    "labkit.view.figures",
    "labkit.view.figures.style",
    "labkit.display",
    "labkit.authoring",
    "labkit.authoring.key_value",
    "labkit.testbed",
)


def public_modules() -> list[str]:
    """The names of the public modules: those above, and every protocol with its invariants."""
    protocols = pkgutil.walk_packages(labkit.protocols.__path__, "labkit.protocols.")
    return [
        *_MODULES,
        *(one.name for one in protocols if re.fullmatch(r"(\w+\.){2}\w+(\.invariants)?", one.name)),
    ]


def public_names(module: str) -> dict[str, Any]:
    """A public module's `__all__`, or else the classes and functions that it or its submodules
    define, by name.
    """
    loaded = importlib.import_module(module)
    if hasattr(loaded, "__all__"):
        return {name: getattr(loaded, name) for name in loaded.__all__}
    return {
        name: value
        for name, value in vars(loaded).items()
        if (inspect.isclass(value) or inspect.isfunction(value)) and not name.startswith("_")
        if f"{value.__module__}.".startswith(f"{module}.")
    }


def pages() -> dict[str, str]:
    """The pages of the reference as reStructuredText, by path."""
    modules = {module: public_names(module) for module in public_modules()}
    public = {id(value) for names in modules.values() for value in names.values()}
    listed = "".join(f"   {module}\n" for module in modules)
    found = {INDEX: f"Python API\n==========\n\n.. toctree::\n   :maxdepth: 1\n\n{listed}"}
    indexed: set[int] = set()
    for module, names in modules.items():
        blocks = [f"{module}\n{'=' * len(module)}", f".. automodule:: {module}"]
        for name, value in names.items():
            again = [":no-index:"] if id(value) in indexed or inspect.ismodule(value) else []
            blocks.append("\n   ".join([*_directive(name, value, public), *again]))
            blocks += [f".. currentmodule:: {module}"] if inspect.ismodule(value) else []
            indexed.add(id(value))
        found[f"api/{module}.rst"] = "\n\n".join(blocks) + "\n"
    return found


def _directive(name: str, value: Any, public: Collection[int]) -> list[str]:
    if inspect.ismodule(value):
        return [f".. automodule:: {value.__name__}", ":members:"]
    if not inspect.isclass(value):
        return [
            f".. autofunction:: {name}" if inspect.isfunction(value) else f".. autodata:: {name}"
        ]
    # A class shows what it inherits from private classes of labkit, which have no page of their
    # own.
    others = [
        base.__name__
        for base in value.__mro__[1:]
        if id(base) in public or "labkit" not in base.__module__
    ]
    return [
        f".. autoclass:: {name}",
        ":members:",
        ":show-inheritance:",
        f":inherited-members: {', '.join(others)}",
    ]


def as_rst(docstring: str, parameters: Collection[str]) -> str:
    """A docstring as reStructuredText.

    It is prose with `code`, in which "name: ..." describes a parameter.
    """
    paragraphs = re.split(r"\n\s*\n", docstring.strip("\n"))
    return "\n\n".join(
        block for paragraph in paragraphs for block in _blocks(paragraph, parameters)
    )


def _blocks(paragraph: str, parameters: Collection[str]) -> Iterator[str]:
    if paragraph.startswith((" ", ">>>")):
        yield f"::\n\n{textwrap.indent(textwrap.dedent(paragraph), '    ')}"
        return
    name = f"(?:{'|'.join(parameters) or 'self'})"
    label = rf"{name}(?:(?:,| and) {name})*: "
    for part in re.split(rf"\n(?=- )|(?<=[.)])\s+(?={label}|Raises |Returns )", paragraph):
        text = re.sub("::$", ":", " ".join(part.split()))
        if found := re.match(label, text):
            yield f"- **{found[0].removesuffix(': ')}**: {_escaped(text[found.end() :])}"
        else:
            yield _escaped(text)


def _escaped(text: str) -> str:
    return re.sub(
        r"`+([^`]+)`+|[*|_`\\]", lambda m: rf"\ ``{m[1].strip()}``\ " if m[1] else f"\\{m[0]}", text
    )
