"""Isolates nodes from the real world, and from one another, while a cluster runs.

In a node, the standard library's clocks (`virtual_time`) and random numbers (`virtual_random`) are
the simulation's, asyncio shows only the node's own tasks, and what cannot be simulated is refused
(`restrictions`). Everyone else gets the real functions (`callers`). Nothing is intercepted until
the first cluster runs.
"""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from labkit.engine.stdlib import debuggers, restrictions, virtual_random, virtual_time
from labkit.engine.stdlib.callers import calling_process, for_nodes
from labkit.engine.stdlib.interception import (
    USE_REPLACEMENTS,
    Patch,
    Patched,
    check_interpreter,
    intercept,
)

if TYPE_CHECKING:
    from labkit.engine.runtime.process import Process


@functools.cache
def intercept_standard_library() -> list[Patch]:
    """Intercept its functions, once. Return the patches to apply while a cluster runs."""
    check_interpreter()
    # Give `asyncio.tasks` a global `set`, so that it can be patched and restored like the others.
    asyncio.tasks.set = set  # type: ignore[attr-defined]
    return [
        USE_REPLACEMENTS,
        *virtual_time.install(),
        *virtual_random.install(),
        *restrictions.install(),
        *intercept(asyncio, "all_tasks", for_nodes(_own_tasks, calling_process)),
        Patch(asyncio.tasks, "set", _deterministic_set),
    ]


def _own_tasks(process: Process, loop: Any = None) -> set[asyncio.Task[Any]]:
    return set(process.tasks.waiting)


def _deterministic_set(items: Iterable[Any] = ()) -> Any:
    """Stand in for `set` inside `asyncio.tasks`.

    `asyncio.as_completed` starts its coroutines in the order of a set, which depends on their
    addresses. A dict keeps them in the order in which they were given.
    """
    items = list(items)
    if any(asyncio.iscoroutine(item) for item in items):
        return dict.fromkeys(items)
    return set(items)


class _Isolation(Patched):
    """A context in which the standard library is intercepted."""

    def __enter__(self) -> None:
        restrictions.guard_numpy()
        super().__enter__()


isolation = _Isolation(lambda: [*intercept_standard_library(), *debuggers.patches_for_a_run()])
