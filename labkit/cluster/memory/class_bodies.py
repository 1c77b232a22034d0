"""Gives each boot its own copy of the lists, dicts and sets in the bodies of its node classes.

On a machine of its own, `data = {}` in a class body is a new dict at each boot. Here, a copy goes
into the node's attributes, where `self.data` finds it first. Two kinds of value stay shared, like
globals: one that a global refers to as well, and one that the code uses only as `Store.data`.
"""

from __future__ import annotations

import copy
import sys
from collections import deque
from contextlib import suppress
from functools import lru_cache
from typing import Any

from labkit.cluster.memory.program import Place, Program, is_variable
from labkit.cluster.memory.swapping import Swap
from labkit.cluster.memory.variables import ClassScope
from labkit.engine.data.changes import Inherited
from labkit.engine.data.values import SCALARS
from labkit.node import Node

_COLLECTIONS = (list, dict, set, deque)


def inherited_places(program: Program) -> list[Place]:
    """Return the class attributes that each boot gets a copy of."""
    # A script may assign a class attribute at any time, so look at them for each cluster.
    collections = tuple(
        (cls, name, id(value))
        for cls in _node_classes(program)
        for name, value in vars(cls).items()
        if isinstance(value, _COLLECTIONS)
    )
    return _inherited_among(program, collections)


@lru_cache(maxsize=64)
def _node_classes(program: Program) -> list[type]:
    bases = {base for cls in program.classes if issubclass(cls, Node) for base in cls.__mro__}
    return [cls for cls in program.classes if cls in bases]


@lru_cache(maxsize=64)
def _inherited_among(
    program: Program, collections: tuple[tuple[type, str, int], ...]
) -> list[Place]:
    only_through_class = program.names_through_class - program.names_through_self
    global_values = _global_values(program)
    return [
        Place(ClassScope(cls), name)
        for cls, name, value_id in collections
        if is_variable(name) and name not in only_through_class and value_id not in global_values
    ]


def _global_values(program: Program) -> dict[int, Any]:
    """Return the values of all globals in a program's modules, by their ids."""
    modules = {sys.modules.get(cls.__module__) for cls in program.classes}
    namespaces = [*program.namespaces, *(getattr(each, "__dict__", {}) for each in modules)]
    # IPython keeps the results of cells under names such as `_` and `_7`.
    return {
        id(value): value
        for namespace in namespaces
        for name, value in namespace.items()
        if name.strip("_0123456789")
    }


class ClassBodies:
    """One boot's copies of the values at some `places`.

    If the code uses an attribute both as `self.data` and as `Store.data`, the class must have the
    copy during the boot's steps. That is slow, so this is a context only if it `needs_context`.
    """

    def __init__(self, program: Program, places: list[Place]):
        self._program = program
        self._copies = _copies_of(program, places)
        swapped = [place for place in self._copies if place.name in program.names_through_class]
        self._swapped = swapped
        self._swap = Swap(swapped, [self._copies[place] for place in swapped])
        self._nodes: list[Any] = []
        # Between steps, the nodes hold the swapped copies too, so that a script sees them there.
        self._lent: list[tuple[dict[str, Any], str, Any]] = []

    @property
    def needs_context(self) -> bool:
        """Whether each step of the boot must be taken inside this context."""
        return bool(self._swapped)

    def inherit(self, node: Any) -> dict[str, Inherited]:
        """Implement `Inherit`."""
        self._nodes.append(node)
        inherited = {}
        for place, value in self._copies.items():
            if _inherits(node, place) and place not in self._swapped:
                vars(node)[place.name] = value
                is_assigned = place.name in self._program.names_assigned_through_self
                inherited[place.name] = Inherited(value, may_be_assigned=is_assigned)
        return inherited

    def changed(self) -> list[Place]:
        """Return the places whose copies no longer equal the class's value."""
        hasher = self._program.hasher()
        return [
            place
            for place, value in self._copies.items()
            if hasher.hash(value) != hasher.hash(place.value)
        ]

    def __enter__(self) -> None:
        for attributes, name, value in self._lent:
            if attributes.get(name) is value:
                del attributes[name]
        self._swap.__enter__()

    def __exit__(self, *error: object) -> None:
        self._swap.__exit__(*error)
        self._lent = [
            (vars(node), place.name, value)
            for place, value in zip(self._swapped, self._swap.values, strict=True)
            for node in self._nodes
            if _inherits(node, place) and place.name not in vars(node)
        ]
        for attributes, name, value in self._lent:
            attributes[name] = value


def _inherits(node: Any, place: Place) -> bool:
    """Return whether a class attribute is the one that a node finds under its name."""
    owners = (cls for cls in type(node).__mro__ if place.name in vars(cls))
    return next(owners, None) is place.scope.holder


def _copies_of(program: Program, places: list[Place]) -> dict[Place, Any]:
    """Copy the values at some places. One that cannot be copied is left out, and stays shared."""
    copies = {}
    memo: dict[int, Any] = {}
    for place in places:
        value = place.value
        if _is_flat(value):  # Most are, and this is much faster.
            copies[place] = memo.setdefault(id(value), value.copy())
            continue
        if id(value) not in memo:
            # Sentinels and other globals keep their identity.
            cls = place.scope.holder
            members = [each for each in vars(cls).values() if not isinstance(each, _COLLECTIONS)]
            memo = _global_values(program) | {id(each): each for each in members} | memo
        with suppress(Exception):  # This may call the user's methods.
            copies[place] = copy.deepcopy(value, memo)
    return copies


def _is_flat(value: Any) -> bool:
    if type(value) is dict:
        return SCALARS.issuperset(map(type, [*value, *value.values()]))
    return type(value) in (list, set) and SCALARS.issuperset(map(type, value))
