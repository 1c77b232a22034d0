"""Waits for real sockets in a function that cannot `await`."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from typing import Any, TypeVar

from labkit.errors import LabkitError

T = TypeVar("T")


def wait(coroutine: Coroutine[Any, Any, T]) -> T:
    """Run a coroutine to completion where `await` is not allowed, as in a callback or `%timeit`.

    The notebook's other tasks, such as a server started in another cell, keep running. Prefer
    `await` where possible: in a notebook this patches asyncio, which slows down simulated
    coroutines until the kernel restarts.

    Args:
        coroutine: The coroutine, as in `%timeit wait(ask("tea"))`.

    Returns:
        The coroutine's result.

    Raises:
        LabkitError: `wait` was called in a simulated node, which has nothing real to wait for.
    """
    try:
        loop = asyncio.get_running_loop()
    except RuntimeError:
        return asyncio.run(coroutine)
    if not isinstance(loop, asyncio.BaseEventLoop):
        coroutine.close()
        raise LabkitError(
            "a simulated node cannot wait for real sockets; write `await`, and call other nodes"
        )
    import nest_asyncio2

    nest_asyncio2.apply(loop)
    return loop.run_until_complete(coroutine)
