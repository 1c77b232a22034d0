"""What the engine needs to know of Python's debuggers: pdb, and JupyterLab's debugpy."""

from __future__ import annotations

import bdb
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType

from labkit.engine.tracebacks import is_hidden

# The functions in which pdb and debugpy wait for the user, by module and name.
_WAITING_FUNCTIONS = frozenset({("pdb", "interaction"), ("pydevd", "do_wait_suspend")})

# A learner's code is in the notebook, or in a module that `check` has made from a lab's cells.
_NOTEBOOK_PACKAGES = ("__main__", "passed")

_is_suspended = False


def is_attached() -> bool:
    """Return whether the debugger of JupyterLab or an editor is switched on for this process."""
    # Importing debugpy takes long, and nothing can be attached before it has been imported.
    if "pydevd" not in sys.modules:
        return False
    debugpy = sys.modules.get("debugpy")
    return debugpy is not None and bool(debugpy.is_client_connected())


@contextmanager
def suspended() -> Iterator[None]:
    """Keep an active debugger from stopping in this thread, and from slowing it down."""
    global _is_suspended
    tracer = sys.gettrace()
    if isinstance(getattr(tracer, "__self__", None), bdb.Bdb):
        sys.settrace(None)
        try:
            yield
        finally:
            sys.settrace(tracer)
    elif is_attached() and not _is_suspended:
        trace_this_thread = sys.modules["debugpy"].trace_this_thread
        trace_this_thread(False)
        _is_suspended = True
        try:
            yield
        finally:
            _is_suspended = False
            trace_this_thread(True)
    else:
        yield


def enter(frame: FrameType) -> None:
    """Stop at the next line of a frame: in the debugger that is attached, or else in pdb."""
    # An attached debugger shows files, and cannot show code that has only a label.
    if is_attached() and os.path.isabs(frame.f_code.co_filename):
        # `debugpy.breakpoint` does the same, but only for its caller's frame.
        sys.modules["pydevd"].settrace(
            suspend=True,
            stop_at_frame=frame,
            trace_only_current_thread=True,
            patch_multiprocessing=False,
        )
    else:
        _pdb_for(frame).set_trace(frame)


def _pdb_for(first_frame: FrameType) -> bdb.Bdb:
    """Create a pdb that steps through a frame's program, but not through labkit or libraries."""
    import pdb  # In a notebook, the kernel has replaced `pdb.Pdb` with IPython's debugger.

    program_packages = {_package_of(first_frame), *_NOTEBOOK_PACKAGES}

    class ProgramPdb(pdb.Pdb):
        def stop_here(self, frame: FrameType) -> bool:
            if _package_of(frame) not in program_packages or is_hidden(frame.f_code.co_filename):
                return False
            return super().stop_here(frame)

    return ProgramPdb(nosigint=True)


def _package_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


@contextmanager
def session() -> Iterator[None]:
    """Let `breakpoint()` call `enter`. A pdb that starts in this context ends with it."""
    outer_hook = sys.breakpointhook
    outer_tracer = sys.gettrace()
    if not os.environ.get("PYTHONBREAKPOINT"):  # Otherwise the user has chosen a debugger, or none.
        sys.breakpointhook = lambda *arguments, **options: enter(sys._getframe(1))
    try:
        yield
    except bdb.BdbQuit:
        pass  # The user has typed `quit`.
    finally:
        sys.breakpointhook = outer_hook
        if sys.gettrace() is not outer_tracer:
            sys.settrace(outer_tracer)


def is_paused(frame: FrameType | None) -> bool:
    """Return whether the thread with this innermost frame waits for the user of a debugger."""
    while frame is not None:
        if (frame.f_globals.get("__name__"), frame.f_code.co_name) in _WAITING_FUNCTIONS:
            return True
        frame = frame.f_back
    return False
