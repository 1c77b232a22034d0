"""Lightweight futures for `receive`, `call` and `sleep`, and deferred replies.

asyncio's Future wakes its task through the loop's queue, because other code may be running when it
is resolved. A `Waiter` is resolved only by a simulation event, so it resumes its task directly, at
half the cost.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Generator
from contextvars import Context
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, NoReturn

if TYPE_CHECKING:
    from labkit.engine.loop import VirtualLoop


class Waiter:
    """Await it once, in the step that made it; `wake` or `fail` it from outside any task.

    The attributes that begin with an underscore are those that a Task looks for in a future.
    """

    __slots__ = (
        "_asyncio_future_blocking",
        "_context",
        "_loop",
        "_wakeup",
        "answer",
        "over",
        "result",
    )

    _wakeup: Callable[[Waiter], None]
    _context: Context
    answer: Any  # what a call was told, once it is over

    def __init__(self, loop: VirtualLoop):
        self._loop = loop
        self.over = False
        # the task asks whether it is to go on: anything but an exception says so
        self.result: Callable[[], Any] = bool

    def __await__(self) -> Generator[Waiter, None, None]:
        self._asyncio_future_blocking = True
        yield self

    def add_done_callback(self, wakeup: Callable[[Waiter], None], *, context: Context) -> None:
        self._wakeup = wakeup
        self._context = context

    def wake(self, _: None = None) -> None:
        """Let the task go on, now."""
        self.over = True
        self._context.run(self._wakeup, self)

    def fail(self, error: BaseException) -> None:
        """Raise an exception where the task waits, now."""

        def result() -> NoReturn:
            raise error

        self.result = result
        self.wake()

    def cancel(self, msg: object = None) -> bool:
        """What Task.cancel calls."""
        if self.over:
            return False
        self.over = True
        self.result = _cancelled
        self._loop.call_soon(self._wakeup, self, context=self._context)
        return True


def _cancelled() -> NoReturn:
    raise asyncio.CancelledError


@dataclass(slots=True)
class Later:
    """A deferred reply, created by `Node.later` and sent by `Node.answer`.

    It is plain data, so a search can compare it as part of a node's state.
    """

    to: str = ""
    call: int | None = field(default=None, repr=False)
    # the answer, where it was given before the handler returned
    early: Any = field(default=None, repr=False)
    part: str = field(default="", repr=False)  # of the node that is answered
