"""Converts the values on a node's disk to MessagePack's types and back, preserving their types.

A scalar stays as it is. Any other value becomes an array whose first element names its type. A
connection uses this form too, for a message whose class does not declare the types of its values.
"""

from __future__ import annotations

import enum
import sys
from collections import defaultdict, deque
from collections.abc import Callable
from functools import partial
from typing import Any

from labkit.engine.data import mappings, records
from labkit.engine.data.values import SCALARS
from labkit.errors import LabkitError

_CONTAINERS: dict[str, type[Any]] = {
    "list": list,
    "tuple": tuple,
    "set": set,
    "frozenset": frozenset,
    "bytearray": bytearray,
}

# MessagePack has no larger integers, so those are written as text.
_PACKABLE_INTEGERS = range(-(1 << 63), 1 << 64)


def pack(value: Any) -> Any:
    """Convert a value that `labkit.engine.data.values.copy` allows to the types of MessagePack."""
    kind = type(value)
    if kind is int and value not in _PACKABLE_INTEGERS:
        return ["int", str(value)]
    if kind in SCALARS:
        return value
    if kind in records.TEXT_TYPES:
        return [kind.__name__, records.to_text(value)]
    if isinstance(value, enum.Flag):  # A combination of flags cannot be looked up by name.
        return ["flag", *_module_and_name(kind), value.value]
    if isinstance(value, enum.Enum):
        return ["enum", *_module_and_name(kind), value.name]
    if kind not in _CONTAINERS.values() and (fields := records.fields_of(value)) is not None:
        packed_fields = {name: pack(item) for name, item in fields.items()}
        return ["message", *_module_and_name(kind), packed_fields]
    if isinstance(value, dict):
        return _pack_dict(value)
    if kind is deque:
        return ["deque", pack(list(value)), value.maxlen]
    return [kind.__name__, *(pack(item) for item in value)]


def _pack_dict(value: dict[Any, Any]) -> list[Any]:
    # Keys and values alternate.
    items = ["dict", *(pack(part) for item in value.items() for part in item)]
    if factory := mappings.dataclass_factory(value):
        return ["defaultdict", *_module_and_name(factory), items]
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
    if tag in _CONTAINERS:
        return _CONTAINERS[tag](unpack_part(item) for item in rest)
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


def _module_and_name(kind: type) -> tuple[str, str]:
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


def declared_class(module: str, name: str) -> Any:
    """Return an enum or a record class of a loaded module, or raise LabkitError."""
    value: Any = sys.modules.get(module)
    for attribute in name.split("."):
        value = getattr(value, attribute, None)
    if not is_data_class(value):
        raise LabkitError(
            f"the data holds a {name}, which {module} does not declare at its top level"
        )
    return value
