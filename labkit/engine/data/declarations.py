"""Copies a value as its declared type.

Most types are *exact*: they say enough for msgspec to encode a value and decode it again, which
validates and copies it at great speed. A type is *loose* if it contains `Any`, a bare container
such as `list`, or an enum that msgspec cannot decode. Decoding would turn a tuple in such a place
into a list. So this module follows a loose type itself, and leaves its exact parts to msgspec.
"""

from __future__ import annotations

import enum
import typing
from collections.abc import Callable, Iterator
from functools import cache, partial
from typing import Any, NoReturn

import msgspec

from labkit.engine.data import records, values
from labkit.engine.data.definition import MAPPINGS, SCALARS, SETS, interchangeable_classes
from labkit.engine.data.given_names import judged_name
from labkit.engine.data.hints import (
    CONTAINERS,
    UNIONS,
    arguments_of,
    class_of,
    field_hints,
    is_any,
    is_bare,
    parts_of,
    resolved,
)
from labkit.errors import LabkitError

Copier = Callable[[Any], Any]

_encode = msgspec.msgpack.Encoder().encode


def is_loose(hint: Any) -> bool:
    """Return whether decoding can fail to restore a value of this type."""
    return any(
        is_any(part) or is_bare(part) or _is_undecodable_enum(part) for part in parts_of(hint)
    )


def decoder(hint: Any) -> Callable[[bytes], Any]:
    """Return the function that decodes MessagePack as a type.

    Raises:
        TypeError: msgspec cannot decode this type.
    """
    decode = msgspec.msgpack.Decoder(hint).decode
    if not _declares_set(hint):
        return decode
    # The order of a decoded set depends on how often it has been encoded. That of a copy does not.
    return lambda encoded: values.copy(decode(encoded), is_accepted=True)


def copier(hint: Any, enclosing: dict[Any, Copier] | None = None) -> Copier:
    """Return the function that copies a value as a type.

    Like a decoder, that function converts what it can, and raises an error for anything else.

    Args:
        hint: The type.
        enclosing: The copiers of the records that contain this type, to which it may refer.

    Raises:
        TypeError: No message can declare this type.
    """
    enclosing = enclosing or {}
    hint = resolved(hint)
    if not is_loose(hint):
        return _converter(hint)
    if is_any(hint):
        return _copy_anything
    if _is_undecodable_enum(hint):
        return partial(_member, hint)
    if class_of(hint) in UNIONS:
        return _union_copier(hint, enclosing)
    if hint in enclosing:
        return enclosing[hint]
    if typing.is_typeddict(class_of(hint)):
        return _typed_dict_copier(hint, enclosing)
    if field_hints(hint):
        return _record_copier(hint, enclosing)

    kind = class_of(hint)
    convert = _converter(hint)
    copy = _copy_anything if is_bare(hint) else _container_copier(hint, enclosing)
    return lambda value: (
        copy(value) if isinstance(value, kind) else _copy_as(kind, value, copy, convert)
    )


def _copy_as(kind: type, value: Any, copy: Copier, convert: Copier) -> Any:
    """Copy a value of another class than its field declares. A frozendict can fill a dict."""
    if kind in interchangeable_classes(type(value)):
        # The first copy refuses a value that would lose an attribute.
        return copy(kind(values.copy(value)))
    return convert(value)


@cache
def field_converters(kind: type) -> dict[str, Copier]:
    """Return a function for each field of a record, which gives a value the field's declared type.

    It leaves a value alone unless the result equals it, as 20.0 equals 20.
    """
    return {
        name: partial(_convert_if_equal, copier(hint)) for name, hint in field_hints(kind).items()
    }


def _convert_if_equal(copy: Copier, value: Any) -> Any:
    try:
        converted = copy(value)
    except msgspec.MsgspecError, LabkitError, OverflowError, TypeError:
        return value
    return converted if converted == value else value


def _converter(hint: Any) -> Copier:
    """Return a copier that encodes and decodes. It also explains why a value does not fit."""
    try:
        decode = decoder(hint)
    except TypeError:
        if not is_loose(hint):
            raise
        return partial(_refuse, hint)
    return lambda value: decode(_encode(value))


def _refuse(hint: Any, value: Any) -> NoReturn:
    name = hint.__name__ if isinstance(hint, type) else hint
    raise msgspec.ValidationError(f"Expected `{name}`, got `{type(value).__name__}`")


