"""The kernel of the notebook that labkit runs in, if there is one."""

from __future__ import annotations

import asyncio
import sys
import time
from functools import lru_cache
from typing import Any

# When a cell starts, VS Code clears its outputs. Once that is done, it forgets the cell's latest
# display id, even if that is already a new output's, and ignores all updates of that output.
# On a busy machine, 3 checks in 10 lost their score in this way, and none after a wait of 0.1 s.
VS_CODE_CLEARING_SECONDS = 0.25


def shell() -> Any:
    """Return the kernel's IPython shell, or None outside a notebook."""
    if "IPython" not in sys.modules:
        return None
    from IPython import get_ipython

    ipython = get_ipython()  # type: ignore[no-untyped-call]
    return ipython if getattr(ipython, "kernel", None) is not None else None


def is_colab(ipython: Any) -> bool:
    """Return whether an IPython shell is that of Google Colab."""
    return type(ipython).__module__.startswith("google.colab")


def is_vs_code(ipython: Any) -> bool:
    """Return whether an IPython shell, which may be None, runs a notebook of VS Code."""
    return ipython is not None and "__vsc_ipynb_file__" in ipython.user_ns


def display_replaceable(content: object, *, raw: bool = False) -> Any:
    """Add an output to the running cell, and return IPython's handle, whose `update` replaces it.

    Args:
        content: What to show.
        raw: Whether `content` is a MIME bundle.
    """
    from IPython.display import display

    if is_vs_code(shell()):
        _wait_until_cleared(shell().execution_count)
    return display(content, raw=raw, display_id=True)  # type: ignore[no-untyped-call]


@lru_cache(maxsize=1)
def _wait_until_cleared(execution_count: int) -> None:
    """Give VS Code the time to clear a cell. The cache makes each execution wait only once."""
    time.sleep(VS_CODE_CLEARING_SECONDS)


def main_loop() -> asyncio.AbstractEventLoop | None:
    """Return the event loop of the notebook's kernel, or None in a script or a terminal."""
    if shell() is None:
        return None
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        from tornado.ioloop import IOLoop

        return getattr(IOLoop.current(instance=False), "asyncio_loop", None)
