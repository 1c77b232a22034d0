"""Reads the type hints of a message's fields as msgspec does."""

from __future__ import annotations

import types
import typing
from collections import abc
from collections.abc import Iterator
from typing import Any

import msgspec

from labkit.engine.data import records
from labkit.engine.data.definition import MAPPINGS, SETS

# The collections that a field can declare. msgspec does not know the others, such as `deque`.
CONTAINERS = (list, tuple, *SETS, *MAPPINGS)
UNIONS = (typing.Union, types.UnionType)
# What arrives in a field of an abstract type.
_CONCRETE_CLASSES = {
    abc.Collection: list,
    abc.Sequence: list,
    abc.MutableSequence: list,
    abc.Set: set,
    abc.MutableSet: set,
    abc.Mapping: dict,
    abc.MutableMapping: dict,
}
_QUALIFIERS = (typing.Final, typing.Required, typing.NotRequired, typing.ReadOnly)


def resolved(hint: Any) -> Any:
    """Return the type that an alias, a `NewType`, a qualifier or an abstract class stands for.

    An `Annotated` stays if it has constraints for msgspec to check.
    """
    kind = class_of(hint)
    arguments = typing.get_args(hint)
    if isinstance(kind, typing.TypeAliasType):
        variables = dict(zip(kind.__type_params__, arguments, strict=False))
        return resolved(_with_arguments(kind.__value__, variables))
    if isinstance(hint, typing.NewType):
        return resolved(hint.__supertype__)
    if kind in _QUALIFIERS:
        return resolved(arguments[0]) if arguments else Any
    if kind is typing.Annotated and not any(isinstance(note, msgspec.Meta) for note in arguments):
        return resolved(arguments[0])
    if isinstance(hint, typing.TypeVar):
        return resolved(hint.__bound__ or Any)
    if concrete := _CONCRETE_CLASSES.get(kind):
        return types.GenericAlias(concrete, arguments) if arguments else concrete
    return hint


def arguments_of(hint: Any) -> tuple[Any, ...]:
    """Return the resolved arguments of a container or a union. Nested unions become one."""
    arguments: list[Any] = []
    for argument in map(resolved, typing.get_args(hint)):
        is_nested_union = class_of(hint) in UNIONS and class_of(argument) in UNIONS
        arguments += arguments_of(argument) if is_nested_union else [argument]
    return tuple(arguments)


def parts_of(hint: Any) -> Iterator[Any]:
    """Yield a type and those in its arguments and fields, at any depth, all resolved."""
    unvisited = [resolved(hint)]
    visited = []  # A type may contain itself.
    while unvisited:
        part = unvisited.pop()
        if part not in visited:
            yield part
            visited.append(part)
            unvisited += field_hints(part).values()
            if class_of(part) in CONTAINERS + UNIONS:
                unvisited += arguments_of(part)


def class_of(hint: Any) -> Any:
    """Return a type without its arguments."""
    return typing.get_origin(hint) or hint


def is_any(hint: Any) -> bool:
    """Return whether a type allows every value."""
    return hint is Any or hint is object


def is_bare(hint: Any) -> bool:
    """Return whether a type is a container that does not say what it holds, such as `list`."""
    return class_of(hint) in CONTAINERS and not hasattr(hint, "__args__")


def field_hints(hint: Any) -> dict[str, Any]:
    """Return the resolved types of the fields of a record or a `TypedDict`, or else {}."""
    kind = class_of(hint)
    if typing.is_typeddict(kind):
        names = tuple(typing.get_type_hints(kind))
    else:
        names = (records.field_names(kind) or ()) if isinstance(kind, type) else ()
    if not names:
        return {}
    hints = typing.get_type_hints(kind, include_extras=True)
    arguments = dict(zip(getattr(kind, "__parameters__", ()), typing.get_args(hint), strict=False))
    return {name: resolved(_with_arguments(hints.get(name, Any), arguments)) for name in names}


def _with_arguments(hint: Any, arguments: dict[Any, Any]) -> Any:
    """Replace the type variables in a generic alias, or in the type of a generic record's field."""
    if isinstance(hint, typing.TypeVar):
        return arguments.get(hint, hint.__bound__ or Any)
    if typing.get_args(hint) and hint.__parameters__:
        return hint[tuple(_with_arguments(variable, arguments) for variable in hint.__parameters__)]
    return hint