def _member(kind: type[enum.Enum], value: Any) -> enum.Enum:
    is_such_an_enum = isinstance(value, enum.Enum) and _stands_for(type(value), kind)
    if not is_such_an_enum or value.name not in kind.__members__:
        _refuse(kind, value)
    return kind[value.name]


def _copy_anything(value: Any) -> Any:
    kind = type(value)
    if kind in SCALARS:
        return value
    if kind is list:
        return [item if type(item) in SCALARS else _copy_anything(item) for item in value]
    if kind is dict:
        copy = {}
        for key, item in value.items():
            key_copy = key if type(key) in SCALARS else _copy_anything(key)
            copy[key_copy] = item if type(item) in SCALARS else _copy_anything(item)
        return copy
    # The first copy may share messages with the cache of `values`. A copy of that shares nothing.
    return values.copy(values.copy(value), is_accepted=True)


def _container_copier(hint: Any, enclosing: dict[Any, Copier]) -> Copier:
    kind = class_of(hint)
    arguments = arguments_of(hint)
    copiers = [copier(argument, enclosing) for argument in arguments if argument is not ...]
    if kind in MAPPINGS:
        copy_key, copy_value = copiers

        def copy_dict(items: Any) -> dict[Any, Any]:
            return {copy_key(key): copy_value(value) for key, value in items.items()}

        return copy_dict if kind is dict else lambda items: kind(copy_dict(items))
    if kind is tuple and ... not in arguments:
        return partial(_copy_fixed_tuple, copiers)

    build = partial(values.build_set, kind) if kind in SETS else kind
    return lambda items: build(map(copiers[0], items))


def _copy_fixed_tuple(copiers: list[Copier], items: tuple[Any, ...]) -> tuple[Any, ...]:
    if len(items) != len(copiers):
        raise msgspec.ValidationError(f"Expected {len(copiers)} items, got {len(items)}")
    return tuple(copy(item) for copy, item in zip(copiers, items, strict=True))


def _union_copier(hint: Any, enclosing: dict[Any, Copier]) -> Copier:
    members = arguments_of(hint)
    if any(map(is_any, members)):
        return _copy_anything
    copiers = {_class_of_values(member): copier(member, enclosing) for member in members}
    convert = _converter(hint)

    def copy_union(value: Any) -> Any:
        for kind in type(value).__mro__:
            if kind in copiers:
                return copiers[kind](value)
        for kind, copy in copiers.items():
            if _stands_for(type(value), kind) or kind in interchangeable_classes(type(value)):
                return copy(value)
        return convert(value)

    return copy_union


def _class_of_values(hint: Any) -> Any:
    kind = class_of(hint)
    return dict if typing.is_typeddict(kind) else kind


def _typed_dict_copier(hint: Any, enclosing: dict[Any, Copier]) -> Copier:
    required_keys = class_of(hint).__required_keys__
    convert = _converter(hint)
    copiers: dict[str, Copier] = {}

    def copy_items(items: Any) -> Any:
        if isinstance(items, MAPPINGS) and required_keys <= items.keys() <= copiers.keys():
            return {key: copiers[key](item) for key, item in items.items()}
        return convert(items)

    for key, item_hint in field_hints(hint).items():
        copiers[key] = copier(item_hint, enclosing | {hint: copy_items})
    return copy_items


def _record_copier(hint: Any, enclosing: dict[Any, Copier]) -> Copier:
    """Generate the copier of a record class.

    It runs for each entry of each log that is sent, so it is compiled to one expression without
    loops. For a class with the field `term`, the copy is::

        build(term=record.term if type(record.term) in ready_0 else copy_0(record.term))
    """
    kind = class_of(hint)
    is_struct = issubclass(kind, msgspec.Struct)
    namespace: dict[str, Any] = {
        "kind": kind,
        "stands_for": _stands_for,
        "convert": _converter(hint),
        "build": kind if is_struct else lambda **fields: records.build(kind, fields),
    }
    hints = field_hints(hint)
    arguments = ", ".join(
        f"{name}=record.{name} if type(record.{name}) in ready_{index} "
        f"else copy_{index}(record.{name})"
        for index, name in enumerate(hints)
    )
    fits = "type(record) is kind or stands_for(type(record), kind)"
    source = f"lambda record: build({arguments}) if {fits} else convert(record)"
    copy_record: Copier = eval(source, namespace)

    for index, field_hint in enumerate(hints.values()):
        namespace[f"ready_{index}"] = _ready_types(field_hint)
        namespace[f"copy_{index}"] = copier(field_hint, enclosing | {hint: copy_record})
    return copy_record


