"""Lets Python free a suspended coroutine without running any more of its code.

Before Python frees such a coroutine, it *finalizes* it, by raising GeneratorExit at its `await`.
That would run the `finally` blocks of a node that has crashed, and a retry loop with a bare
`except:` would spin for ever. Keeping the coroutines instead would keep every run of a search.

But Python finalizes an object at most once (PEP 442), and notes that in a flag. Setting the flag
changes nothing else, so the coroutine can still be resumed, cancelled or closed.
"""

from __future__ import annotations

import contextlib
import functools
import gc
import sys
from types import CoroutineType, GeneratorType, MethodType
from typing import Any

from labkit.engine.stdlib import retyping

with contextlib.suppress(ImportError):  # Without it, `retyping.is_possible` is false.
    import ctypes

# `_PyGC_PREV_MASK_FINALIZED`, in the word that precedes an object.
_FINALIZED = 1
# One coroutine can await another through objects of these classes, most of which have no name in
# any module.
_LINKS = frozenset(
    {"coroutine_wrapper", "async_generator", "async_generator_asend", "async_generator_athrow"}
)


def never_finalize(coroutine: Any) -> None:
    """Mark a coroutine as finalized, with those that it awaits and their open context managers.

    On a Python whose objects have another layout, this does nothing.
    """
    if not _is_possible():
        return
    pending = [coroutine]
    visited_ids = set()
    while pending:
        value = pending.pop()
        kind = type(value)
        if kind is MethodType:  # A `with` block holds the method `__exit__`.
            pending.append(value.__self__)
        elif kind is contextlib._GeneratorContextManager:  # noqa: SLF001
            _mark(value.gen)
        elif (kind is CoroutineType or kind.__name__ in _LINKS) and id(value) not in visited_ids:
            visited_ids.add(id(value))
            _mark(value)
            pending += gc.get_referents(value)


def _mark(value: object) -> None:
    # An async generator needs no mark, because Python leaves it to `VirtualLoop.finalize`.
    if type(value) in (CoroutineType, GeneratorType) and not gc.is_finalized(value):
        _collector_word(value).value |= _FINALIZED


def _collector_word(value: object) -> Any:
    """Return a view of `_gc_prev`, the last word of the garbage collector's header."""
    return ctypes.c_size_t.from_address(id(value) - ctypes.sizeof(ctypes.c_size_t))


@functools.cache
def _is_possible() -> bool:
    """Return whether the flag is where this module assumes. This only reads."""
    if not retyping.is_possible() or "free-threading" in sys.version:
        return False
    finalized: list[object] = []

    class Survivor:
        __slots__ = ("reference",)  # This gives it the collector's header.

        def __del__(self) -> None:
            finalized.append(self)

    Survivor()
    samples = [*finalized, Survivor()]
    return [_collector_word(sample).value & _FINALIZED for sample in samples] == [_FINALIZED, 0]
