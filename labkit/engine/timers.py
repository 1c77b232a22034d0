"""Node timers. A reset or cancelled timer leaves a stale entry on the heap, which is ignored when
it is due.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from labkit.errors import HandlerError, NodeDown

if TYPE_CHECKING:
    from labkit.engine.parts import PartProcess
    from labkit.engine.process import Process


class Timer:
    """A timer that calls `method(*args)` on its `process` after `delay` seconds of local time, and
    then every `interval` if given.

    Create one with `Node.after` or `Node.every`. Raises HandlerError if `method` is not callable.
    """

    __slots__ = (
        "_process",
        "args",
        "cancelled",
        "delay",
        "due",
        "id",
        "interval",
        "method",
        "name",
    )

    def __init__(
        self,
        process: Process | PartProcess,
        delay: float,
        method: Callable[..., Any],
        args: tuple[Any, ...],
        interval: float | None = None,
    ):
        if not callable(method):
            raise HandlerError(
                "a timer needs a method to call, such as self.tick (without parentheses), not "
                f"{method!r}"
            )
        self.name = getattr(method, "__name__", type(method).__name__)
        if process.path:  # of a part
            self.name = f"{process.path}.{self.name}"
            process = process.main
        self._process: Process = process  # type: ignore[assignment]
        self._process.timers += 1
        self.id = self._process.timers
        self.method = method
        self.args = args
        self.delay = delay
        self.interval = interval
        self.due: float | None = None  # on the true clock; None when not pending
        self.cancelled = False
        self._set(delay)

    @property
    def pending(self) -> bool:
        """Whether it will still fire."""
        return self.due is not None and self._process.alive

    def reset(self, delay: float | None = None) -> None:
        """Restart the timer from now, even if it has fired or was cancelled.

        `delay` (seconds) replaces its delay.
        """
        self.cancelled = False
        self._set(self.delay if delay is None else delay)

    def cancel(self) -> None:
        """Cancel the timer. It is safe to call this twice, or after the timer has fired."""
        self.cancelled = True
        if self.due is not None:
            self.due = None
            if self._process.traced and self._process.alive:
                now = self._process.loop.now
                id = self._process.id
                self._process.world.record((now, "cancel", id, None, self.id, None, None))

    def _set(self, delay: float) -> None:
        process = self._process
        if not process.alive:
            raise NodeDown(f"{process.id} is down: its timers were cancelled when it crashed")
        if not delay >= 0:
            raise HandlerError(
                f"the timer {self.name} was set to {delay!r} s; a delay must be a non-negative "
                "number of seconds"
            )
        self.delay = delay
        now = process.loop.now
        self.due = due = now + delay / process.clock_.rate
        if process.traced:
            process.world.record((now, "set", process.id, None, self.id, due, self.name))
        process.wake(due, process.fire, self)

    def __repr__(self) -> str:
        return f"<Timer {self.name} {f'due at {self.due:g} s' if self.pending else 'not pending'}>"
