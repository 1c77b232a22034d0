"""Gives each boot its own copy of the lists, dicts and sets that it may change in its class's body.

On a machine of its own, `data = {}` in a class body is a new dict at each boot. Here, a copy goes
into the node's attributes, where `self.data` finds it first. A collection stays shared if the code
only reads it, or uses it only as `Store.data`, or if a global refers to it too.
"""

from __future__ import annotations

import copy
import dataclasses
import sys
from collections import defaultdict, deque
from collections.abc import Iterable
from functools import lru_cache
from typing import Any

from labkit.cluster.memory.program import Place, Program, is_variable
from labkit.cluster.memory.shared_variables import unwritten_value
from labkit.cluster.memory.swapping import LendingSwap, inherits
from labkit.cluster.memory.variables import MAX_DEPTH, ClassScope
from labkit.engine.data.definition import SCALARS
from labkit.engine.data.watcher import Inherited
from labkit.node import Node

_COLLECTIONS = (list, dict, set, deque)


def inherited_places(program: Program) -> list[Place]:
    """Return the class attributes that each boot gets a copy of."""
    # A script may assign a class attribute at any time, so look at them for each cluster.
    collections = tuple(
        (cls, name, id(value))
        for cls in _node_classes(program)
        for name, value in vars(cls).items()
        if isinstance(value, (*_COLLECTIONS, tuple)) and is_variable(name, program)
    )
    return _inherited_among(program, collections) if collections else []


@lru_cache(maxsize=64)
def _node_classes(program: Program) -> list[type]:
    bases = {base for cls in program.classes if issubclass(cls, Node) for base in cls.__mro__}
    return [cls for cls in program.classes if cls in bases]


@lru_cache(maxsize=64)
def _inherited_among(
    program: Program, collections: tuple[tuple[type, str, int], ...]
) -> list[Place]:
    places = []
    for cls, name, value_id in collections:
        is_global = value_id in _ids_of_globals(program) or (
            name in program.names_through_class and name not in _names_through_self(cls, program)
        )
        if not is_global and _can_change_at(vars(cls)[name], program.depth_of_changes(name)):
            places.append(Place(ClassScope(cls), name))
    return places


def _names_through_self(owner: type, program: Program) -> set[str]:
    """Return the attributes of `self` in the methods of the nodes that inherit from a class."""
    heirs = [cls for cls in _node_classes(program) if issubclass(cls, owner)]
    return program.names_through_self_in({base for cls in heirs for base in cls.__mro__})


@lru_cache(maxsize=64)
def _ids_of_globals(program: Program) -> set[int]:
    modules = {sys.modules.get(cls.__module__) for cls in program.classes}
    namespaces = [*program.namespaces, *(getattr(each, "__dict__", {}) for each in modules)]
    # IPython keeps the results of cells under names such as `_` and `_7`.
    return {
        id(value)
        for namespace in namespaces
        for name, value in namespace.items()
        if name.strip("_0123456789") and _is_copied(value)
    }


def _can_change_at(value: Any, depth: int) -> bool:
    """Return whether a value has something that is copied, at a depth or below. It is at 0."""
    if isinstance(value, defaultdict) or (depth <= 0 and _is_copied(value)):
        return True  # Even reading a `defaultdict` adds a key.
    return depth < MAX_DEPTH and any(_can_change_at(item, depth - 1) for item in _items(value))


def _is_copied(value: Any) -> bool:
    """Return whether a value is a collection or a mutable dataclass. Others may need identity."""
    parameters = getattr(type(value), "__dataclass_params__", None)
    is_mutable_record = parameters is not None and parameters.eq and not parameters.frozen
    return is_mutable_record or isinstance(value, _COLLECTIONS)


def _items(value: Any) -> Iterable[Any]:
    if isinstance(value, dict):
        return value.values()
    return value if type(value) is tuple or isinstance(value, list | deque) else ()


class ClassBodies:
    """One boot's copies of the values at some `places`.

    Attributes:
        context: The context for the boot's steps, or None if they need none. If the code uses an
            attribute both as `self.data` and as `Store.data`, the class must have the copy too.
    """

    def __init__(self, program: Program, places: list[Place]):
        self._program = program
        self._copies_by_id: dict[int, Any] = {}
        self._copies = {place: self._copy(unwritten_value(place, program)) for place in places}
        swapped = [place for place in places if place.name in program.names_through_class]
        values = [self._copies.pop(place) for place in swapped]
        self.context = LendingSwap(swapped, values) if swapped else None

    def inherit(self, node: Any) -> dict[str, Inherited]:
        """Implement `Inherit`."""
        if self.context is not None:
            self.context.nodes.append(node)
        inherited = {}
        for (scope, name), value in self._copies.items():
            if inherits(node, scope, name):
                vars(node)[name] = value
                is_assigned = name in self._program.names_assigned_through_self
                inherited[name] = Inherited(value, may_be_assigned=is_assigned)
        return inherited

    def _copy(self, value: Any) -> Any:
        if type(value) is tuple:
            return tuple(map(self._copy, value))
        if not _is_copied(value) or id(value) in _ids_of_globals(self._program):
            return value
        if id(value) in self._copies_by_id:
            return self._copies_by_id[id(value)]

        result = self._copies_by_id[id(value)] = copy.copy(value)
        if dataclasses.is_dataclass(value):
            for field in dataclasses.fields(value):
                setattr(result, field.name, self._copy(getattr(value, field.name, None)))
        elif not SCALARS.issuperset(map(type, _items(value))):
            entries = value.items() if isinstance(value, dict) else enumerate(value)
            for key, item in entries:
                result[key] = self._copy(item)
        return result
