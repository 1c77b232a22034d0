"""Repeats a failing run, and stops in a debugger at the first line of one of its steps.

The run is quiet up to that step. From then on it prints and stops at breakpoints, up to the
violation. The first line is found while the step runs, so the step need not have been traced.
"""

from __future__ import annotations

import io
import sys
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import (
    ExitStack,
    contextmanager,
    nullcontext,
    redirect_stderr,
    redirect_stdout,
    suppress,
)
from types import FrameType
from typing import Any, TextIO, get_args

from labkit.cluster import Cluster
from labkit.debugger.cell_files import known_to_debugger
from labkit.engine.runtime.observation import NodeStepKind, first_seq_of_step
from labkit.engine.runtime.process import Process
from labkit.engine.stdlib import debuggers
from labkit.engine.stdlib.quiet import aloud, quietly
from labkit.engine.trace.trace import Trace
from labkit.errors import LabkitError
from labkit.explore.counterexamples.counterexample import Counterexample
from labkit.explore.runs.experiment import Run
from labkit.tracing import RecordedStep, recording_of
from labkit.tracing.sources import Origin, origin_of

_PDB_HELP = "n: next line, p EXPRESSION: print, c: continue, q: quit, h: help"


class _EndOfRun(BaseException):
    """Ends the run early."""


def stop_at(counterexample: Counterexample, number: int) -> None:
    """Stop in pdb, or in the debugger that is attached, at the first line of a step.

    That is the first line of the learner's own code, or else of the given code.

    Args:
        counterexample: The failing run.
        number: The step's number. If it has no such line, the next step that has one is taken.

    Raises:
        LabkitError: The run has no such step, it cannot be made again, or no debugger can run here.
    """
    if sys.platform == "emscripten":
        raise LabkitError(
            "pdb cannot wait for input in a browser's Python. The replay shows the lines of each "
            f"step, and debug().go_to({number}) opens the live cluster just before this one."
        )
    if counterexample.rerun is None or not isinstance(counterexample.run, Run):
        raise LabkitError(
            "this run cannot be made again under a debugger. Use print, or write breakpoint() in "
            "your code and run it in a cell of your own."
        )
    steps = (counterexample.recording or recording_of(counterexample.trace)).steps
    if type(number) is not int or not 1 <= number <= len(steps):
        raise LabkitError(
            f"step={number!r}: pass the number of a step of this run, from 1 to {len(steps)}"
        )

    # Whether a step runs any of the learner's own code is known only when it is over.
    end = max(counterexample.violation.time, steps[number - 1].time)
    for origin in ("own", "given"):
        stopper = _Stopper(steps, number, origin, end)
        _rerun(counterexample, stopper)
        if stopper.has_stopped:
            return
        if not stopper.has_met_given_code:
            break

    if stopper.has_strayed:
        raise LabkitError(
            f"the run did not come to step {number} this time. Something that the program uses has "
            "changed since it failed: run the check again."
        )
    raise LabkitError(
        f"neither your code nor the given code runs in step {number} or after it. Choose an "
        "earlier step."
    )


def _rerun(counterexample: Counterexample, stopper: _Stopper) -> None:
    assert counterexample.rerun is not None
    origin = counterexample.trace.origin
    definitions = nullcontext() if origin is None else origin.original_definitions()
    with definitions, known_to_debugger(), suppress(_EndOfRun):
        counterexample.rerun(watch=stopper.watch)  # type: ignore[call-arg]


