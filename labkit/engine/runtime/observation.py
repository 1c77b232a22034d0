"""The hooks around every step of a run: a debugger's, and that of a program's own variables.

A cluster with a `StepObserver` boots its nodes as `ObservedProcess`, and one with a `BootContext`
as `ProcessInContext`. Any other cluster uses the plain `Process`, and so pays nothing for them.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from typing import Any, Literal, Protocol

from labkit.engine.runtime.process import Process
from labkit.engine.runtime.timers import Timer
from labkit.engine.trace.measured_memory import Holding
from labkit.engine.trace.trace import Trace

NodeStepKind = Literal["boot", "message", "timer", "wakeup"]
# Gets the seed of a boot, and returns the context that is entered for each of its steps, if any.
BootContext = Callable[[str], AbstractContextManager[None] | None]


class StepObserver(Protocol):
    """Is told when the steps of a cluster's nodes begin and end. Clients are not observed."""

    def begin_run(self, trace: Trace) -> None:
        """Receive the trace to which the following steps add their events."""

    def begin_step(self, process: ObservedProcess, kind: NodeStepKind) -> None:
        """Prepare for a step. The "start", "deliver" or "timer" event is in the trace already."""

    def end_step(self, process: Process, error: BaseException | None) -> None:
        """Conclude a step, which the node's code may have ended with an exception."""


class ObservedProcess(Process):
    """A process that reports its steps to an observer. The other arguments are `Process`'s.

    Attributes:
        event: The message, timer or wakeup of the step that is running.
    """

    def __init__(self, observer: StepObserver, *arguments: Any, **options: Any):
        super().__init__(*arguments, **options)
        self.event: Any = None
        self._observer = observer
        self._has_booted = False
        self._is_in_step = False
        self._fatal_error: BaseException | None = None

    def deliver(
        self, message: Any, sender: str | None, call: int | None = None, reply: int | None = None
    ) -> None:
        if self._is_in_step:  # The cleanup at the end of a step belongs to that step.
            super().deliver(message, sender, call, reply)
            return

        kind = self._kind_of_step(message, sender)
        self._has_booted = True
        self.event = message
        self._observer.begin_step(self, kind)
        self._is_in_step = True
        try:
            super().deliver(message, sender, call, reply)
        finally:
            self._is_in_step = False
            self.event = None
            self._observer.end_step(self, self._fatal_error)

    def _kind_of_step(self, event: Any, sender: str | None) -> NodeStepKind:
        if not self._has_booted:
            return "boot"
        if sender is not None:
            return "message"
        if type(event) is Timer:
            return "timer"
        return "wakeup"

    def _fail(self, error: BaseException, event: Any) -> None:
        if self.alive:  # Otherwise a fault has crashed the node in mid-step.
            self._fatal_error = error
        super()._fail(error, event)


class ProcessInContext(Process):
    """A process that takes each step in a context. The other arguments are its base class's."""

    def __init__(self, context: AbstractContextManager[None], *arguments: Any, **options: Any):
        super().__init__(*arguments, **options)
        self._context: AbstractContextManager[None] | None = context  # None during a step

    def deliver(
        self, message: Any, sender: str | None, call: int | None = None, reply: int | None = None
    ) -> None:
        context = self._context
        if context is None:  # The cleanup at the end of a step belongs to that step.
            super().deliver(message, sender, call, reply)
            return

        self._context = None
        try:
            with context:
                super().deliver(message, sender, call, reply)
        finally:
            self._context = context

    def measure_memory(self, keys: Collection[str]) -> tuple[Holding, ...]:
        with self._context or nullcontext():  # The class then has this boot's attributes.
            return super().measure_memory(keys)


class _ObservedProcessInContext(ProcessInContext, ObservedProcess):
    """The observer is called inside the context, and so sees what the node sees."""


def process_factory(
    observer: StepObserver | None, context: AbstractContextManager[None] | None = None
) -> Callable[..., Process]:
    """Return what creates a process, given the arguments of `Process`."""
    if context is not None:
        if observer is None:
            return partial(ProcessInContext, context)
        return partial(_ObservedProcessInContext, context, observer)
    if observer is None:
        return Process
    return partial(ObservedProcess, observer)


def first_seq_of_step(trace: Trace, kind: NodeStepKind) -> int:
    """Return the sequence number at which the step that is just beginning starts in the trace."""
    if kind == "wakeup":
        return len(trace)  # No event announces a wakeup.
    seq = len(trace) - 1
    while trace[seq].kind == "damage":  # A disk can rot between the "start" event and the boot.
        seq -= 1
    return seq
