"""Measures the data that a node's objects hold, whether or not a trace shows them.

Equal strings and numbers count once. Whether two of them are one object depends on how a message
has travelled, which differs between a notebook and the grader. No code of the program runs here.
"""

from __future__ import annotations

import asyncio
import enum
import gc
import io
import logging
import types
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from contextvars import Context
from typing import Any, NamedTuple

import msgspec

from labkit.engine.data.definition import MAPPINGS, Sentinel
from labkit.engine.data.tracebacks import is_program_file
from labkit.engine.runtime.loop import Handle
from labkit.engine.runtime.timers import Timer
from labkit.engine.trace.measured_memory import Holding

FLOAT_BYTES = 8
# Through these, an object would reach what belongs to the whole process, and not to one node.
_PROCESS_WIDE = (
    type,
    enum.Enum,
    Sentinel,
    types.ModuleType,
    types.CodeType,
    types.FrameType,
    types.TracebackType,
    logging.Logger,
    logging.Handler,
    io.IOBase,
    asyncio.AbstractEventLoop,
    Context,
)
# For each class of suspended function, the attributes with its frame and with what it waits for.
_SUSPENDED: dict[type, tuple[str, str]] = {
    types.CoroutineType: ("cr_frame", "cr_await"),
    types.GeneratorType: ("gi_frame", "gi_yieldfrom"),
    types.AsyncGeneratorType: ("ag_frame", "ag_await"),
}
# labkit's own objects that keep something for the program. Their other fields lead to the engine.
_FIELDS_WITH_DATA: dict[type, tuple[str, ...]] = {
    Timer: ("method", "args"),
    Handle: ("callback", "args"),
}


class Surveyor:
    """Measures the places of one node in turn, so that nothing counts twice.

    Args:
        keys: The keys of dicts to look for.
    """

    def __init__(self, keys: Collection[str]):
        self._keys = keys
        self._visited: dict[int, Any] = {}  # It keeps the objects, so that no id is used again.
        self._scalars: set[bytes | int | str] = set()

    def measure(self, place: str, values: Iterable[Any], *, is_attribute: bool) -> Holding:
        """Return what the `values` at a `place` hold. See `Holding`."""
        size = 0
        keys: set[str] = set()
        for value in _reachable(values, self._visited):
            kind = type(value)
            if issubclass(kind, MAPPINGS):
                keys.update(key for key, item in _entries(value) if self._is_found(key, item))
            elif (scalar := _as_scalar(value)) and scalar.identity not in self._scalars:
                self._scalars.add(scalar.identity)
                size += scalar.size
        return Holding(place, is_attribute, size, tuple(sorted(keys)))

    def _is_found(self, key: Any, item: Any) -> bool:
        # A table of locks, counts or hashes has the same keys as a store, but none of its data.
        if type(key) is not str or key not in self._keys:
            return False
        return any(type(value) is str and value for value in _reachable([item], {}))


def _reachable(values: Iterable[Any], visited: dict[int, Any]) -> Iterator[Any]:
    """Yield the values and all that they hold, unless it is `visited`, and add it there."""
    stack = list(values)
    while stack:
        value = stack.pop()
        if id(value) not in visited:
            visited[id(value)] = value
            yield value
            stack += _contents(value)


class _Scalar(NamedTuple):
    identity: bytes | int | str  # equal for equal values, without a subclass's own `__eq__`
    size: int


def _as_scalar(value: Any) -> _Scalar | None:
    kind = type(value)
    if issubclass(kind, str):
        encoded = str.encode(value, errors="surrogatepass")
        return _Scalar(encoded, len(encoded))
    if issubclass(kind, bytes | bytearray):
        base: Any = bytes if issubclass(kind, bytes) else bytearray
        encoded = bytes(base.__buffer__(value, 0))
        return _Scalar(encoded, len(encoded))
    if kind is int:
        return _Scalar(value, value.bit_length() // 8 + 1)
    if kind is float:
        return _Scalar(value.hex(), FLOAT_BYTES)
    return None


def _entries(mapping: Any) -> Iterable[tuple[Any, Any]]:
    base: Any = next(base for base in MAPPINGS if issubclass(type(mapping), base))
    return list(base.items(mapping))


def _contents(value: Any) -> list[Any]:
    """Return the objects that a value holds for the program."""
    kind = type(value)
    if kind is types.BuiltinFunctionType:  # such as `table.get`
        return [value.__self__]
    # The attributes of a node or a part are places of their own.
    if issubclass(kind, _PROCESS_WIDE) or hasattr(kind, "_labkit_connect"):
        return []
    if kind in _SUSPENDED:
        return [variable for _, variables in local_variables(value) for variable in variables]
    if kind is types.FunctionType:
        return _captured_by(value)
    if issubclass(kind, asyncio.Future):
        # The callbacks lead to other tasks, and a waiting task is a place of its own.
        return [value._result]  # noqa: SLF001
    if fields := _FIELDS_WITH_DATA.get(kind):
        return [getattr(value, field) for field in fields]
    if issubclass(kind, MAPPINGS):
        items = [item for entry in _entries(value) for item in entry]
        return items + list(attributes_of(value).values())
    if issubclass(kind, msgspec.Struct):
        return list(msgspec.structs.astuple(value))
    if str(kind.__module__).startswith("labkit.engine."):
        return []

    # The collector knows the items, the slots and the fields of any other object. The names of
    # its attributes are code, and no data.
    attributes = _instance_dict(value)
    referents = [other for other in gc.get_referents(value) if other is not attributes]
    return [*referents, *attributes_of(value).values()]


def _captured_by(function: types.FunctionType) -> list[Any]:
    if not is_program_file(function.__code__.co_filename):
        return []
    return [function.__closure__, function.__defaults__, *(function.__kwdefaults__ or {}).values()]


def _instance_dict(value: Any) -> dict[Any, Any]:
    with suppress(AttributeError):
        attributes: dict[Any, Any] = object.__getattribute__(value, "__dict__")
        return attributes
    return {}


def attributes_of(value: Any) -> dict[str, Any]:
    """Return the attributes in an object's `__dict__`, except Python's own, such as `__doc__`."""
    attributes = _instance_dict(value)
    return {str(name): item for name, item in attributes.items() if not str(name).endswith("__")}


def local_variables(suspended: Any) -> Iterator[tuple[str, list[Any]]]:
    """Yield the name and the variables' values of each of the program's functions that wait.

    Args:
        suspended: A coroutine or a generator. What it awaits is included.
    """
    while type(suspended) in _SUSPENDED:
        frame, awaited = (getattr(suspended, name) for name in _SUSPENDED[type(suspended)])
        if frame is not None and is_program_file(frame.f_code.co_filename):
            yield frame.f_code.co_name, list(frame.f_locals.values())
        suspended = awaited
