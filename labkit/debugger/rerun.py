"""`Rerun`: a recorded run that is made again, one move at a time, and that can be changed.

A scenario is blocking code, so it cannot be suspended. A rerun therefore repeats what the scenario
did to the cluster, from the run's `Origin`. It logs its moves, and goes back by making a copy that
repeats only some of them.

A *move* is the smallest thing that can happen: a boot, an entry of the event loop, an input of the
scenario, or an intervention of the learner. Many moves, such as a cancelled timer's, are no step.
"""

from __future__ import annotations

import io
import math
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Self, TextIO

from labkit.cluster.origin import Origin
from labkit.engine.faults.faults import Faults
from labkit.engine.runtime.loop import VirtualLoop
from labkit.engine.runtime.observation import NodeStepKind, ObservedProcess
from labkit.engine.runtime.process import Process
from labkit.engine.stdlib.quiet import quietly
from labkit.engine.trace.trace import Trace
from labkit.errors import BudgetExceeded
from labkit.node import Node
from labkit.tracing.wakeups import wakeup_text

# One call of `advance` makes at most this many moves at one instant, and this many in all. Either
# takes a few seconds, so that a message storm leaves the kernel usable.
MAX_MOVES_PER_INSTANT = 10_000
MAX_MOVES = 200_000
# The characters that are kept of what one move prints.
MAX_PRINTED = 2_000


class Intervention(NamedTuple):
    """Something that the learner does to a run.

    Attributes:
        action: A fault's action, "invoke" for a request, or "choose" to let an `Option` happen.
        args: The action's arguments. A fault of one message may have only the message's id.
        options: The action's keyword arguments.
    """

    action: str
    args: tuple[Any, ...]
    options: Mapping[str, Any] = {}


class RerunMove(NamedTuple):
    """The record of one move.

    Attributes:
        time: The move's virtual time.
        events: The length of the trace after the move.
        woken: The node whose coroutine the move resumed, if any. That may leave no event.
        wakeup: What that node did, as in "wakes up in replicate()".
        intervention: What the learner did, or None if the run went on by itself.
        label: The intervention in a few words.
    """

    time: float
    events: int
    woken: str = ""
    wakeup: str = ""
    intervention: Intervention | None = None
    label: str = ""


@dataclass(frozen=True, kw_only=True)
class Option:
    """Something that can happen next.

    Attributes:
        text: What would happen, such as "n2 receives Vote(term=1) from n1".
        time: When it is due, in virtual seconds. It is infinite if it never happens by itself.
        is_next: Whether it is what happens next if nothing is chosen.
        sent_at: For a message, when it was sent, if that is known.
        key: Identifies the option within its rerun and the copies of that rerun.
    """

    text: str
    time: float
    is_next: bool = False
    sent_at: float | None = None
    key: Any = field(repr=False)


