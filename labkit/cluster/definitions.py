"""Keeps what a program's global names mean, although a notebook defines them again.

A method looks up a global name each time it runs. After its cell has been run again, an old node
would therefore send messages of the new classes, which it does not handle, and compare its state
with the members of a new enum, which are never equal to it.
"""

from __future__ import annotations

import gc
import inspect
import sys
import typing
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cached_property, partial
from types import CellType, FunctionType, MethodType
from typing import Any, NamedTuple

from labkit.cluster.usage import usage_of
from labkit.engine.data import handlers
from labkit.engine.data.course_modules import is_provided_module
from labkit.engine.data.definition import COLLECTIONS
from labkit.message import Message
from labkit.node import Node

Namespace = dict[str, Any]

# The built-in objects in which a program may keep its functions and classes.
_HOLDERS = (
    *COLLECTIONS, CellType,
    MethodType, partial, property, cached_property, classmethod, staticmethod,
)  # fmt: skip
# A collection may be a table of functions. One with more items is data, and slow to search.
_MAX_SEARCHED_ITEMS = 100
# The value of a name that is not defined.
_UNDEFINED = object()


class Definition(NamedTuple):
    """The value that a global name had at some moment."""

    namespace: Namespace
    name: str
    value: Any

    def current(self) -> Definition:
        """Return the definition that the name has now."""
        return self._replace(value=self.namespace.get(self.name, _UNDEFINED))

    @property
    def is_replaced(self) -> bool:
        """Whether the name means something else now."""
        value = self.namespace.get(self.name, _UNDEFINED)
        if value is self.value:
            return False
        is_comparable = type(value) is type(self.value) and type(value) in (int, float, str)
        return not (is_comparable and value == self.value)

    def apply(self) -> None:
        """Give the name this value."""
        if self.value is _UNDEFINED:
            self.namespace.pop(self.name, None)
        else:
            self.namespace[self.name] = self.value


@contextmanager
def restored(definitions: Iterable[Definition]) -> Iterator[None]:
    """Within this context, the names of the `definitions` have their earlier meaning."""
    newer_definitions = []
    try:
        for definition in definitions:
            if definition.is_replaced:
                newer_definitions.append(definition.current())
                definition.apply()
        yield
    finally:
        for definition in newer_definitions:
            definition.apply()


def used_by(programs: Iterable[type]) -> list[Definition]:
    """Return the user's global definitions that node classes use, directly or through others.

    A name that the program itself assigns, such as a counter, is a variable and is left out.
    """
    definitions: list[Definition] = []
    variables: set[str] = set()
    for value in reachable_from(programs):
        if isinstance(value, type) and is_own_class(value):
            definition = _definition_of(value)
            if not definition.is_replaced:
                definitions.append(definition)
        elif is_own_function(value):
            definitions += _read_by(value)
            variables.update(usage_of(value.__code__).assigned_globals)
    distinct = {(id(entry.namespace), entry.name): entry for entry in definitions}
    return [entry for entry in distinct.values() if entry.name not in variables]


def outdated_classes(programs: Iterable[type]) -> list[type]:
    """Return the classes that must be defined again before new nodes can have the newest code.

    These are built on a class that has since been redefined. Each comes after those that it needs.
    """
    outdated: list[type] = []
    visited: set[type] = set()

    def visit(cls: type) -> None:
        if cls in visited:
            return
        visited.add(cls)
        for ingredient in _ingredients(cls):
            visit(_newest(ingredient))
            # `class Store(Store)` extends the earlier class on purpose.
            is_redefined = _newest(ingredient) not in (ingredient, cls)
            is_outdated = is_redefined or ingredient in outdated
            if is_outdated and cls is _newest(cls) and cls not in outdated:
                outdated.append(cls)

    for value in reachable_from(map(_newest, programs)):
        if isinstance(value, type) and is_own_class(value):
            visit(value)
    return outdated


def _definition_of(cls: type) -> Definition:
    namespace = getattr(sys.modules.get(cls.__module__), "__dict__", {})
    return Definition(namespace, cls.__qualname__, cls)


def _newest(cls: type) -> type:
    value = _definition_of(cls).current().value
    return value if isinstance(value, type) else cls


def is_own_module(name: str) -> bool:
    """Return whether the user has written the module with this name."""
    file = getattr(sys.modules.get(name), "__file__", None) or ""
    is_library = name.partition(".")[0] in sys.stdlib_module_names or "-packages" in file
    return not (is_library or is_provided_module(name))


def is_own_class(cls: type) -> bool:
    """Return whether the user has written a class."""
    if cls.__module__ in ("builtins", None):  # `exec` takes the former if it knows no other.
        return "__firstlineno__" in vars(cls)
    return is_own_module(str(cls.__module__))


def is_own_function(value: Any) -> bool:
    """Return whether a value is a function that the user has written."""
    return type(value) is FunctionType and is_own_module(str(value.__globals__.get("__name__")))


def _ingredients(cls: type) -> list[type]:
    """Return the user's classes that a class statement used: bases, messages and fields' types."""
    candidates: list[Any] = list(cls.__bases__)
    if issubclass(cls, Node):
        candidates += handlers.own(cls)
    with suppress(Exception):  # The user's annotations are only evaluated here.
        candidates += inspect.get_annotations(cls).values()
    for candidate in candidates:
        candidates += typing.get_args(candidate)
    return [entry for entry in candidates if isinstance(entry, type) and is_own_class(entry)]


def reachable_from(
    programs: Iterable[Any], references: Callable[[Any], Iterable[Any]] | None = None
) -> list[Any]:
    """Return the classes, functions and other values that programs refer to, the nearest first."""
    values: list[Any] = list(programs)
    references = references or references_of
    seen_ids = set(map(id, values))
    for value in values:
        for reference in references(value):
            if id(reference) not in seen_ids:
                seen_ids.add(id(reference))
                values.append(reference)
    return values


def references_of(value: Any) -> Iterable[Any]:
    """Return the values through which a value can lead to more of the user's code."""
    if isinstance(value, type):
        if not is_own_class(value):
            return ()
        # A handler also takes the subclasses of its message.
        subclasses = value.__subclasses__() if issubclass(value, Message) else []
        return [*_ingredients(value), *vars(value).values(), *subclasses]
    if is_own_function(value):
        global_values = [definition.value for definition in _read_by(value)]
        return [*global_values, value.__closure__, value.__defaults__, value.__kwdefaults__]
    if isinstance(value, _HOLDERS) or is_own_class(type(value)):
        return [type(value), *gc.get_referents(value)[:_MAX_SEARCHED_ITEMS]]
    if callable(value):  # It may come from a library's decorator, such as `functools.cache`.
        return [getattr(value, "__dict__", {}).get("__wrapped__")]
    return ()


def _read_by(function: FunctionType) -> list[Definition]:
    namespace = function.__globals__
    names = usage_of(function.__code__).read_globals
    return [Definition(namespace, name, namespace.get(name, _UNDEFINED)) for name in names]
