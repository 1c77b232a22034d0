"""Remembers the value that each variable had before any node ran.

A notebook runs many clusters and searches, and a variable keeps what their nodes have written. A
search that knew only its present value would see no change when its own nodes wrote the same.
"""

from __future__ import annotations

import io
from dataclasses import dataclass, replace
from types import CodeType
from typing import Any

from labkit.cluster.memory.copies import Pickled
from labkit.cluster.memory.program import Place, Program, can_change
from labkit.node import Node

# A saved value is copied for each boot of some runs, so it must not be much larger than a run.
MAX_BYTES = 1_000_000
# The oldest variables are forgotten beyond this number, so that their programs can be freed.
_MAX_VARIABLES = 500

_variables: dict[tuple[int, str], SharedVariable] = {}  # by `Place.key`


class Saved:
    """The state of one of a program's values at some moment.

    Attributes:
        object: The value itself, which may have changed since.
        hash: The hash that the value had.
        pickled: The state that the value had, or None if it cannot be copied.
        problem: Why it cannot be copied.
    """

    def __init__(self, value: Any, program: Program, known_hash: int | None = None):
        self.object = value
        self.hash = program.hasher().hash(value) if known_hash is None else known_hash
        self.problem = ""
        self.pickled: Pickled | None = None
        variables = {id(place.value) for place in program.changeable} - {id(value)}
        try:
            self.pickled = Pickled(value, lambda each: _stays(each, variables), _LimitedFile())
        except Exception as error:  # This calls the user's methods.
            self.give_up(error)

    def give_up(self, error: Exception) -> None:
        """Note that the value cannot be copied."""
        self.pickled = None
        self.problem = str(error) or type(error).__name__

    def or_newer(self, value: Any, program: Program) -> Saved:
        """Return this if it is the present state of a value, and otherwise that state."""
        present_hash = program.hasher().hash(value)
        is_current = value is self.object and present_hash == self.hash
        return self if is_current else Saved(value, program, present_hash)


@dataclass(eq=False)
class SharedVariable:
    """A variable that all nodes share.

    Attributes:
        place: Where the variable is.
        earliest: The value that it had before the first cluster which could reach it.
        is_written: Whether a node is known to change it.
        is_read: Whether a node has also been seen to learn something through it.
        code: The `Program.code` of which those two are known.
        was_written: Whether nodes with other code have changed the variable.
        left_hash: The hash of its value at the end of the last search that changed it.
    """

    place: Place
    earliest: Saved
    is_written: bool = False
    is_read: bool = False
    code: frozenset[CodeType] = frozenset()
    was_written: bool = False
    left_hash: int | None = None

    def turn_to(self, program: Program) -> None:
        """Forget what is known of other code's nodes. An edit may have repaired them."""
        if self.code != program.code:
            self.was_written |= self.is_written
            self.is_written = self.is_read = False
            self.code = program.code


def shared_variables(program: Program) -> list[SharedVariable]:
    """Return the variables that a program's nodes may change. Call this before they run."""
    return [_variable_at(place, program) for place in program.changeable]


def add_variable(place: Place, earlier_value: Any, program: Program) -> SharedVariable:
    """Remember a variable that was assigned although no code names it, as by `setattr`."""
    program.add_assigned(place)
    return _remember(SharedVariable(place, Saved(earlier_value, program), code=program.code))


def recall_assignments(program: Program) -> None:
    """Tell a program of its variables that nodes are known to change, whatever its code says."""
    for variable in list(_variables.values()):  # Another thread may add one.
        is_known = variable.is_written and variable.code == program.code
        place = program.place_like(variable.place) if is_known else None
        if place and all(place.key != other.key for other in program.changeable):
            program.add_assigned(place)


def unwritten_value(place: Place, program: Program) -> Any:
    """Return a variable's value, without what the nodes of a search have left in it."""
    variable = _variables.get(place.key)
    if variable is None or variable.left_hash is None or variable.earliest.pickled is None:
        return place.value
    if variable.left_hash != program.hasher().hash(place.value):  # A script has set it since.
        return place.value
    return variable.earliest.pickled.copy(lambda reference: reference)


def _variable_at(place: Place, program: Program) -> SharedVariable:
    value = place.value
    variable = _variables.get(place.key)
    # If no node can have assigned a new object, a cell has defined the variable anew.
    if variable and (value is variable.earliest.object or place in program.assigned):
        return variable
    if can_change(value):  # Nodes may have reached the object by another name.
        for other in list(_variables.values()):  # Another thread may add one.
            if other.earliest.object is value:
                return _remember(replace(other, place=place))
    return _remember(SharedVariable(place, Saved(value, program)))


def _remember(variable: SharedVariable) -> SharedVariable:
    _variables[variable.place.key] = variable
    if len(_variables) > _MAX_VARIABLES:
        _variables.pop(list(_variables)[0], None)  # noqa: RUF015 (Another thread may add one.)
    return variable


def _stays(value: Any, variables: set[int]) -> bool:
    """Return whether copies share an object. One that another variable holds is copied for that."""
    kind = type(value)
    if kind is int or kind is str or kind is float or kind is tuple:
        return False
    if isinstance(value, Node) or str(kind.__module__).startswith("labkit.cluster."):
        raise TypeError(f"it holds a {kind.__name__}")
    return id(value) in variables or not can_change(value)


class _LimitedFile(io.BytesIO):
    def write(self, data: Any) -> int:
        if self.tell() + memoryview(data).nbytes > MAX_BYTES:
            raise OverflowError(f"it has more than {MAX_BYTES:,} bytes")
        return super().write(data)
