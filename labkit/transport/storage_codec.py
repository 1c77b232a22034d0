"""Converts the values on a node's disk to MessagePack's types and back, preserving their types.

A scalar stays as it is. Any other value becomes an array whose first element names its type. A
connection uses this form too, for a message whose class does not declare the types of its values.
"""

from __future__ import annotations

import enum
import sys
from collections import defaultdict, deque
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, assert_never

from labkit.engine.data import mappings, records
from labkit.engine.data.definition import COLLECTIONS, SCALARS, SETS, base_of, shape_of
from labkit.engine.data.values import build_set
from labkit.errors import LabkitError

# The classes that are written as their name and their items.
_CONTAINERS: dict[str, type[Any]] = {
    kind.__name__: kind
    for kind in (*COLLECTIONS, bytearray)
    if shape_of(kind) != "mapping" and kind is not deque
}

# MessagePack has no larger integers, so those are written as text.
_PACKABLE_INTEGERS = range(-(1 << 63), 1 << 64)


def pack(value: Any, name_class: Callable[[type], tuple[str, str]] | None = None) -> Any:
    """Convert a value that `labkit.engine.data.values.copy` allows to the types of MessagePack.

    Args:
        value: The value.
        name_class: Returns the module and the name of a class. The default refuses a class that a
            new process would not have yet when it opens its disk.
    """
    kind: type = type(value)
    if kind is int and value not in _PACKABLE_INTEGERS:
        return ["int", str(value)]
    if kind in SCALARS:
        return value
    name_class = name_class or _importable_name
    match shape := shape_of(kind):
        case "text":
            return [kind.__name__, records.to_text(value)]
        case "enum":
            return _pack_member(value, *name_class(kind))
        case "record":
            names = records.field_names(kind) or ()
            fields = {name: pack(getattr(value, name), name_class) for name in names}
            return ["message", *name_class(kind), fields]
        case "mapping":
            return _pack_mapping(value, name_class)
        case "sequence" if isinstance(value, deque):
            return ["deque", pack(list(value), name_class), value.maxlen]
        case "sequence" | "set" | "bytearray":
            base = base_of(kind) or kind
            return [base.__name__, *(pack(item, name_class) for item in value)]
        case "scalar" | None:
            raise LabkitError(f"a {kind.__name__} is not data, so it cannot be stored or sent")
        case _:
            assert_never(shape)


def _pack_member(member: enum.Enum, module: str, name: str) -> list[Any]:
    if isinstance(member, enum.Flag):  # A combination of flags cannot be looked up by name.
        return ["flag", module, name, member.value]
    return ["enum", module, name, member.name]


def _pack_mapping(value: Any, name_class: Callable[[type], tuple[str, str]]) -> list[Any]:
    # Keys and values alternate.
    items = ["dict", *(pack(part, name_class) for item in value.items() for part in item)]
    if factory := mappings.dataclass_factory(value):
        return ["defaultdict", *name_class(factory), items]
    return items if type(value) is dict else ["mapping", mappings.kind_of(value), items]


def unpack(data: Any, find_class: Callable[[str, str], Any] | None = None) -> Any:
    """Reverse `pack`.

    Args:
        data: The packed value.
        find_class: Returns a class, given its module and name. The default is `declared_class`.

    Raises:
        LabkitError: The value's class is no longer declared, or has changed.
    """
    if type(data) is not list:
        return data
    find_class = find_class or declared_class
    unpack_part = partial(unpack, find_class=find_class)
    tag, *rest = data
    if kind := _CONTAINERS.get(tag):
        items = map(unpack_part, rest)
        return build_set(kind, items) if kind in SETS else kind(items)
    if tag == "dict":
        parts = [unpack_part(part) for part in rest]
        return dict(zip(parts[::2], parts[1::2], strict=True))
    if tag == "mapping":
        mapping_kind, items = rest
        return mappings.build(mapping_kind, unpack_part(items))
    if tag == "deque":
        items, max_length = rest
        return deque(unpack_part(items), max_length)
    if tag == "int":
        return int(rest[0])
    if tag in records.TEXT_TYPES_BY_NAME:
        return records.from_text(tag, rest[0])
    return _unpack_instance(data, find_class)


def _unpack_instance(data: list[Any], find_class: Callable[[str, str], Any]) -> Any:
    """Unpack a value that names one of the program's classes."""
    tag, module, name, content = data
    kind = find_class(module, name)
    try:
        if tag == "enum":
            return kind[content]
        if tag == "defaultdict":
            return defaultdict(kind, unpack(content, find_class))
        if tag == "flag":
            return kind(content)
        fields = {field: unpack(value, find_class) for field, value in content.items()}
        return records.build(kind, fields)
    except (KeyError, TypeError, ValueError) as error:
        raise LabkitError(
            f"the data holds a {name} that does not match its current declaration in {module}: "
            f"{error}"
        ) from None


def _importable_name(kind: type) -> tuple[str, str]:
    if "<locals>" in kind.__qualname__:
        raise LabkitError(
            f"{kind.__name__} is declared inside a function: a class that is stored or sent must "
            "be importable by name"
        )
    return kind.__module__, kind.__qualname__


def is_data_class(value: Any) -> bool:
    """Return whether this is an enum or a record class, such as that of a message."""
    return isinstance(value, type) and (
        issubclass(value, enum.Enum) or records.field_names(value) is not None
    )


def all_subclasses(kind: type) -> Iterator[Any]:
    """Yield the direct and indirect subclasses of a class, with older siblings first."""
    child: type
    for child in type.__subclasses__(kind):
        yield child
        yield from all_subclasses(child)


def declared_class(module: str, name: str) -> Any:
    """Return an enum or a record class of a loaded module, or raise LabkitError."""
    value: Any = sys.modules.get(module)
    for attribute in name.split("."):
        value = getattr(value, attribute, None)
    if not is_data_class(value):
        # After `Vote = namedtuple("Ballot", ...)`, no variable has the name of the class.
        namesakes = [
            kind
            for kind in all_subclasses(object)
            if kind.__qualname__ == name and kind.__module__ == module
        ]
        value = next(filter(is_data_class, reversed(namesakes)), None)
    if not is_data_class(value):
        raise LabkitError(
            f"the data holds a {name}, which {module} does not declare at its top level"
        )
    return value
