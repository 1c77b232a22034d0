"""The variables that the code of some node classes can reach.

A notebook has many other globals, such as earlier results, which say nothing about its nodes.
"""

from __future__ import annotations

import random
import sys
from collections.abc import Iterable
from contextlib import suppress
from functools import lru_cache
from types import FunctionType, ModuleType
from typing import Any, NamedTuple

from msgspec.structs import astuple

from labkit.cluster.definitions import (
    is_own_class,
    is_own_function,
    is_own_module,
    reachable_from,
    references_of,
)
from labkit.cluster.memory.variables import (
    ABSENT,
    LAZY_IMPORT,
    RESERVED_NAME,
    ClassScope,
    FunctionScope,
    Hasher,
    Scope,
    Variable,
    is_cache,
    is_stored_value,
    is_stream,
)
from labkit.cluster.usage import SELF, SOME_CLASS, depths_of_changes, usage_of
from labkit.engine.data.course_modules import is_provided_module
from labkit.engine.data.snapshots import is_constant
from labkit.message import Message

# Says what pictures show. It is a dict, but as a rule no node uses it.
_DRAWN = "drawn"
# A search looks less often at large variables, so it can afford to look at far more than a lab.
_MAX_ITEMS = 100_000


class Place(NamedTuple):
    """Where a variable is."""

    scope: Scope
    name: str

    @property
    def value(self) -> Any:
        """The variable's present value, or `ABSENT`."""
        return self.scope.get(self.name)

    @property
    def key(self) -> tuple[int, str]:
        """What identifies the variable, also for another program that has it."""
        return id(self.scope.container_of(self.name)), self.name

    @property
    def path(self) -> Variable:
        """The variable's name, after that of its class or function."""
        owner: str = getattr(self.scope.holder, "__qualname__", "")
        return (*owner.rpartition("<locals>.")[-1].split("."), self.name)


class Program:
    """The user's code that some node classes lead to, and its variables.

    Attributes:
        classes: The user's classes.
        namespaces: The globals of its functions.
        code: The code of its functions, which is equal if a cell has merely been run again.
        names: All globals and attributes that the code names.
        names_assigned_through_self: The attributes that the code assigns, as in `self.log = []`.
        names_through_class: The attributes that it uses as in `Server.log` or `type(self).log`.
        assigned: The variables that it assigns. Some may not exist yet.
        changeable: The `assigned` variables, and those whose values can change in place.
    """

    def __init__(self, node_classes: Iterable[type]):
        values = reachable_from(node_classes, _references)
        self._functions = functions = list(filter(is_own_function, values))
        self.namespaces = list(
            {id(each.__globals__): each.__globals__ for each in functions}.values()
        )
        self.classes = [each for each in values if isinstance(each, type) and is_own_class(each)]
        self.names_assigned_through_self: set[str] = set()
        self.names_through_class: set[str] = set()
        self.assigned: dict[Place, None] = {}

        # By the id of the holder. A module's is that of its globals.
        self._scopes: dict[int, Scope] = {id(cls): ClassScope(cls) for cls in self.classes}
        self._scopes |= {id(function): FunctionScope(function) for function in functions}
        self._definitions = list(self._scopes.values())
        self._owners = {holder_id: (str(holder_id),) for holder_id in self._scopes}
        self._globals: dict[Place, None] = {}
        self.code = frozenset(function.__code__ for function in functions)
        self.names = {name for each in functions for name in usage_of(each.__code__).names}
        self._module_scopes = [
            self._scope_of_globals(vars(module)) for module in filter(_is_own_module, values)
        ]
        for scope in self._module_scopes:
            self._globals |= {
                Place(scope, name): None for name in scope.holder if name in self.names
            }
        for function in functions:
            self._add_names_in(function)

        self.changeable = [
            place
            for place, value in self.bindings().items()
            if place in self.assigned or can_change(value)
        ]
        self._fixed_globals = [place for place in self._globals if place not in self.assigned]
        self._ids_of_globals = self._present_ids_of_globals()

    @property
    def is_outdated(self) -> bool:
        """Whether one of its globals has been defined again, and so may lead to other code."""
        return self._present_ids_of_globals() != self._ids_of_globals

    def bindings(self) -> dict[Place, Any]:
        """Return the present value of each variable."""
        places = [*self._globals, *self.assigned]
        for scope in self._definitions:
            places += [Place(scope, name) for name in scope.items() if is_variable(name, self)]
        # Several functions may have one variable in their closures.
        distinct: dict[tuple[int, str], Place] = {}
        for place in places:
            distinct.setdefault(place.key, place)
        return {place: place.value for place in distinct.values()}

    def live_bindings(self) -> list[Iterable[Any]]:
        """Return views that show each assignment to a class, a function or a global, at no cost."""
        views: list[Iterable[Any]] = [vars(scope.holder).values() for scope in self._definitions]
        return [*views, _Values(self._fixed_globals)]

    def add_assigned(self, place: Place) -> None:
        """Note that a variable is assigned, although no code names it."""
        self.assigned[place] = None
        self.changeable.append(place)

    def place_like(self, place: Place) -> Place | None:
        """Return this program's place for another program's, if it has that class or module."""
        scope = self._scopes.get(id(place.scope.holder))
        if scope is None:
            return None
        own_place = Place(scope, place.name)
        is_used = not isinstance(scope.holder, dict) or own_place in self._globals
        return own_place if is_used else None

    def names_through_self_in(self, classes: Iterable[type]) -> set[str]:
        """Return the attributes that the methods of some classes use as in `self.log`."""
        prefixes = tuple(f"{cls.__qualname__}." for cls in classes)
        methods = [each for each in self._functions if each.__qualname__.startswith(prefixes)]
        accesses = [access for each in methods for access in usage_of(each.__code__).accesses]
        return {access.name for access in accesses if access.subject == SELF}

    def depth_of_changes(self, name: str) -> int:
        """Return the least of an attribute's `depths_of_changes`, or 0 if no code names it."""
        codes = [function.__code__ for function in self._functions]
        return min((depth for code in codes for depth in depths_of_changes(code, name)), default=0)

    def hasher(self) -> Hasher:
        """Return a new hasher for the variables' values."""
        return Hasher(lambda module: is_own_module(str(module)), self._owners, _MAX_ITEMS)

    def _present_ids_of_globals(self) -> list[int]:
        return [id(scope.get(name)) for scope, name in self._fixed_globals]

    def _scope_of_globals(self, namespace: dict[str, Any]) -> Scope:
        return self._scopes.setdefault(id(namespace), Scope(namespace))

    def _add_names_in(self, function: FunctionType) -> None:
        usage = usage_of(function.__code__)
        own_scope = self._scopes[id(function)]
        global_scope = self._scope_of_globals(function.__globals__)
        self._globals |= {Place(global_scope, name): None for name in usage.read_globals}
        places = [Place(global_scope, name) for name in sorted(usage.assigned_globals)]
        nonlocals = filter(usage.assigned_nonlocals.__contains__, function.__code__.co_freevars)
        places += [Place(own_scope, name) for name in nonlocals]

        for subject, name, assigns in sorted(usage.accesses):
            if subject == SELF:
                if assigns:
                    self.names_assigned_through_self.add(name)
                continue
            is_in_closure = subject in function.__code__.co_freevars
            holder = (own_scope if is_in_closure else global_scope).get(subject)
            if subject == SOME_CLASS or isinstance(holder, type):
                self.names_through_class.add(name)
            if assigns:
                places += [
                    Place(scope, name) for scope in self._assigned_scopes(holder, name, subject)
                ]
        self.assigned |= dict.fromkeys(places)

    def _assigned_scopes(self, holder: Any, name: str, subject: str) -> list[Scope]:
        """Return the scopes in which the assignment of an attribute may set a variable."""
        if isinstance(holder, ModuleType):
            return [self._scope_of_globals(vars(holder))]
        if isinstance(holder, type):  # It may be a library's, as in `Node.leader = ...`.
            return [self._scopes.setdefault(id(holder), ClassScope(holder))]
        if isinstance(holder, FunctionType):
            return [self._scopes.setdefault(id(holder), FunctionScope(holder))]
        classes = [self._scopes[id(cls)] for cls in self.classes]
        if subject == SOME_CLASS:
            return classes
        # The subject may be anything, so take those that have such a variable, and their heirs.
        classes = [
            scope for scope in classes if is_stored_value(getattr(scope.holder, name, ABSENT))
        ]
        return classes + [scope for scope in self._module_scopes if name in scope.holder]


