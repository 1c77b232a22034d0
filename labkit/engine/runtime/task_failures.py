"""Remembers the failed tasks of one process, to tell later which exceptions its program never saw.

asyncio's own flag cannot tell that, because `gather`, `wait` and `Task.cancel` all clear it. Here,
an exception is retrieved once it has been raised again, as by `await task`, or the program has
asked its task for it.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Collection, Hashable, Iterator
from contextlib import suppress
from functools import cached_property
from types import FrameType
from typing import Any

from labkit.engine.data.advice import advice_for
from labkit.engine.data.shortening import shorten
from labkit.engine.data.tracebacks import program_stack
from labkit.engine.data.values import without_addresses
from labkit.engine.runtime import arguments
from labkit.errors import RemoteError

# A node that ignores its timeouts has any number of them. Of the tasks that end at one line, only
# this many are watched at once, which is enough to report one.
_MAX_FAILURES_PER_LINE = 8
# A program chooses the text of its exceptions.
_MAX_TEXT_CHARACTERS = 400

_LIBRARIES = sys.stdlib_module_names | {"labkit", "msgspec"}


class TaskFailure:
    """The exception that has ended a task. It implements `HiddenException`.

    Args:
        error: The exception.
        node: The id of the task's node.
        time: The virtual time in seconds.
        node_object_ids: As for `advice_for`.
    """

    def __init__(
        self, error: BaseException, *, node: str, time: float, node_object_ids: Collection[int]
    ):
        self.node = node
        self.time = time
        # A correct program may crash while it waits, or stop waiting at the first refusal.
        is_failed_call = isinstance(error, TimeoutError | RemoteError)
        self.may_be_harmless = is_failed_call or _is_own_class(type(error))
        self._exception = error
        self._traceback = error.__traceback__
        self._node_object_ids = node_object_ids
        self._was_requested = False

    @property
    def origin(self) -> tuple[Any, ...]:
        """A key that is equal for exceptions of one class from one line of a task's function."""
        entry = self._traceback
        return type(self._exception), entry and (entry.tb_frame.f_code, entry.tb_lineno)

    def note_request(self, caller: FrameType) -> None:
        """Note that a frame has called the task's method `exception`."""
        if caller.f_globals is not vars(asyncio.tasks):
            self._was_requested = True
        elif self.may_be_harmless and caller.f_locals.get("return_exceptions"):
            # What becomes of `gather`'s results cannot be observed. The other exceptions do not
            # count, because `isinstance(result, Exception)` discards a misspelt name with the rest.
            self._was_requested = True

    @property
    def is_hidden(self) -> bool:
        """Whether the program has not retrieved it."""
        was_raised_again = self._exception.__traceback__ is not self._traceback
        return not (self._was_requested or was_raised_again)

    @cached_property
    def error(self) -> str:
        text = type(self._exception).__name__
        with suppress(Exception):  # A fault in the program's `__str__` must not cost it points.
            text = f"{text}: {self._exception}".removesuffix(": ")
        return _for_report(without_addresses(text))

    @cached_property
    def place(self) -> str:
        stack = program_stack(self._exception)
        return _for_report(str(stack[-1])) if stack else ""

    @cached_property
    def advice(self) -> str:
        return _for_report(advice_for(self._exception, self._node_object_ids))


def _for_report(text: str) -> str:
    return shorten(arguments.text(text), _MAX_TEXT_CHARACTERS)


def _is_own_class(kind: type) -> bool:
    package, _, _ = kind.__module__.partition(".")
    return package not in _LIBRARIES


class TaskFailures:
    """Iterates over the exceptions that are hidden now, with one for each line."""

    def __init__(self) -> None:
        self._failures_by_line: dict[Hashable, list[TaskFailure]] = {}

    def __bool__(self) -> bool:
        return bool(self._failures_by_line)

    def add(self, failure: TaskFailure) -> None:
        """Watch a failure, and forget those of the same line that have been retrieved."""
        line = failure.origin
        hidden = [other for other in self._failures_by_line.get(line, ()) if other.is_hidden]
        self._failures_by_line[line] = [*hidden, failure][:_MAX_FAILURES_PER_LINE]

    def __iter__(self) -> Iterator[TaskFailure]:
        for failures in self._failures_by_line.values():
            for failure in failures:
                if failure.is_hidden:
                    yield failure
                    break
