"""Converts a program's state into a hashable key, so that a search can recognize states that it has
visited.

Equal keys imply equal future behaviour. A key therefore distinguishes 1 from True and 1.0, and two
aliases of one list from two equal lists. A suspended coroutine is a chain of frames, each
identified by its instruction, its local variables and its value stack (such as the iterator of a
`for`), which CPython exposes to the garbage collector.
"""

from __future__ import annotations

import gc
import types
from collections.abc import Iterator, Mapping
from typing import Any

import msgspec

_PLAIN = frozenset({int, str, bytes, type(None)})
_SUSPENDED = (types.CoroutineType, types.GeneratorType, types.AsyncGeneratorType)
_FRAMES = (("cr_frame", "cr_await"), ("gi_frame", "gi_yieldfrom"), ("ag_frame", "ag_await"))
_NAMED = (type, types.ModuleType, types.BuiltinFunctionType, types.CodeType)


class NotComparable(Exception):
    """A state holds something that cannot be compared by its value. The text says what."""


def freeze(value: Any, known: Mapping[int, Any] | None = None) -> Any:
    """The value as a key.

    `known` maps the `id` of some objects to what stands for them. Raises NotComparable.
    """
    return value if type(value) in _PLAIN else _Freezer(known or {}).freeze(value)


class _Freezer:
    def __init__(self, known: Mapping[int, Any]):
        self._known = known
        self._met: dict[int, int] = {}  # what can change and was met before, by identity
        self._kept: list[Any] = []  # so that no identity is used twice meanwhile

    def freeze(self, value: Any) -> Any:
        kind = type(value)
        if kind in _PLAIN:
            return value
        if kind is bool or kind is float:
            # repr, because NaN is not equal to itself, and 0.0 is equal to -0.0
            return (kind, repr(value))
        if kind is tuple:
            return (tuple, *map(self.freeze, value))
        if id(value) in self._known:
            return ("known", self._known[id(value)])
        if isinstance(value, _NAMED):
            return value
        if id(value) in self._met:
            return ("met before", self._met[id(value)])
        self._met[id(value)] = len(self._met)
        self._kept.append(value)
        return self._compound(kind, value)

    def _compound(self, kind: type, value: Any) -> Any:
        freeze = self.freeze
        if kind is list:
            return (kind, *map(freeze, value))
        if kind is dict:
            return (
                kind,
                *sorted([(freeze(key), freeze(item)) for key, item in value.items()], key=repr),
            )
        if kind is set or kind is frozenset:
            return (kind, *sorted(map(freeze, value), key=repr))
        if isinstance(value, msgspec.Struct):
            return (kind, *[freeze(getattr(value, name)) for name in value.__struct_fields__])
        if isinstance(value, types.FunctionType):
            return (kind, value.__code__, *map(freeze, (value.__defaults__, value.__closure__)))
        if isinstance(value, types.CellType):
            return (kind, *([freeze(value.cell_contents)] if value != types.CellType() else []))
        if isinstance(value, _SUSPENDED):
            return (kind, *[self._frame(frame, here) for frame, here in _chain(value)])
        return self._reduced(kind, value)

    def _reduced(self, kind: type, value: Any) -> Any:
        """What `copy` and `pickle` would take to make the same object again."""
        try:
            parts = value.__reduce_ex__(4)
        except Exception:
            raise NotComparable(f"an object of type {kind.__name__}") from None
        if isinstance(parts, str):
            return (kind, parts)
        make, arguments, state, items, pairs = (*parts, None, None, None)[:5]
        contents = [list(items or ()), dict(pairs or ())]
        return (kind, make, *map(self.freeze, (arguments, state, *contents)))

    def _frame(self, frame: types.FrameType, here: Any) -> Any:
        local = frame.f_locals
        stack = [
            thing
            for thing in gc.get_referents(here)
            if thing is not local and not isinstance(thing, types.CodeType | types.FrameType)
        ]
        variables = [(name, self.freeze(local[name])) for name in sorted(local)]
        return (frame.f_code, frame.f_lasti, *variables, *map(self.freeze, stack))


def _chain(here: Any) -> Iterator[tuple[types.FrameType, Any]]:
    """The frames of a coroutine, from the outermost in, each with the coroutine or generator that
    it is of.
    """
    while isinstance(here, _SUSPENDED):
        frame, awaited = next(names for names in _FRAMES if hasattr(here, names[0]))
        found = getattr(here, frame)
        if found is None:
            return
        yield found, here
        here = getattr(here, awaited)
