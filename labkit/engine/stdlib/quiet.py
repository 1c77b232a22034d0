"""Keeps a search quiet: what its runs print or log is discarded, and no breakpoint stops them.

Nothing vanishes without a word, though. `noticing` tells a caller whether the program printed or
reached a breakpoint, so that its report can say where to see that: in one run that is made `aloud`.

A live view gets the output of its nodes by `listening`.
"""

from __future__ import annotations

import bdb
import io
import logging
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from typing import Any, TextIO

from labkit.engine.stdlib import debuggers
from labkit.engine.stdlib.callers import calling_process, for_nodes
from labkit.engine.stdlib.interception import Function, Functions
from labkit.engine.stdlib.patches import Patch, Patches

# A run that is made aloud shows this many characters, some thousand lines. Much more would slow
# down the browser and bloat the saved notebook.
MAX_CHARACTERS_ALOUD = 50_000

# These modules print the exceptions of nodes and Python's warnings, such as that of a missing
# `await`. Neither is the program's output.
_REPORTING_MODULES = ("labkit.cluster.node_errors", "warnings", "_py_warnings")
_DEFAULT_LOG_FORMAT = logging.Formatter(logging.BASIC_FORMAT)

# Is called with a process, and a text that it has printed or logged.
Listener = Callable[[Any, str], None]


@dataclass
class Muted:
    """What a program did to no effect. It is true if there was anything.

    Attributes:
        output: Whether the program printed or logged.
        breakpoint: Whether the program called `breakpoint()` or `pdb.set_trace()`.
        seed: The seed of the first run in which it did either.
    """

    output: bool = False
    breakpoint: bool = False
    seed: int = 0

    def __bool__(self) -> bool:
        return self.output or self.breakpoint

    def add(self, other: Muted) -> None:
        """Include what was muted later."""
        if other and not self:
            self.seed = other.seed
        self.output |= other.output
        self.breakpoint |= other.breakpoint


class _ThreadState(threading.local):
    """The contexts of this module that a thread is in.

    Attributes:
        notices: One record for each `noticing`.
        quiet_seeds: One seed for each `quietly`.
        is_aloud: Whether the thread is in `aloud`.
        listener: The argument of the innermost `listening`.
        is_only_to_listeners: Whether the thread is in `only_to_listeners`.
    """

    def __init__(self) -> None:
        self.notices: list[Muted] = []
        self.quiet_seeds: list[int] = []
        self.is_aloud = False
        self.listener: Listener | None = None
        self.is_only_to_listeners = False

    @contextmanager
    def having(self, name: str, value: Any) -> Iterator[None]:
        """Return a context in which an attribute has another value."""
        outer_value = getattr(self, name)
        try:
            setattr(self, name, value)
            yield
        finally:
            setattr(self, name, outer_value)


_thread = _ThreadState()


@contextmanager
def noticing() -> Iterator[Muted]:
    """Yield a record of what is muted within this context. It mutes nothing itself."""
    muted = Muted()
    _thread.notices.append(muted)
    try:
        yield muted
    finally:
        _thread.notices.pop()


def notice(muted: Muted) -> None:
    """Record that something was muted, here or in a worker process."""
    for record in _thread.notices:
        record.add(muted)


@contextmanager
def quietly(seed: int = 0) -> Iterator[None]:
    """Discard what is printed or logged, and ignore breakpoints. This does nothing within `aloud`.

    Code in this context may redirect `sys.stderr` again, and then receives the log too.

    Args:
        seed: The seed of the run that is made, for `Muted`.
    """
    if _thread.is_aloud:
        yield
        return

    sink = _Sink(seed)
    _thread.quiet_seeds.append(seed)
    try:
        with (
            _no_breakpoints.applied(),
            _redirected_logs.applied(),
            _streams(sink, sink),
            debuggers.suspended(),
        ):
            yield
    finally:
        _thread.quiet_seeds.pop()


