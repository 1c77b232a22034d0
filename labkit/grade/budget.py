"""One budget for a whole submission: processor time, real time and memory, the referee's own work
included.
"""

import contextlib
import mmap
import signal
import time
from collections.abc import Iterator
from dataclasses import dataclass
from types import FrameType

LOOK_EVERY = 0.5  # seconds


@dataclass(frozen=True)
class SubmissionLimits:
    """What a submission may use. Times are in seconds, memory is in bytes."""

    # processor time in all: of its processes, and of the referee that judges them
    cpu: float = 60.0
    # real time in all: long, because a busy machine must not cost anybody marks
    wall: float = 600.0
    memory: int = 640 << 20  # for all nodes of a run together, and as much again for the referee
    event_cpu: float = 4.0  # processor time for one event of one node
    event_wall: float = 20.0  # and real time, for one that sleeps
    run_bytes: int = 128 << 20  # what the nodes of one run may say, all together


class BudgetSpent(BaseException):
    """The budget is exhausted.

    It is not an `Exception`, so that the interrupted code does not catch it.
    """

    def __init__(self, status: str, detail: str):
        super().__init__(detail)
        self.status = status
        self.detail = detail


class Budget:
    """Tracks a submission's resource use against its limits.

    spent: the CPU seconds of its sandboxed processes. uncharged: those that were used under
    `separate`.
    """

    def __init__(self, limits: SubmissionLimits):
        self.limits = limits
        self.spent = 0.0
        self._began = time.monotonic()
        self._own = time.process_time()
        self._memory = _resident()
        self._stopped = 0.0
        self.uncharged = 0.0

    @property
    def cpu(self) -> float:
        """Processor time used so far, in seconds."""
        return time.process_time() - self._own + self.spent

    @contextlib.contextmanager
    def enforced(self) -> Iterator[None]:
        """Raise `BudgetSpent` in the block, wherever it is, as soon as the budget is used up."""
        before = signal.signal(signal.SIGALRM, self._look)
        timer = signal.setitimer(signal.ITIMER_REAL, LOOK_EVERY, LOOK_EVERY)
        try:
            yield
        finally:
            signal.setitimer(signal.ITIMER_REAL, 0.0)
            signal.signal(signal.SIGALRM, before)
            signal.setitimer(signal.ITIMER_REAL, *timer)

    @contextlib.contextmanager
    def separate(self) -> Iterator["Budget"]:
        """Enforce a new budget with the same limits in the block, whose time is not charged to this
        one.
        """
        other = Budget(self.limits)
        try:
            with other.enforced():
                yield other
        finally:
            self._began += time.monotonic() - other._began
            self._own += time.process_time() - other._own
            self.uncharged += other.cpu

    def _look(self, number: int, frame: FrameType | None) -> None:
        limits = self.limits
        now = time.monotonic()
        if now < self._stopped + 2.0:  # let the block clean up
            return
        if self.cpu > limits.cpu:
            spent = BudgetSpent(
                "timeout", f"judging it took more than {limits.cpu:g} s of processor time"
            )
        elif now - self._began > limits.wall:
            spent = BudgetSpent(
                "infrastructure error", f"judging it took more than {limits.wall:g} s of real time"
            )
        elif _resident() - self._memory > limits.memory:
            detail = (
                f"the messages and the states of its nodes took more than {limits.memory >> 20} "
                "MB to judge"
            )
            spent = BudgetSpent("out of memory", detail)
        else:
            return
        self._stopped = now
        raise spent


def _resident() -> int:
    """Bytes of memory that this process holds."""
    with open("/proc/self/statm") as file:
        return int(file.read().split()[1]) * mmap.PAGESIZE
