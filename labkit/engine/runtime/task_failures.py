"""Remembers the failed tasks of one process, to tell later which exceptions its program never saw.

asyncio's own flag cannot tell that, because `gather`, `wait` and `Task.cancel` all clear it. Here,
an exception is retrieved once it has been raised again, as by `await task`, or the program has
asked its task for it.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable, Collection, Hashable, Iterator, Mapping
from functools import cached_property
from types import FrameType, FunctionType
from typing import Any

from labkit.engine.data.advice import advice_for
from labkit.engine.data.freezing import frames
from labkit.engine.data.shortening import shorten
from labkit.engine.data.tracebacks import is_hidden, program_stack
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
        callback: The callback of a `wait`, `gather` or `as_completed` on the task, if any.
        node_object_ids: As for `advice_for`.
    """

    def __init__(
        self,
        error: BaseException,
        *,
        node: str,
        time: float,
        callback: Callable[..., Any] | None,
        node_object_ids: Collection[int],
    ):
        self.node = node
        self.time = time
        self._exception = error
        self._traceback = error.__traceback__
        self._node_object_ids = node_object_ids
        self._was_requested = False
        self._is_failed_call = isinstance(error, TimeoutError | RemoteError)
        self._is_expected = self._is_failed_call or _is_own_class(type(error))
        self._wait: Any = None  # the future of a `wait` for the task
        self._gather: Any = None  # that of a `gather` which returns the exception as a result
        self._note_awaiter(_closure_of(callback))

    def _note_awaiter(self, variables: Mapping[str, Any]) -> None:
        """Read the variables of asyncio's callback, since no interface says who awaits a task."""
        if "waiter" in variables:
            future = self._wait = variables["waiter"]
        elif variables.get("return_exceptions"):
            future = self._gather = variables["outer"]
        else:
            return
        self._is_expected = self._is_expected or _looks_for(type(self._exception), future)

    @property
    def origin(self) -> tuple[Any, ...]:
        """A key that is equal for exceptions of one class from one line of a task's function."""
        entry = self._traceback
        return type(self._exception), entry and (entry.tb_frame.f_code, entry.tb_lineno)

    def note_request(self, caller: FrameType) -> None:
        """Note that a frame has called the task's method `exception`."""
        if caller.f_globals is vars(asyncio.tasks):  # It may have begun to wait after the failure.
            self._note_awaiter(caller.f_locals)
        else:
            self._was_requested = True

    @property
    def is_hidden(self) -> bool:
        """Whether the program has not retrieved it."""
        was_raised_again = self._exception.__traceback__ is not self._traceback
        # What becomes of `gather`'s results cannot be observed. A test such as
        # `isinstance(result, Exception)` discards a misspelt name together with the timeouts.
        is_expected_result = self._is_expected and self._gather is not None and self._gather.done()
        return not (self._was_requested or was_raised_again or is_expected_result)

    @property
    def may_be_harmless(self) -> bool:
        # A correct program may crash while it waits, or stop waiting at the first refusal.
        is_ignored = self._wait is not None and self._wait.done()
        return self._is_failed_call or (self._is_expected and not is_ignored)

    @cached_property
    def error(self) -> str:
        text = f"{type(self._exception).__name__}: {self._exception}".removesuffix(": ")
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


def _closure_of(function: Any) -> dict[str, Any]:
    """Return the variables that a nested function shares, or {} for any other value."""
    if not isinstance(function, FunctionType) or function.__closure__ is None:
        return {}
    cells = zip(function.__code__.co_freevars, function.__closure__, strict=True)
    return {name: cell.cell_contents for name, cell in cells}


def _is_own_class(kind: type) -> bool:
    package, _, _ = kind.__module__.partition(".")
    return package not in _LIBRARIES


def _looks_for(kind: type, future: Any) -> bool:
    """Return whether the code that awaits a future looks for exceptions of a class."""
    # as in `isinstance(result, ValueError)` and `task.exception()`
    signs = {base.__name__ for base in kind.__mro__ if base not in Exception.__mro__} | {
        "exception"
    }
    return any(not signs.isdisjoint(names) for names in _names_of_awaiters(future))


def _names_of_awaiters(future: Any) -> Iterator[tuple[str, ...]]:
    """Yield the names that occur in each of the program's functions that await a future."""
    for wakeup, _ in future._callbacks or ():  # noqa: SLF001
        task = getattr(wakeup, "__self__", None)
        if isinstance(task, asyncio.Task):
            codes = [frame.f_code for frame, _ in frames(task.get_coro())]
            for code in codes:
                if not is_hidden(code.co_filename):
                    yield code.co_names
                    # Before Python 3.12, a comprehension is a function of its own.
                    yield from (getattr(constant, "co_names", ()) for constant in code.co_consts)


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