def without_crashed_nodes() -> AbstractContextManager[None]:
    """Discard what a crashed node prints or logs, even within `aloud`, and tell nobody.

    All other output passes. So nothing is lost if this context ends late or out of order.
    """
    return _crash_filters.applied()


@contextmanager
def aloud() -> Iterator[None]:
    """Let even a search print, log and stop at breakpoints. Endless output is cut short."""
    budget = _Budget()
    with (
        _thread.having("is_aloud", True),
        debuggers.session(),
        _redirected_logs.applied(),
        _streams(_Bounded(sys.stdout, budget), _Bounded(sys.stderr, budget)),
    ):
        yield


@contextmanager
def listening(listener: Listener) -> Iterator[None]:
    """Give a `listener` a copy of what nodes print or log."""
    with (
        _thread.having("listener", listener),
        _redirected_logs.applied(),
        _streams(_Tap(sys.stdout), _Tap(sys.stderr)),
    ):
        yield


def only_to_listeners() -> AbstractContextManager[None]:
    """Return a context in which the output that a listener gets is not printed as well."""
    return _thread.having("is_only_to_listeners", True)


def ignore_breakpoints_for_good() -> None:
    """Make `breakpoint()` and `pdb.set_trace()` do nothing, in a process that has no user."""
    for owner, name in _entries_to_debuggers():
        setattr(owner, name, lambda *arguments, **options: None)


# --- Streams


@dataclass(eq=False)
class _Redirection:
    """The standard output and standard error to restore when a redirection ends."""

    outer_streams: tuple[TextIO, TextIO]


_redirections: list[_Redirection] = []  # those of all threads, oldest first
_redirections_lock = threading.RLock()


@contextmanager
def _streams(stdout: Any, stderr: Any) -> Iterator[None]:
    had_handlers = bool(logging.root.handlers)
    with _redirections_lock:
        redirection = _Redirection(outer_streams=(sys.stdout, sys.stderr))
        _redirections.append(redirection)
    try:
        sys.stdout = stdout
        sys.stderr = stderr
        yield
    finally:
        with _redirections_lock:
            sys.stdout, sys.stderr = redirection.outer_streams
            # Another thread's redirection may outlast this one, and must not bring its sink back.
            for later in _redirections[_redirections.index(redirection) + 1 :]:
                later.outer_streams = redirection.outer_streams
            _redirections.remove(redirection)

        # The first `logging.warning(...)` creates a handler for the `sys.stderr` of that moment.
        if not had_handlers:
            for handler in logging.root.handlers:
                if type(handler) is logging.StreamHandler:
                    handler.setStream(sys.stderr)


class _Sink(io.TextIOBase):
    """A stream that keeps nothing, so that even endless output takes no memory."""

    def __init__(self, seed: int):
        self._seed = seed

    def writable(self) -> bool:
        return True

    def write(self, text: str) -> int:
        if sys._getframe(1).f_globals.get("__name__") not in _REPORTING_MODULES:
            notice(Muted(output=True, seed=self._seed))
        return len(text)


def _crashed_caller() -> Any:
    """Return the process whose code has led to this call, if it has crashed, or else None."""
    process = calling_process()
    return None if process is None or process.alive else process


class _Filter:
    """Stands in for a stream. A subclass decides what `write` passes on."""

    def __init__(self, stream: TextIO):
        self._stream = stream

    def writelines(self, lines: Iterable[str]) -> None:
        self.write("".join(lines))

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


class _CrashFilter(_Filter):
    """Passes on all text, except that of a node which has crashed."""

    def write(self, text: str) -> int:
        return len(text) if _crashed_caller() else self._stream.write(text)


class _Tap(_Filter):
    """Gives the text of nodes to the thread's listener."""

    def write(self, text: str) -> int:
        listener = _thread.listener
        if listener and isinstance(text, str) and (process := calling_process()):
            listener(process, text)
            if _thread.is_only_to_listeners:
                return len(text)
        return self._stream.write(text)

    def flush(self) -> None:
        if not _thread.is_only_to_listeners:  # A kernel's stream waits for another thread here.
            self._stream.flush()


