"""Limits a submission's processor time, real time and memory, including the referee's work."""

import contextlib
import mmap
import signal
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from types import FrameType

CHECK_INTERVAL = 0.5  # seconds between two checks of the budget
# After `BudgetSpent` is raised, the interrupted code has this many seconds to clean up before it is
# raised again.
CLEANUP_SECONDS = 2.0


@dataclass(frozen=True)
class SubmissionLimits:
    """What a submission may use. Times are in seconds, memory is in bytes.

    Attributes:
        cpu: The total processor time of its processes and of the referee that judges them.
        wall: The total real time. It is long, because a busy machine must not cost anybody marks.
        sleep: The total real time for which its processes may sleep instead of answering.
        memory: The memory of all nodes of a run together. The referee gets as much again.
        event_cpu: The processor time for one event of one node.
        event_wall: How long a node may sleep, in real time, without answering an event.
        run_bytes: How much all nodes together may send to the referee in one run.
    """

    cpu: float = 60.0
    wall: float = 600.0
    sleep: float = 10.0
    memory: int = 640 << 20
    event_cpu: float = 4.0
    event_wall: float = 20.0
    run_bytes: int = 128 << 20


class BudgetSpent(BaseException):
    """The budget is exhausted.

    It is not an `Exception`, so that the interrupted code does not catch it.
    """

    def __init__(self, status: str, detail: str):
        super().__init__(detail)
        self.status = status
        self.detail = detail


class ResourceBudget:
    """Tracks a submission's resource use against its limits.

    Attributes:
        spent: The processor time of its sandboxed processes, in seconds.
        uncharged: The processor time that was used inside `separate`, in seconds.
        is_asleep: While the referee waits for a reply, a function that says whether the submission
            is asleep. Otherwise None.
    """

    def __init__(self, limits: SubmissionLimits):
        self.limits = limits
        self.spent = 0.0
        self.uncharged = 0.0
        self.is_asleep: Callable[[], bool] | None = None
        self._seconds_asleep = 0.0
        self._uncharged_sleep = 0.0
        self._wall_at_start = time.monotonic()
        self._cpu_at_start = time.process_time()
        self._memory_at_start = _resident_bytes()
        self._last_raised_at = 0.0

    @property
    def cpu(self) -> float:
        """Processor time used so far, in seconds."""
        return time.process_time() - self._cpu_at_start + self.spent

    @contextlib.contextmanager
    def enforced(self) -> Iterator[None]:
        """Interrupt the block with `BudgetSpent` as soon as the budget is used up."""
        previous_handler = signal.signal(signal.SIGALRM, self._check_limits)
        previous_timer = signal.setitimer(signal.ITIMER_REAL, CHECK_INTERVAL, CHECK_INTERVAL)
        try:
            yield
        finally:
            signal.setitimer(signal.ITIMER_REAL, 0.0)
            signal.signal(signal.SIGALRM, previous_handler)
            signal.setitimer(signal.ITIMER_REAL, *previous_timer)

    @contextlib.contextmanager
    def separate(self) -> Iterator["ResourceBudget"]:
        """Enforce a new budget with the same limits in the block, and do not charge this one.

        All such blocks share that budget's processor time and sleep.
        """
        inner_budget = ResourceBudget(self.limits)
        inner_budget.spent = self.uncharged
        inner_budget._seconds_asleep = self._uncharged_sleep
        try:
            with inner_budget.enforced():
                yield inner_budget
        finally:
            self._wall_at_start += time.monotonic() - inner_budget._wall_at_start
            self._cpu_at_start += time.process_time() - inner_budget._cpu_at_start
            self.uncharged = inner_budget.cpu
            self._uncharged_sleep = inner_budget._seconds_asleep

    def _check_limits(self, signal_number: int, frame: FrameType | None) -> None:
        """Handle SIGALRM: raise `BudgetSpent` if a limit is exceeded."""
        limits = self.limits
        now = time.monotonic()
        if now < self._last_raised_at + CLEANUP_SECONDS:
            return

        # Sampling, as in a profiler, notices many short sleeps as well as one long one.
        if self.is_asleep is not None and self.is_asleep():
            self._seconds_asleep += CHECK_INTERVAL

        if self._seconds_asleep > limits.sleep:
            status = "timeout"
            detail = (
                f"its code slept or blocked for more than {limits.sleep:g} s of real time; use "
                "`await self.sleep(seconds)`, which waits in virtual time"
            )
        elif self.cpu > limits.cpu:
            status = "timeout"
            detail = f"judging it took more than {limits.cpu:g} s of processor time"
        elif now - self._wall_at_start > limits.wall:
            status = "infrastructure error"
            detail = f"judging it took more than {limits.wall:g} s of real time"
        elif _resident_bytes() - self._memory_at_start > limits.memory:
            status = "out of memory"
            detail = (
                f"the messages and the states of its nodes took more than {limits.memory >> 20} "
                "MB to judge"
            )
        else:
            return
        self._last_raised_at = now
        raise BudgetSpent(status, detail)


def _resident_bytes() -> int:
    """Return how much physical memory this process holds."""
    with open("/proc/self/statm") as file:
        resident_pages = int(file.read().split()[1])
    return resident_pages * mmap.PAGESIZE
