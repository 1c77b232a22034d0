"""Remembers the value that each variable had before any node ran.

A notebook runs many clusters and searches, and a variable keeps what their nodes have written. If
a search took that for its first value, it would see no change when its own nodes wrote the same.
"""

from __future__ import annotations

import copy
import io
from typing import Any

from labkit.cluster.memory.copies import Pickled
from labkit.cluster.memory.program import Place, Program, can_change
from labkit.node import Node

# Each first value is copied for each boot of some runs, so it must not be much larger than a run.
MAX_BYTES = 1_000_000
# The oldest variables are forgotten beyond this number, so that their programs can be freed.
_MAX_VARIABLES = 500

_first_values: dict[tuple[int, str], FirstValue] = {}  # by the holder's id and the name


class FirstValue:
    """The first value of a variable.

    Args:
        place: The variable.
        value: The variable's first value.
        program: The program that has it.

    Attributes:
        place: The variable.
        object: The object that it referred to. That object may have changed since.
        hash: The hash that the object had.
        pickled: The state that the object had, or None if it cannot be copied.
        problem: Why it cannot be copied.
        is_written: Whether a node is known to change the variable.
        left: The object and its hash at the end of a search, unless nodes may have run since.
    """

    def __init__(self, place: Place, value: Any, program: Program):
        self.place = place
        self.is_written = False
        self.left: tuple[Any, int] | None = None
        self.reset(value, program)

    def reset(self, value: Any, program: Program) -> None:
        """Take another first value, because something other than a node has set the variable."""
        self.object = value
        self.hash = program.hasher().hash(value)
        self.problem = ""
        self.pickled: Pickled | None = None
        variables = {id(place.value) for place in program.changeable} - {id(value)}
        try:
            self.pickled = Pickled(value, lambda each: _stays(each, variables), _LimitedFile())
        except Exception as error:  # This calls the user's methods.
            self.problem = str(error) or type(error).__name__


def first_value_of(program: Program, place: Place) -> FirstValue:
    """Return the first value of a variable of a program whose nodes are about to run."""
    key = (id(place.scope.holder), place.name)
    first = _first_values.get(key)
    if first is None or _is_set_anew(first, program, place):
        first = _of_same_object(program, place) or FirstValue(place, place.value, program)
        _first_values[key] = first
        if len(_first_values) > _MAX_VARIABLES:
            del _first_values[next(iter(_first_values))]
    first.left = None
    return first


def _of_same_object(program: Program, place: Place) -> FirstValue | None:
    """Return the first value of a variable whose object nodes may have reached by another name."""
    value = place.value
    if not can_change(value):
        return None
    for other in _first_values.values():
        if other.object is value and not _is_set_anew(other, program, place):
            first = copy.copy(other)
            first.place = place
            return first
    return None


def _is_set_anew(first: FirstValue, program: Program, place: Place) -> bool:
    """Return whether a cell or a script, and certainly no node, has given a variable its value."""
    value = place.value
    if first.left is None:
        return value is not first.object and place not in program.assigned
    left_object, left_hash = first.left
    if value is not left_object:
        return True
    # After a change to some part of it, the rest may still be what the nodes have written.
    return not first.is_written and program.hasher().hash(value) != left_hash


def _stays(value: Any, variables: set[int]) -> bool:
    """Return whether copies share an object. One that another variable holds is copied for that."""
    kind = type(value)
    if kind is int or kind is str or kind is float:
        return False
    if isinstance(value, Node) or str(kind.__module__).startswith("labkit.cluster."):
        raise TypeError(f"it holds a {kind.__name__}")
    return kind is not tuple and (id(value) in variables or not can_change(value))


class _LimitedFile(io.BytesIO):
    def write(self, data: Any) -> int:
        if self.tell() + memoryview(data).nbytes > MAX_BYTES:
            raise OverflowError(f"it has more than {MAX_BYTES:,} bytes")
        return super().write(data)