def _ready_types(hint: Any) -> frozenset[object]:
    """Return the types whose values need neither a check nor a copy in a field of this type."""
    return SCALARS if is_any(hint) else SCALARS & {class_of(hint)}


def _stands_for(kind: type, declared: Any) -> bool:
    """Return whether a class has the name and fields of another, as the referee's mirrors do."""
    if not isinstance(declared, type) or judged_name(kind) != judged_name(declared):
        return False
    return records.field_names(kind) == records.field_names(declared)


# --- explaining a mismatch


def explain_mismatch(hint: Any, value: Any, where: str) -> str:
    """Say which part of a value does not fit a type, in Python's words. msgspec's are JSON's.

    Args:
        hint: The type, whose copier has refused the value.
        value: The value.
        where: The expression for the value, such as the name of its field.
    """
    path = where
    hint = resolved(hint)
    while misfit := _first_misfit(hint, value):
        suffix, hint, value = misfit
        path += suffix

    actual = f"`{_type_name(type(value))}`"
    if isinstance(value, tuple | list) and class_of(hint) is tuple:
        actual += f" of length {len(value)}"
    elif class_of(hint) in (typing.Literal, type(value)) or isinstance(hint, enum.EnumType):
        actual = f"`{value!r}`"
    location = "" if path == where else f" at `{path}`"
    return f"Expected `{_type_name(hint)}`, got {actual}{location}"


def _first_misfit(hint: Any, value: Any) -> tuple[str, Any, Any] | None:
    for suffix, part_hint, part in _typed_parts(hint, value):
        try:
            copier(part_hint)(part)
        except msgspec.ValidationError, TypeError:
            return suffix, part_hint, part
    return None


def _typed_parts(hint: Any, value: Any) -> Iterator[tuple[str, Any, Any]]:
    """Yield each part of a value as the suffix that selects it, its declared type, and itself."""
    kind = class_of(hint)
    arguments = arguments_of(hint)
    if kind in UNIONS:
        yield from (("", member, value) for member in arguments if class_of(member) is type(value))
    elif type(value) is kind and (hints := field_hints(hint)):
        yield from ((f".{name}", hints[name], getattr(value, name)) for name in hints)
    elif kind not in CONTAINERS or not arguments or not isinstance(value, kind):
        return
    elif kind in MAPPINGS:
        for key, item in value.items():
            yield ".keys()", arguments[0], key
            yield f"[{key!r}]", arguments[1], item
    elif kind is not tuple or ... in arguments:
        for index, item in enumerate(value):
            yield f"[{index}]" if kind in (list, tuple) else "{...}", arguments[0], item
    elif len(value) == len(arguments):
        yield from ((f"[{index}]", arguments[index], item) for index, item in enumerate(value))


def _type_name(hint: Any) -> str:
    """Return a type as its declaration spells it, without the names of modules."""
    if hint is type(None):
        return "None"
    if hint is ...:
        return "..."
    kind = class_of(hint)
    arguments = typing.get_args(hint)
    if kind in UNIONS:
        return " | ".join(map(_type_name, arguments))
    name = getattr(kind, "__name__", repr(kind))
    return f"{name}[{', '.join(map(_type_name, arguments))}]" if arguments else name


# --- reading types


def _is_undecodable_enum(hint: Any) -> bool:
    if not isinstance(hint, enum.EnumType):
        return False
    members: list[enum.Enum] = list(hint.__members__.values())
    return {type(member.value) for member in members} not in ({int}, {str})


def _declares_set(hint: Any) -> bool:
    """Return whether a type contains a set, at any depth."""
    unvisited: list[Any] = [msgspec.inspect.type_info(hint)]
    visited: dict[int, Any] = {}  # by `id`, because a type may contain itself
    while unvisited:
        part = unvisited.pop()
        if isinstance(part, msgspec.inspect.SetType | msgspec.inspect.FrozenSetType):
            return True
        if isinstance(part, tuple):
            unvisited += part
        elif isinstance(part, msgspec.Struct) and id(part) not in visited:
            visited[id(part)] = part
            unvisited += msgspec.structs.astuple(part)
    return False
