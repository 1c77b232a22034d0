"""Makes every task that a node creates one of its own, and shows it no other node's tasks.

A task that the process did not know would hide its exception, and a search would take its node for
idle. Most tasks come from the loop's `create_task`. This module covers the other ways.
"""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from labkit.engine.stdlib import retyping
from labkit.engine.stdlib.callers import calling_process, for_nodes
from labkit.engine.stdlib.interception import Function, Functions, retyped
from labkit.engine.stdlib.patches import Patch
from labkit.engine.stdlib.restrictions import refusal

if TYPE_CHECKING:
    from labkit.engine.runtime.process import Process

# Bound here, because a notebook may later let nest_asyncio2 replace `asyncio.Task`.
_BuiltinTask = asyncio.Task


def patches() -> Iterator[Patch]:
    """Yield the patches that intercept asyncio's functions, and the calls of its class `Task`."""
    yield from _FUNCTIONS.patches()
    if retyping.is_possible():
        yield from map(_intercept_calls, _task_classes(_BuiltinTask))


def _task_classes(base: type[object]) -> Iterator[type]:
    """Yield a class and its subclasses, except for the engine's. Later ones inherit the patch."""
    if type(base) is type and not base.__module__.startswith("labkit."):
        yield base
    for subclass in base.__subclasses__():
        yield from _task_classes(subclass)


@functools.lru_cache
def _intercept_calls(cls: type) -> Patch:
    return retyped(cls, _intercepting_metaclass())


@functools.cache
def _intercepting_metaclass() -> type:
    return retyping.subclass(type, {"__call__": _construct_task})


def _construct_task(cls: type, /, *args: Any, **options: Any) -> Any:
    process = calling_process()
    if process is None or options.get("loop") not in (None, process.loop):
        return type.__call__(cls, *args, **options)
    if cls is not _BuiltinTask:
        raise refusal("using a subclass of asyncio.Task", "use asyncio.create_task")
    options.pop("loop", None)
    return process.loop.create_task(*args, **options)


def _all_tasks(process: Process, loop: Any = None) -> set[asyncio.Task[Any]]:
    return set(process.tasks.waiting)


def _starting_in_order(as_completed: Function) -> Function:
    """Wrap `as_completed`, which starts its coroutines in the order of their addresses."""

    def start_in_order(fs: Any, **options: Any) -> Any:
        process = calling_process()
        if process is None or asyncio.isfuture(fs) or asyncio.iscoroutine(fs):
            return as_completed(fs, **options)

        awaitables = []
        for awaitable in dict.fromkeys(fs):
            if asyncio.iscoroutine(awaitable):
                awaitables.append(process.tasks.create(awaitable, None, None, internal=True))
            else:
                awaitables.append(awaitable)
        return as_completed(awaitables, **options)

    return start_in_order


_FUNCTIONS = Functions(
    {
        "asyncio.all_tasks": for_nodes(_all_tasks, calling_process),
        "asyncio.as_completed": _starting_in_order,
    }
)