class Rerun(ABC):
    """A run that is made again from the origin of its trace `original`.

    It has the attributes of a `Cluster` that a live view reads.

    Attributes:
        trace: What has happened so far.
        nodes: The running nodes, by id.
        faults: The faults that have been injected so far.
        moves: The moves so far. Their number is the rerun's position.
        printed: What the nodes have printed or logged, by the index of the move.
        first_intervention: The index of the first move that the learner made, if any.
        wakeup_count: How many moves have resumed a coroutine.
    """

    trace: Trace
    faults: Faults
    _loop: VirtualLoop

    def __init__(self, original: Trace):
        self.original = original
        self.origin: Origin = original.origin
        self._arguments: dict[str, Any] = self.origin.arguments | {"title": original.title}
        self.moves: list[RerunMove] = []
        self.printed: dict[int, str] = {}
        self.first_intervention: int | None = None
        self.wakeup_count = 0
        # These two are as in `RerunMove`, for the move that is being made.
        self._woken = ""
        self._wakeup = ""
        self._output = _Output()

    @property
    def now(self) -> float:
        """Virtual seconds since the start."""
        return self.trace.now

    # --- The `StepObserver` interface, through which a rerun notices steps that leave no event

    def begin_run(self, trace: Trace) -> None:
        """Implement `StepObserver`."""
        self.trace = trace

    def begin_step(self, process: ObservedProcess, kind: NodeStepKind) -> None:
        """Implement `StepObserver`."""
        if kind == "wakeup":
            self._woken = process.id
            self._wakeup = wakeup_text(process, process.event)
            self.wakeup_count += 1

    def end_step(self, process: Process, error: BaseException | None) -> None:  # noqa: B027
        """Implement `StepObserver`."""

    # --- What differs between the kinds of run

    @property
    @abstractmethod
    def nodes(self) -> Mapping[str, Node]:
        """The running nodes, by id."""

    @abstractmethod
    def next_time(self) -> float:
        """Return the time of the next move, which is infinite if nothing more happens by itself."""

    @abstractmethod
    def options(self) -> list[Option]:
        """Return what can happen next, in any order."""

    @abstractmethod
    def _make_next_move(self) -> None:
        """Make the move that is due next."""

    @abstractmethod
    def _carry_out(self, intervention: Intervention) -> str:
        """Carry out an intervention now, and return its `RerunMove.label`."""

    def wait_until(self, time: float) -> None:
        """Let time pass. No move may be due before `time`."""
        self.trace.now = max(self.now, time)

    # --- Moving

    def advance(
        self, to: float, stop: Callable[[], bool] | None = None, *, aloud: bool = False
    ) -> None:
        """Run up to a virtual time.

        Args:
            to: Virtual seconds since the start. If it is infinite, the last move sets the time.
            stop: Called before every move. If it returns True, the run stops early.
            aloud: Whether output appears and breakpoints stop. Output is kept in any case.

        Raises:
            BudgetExceeded: Time stands still, or messages multiply without end.
        """
        first_position = len(self.moves)
        with self._running(aloud):
            while stop is None or not stop():
                next_time = self.next_time()
                if next_time > to or next_time == math.inf:
                    if to < math.inf:
                        self.wait_until(to)
                    return
                self._check_budget(len(self.moves) - first_position)
                self._move(None)

    def intervene(self, intervention: Intervention, *, aloud: bool = False) -> None:
        """Carry out an `intervention` now. `aloud` is as for `advance`."""
        with self._running(aloud):
            self._move(intervention)

    def repeat(self, moves: Iterable[RerunMove], time: float) -> None:
        """Make the `moves` that another rerun made from this position, and wait until `time`."""
        with self._running(aloud=False):
            for move in moves:
                if move.intervention is not None:
                    self.wait_until(move.time)
                self._move(move.intervention)
        self.wait_until(time)

    def copy(self, position: int, time: float = 0.0) -> Self:
        """Return a new rerun that has made the first `position` moves, and waited until `time`."""
        copy = type(self)(self.original)
        copy.repeat(self.moves[:position], time)
        return copy

    def position_at(self, events: int, time: float) -> int:
        """Return the position at which a picture stands that shows so many `events` at a `time`."""
        events_so_far = 0
        for position, move in enumerate(self.moves):
            is_later = move.events > events or move.time > time
            if is_later and events_so_far >= events:
                return position
            events_so_far = move.events
        return len(self.moves)

    def is_step(self, index: int) -> bool:
        """Return whether anything happened in the move with this `index`."""
        move = self.moves[index]
        has_events = move.events > self.events_before(index)
        return has_events or bool(move.woken) or move.intervention is not None

    def events_before(self, index: int) -> int:
        """Return the length of the trace before the move with this `index`."""
        return self.moves[index - 1].events if index else 0

    def _move(self, intervention: Intervention | None) -> None:
        index = len(self.moves)
        label = ""
        self._woken = self._wakeup = ""
        if intervention is None:
            self._make_next_move()
        else:
            label = self._carry_out(intervention)
            if self.first_intervention is None:
                self.first_intervention = index
        move = RerunMove(
            time=self.now,
            events=len(self.trace),
            woken=self._woken,
            wakeup=self._wakeup,
            intervention=intervention,
            label=label,
        )
        self.moves.append(move)
        if text := self._output.take():
            self.printed[index] = text

    def _check_budget(self, move_count: int) -> None:
        if move_count >= MAX_MOVES:
            problem = f"{MAX_MOVES:,} steps have run"
        elif (
            move_count >= MAX_MOVES_PER_INSTANT
            and self.moves[-MAX_MOVES_PER_INSTANT].time == self.now
        ):
            problem = f"{MAX_MOVES_PER_INSTANT:,} steps have run without virtual time advancing"
        else:
            return
        raise BudgetExceeded(f"stopped at {self.now:g} s: {problem}. Step on to see what repeats.")

    @contextmanager
    def _running(self, aloud: bool) -> Iterator[None]:
        self._output.echo = sys.stdout if aloud else None
        with ExitStack() as stack:
            if not aloud:
                stack.enter_context(quietly())
            stack.enter_context(redirect_stdout(self._output))
            stack.enter_context(redirect_stderr(self._output))
            stack.enter_context(self.origin.original_definitions())
            stack.enter_context(self._loop.prepared())
            yield


class _Output(io.TextIOBase):
    """Collects what is printed, and passes it on to the stream `echo` if there is one."""

    def __init__(self) -> None:
        self.echo: TextIO | None = None
        self._text = ""

    def writable(self) -> bool:
        return True

    def write(self, text: str) -> int:
        if len(self._text) <= MAX_PRINTED:
            self._text += text
        if self.echo is not None:
            self.echo.write(text)
        return len(text)

    def flush(self) -> None:
        if self.echo is not None and not self.echo.closed:
            self.echo.flush()

    def take(self) -> str:
        """Return what was printed since the last call."""
        text = self._text
        self._text = ""
        if len(text) > MAX_PRINTED:
            return f"{text[:MAX_PRINTED]}… (cut short)\n"
        return text
