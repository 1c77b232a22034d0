"""How the exception of a node reaches the code that ran the cluster."""

from __future__ import annotations

import inspect
import math
import sys
from traceback import walk_tb
from typing import Any, NamedTuple

from labkit.engine.data.direct_calls import is_direct
from labkit.engine.data.tracebacks import is_from_gap
from labkit.engine.trace.trace import Trace
from labkit.errors import NodeError


class _Failure(NamedTuple):
    node: str
    time: float
    traceback: str
    error: BaseException


class NodeErrors:
    """A context around a call that runs nodes. At its end, it reports their exceptions.

    The call is completed first, so the run is the same whoever makes it. If contexts are nested,
    the outermost one reports. An exception outside any context is only recorded in the trace.

    The user's own call raises NodeError. The tracebacks are printed instead if a tool made the
    call, or if the program has a gap that is still to be filled in, so that a notebook runs to its
    end before the learner has begun.

    An exception that asyncio has hidden is printed as a warning, once.

    Attributes:
        is_enabled: Whether exceptions are reported at all.
        latest_time: The virtual time of the latest exception, whether or not it was reported.
    """

    def __init__(self, trace: Trace, is_enabled: bool):
        self.is_enabled = is_enabled
        self.latest_time = -math.inf
        self._trace = trace
        self._printed_warnings: set[str] = set()
        self._depth = 0
        self._failures: list[_Failure] = []

    def add(self, node: str, time: float, traceback: str, error: BaseException) -> None:
        """Note that an exception has crashed a node."""
        self.latest_time = time
        _close_unawaited_coroutines(error)
        if self.is_enabled and self._depth > 0:
            self._failures.append(_Failure(node=node, time=time, traceback=traceback, error=error))

    def __enter__(self) -> None:
        self._depth += 1

    def __exit__(self, error_type: Any, error: BaseException | None, traceback: Any) -> None:
        __tracebackhide__ = True  # pytest leaves this frame out.
        self._depth -= 1
        if self._depth > 0:
            return
        if self.is_enabled:
            for warning in self._trace.warnings():
                self._warn_once(warning)
        if not self._failures:
            return
        failures = self._failures
        self._failures = []

        first = failures[0]
        is_interrupted = not isinstance(error, Exception | None)
        if is_interrupted or is_from_gap(first.error) or not is_direct(sys._getframe()):
            print(_describe(failures), file=sys.stderr)
            return

        # The call's own exception, such as a client's timeout, usually follows from the crash.
        node_error = NodeError(_describe(failures).rstrip())
        node_error.node = first.node
        node_error.error = first.error
        if error is not None:
            node_error.add_note(f"The call then ended with {error_type.__name__}: {error}")
        raise node_error from None

    def _warn_once(self, warning: str) -> None:
        if warning not in self._printed_warnings:
            self._printed_warnings.add(warning)
            print(f"Warning: {warning}", file=sys.stderr)


def _close_unawaited_coroutines(error: BaseException) -> None:
    """Close those that a traceback keeps alive, or Python would warn of them in some later cell."""
    for frame, _ in walk_tb(error.__traceback__):
        for coroutine in filter(inspect.iscoroutine, list(frame.f_locals.values())):
            if inspect.getcoroutinestate(coroutine) == inspect.CORO_CREATED:
                coroutine.close()


def _describe(failures: list[_Failure]) -> str:
    """Say which nodes crashed and when, with each distinct traceback only once."""
    failures_by_traceback: dict[str, list[_Failure]] = {}
    for failure in failures:
        failures_by_traceback.setdefault(failure.traceback, []).append(failure)

    paragraphs = []
    for traceback, (first, *others) in failures_by_traceback.items():
        heading = f"{first.node} crashed at {first.time:.3f} s"
        if others:
            heading += f" (and {len(others)} more with the same error)"
        paragraphs.append(f"{heading}:\n{traceback}")
    return "\n".join(paragraphs)