@dataclass
class _Budget:
    characters: int = MAX_CHARACTERS_ALOUD


class _Bounded(io.TextIOBase):
    """Passes a program's text on until a budget is spent. A debugger's text always passes."""

    def __init__(self, stream: TextIO, budget: _Budget):
        self._stream = stream
        self._budget = budget

    def writable(self) -> bool:
        return True

    def write(self, text: str) -> int:
        budget = self._budget
        if debuggers.is_paused(sys._getframe(1)):
            self._stream.write(text)
        elif budget.characters >= 0:
            self._stream.write(text[: budget.characters])
            budget.characters -= len(text)
            if budget.characters < 0:
                self._stream.write(
                    f"\n[The output after {MAX_CHARACTERS_ALOUD:,} characters is not shown.]\n"
                )
        return len(text)

    def flush(self) -> None:
        self._stream.flush()


# --- Logging and breakpoints


def _entries_to_debuggers() -> list[tuple[Any, str]]:
    """Return the functions that enter a debugger, each as its owner and its name."""
    entries = [(sys, "breakpointhook"), (bdb.Bdb, "set_trace")]
    # Every kind of pdb ends up in `Bdb.set_trace`, but it is slow to create one for each call.
    if pdb := sys.modules.get("pdb"):
        entries.append((pdb, "set_trace"))
    return entries


def _note_breakpoint(*arguments: Any, **options: Any) -> None:
    seed = _thread.quiet_seeds[-1] if _thread.quiet_seeds else 0
    notice(Muted(breakpoint=True, seed=seed))


def _redirecting(call_real_handlers: Function) -> Function:
    def call_handlers(logger: logging.Logger, record: logging.LogRecord) -> None:
        if _thread.quiet_seeds or _thread.is_aloud:
            # A handler keeps the stream that it was created with, which no redirection reaches.
            sys.stderr.write(_log_line(logger, record))
        elif _thread.listener and (process := calling_process()):
            _thread.listener(process, _log_line(logger, record))
            handle = _call_other_handlers if _thread.is_only_to_listeners else call_real_handlers
            with _thread.having("listener", None):  # It would get a printed record twice.
                handle(logger, record)
        else:
            call_real_handlers(logger, record)

    return call_handlers


def _call_other_handlers(logger: logging.Logger, record: logging.LogRecord) -> None:
    """Pass a record to the handlers that do not print it, such as one that writes a file."""
    for handler in logger.handlers:
        if type(handler) is not logging.StreamHandler and record.levelno >= handler.level:
            handler.handle(record)
    if logger.propagate and logger.parent is not None:
        _call_other_handlers(logger.parent, record)


def _log_line(logger: logging.Logger, record: logging.LogRecord) -> str:
    """Return a record's text, in the format that the user has chosen."""
    handlers = logger.handlers or logging.root.handlers
    formatter = (handlers and handlers[0].formatter) or _DEFAULT_LOG_FORMAT
    try:
        text = formatter.format(record)
    except Exception as error:  # `logging` reports such a mistake too, and never raises it.
        text = f"Logging error: cannot format {record.msg!r} with its arguments: {error}"
    return f"{text}\n"


_no_breakpoints = Patches(
    lambda: [Patch(owner, name, _note_breakpoint) for owner, name in _entries_to_debuggers()]
)
_redirected_logs = Patches(Functions({"logging.Logger.callHandlers": _redirecting}).patches)
_log_filter = Functions({"logging.Logger.handle": for_nodes(lambda *_: None, _crashed_caller)})
_crash_filters = Patches(
    lambda: [
        Patch(sys, "stdout", _CrashFilter(sys.stdout)),
        Patch(sys, "stderr", _CrashFilter(sys.stderr)),
        *_log_filter.patches(),
    ]
)
