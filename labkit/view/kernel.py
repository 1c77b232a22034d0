"""The kernel of the notebook that labkit runs in, if there is one."""

from __future__ import annotations

import asyncio
import sys
from typing import Any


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


def main_loop() -> asyncio.AbstractEventLoop | None:
    """Return the event loop of the notebook's kernel, or None in a script or a terminal."""
    if shell() is None:
        return None
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        from tornado.ioloop import IOLoop

        return getattr(IOLoop.current(instance=False), "asyncio_loop", None)
