"""The watchdog: stops a handler that never returns, so that the kernel stays usable.

Virtual time cannot pass inside a plain `while True:`, so no step budget of the loop's own would
ever see it. One idle daemon thread looks, while a cluster runs, whether time still stands where it
stood; after `SECONDS` of processor time, or a million messages, it raises `EndlessLoop` in the
running thread (as Ctrl-C would). Without threads (JupyterLite) a signal handler calls `poll`
instead.
"""

from __future__ import annotations

import ctypes
import sys
import threading
import time
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from labkit.engine.loop import VirtualLoop

SECONDS = 3.0  # of the run's processor time, in one step
PENDING_LIMIT = 1_000_000  # entries that may wait on the heap
_LOOK_EVERY = 0.2


class EndlessLoop(BaseException):
    """Raised in a node's code by the watchdog.

    Not an Exception, so that `except Exception` in a loop does not catch it.
    """

    def __str__(self) -> str:
        return (
            "a single step never finishes, so no message arrives and no time passes: is there an "
            "endless loop?"
        )


class Flood(EndlessLoop):
    def __str__(self) -> str:
        return (
            f"over {PENDING_LIMIT:,} messages and timers are pending, and a single step keeps "
            "creating more: is there an endless loop?"
        )


class Watchdog:
    """Watches the runs of this process, one at a time, from a thread that sleeps when there is
    none.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._wanted = threading.Event()
        self._loop: VirtualLoop | None = None
        self._ident = 0
        self._thread: threading.Thread | None = None
        self._stuck: tuple[VirtualLoop, float] | None = None  # the step at the last look
        self._since = 0.0  # the processor time at the first look at that step

    def watch(self, loop: VirtualLoop | None) -> VirtualLoop | None:
        """Watch this loop, run by the calling thread, or none. Returns the one watched before."""
        with self._lock:
            before = self._loop
            self._loop = loop
            self._ident = threading.get_ident()
        if loop is not None and not self._wanted.is_set():
            if self._thread is None:
                self._thread = threading.Thread(
                    target=self._run, name="labkit-watchdog", daemon=True
                )
                try:
                    self._thread.start()
                except RuntimeError:  # no threads here
                    return before
            self._wanted.set()
        return before

    def poll(self) -> None:
        """Raise `EndlessLoop` if the current step is endless.

        Without threads, a signal handler calls this often.
        """
        loop = self._loop
        if (
            (error := self._look(loop, self._ident))
            and loop is not None
            and loop.current is not None
        ):
            raise error

    def _look(self, loop: VirtualLoop | None, ident: int) -> type[EndlessLoop] | None:
        """The error to raise, if the loop's time has stood still for too long since an earlier
        look.
        """
        step = None if loop is None else (loop, loop.now)
        if loop is None or step != self._stuck:
            self._stuck = step
            self._since = 0.0 if loop is None else _cpu(ident)
            return None
        flood = len(loop.heap) > PENDING_LIMIT
        if not flood and _cpu(ident) - self._since < loop.patience:
            return None
        self._stuck = None
        return Flood if flood else EndlessLoop

    def _run(self) -> None:
        while True:
            with self._lock:
                loop = self._loop
                ident = self._ident
            now = loop and loop.now
            error = self._look(loop, ident)
            if loop is None:
                self._wanted.clear()
                if self._loop is None:
                    self._wanted.wait()
                continue
            if error:
                for _ in range(1000):  # Python would swallow the error there
                    if not _warns(ident):
                        break
                    time.sleep(0.0005)
                with self._lock:
                    if self._loop is loop and loop.now == now and loop.current is not None:
                        ctypes.pythonapi.PyThreadState_SetAsyncExc(
                            ctypes.c_ulong(ident), ctypes.py_object(error)
                        )
            time.sleep(_LOOK_EVERY)


def _warns(ident: int) -> bool:
    """Whether a thread is telling of a coroutine that nobody awaited, which happens as that is
    deleted.
    """
    frame = sys._current_frames().get(ident)
    while frame is not None and frame.f_globals.get("__name__") != "warnings":
        frame = frame.f_back
    return frame is not None


def _cpu(ident: int) -> float:
    """Seconds of processor time that a thread has used; of real time where that cannot be told."""
    try:
        return time.clock_gettime(time.pthread_getcpuclockid(ident))
    except (AttributeError, OSError):
        return time.monotonic()


watchdog = Watchdog()