class _Stopper:
    """A `StepObserver` that enters the debugger, and then says which step prints or stops.

    Args:
        steps: The steps of the run.
        number: The first step in which it may stop.
        origin: The origin of the code to stop in. A step with only given code ends the attempt.
        end: The virtual time after which it ends the run.

    Attributes:
        has_stopped: Whether it has entered the debugger.
        has_met_given_code: Whether given code has run in a step in which it might have stopped.
    """

    def __init__(self, steps: Sequence[RecordedStep], number: int, origin: Origin, end: float):
        self.has_stopped = False
        self.has_met_given_code = False
        self._number = number
        self._origin = origin
        self._end = end
        self._coming_steps = deque(step for step in steps if step.kind in get_args(NodeStepKind))
        self._awaited_step = next(
            (step for step in self._coming_steps if step.number >= number), None
        )
        self._trace = Trace()
        self._heading = ""  # of the running step, until it is printed
        self._step: RecordedStep | None = None
        self._is_innermost: dict[FrameType, bool] = {}  # see `_waiting_frames`
        self._outer_profile_function = sys.getprofile()
        self._contexts = ExitStack()
        self._is_aloud = False

    @property
    def has_strayed(self) -> bool:
        """Whether the run has missed the first step in which it could have stopped."""
        return self._awaited_step is not None and not self._is_aloud

    @contextmanager
    def watch(self, cluster: Cluster) -> Iterator[None]:
        """Observe a new cluster, as the `watch` of `Experiment.run`."""
        cluster.observe(self)
        with self._contexts:
            self._contexts.enter_context(quietly())
            yield

    def begin_run(self, trace: Trace) -> None:
        """Implement `StepObserver`."""
        self._trace = trace

    def begin_step(self, process: Process, kind: NodeStepKind) -> None:
        """Implement `StepObserver`."""
        # What follows the violation is not part of the counterexample.
        is_over = process.loop.now > self._end if self.has_stopped else self.has_met_given_code
        if is_over:
            raise _EndOfRun
        self._step = self._recognize(process, kind)
        if self._step is not None and self._step is self._awaited_step:
            self._become_aloud()
        if not self._is_aloud:
            return

        if step := self._step:
            self._heading = f"Step {step.number}, at {step.time:.3f} s: {step.node} {step.text}"
        else:
            self._heading = f"At {self._trace.now:.3f} s: {process.id}"
        if not self.has_stopped:
            self._is_innermost = _waiting_frames(process, self._origin)
            # A profile function sees each call, and does not displace a debugger's trace function.
            sys.setprofile(self._stop_in_program)

    def end_step(self, process: Process, error: BaseException | None) -> None:
        """Implement `StepObserver`."""
        self._heading = ""
        if self._is_aloud:
            sys.setprofile(self._outer_profile_function)

    def _recognize(self, process: Process, kind: NodeStepKind) -> RecordedStep | None:
        """Return the step that is beginning. A trace alone has none for an eventless wakeup."""
        first_seq = first_seq_of_step(self._trace, kind)
        steps = self._coming_steps
        while steps and steps[0].first_seq < first_seq:
            steps.popleft()
        if steps and (steps[0].first_seq, steps[0].node) == (first_seq, process.id):
            return steps.popleft()
        return None

    def _become_aloud(self) -> None:
        self._is_aloud = True
        contexts = self._contexts
        contexts.close()
        contexts.enter_context(aloud())
        contexts.enter_context(redirect_stderr(_Headed(sys.stderr, self._print_heading)))
        contexts.enter_context(redirect_stdout(_Headed(sys.stdout, self._print_heading)))
        contexts.enter_context(debuggers.announcing_stops(self._print_heading))

    def _print_heading(self) -> None:
        if heading := self._heading:
            self._heading = ""
            print(heading, flush=True)

    def _stop_in_program(self, frame: FrameType, event: str, argument: Any) -> None:
        # A coroutine that resumes with an exception may be noticed only when its callee returns.
        if event == "return" and frame.f_back in self._is_innermost:
            frame = frame.f_back
        elif event != "call":
            return

        origin = origin_of(frame)
        self.has_met_given_code |= origin == "given"
        if origin != self._origin or not self._is_innermost.get(frame, True):
            return
        sys.setprofile(None)
        self.has_stopped = True
        self._introduce()
        debuggers.enter(frame, is_mid_line=frame in self._is_innermost)

    def _introduce(self) -> None:
        heading = self._heading
        self._heading = ""
        if self._step is None or self._step.number != self._number:
            print(f"Step {self._number} runs neither your code nor the given code. This one does:")
        print(heading)
        if not debuggers.is_attached():
            print(_PDB_HELP)


def _waiting_frames(process: Process, origin: Origin) -> dict[FrameType, bool]:
    """Map each suspended frame of the program to whether it is the innermost of its task.

    Python reports a call for every frame of a task that resumes, but only the innermost goes on.
    """
    is_innermost: dict[FrameType, bool] = {}
    for task in process.tasks.waiting:
        frames = [frame for frame in _awaiting(task.get_coro()) if origin_of(frame) == origin]
        is_innermost |= {frame: frame is frames[-1] for frame in frames}
    return is_innermost


def _awaiting(coroutine: Any) -> Iterator[FrameType]:
    """Yield the frames of a suspended coroutine and of those that it awaits."""
    while getattr(coroutine, "cr_suspended", False):
        yield coroutine.cr_frame
        coroutine = coroutine.cr_await


class _Headed(io.TextIOBase):
    """Passes text on to a stream, but calls `print_heading` first."""

    def __init__(self, stream: TextIO, print_heading: Callable[[], None]):
        self._stream = stream
        self._print_heading = print_heading

    def writable(self) -> bool:
        return True

    def write(self, text: str) -> int:
        self._print_heading()
        return self._stream.write(text)

    def flush(self) -> None:
        self._stream.flush()