class _Values:
    """Iterates over the values that some variables have at that moment."""

    def __init__(self, places: list[Place]):
        self._places = places

    def __iter__(self) -> Any:
        return iter([scope.get(name) for scope, name in self._places])


@lru_cache(maxsize=64)
def _latest(classes: tuple[type, ...]) -> list[Program]:
    return []


def program_of(classes: tuple[type, ...], *, reads_anew: bool = False) -> Program:
    """Return the program of some node classes. Only `reads_anew` finds a replaced method."""
    latest = _latest(classes)
    if reads_anew or not latest or latest[0].is_outdated:
        latest[:] = [Program(classes)]
    return latest[0]


def can_change(value: Any) -> bool:
    """Return whether a value may hold state. Classes and functions have their own variables."""
    kind = type(value)
    if is_constant(kind) or isinstance(value, (ModuleType, LAZY_IMPORT)) or is_stream(value):
        return False
    if isinstance(value, tuple | frozenset):
        return any(map(can_change, value))
    if isinstance(value, Message):
        return can_change(astuple(value))
    if isinstance(value, staticmethod | classmethod):
        return can_change(value.__func__)
    if is_cache(value):
        return is_own_module(str(value.__module__))
    if is_own_class(kind):
        return True
    if hasattr(kind, "__self__"):  # Inside a node, the functions of `random` are simulated.
        return value.__self__ is not random._inst and can_change(value.__self__)  # type: ignore[attr-defined]
    return not hasattr(kind, "__get__")


def is_variable(name: str, program: Program) -> bool:
    """Return whether a class's attribute with this name is a program's own business."""
    return not RESERVED_NAME.fullmatch(name) and (name != _DRAWN or name in program.names)


def _is_own_module(value: Any) -> bool:
    return isinstance(value, ModuleType) and is_own_module(value.__name__)


def _references(value: Any) -> Iterable[Any]:
    """Like `references_of`, but also through the user's modules, and through labkit's own code.

    The latter may have been given a function of the user's, as the nodes of a task's check are.
    """
    if _is_own_module(value):
        return list(vars(value).values())
    if isinstance(value, type) and is_provided_module(str(value.__module__)):
        return [*value.__bases__, *vars(value).values()]
    if is_own_function(value):
        # An `import` inside a function binds no global, but its module's name is among the names.
        modules = map(sys.modules.get, sorted(usage_of(value.__code__).names))
        return [*references_of(value), *filter(_is_own_module, modules)]
    if isinstance(value, FunctionType):
        return [value.__closure__, value.__defaults__, value.__kwdefaults__]
    with suppress(Exception):  # This may call the user's methods.
        return references_of(value)
    return ()
