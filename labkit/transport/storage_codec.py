"""Converts the values on a node's disk to MessagePack's types and back, preserving their types.

A scalar stays as it is. Any other value becomes an array whose first element names its type.
"""

from __future__ import annotations

import enum
import sys
from typing import Any

from labkit.engine.values import SCALARS
from labkit.errors import LabkitError
from labkit.message import Message

_CONTAINERS: dict[str, type[Any]] = {
    "list": list,
    "tuple": tuple,
    "set": set,
    "frozenset": frozenset,
}

# MessagePack has no larger integers, so those are written as text.
_PACKABLE_INTEGERS = range(-(1 << 63), 1 << 64)


def pack(value: Any) -> Any:
    """Convert a value that `labkit.engine.values.copy` allows to the types of MessagePack."""
    kind = type(value)
    if kind is int and value not in _PACKABLE_INTEGERS:
        return ["int", str(value)]
    if kind in SCALARS:
        return value
    if isinstance(value, Message):
        fields = {name: pack(getattr(value, name)) for name in kind.__struct_fields__}
        return ["message", *_module_and_name(kind), fields]
    if isinstance(value, enum.Enum):
        return ["enum", *_module_and_name(kind), value.name]
    if isinstance(value, dict):  # keys and values alternate
        return ["dict", *(pack(part) for item in value.items() for part in item)]
    return [kind.__name__, *(pack(item) for item in value)]


def unpack(data: Any) -> Any:
    """Reverse `pack`.

    Raises:
        LabkitError: The value's class is no longer declared, or has changed.
    """
    if type(data) is not list:
        return data
    tag, *rest = data
    if tag in _CONTAINERS:
        return _CONTAINERS[tag](unpack(item) for item in rest)
    if tag == "dict":
        parts = [unpack(part) for part in rest]
        return dict(zip(parts[::2], parts[1::2], strict=True))
    if tag == "int":
        return int(rest[0])

    module, name, content = rest
    kind = _find_class(module, name)
    try:
        if tag == "enum":
            return kind[content]
        return kind(**{field: unpack(value) for field, value in content.items()})
    except (KeyError, TypeError) as error:
        raise LabkitError(
            f"the disk holds a {name} that does not match its current declaration in {module}: "
            f"{error}"
        ) from None


def _module_and_name(kind: type) -> tuple[str, str]:
    if "<locals>" in kind.__qualname__:
        raise LabkitError(
            f"{kind.__name__} is declared inside a function: a class stored on disk must be "
            "importable by name"
        )
    return kind.__module__, kind.__qualname__


def _find_class(module: str, name: str) -> Any:
    value: Any = sys.modules.get(module)
    for attribute in name.split("."):
        value = getattr(value, attribute, None)
    if not (isinstance(value, type) and issubclass(value, Message | enum.Enum)):
        raise LabkitError(
            f"the disk holds a {name}, which {module} does not declare at its top level"
        )
    return value
