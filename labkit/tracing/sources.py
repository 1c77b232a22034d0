"""Decides which code is the program's, whether it may be shown, and what a reader calls it."""

from __future__ import annotations

import linecache
import os
from collections.abc import Mapping
from pathlib import PurePath
from types import CodeType, FrameType
from typing import Any, Literal

from labkit.engine.data.course_modules import is_provided_module
from labkit.engine.data.tracebacks import GIVEN_LABEL, is_hidden, label_of
from labkit.node import Node
from labkit.tracing.accesses import accesses_by_line
from labkit.tracing.recording import Source
from labkit.tracing.statements import Definition, definitions_in

REFERENCE_LABEL = "the reference code"  # how that of the answer to a unit's task begins
# A unit's given code stands in cells, like the learner's. This global variable has their labels.
GIVEN_CELLS_VARIABLE = "_labkit_given_cells"
HIDDEN_CODE_NOTICE = "The lines of reference solutions and of the lab's checks are not shown."

# "hidden" code is followed for what it reads, but its lines are never shown: the nodes of a lab's
# checks, and reference answers. "foreign" code is not followed at all.
Origin = Literal["own", "given", "hidden", "foreign"]

# Some of its modules are built into the interpreter, under file names such as "<frozen abc>".
_STANDARD_LIBRARY = (os.path.dirname(os.__file__) + os.sep, "<frozen ")
_PACKAGE_FOLDERS = frozenset({"site-packages", "dist-packages"})


class TracedFile:
    """A cell or file whose code is followed.

    Attributes:
        source: What a recording shows of it, or None if it is hidden.
        accesses: The expressions of each line.
    """

    def __init__(self, frame: FrameType, origin: Origin):
        filename = frame.f_code.co_filename
        lines = linecache.getlines(filename, frame.f_globals)
        self._text = "".join(lines)
        self.accesses = accesses_by_line(self._text)
        self.source: Source | None = None
        if origin != "hidden":
            self.source = Source(
                label=_source_label(filename, frame.f_globals),
                lines=tuple(line.rstrip("\r\n") for line in lines),
                is_given=origin == "given",
            )

    def definition_of(self, code: CodeType) -> Definition | None:
        """Return the definition of one of its functions, or None if that is not to be shown."""
        return None if self.source is None else definitions_in(self._text).of(code)


def origin_of(frame: FrameType) -> Origin:
    """Return whose code a frame runs."""
    filename = frame.f_code.co_filename
    module = _module_name(filename, frame.f_globals)
    if is_provided_module(module):
        return _origin_of_provided(module)
    if is_hidden(filename):
        return "foreign"
    is_installed = not _PACKAGE_FOLDERS.isdisjoint(PurePath(filename).parts)
    if filename.startswith(_STANDARD_LIBRARY) and not is_installed:
        return "foreign"
    if is_installed and not _defines_nodes(frame.f_globals):
        return "foreign"
    if filename.startswith(REFERENCE_LABEL):
        return "hidden"
    if not linecache.getlines(filename, frame.f_globals):  # It is generated code.
        return "foreign"
    given_labels = (GIVEN_LABEL, *frame.f_globals.get(GIVEN_CELLS_VARIABLE, ()))
    return "given" if filename in given_labels else "own"


def _module_name(filename: str, namespace: Mapping[str, Any]) -> str:
    """Return the name of the module that was imported from a file, or "" for a cell."""
    if namespace.get("__file__") != filename:
        return ""
    return str(namespace.get("__name__"))


def _origin_of_provided(module: str) -> Origin:
    match module.split("."):
        case ["labkit", "protocols", *_] | ["exercises", _, "given"]:
            return "given"
        case ["notebooks", "support", _, name] if name != "steps":
            return "given"
        case ["exercises" | "notebooks", *_] | ["labkit", "authoring", *_]:
            return "hidden"
        case _:
            return "foreign"


def _defines_nodes(namespace: Mapping[str, Any]) -> bool:
    """Return whether an installed module is a program, and not a library that one uses."""
    classes = [value for value in namespace.values() if issubclass(type(value), type)]
    return any(
        issubclass(kind, Node) and kind.__module__ == namespace["__name__"] for kind in classes
    )


def _source_label(filename: str, namespace: Mapping[str, Any]) -> str:
    module = _module_name(filename, namespace)
    if module.startswith("labkit.protocols."):
        return module
    return label_of(filename)
