"""Copies the values of a program's variables, including some that `pickle` refuses."""

from __future__ import annotations

import ast
import functools
import io
import itertools
import pickle
import threading
import warnings
from collections.abc import Callable
from types import CellType, CodeType, FunctionType, ModuleType
from typing import Any

from labkit.cluster.memory.variables import cell_value, fill_cell, is_cache

_LOCK_FACTORIES = {type(factory()): factory for factory in (threading.Lock, threading.RLock)}


class Pickled:
    """The present state of a value, from which any number of copies can be made.

    Args:
        value: The value.
        stays: Returns whether an object inside it is not to be copied.
        file: Where to write the pickle.

    Attributes:
        references: The objects inside the value that are not copied.

    Raises:
        Exception: The value cannot be copied.
    """

    def __init__(self, value: Any, stays: Callable[[Any], bool], file: io.BytesIO | None = None):
        file = file or io.BytesIO()
        pickler = _Pickler(file, stays)
        with warnings.catch_warnings(action="ignore"):  # This calls the methods of libraries.
            pickler.dump(value)
        self.references = pickler.references
        self._pickle = file.getvalue()

    def __len__(self) -> int:
        return len(self._pickle)

    def copy(self, replace: Callable[[Any], Any]) -> Any:
        """Return a new copy, with `replace(reference)` in place of each of the `references`."""
        return _Unpickler(self._pickle, lambda index: replace(self.references[index])).load()


class _Pickler(pickle.Pickler):
    def __init__(self, file: io.BytesIO, stays: Callable[[Any], bool]):
        super().__init__(file)
        self.references: list[Any] = []  # The pickle has their indices.
        self._stays = stays

    def persistent_id(self, value: Any) -> int | None:
        if not (isinstance(value, ModuleType | CodeType) or self._stays(value)):
            return None
        self.references.append(value)
        return len(self.references) - 1

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, type):
            raise pickle.PicklingError(f"no variable holds its class {value.__name__}")
        if isinstance(value, FunctionType):  # such as the lambda of a `defaultdict`
            arguments = value.__code__, value.__globals__, None, value.__defaults__
            slots = {"__kwdefaults__": value.__kwdefaults__}
            return FunctionType, (*arguments, value.__closure__), (vars(value), slots)
        if isinstance(value, CellType):  # Its content may lead back to it, so that comes later.
            return CellType, (), [cell_value(value)], None, None, _fill_copied_cell
        if is_cache(value):
            return _empty_cache, (value.__wrapped__, value.cache_parameters())
        if isinstance(value, staticmethod | classmethod):
            return type(value), (value.__func__,)
        if isinstance(value, property):
            return property, (value.fget, value.fset, value.fdel)
        if type(value) is itertools.count:
            # It cannot be pickled, and only its `repr` shows its state without advancing it.
            return itertools.count, ast.literal_eval(f"{repr(value).removeprefix('count')[:-1]},)")
        if type(value) in _LOCK_FACTORIES:
            return _LOCK_FACTORIES[type(value)], ()
        return NotImplemented


def _fill_copied_cell(cell: CellType, state: list[Any]) -> None:
    fill_cell(cell, *state)


def _empty_cache(function: Any, parameters: dict[str, Any]) -> Any:
    return functools.lru_cache(**parameters)(function)


class _Unpickler(pickle.Unpickler):
    def __init__(self, data: bytes, reference_at: Callable[[int], Any]):
        super().__init__(io.BytesIO(data))
        self._reference_at = reference_at

    def persistent_load(self, index: int) -> Any:
        return self._reference_at(index)
