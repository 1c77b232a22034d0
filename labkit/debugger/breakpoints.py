"""Repeats a failing run, and stops in a debugger at the first line of one of its steps.

The run is quiet up to that step. From then on it prints and stops at breakpoints, up to the
violation.
"""

from __future__ import annotations

import linecache
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from types import FrameType
from typing import Any

from labkit.cluster import Cluster
from labkit.debugger.cell_files import known_to_debugger
from labkit.engine.runtime.observation import NodeStepKind
from labkit.engine.runtime.process import Process
from labkit.engine.stdlib import debuggers
from labkit.engine.stdlib.quiet import aloud, quietly
from labkit.errors import LabkitError
from labkit.explore.counterexamples.counterexample import Counterexample
from labkit.tracing import RecordedStep, Recording, StepFinder


class _ViolationReached(BaseException):
    """Ends the run. What follows the violation is not part of the counterexample."""


def stop_at(counterexample: Counterexample, number: int) -> None:
    """Stop in pdb, or in the debugger that is attached, at the first line of a step.

    Args:
        counterexample: The failing run.
        number: The step's number. If it runs no code, the next step that does is taken.

    Raises:
        LabkitError: The run has no such step, its lines are unknown, or no debugger can run here.
    """
    if sys.platform == "emscripten":
        raise LabkitError(
            "pdb cannot wait for input in a browser's Python. The replay shows the lines of each "
            f"step, and debug(at={number}) opens the live cluster just before this one."
        )
    recording = counterexample.recording
    if recording is None or counterexample.rerun is None:
        raise LabkitError(
            "the lines of this run's steps were not recorded, so there is none to stop at. Use "
            "print, or write breakpoint() in your code and run it in a cell of your own."
        )

    step = _first_step_with_code(recording, number)
    if step.number != number:
        print(
            f"Step {number} runs no code of the program. The next that does is step {step.number}."
        )
    print(f"Step {step.number}, at {step.time:.3f} s: {step.node} {step.text}")
    if not debuggers.is_attached():
        print("n: next line, p EXPRESSION: print, c: continue, q: quit, h: help")

    stopper = _Stopper(recording, step, end=max(counterexample.violation.time, step.time))
    origin = counterexample.trace.origin
    definitions = nullcontext() if origin is None else origin.original_definitions()
    with definitions, known_to_debugger(), suppress(_ViolationReached):
        counterexample.rerun(watch=stopper.watch)  # type: ignore[call-arg]
    if not stopper.has_stopped:
        raise LabkitError(
            f"the run did not come to step {step.number} this time. Something that the program "
            "uses has changed since it failed: run the check again."
        )


def _first_step_with_code(recording: Recording, number: int) -> RecordedStep:
    if type(number) is not int or not 1 <= number <= len(recording.steps):
        raise LabkitError(
            f"step={number!r}: pass the number of a step of this run, from 1 to "
            f"{len(recording.steps)}"
        )
    for step in recording.steps[number - 1 :]:
        if step.lines:
            return step
    raise LabkitError(
        f"no line of the program is recorded in step {number} or after it. Choose an earlier step."
    )


class _Stopper(StepFinder):
    """Enters the debugger in one step, and ends the run after the virtual time `end`.

    Attributes:
        has_stopped: Whether it has entered the debugger.
    """

    def __init__(self, recording: Recording, step: RecordedStep, end: float):
        super().__init__(recording, step.number, self._begin_chosen_step)
        self.has_stopped = False
        self._end = end

        own_lines = [line for line in step.lines if not recording.sources[line.source].is_given]
        line = (own_lines or step.lines)[0]
        self._line_number = line.number
        self._line_text = recording.sources[line.source].lines[line.number - 1]
        self._contexts = ExitStack()

    @contextmanager
    def watch(self, cluster: Cluster) -> Iterator[None]:
        """Observe a new cluster, as the `watch` of `Experiment.run`."""
        cluster.observe(self)
        with self._contexts:
            self._contexts.enter_context(quietly())
            yield

    def begin_step(self, process: Process, kind: NodeStepKind) -> None:
        """Implement `StepObserver`."""
        if self.has_stopped and process.loop.now > self._end:
            raise _ViolationReached
        super().begin_step(process, kind)

    def _begin_chosen_step(self, process: Process) -> None:
        self._contexts.close()
        self._contexts.enter_context(aloud())
        # A profile function sees each call too, and does not displace a debugger's trace function.
        self._contexts.callback(sys.setprofile, sys.getprofile())
        sys.setprofile(self._stop_in_function_of_line)

    def _stop_in_function_of_line(self, frame: FrameType, event: str, argument: Any) -> None:
        if event == "call" and self._has_first_line(frame):
            sys.setprofile(None)
            self.has_stopped = True
            debuggers.enter(frame)

    def _has_first_line(self, frame: FrameType) -> bool:
        code = frame.f_code
        if all(number != self._line_number for _, _, number in code.co_lines()):
            return False
        text = linecache.getline(code.co_filename, self._line_number)
        return text.strip() == self._line_text.strip()
