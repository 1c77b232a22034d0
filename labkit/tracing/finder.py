"""`StepFinder`: recognizes a recorded step when its run is made again."""

from __future__ import annotations

from collections.abc import Callable

from labkit.engine.runtime.observation import NodeStepKind, first_seq_of_step
from labkit.engine.runtime.process import Process
from labkit.engine.trace.trace import Trace
from labkit.tracing.recording import Recording


class StepFinder:
    """An observer for `Cluster.observe` that waits for one step of a recording, without tracing.

    Args:
        recording: A recording of the run, traced or not.
        number: The number of the step.
        on_start: Is called with the node's process, just before the node takes that step. It is
            never called for a fault or a client's event.

    Example:
        >>> from labkit import Cluster, Node
        >>> from labkit.tracing import StepFinder, recording_of
        >>> first = Cluster(Node, size=3)
        >>> first.start()
        >>> second = Cluster(Node, size=3)
        >>> second.observe(StepFinder(recording_of(first.trace), 2, lambda at: print(at.id)))
        >>> second.start()
        n2
    """

    def __init__(self, recording: Recording, number: int, on_start: Callable[[Process], None]):
        self._step = recording.steps[number - 1]
        self._on_start: Callable[[Process], None] | None = on_start
        self._trace = Trace()
        # A step is found by its first event. But wakeups that leave no event come before it with
        # the same `first_seq`, so those are counted.
        self._wakeups_left = sum(
            step.first_seq == self._step.first_seq for step in recording.steps[: number - 1]
        )

    def begin_run(self, trace: Trace) -> None:
        """Implement `StepObserver`."""
        self._trace = trace

    def begin_step(self, process: Process, kind: NodeStepKind) -> None:
        """Implement `StepObserver`."""
        if first_seq_of_step(self._trace, kind) != self._step.first_seq:
            return
        if self._wakeups_left > 0:
            self._wakeups_left -= 1
        elif self._on_start is not None and (process.id, kind) == (
            self._step.node,
            self._step.kind,
        ):
            on_start = self._on_start
            self._on_start = None
            on_start(process)

    def end_step(self, process: Process, error: BaseException | None) -> None:
        """Implement `StepObserver`."""
