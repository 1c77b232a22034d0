"""Isolates nodes from the real world, and from one another, while a cluster runs.

In a node, the standard library's clocks (`virtual_time`) and random numbers (`virtual_random`) are
the simulation's, asyncio shows only the node's own tasks (`own_tasks`), and what cannot be
simulated is refused (`restrictions`, `locks`). Everyone else gets the real functions (`callers`).
When the last run has ended, nothing is intercepted any more.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from labkit.engine.stdlib import (
    debuggers,
    locks,
    own_tasks,
    restrictions,
    virtual_random,
    virtual_time,
)
from labkit.engine.stdlib.patches import Patch, Patches


@contextmanager
def isolation() -> Iterator[None]:
    """Return the context in which nodes run."""
    with standard_library.applied(), _host.applied():
        yield


def _standard_library_patches() -> Iterator[Patch]:
    yield from virtual_time.patches()
    yield from virtual_random.patches()
    yield from restrictions.patches()
    yield from locks.patches()
    yield from own_tasks.patches()


# Applying these can take milliseconds (see `BuiltinMethods`). So a search applies them once, around
# all its runs. That changes no result, because only nodes get the replacements.
standard_library = Patches(_standard_library_patches)
# These depend on what has been imported or installed, which may differ from one run to the next.
_host = Patches(lambda: [*restrictions.patches_for_a_run(), *debuggers.patches_for_a_run()])
