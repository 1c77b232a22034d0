"""An asyncio event loop in virtual time. It never sleeps, reads no real clock and opens no socket.

The loop's heap holds entries `(due, number, callback, argument)`. `advance` takes the earliest
entry, moves the clock to its time and calls `callback(argument)`. That is one *step* of one node:
the event, and all the tasks and futures that it makes ready, run before the next entry does.
`number` breaks ties in the order of scheduling, so callbacks are never compared, and nothing
depends on hashes or addresses.

The loop can run inside another running loop, such as Jupyter's: `running` replaces the thread's
running loop and restores it afterwards. The idea of a loop with virtual time is FoundationDB's
(Zhou et al., SIGMOD 2021, section 4).
"""

from __future__ import annotations

import _signal
import asyncio
import contextvars
import gc
import signal
import sys
import threading
from asyncio import events
from collections import Counter, deque
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from contextvars import copy_context
from functools import cached_property, partial
from heapq import heapify, heappop, heappush
from itertools import repeat
from operator import call
from sys import _getframe
from typing import TYPE_CHECKING, Any, NoReturn

import msgspec

from labkit.engine.data.large.limit import RecordingLimit
from labkit.engine.data.tracebacks import drop_frames_without_a_line
from labkit.engine.runtime import arguments
from labkit.engine.runtime.watchdog import PENDING_LIMIT, EndlessLoop, watchdog
from labkit.engine.stdlib.isolation import isolation
from labkit.engine.stdlib.restrictions import refuse_interpreter_pool, refuse_unsupported
from labkit.errors import BudgetExceeded, LabkitError

if TYPE_CHECKING:
    from labkit.engine.runtime.process import Process
    from labkit.engine.runtime.task_failures import TaskFailure, TaskFailures
    from labkit.engine.runtime.tasks import Tasks

# Budgets are checked only between batches of this many steps, which keeps the inner loop short.
BATCH_STEPS = 10_000
# This many consecutive steps at one instant mean that nodes reply to one another without delay.
STANDSTILL_LIMIT = 50_000
# The seconds that one step may take before the watchdog interrupts it. This is CPU time, so a busy
# computer causes no false alarms.
STEP_CPU_LIMIT = 3.0
# Automatic garbage collection is off during a run. The loop collects after this many steps.
GC_INTERVAL = 50_000

# Ordinary entries are numbered from 1. These higher numbers put an entry behind all ordinary ones
# with the same time: first the entries of `push_last`, then the one that ends an `advance`.
_HIGH_ENTRY_NUMBERS_START = 1 << 60
_END_ENTRY_NUMBER = 1 << 62

# Bound here, because a notebook may later let nest_asyncio2 replace `asyncio.Future`.
_BuiltinFuture = asyncio.Future

# A stack frame belongs to asyncio if its globals are those of one of asyncio's modules.
_ASYNCIO_TASKS_GLOBALS = vars(asyncio.tasks)
_ASYNCIO_GLOBALS_IDS = frozenset(
    id(vars(module)) for name, module in sys.modules.items() if name.startswith("asyncio.")
)
_CREATE_TASK_WRAPPERS = ("create_task", "ensure_future", "_ensure_future")

Entry = tuple[float, int, Callable[[Any], Any], Any]  # due, number, callback, argument


class Handle(msgspec.Struct, eq=False):
    """A scheduled callback, in place of `asyncio.Handle` and `asyncio.TimerHandle`.

    It is a Struct because a Struct's constructor is written in C, and so is fast.
    """

    callback: Callable[..., Any]
    args: tuple[Any, ...]
    context: contextvars.Context
    _when: float = 0.0
    is_cancelled: bool = False

    def cancel(self) -> None:
        self.is_cancelled = True

    def cancelled(self) -> bool:
        return self.is_cancelled

    def when(self) -> float:
        return self._when

    def get_context(self) -> contextvars.Context:
        return self.context

    def run(self) -> None:
        if not self.is_cancelled:
            self.context.run(self.callback, *self.args)


class _DeterministicHash:
    """Hashes by order of first use, not by address, so that sets iterate in a repeatable order."""

    _hash: int

    def __hash__(self) -> int:
        try:
            return self._hash
        except AttributeError:
            self._hash = self.get_loop().next_hash()  # type: ignore[attr-defined]
            return self._hash


class Task(_DeterministicHash, asyncio.Task):
    """An asyncio task whose hash is the same in every run."""

    awaited_when_disarmed: object = None  # see `Tasks.disarm`
    failure: TaskFailure | None = None  # see `Tasks.failures`

    def exception(self) -> BaseException | None:
        if self.failure is not None:
            self.failure.note_request(caller=_getframe(1))
        return super().exception()


class Future(_DeterministicHash, asyncio.Future):
    """An asyncio future whose hash is the same in every run."""


class _EndReached(Exception):
    """Raised by the heap entry that ends an `advance`."""


def _raise_end_reached(argument: None) -> NoReturn:
    raise _EndReached


class RunningContext:
    """A context in which a `VirtualLoop` is the thread's running loop.

    Scenarios run a cluster in thousands of short pieces, so this avoids the cost of a generator.
    """

    __slots__ = ("_loop", "_preparation")

    def __init__(self, loop: VirtualLoop):
        self._loop = loop

    def __enter__(self) -> None:
        loop = self._loop
        if loop._is_running:
            raise LabkitError("the cluster is already running: a node must not call cluster.run()")

        self._preparation: AbstractContextManager[None] | None = None
        if not loop._is_prepared:
            self._preparation = loop.prepared()
            self._preparation.__enter__()

        loop.become_running()

    def __exit__(self, error_type: Any, error: Any, traceback: Any) -> None:
        loop = self._loop
        try:
            loop.cease_running()
        finally:
            if self._preparation is not None:
                self._preparation.__exit__(error_type, error, traceback)

        if error_type is EndlessLoop:  # The watchdog struck between two steps, not in a node.
            raise BudgetExceeded(
                f"stopped at {loop.now:g} s: virtual time did not advance for too many steps"
            ) from None


@refuse_unsupported
class VirtualLoop(asyncio.AbstractEventLoop):
    """The event loop of a simulated cluster.

    Attributes:
        now: Virtual seconds since the start.
        heap: The future steps.
        ready: The callbacks that still have to run in the current step.
        overdue: Callbacks that were scheduled in the current step for a time that had passed.
        current: The process whose code is running.
        task_owners: The tasks of each process that has started any, until they are abandoned.
        is_simulated: False if the nodes run on a real network, with real clocks and randomness.
        tidy_up: Called between batches of steps. The cluster compacts its trace here.
        on_task_failures: Called with the `Tasks.failures` of a process, when its first task fails.
        surroundings: Returns a further context for `prepared`. A notebook's cluster has one.
        steps_taken: The number of steps so far.
        step_cpu_limit: The seconds of CPU time after which the watchdog interrupts a step.
        standstill_limit: The number of consecutive steps at one instant that stops the run, not
            counting as many as were already pending.
        last_number: The number of the newest heap entry. A message's id is its entry's number.
    """

    def __init__(self) -> None:
        self.now = 0.0
        self.heap: list[Entry] = []
        self.ready: deque[Handle] = deque()
        self.overdue: list[Handle] = []
        self.current: Process | None = None
        self.task_owners: set[Tasks] = set()
        self.is_simulated = True
        self.tidy_up: Callable[[], None] = lambda: None
        self.on_task_failures: Callable[[TaskFailures], None] = lambda failures: None
        self.surroundings: Callable[[], AbstractContextManager[None]] = nullcontext
        self.steps_taken = 0
        self.step_cpu_limit = STEP_CPU_LIMIT
        self.standstill_limit = STANDSTILL_LIMIT
        self.last_number = 0
        self._last_high_entry_number = _HIGH_ENTRY_NUMBERS_START
        self._is_running = False
        self._is_prepared = False
        self._end_reached = False
        self._outer_loop: asyncio.AbstractEventLoop | None = None
        self._outer_task: Any = None

    # --- the interface for the engine

    @cached_property
    def recording_limit(self) -> RecordingLimit:
        """What stops the run if its large values take too much of the trace."""
        # The number 0 comes before all others, and leaves the ids of messages as they are.
        return RecordingLimit(lambda stop: heappush(self.heap, (self.now, 0, call, stop)))

    def push(self, due: float, callback: Callable[[Any], Any], argument: Any) -> int:
        """Schedule `callback(argument)` for the time `due`. Return the entry's unique number."""
        entry_number = self.last_number + 1
        self.last_number = entry_number
        heappush(self.heap, (due, entry_number, callback, argument))
        return entry_number

    def push_last(self, due: float, callback: Callable[[Any], Any], argument: Any) -> None:
        """Schedule a call that comes after all ordinary entries at the time `due`.

        It uses up no ordinary number, so it does not change the ids of messages.
        """
        self._last_high_entry_number += 1
        heappush(self.heap, (due, self._last_high_entry_number, callback, argument))

    def pending(self) -> Iterator[Entry]:
        """Yield the future steps, in no particular order."""
        return (entry for entry in self.heap if entry[1] != _END_ENTRY_NUMBER)

    @property
    def is_instant_over(self) -> bool:
        """Whether all steps at the present time have been taken."""
        return not self.heap or self.heap[0][:2] >= (self.now, _END_ENTRY_NUMBER)

    def advance(self, until: float, steps: int, stop: Callable[[], object] | None = None) -> int:
        """Take all steps that are due up to a time.

        Args:
            until: The virtual time at which to stop.
            steps: The maximum number of steps.
            stop: Evaluated before every step. If it is true, the loop stops early.

        Returns:
            The number of steps taken.

        Raises:
            BudgetExceeded: The steps are used up, too many entries are pending, or time stands
                still.
        """
        if until < self.now:
            return 0
        nothing_is_due = not self.heap or self.heap[0][0] > until
        if nothing_is_due and steps > 0 and not self._is_running:
            self.now = until
            return 0

        # An entry that raises an exception marks the end, so no step has to compare times.
        end_entry: Entry = (until, _END_ENTRY_NUMBER, _raise_end_reached, None)
        steps_before = self.steps_taken
        with self.running():
            heappush(self.heap, end_entry)
            self._end_reached = False
            try:
                problem = self._run_batches(steps, stop)
            finally:
                self.current = None  # The watchdog must not interrupt the following cleanup.
                if not self._end_reached:
                    self.heap.remove(end_entry)
                    heapify(self.heap)
                self.tidy_up()

        if problem is not None:
            raise BudgetExceeded(
                f"stopped at {self.now:g} s: {problem}; most pending events are for "
                f"{self._busiest_node()}"
            )
        return self.steps_taken - steps_before

    def _run_batches(self, max_steps: int, stop: Callable[[], object] | None) -> str | None:
        """Run to the end or until `stop()`. Return None, or a description of an exceeded budget."""
        run_batch = self._run_batch if stop is None else partial(self._run_batch_until, stop)
        steps = 0
        steps_at_this_instant = 0
        # With a fixed latency, all that is pending in a large cluster may be due at one instant.
        backlog = len(self.heap)
        try:
            while steps < max_steps:
                batch_start_time = self.now
                batch_size = min(BATCH_STEPS, self.standstill_limit, max_steps - steps)
                batch_steps = run_batch(batch_size)
                steps += batch_steps
                if batch_steps < batch_size:
                    return None

                self.tidy_up()
                is_collection_due = steps % GC_INTERVAL < batch_steps
                if is_collection_due:
                    self.current = None  # The watchdog must not blame a node for a slow collection.
                    gc.collect(1)

                if self.now == batch_start_time:
                    steps_at_this_instant += batch_steps
                else:
                    steps_at_this_instant = 0
                    backlog = len(self.heap)
                if len(self.heap) > PENDING_LIMIT:
                    return (
                        f"over {PENDING_LIMIT:,} messages and timers are pending: a message "
                        "storm or timer leak"
                    )
                if steps_at_this_instant >= backlog + self.standstill_limit:
                    return (
                        f"{steps_at_this_instant:,} steps ran without virtual time advancing "
                        "(either nodes are replying to one another without delay, or a sleep, "
                        "timer or timeout of zero or negative seconds is repeated)"
                    )
        finally:
            self.steps_taken += steps
        return f"{max_steps:,} steps ran without reaching the end of the run"

    def _run_batch(self, batch_size: int) -> int:
        """Take `batch_size` steps, or fewer if the end comes first. Return how many were taken."""
        # This is the innermost loop of a run. It uses local names, and lets `repeat` count in C.
        heap = self.heap
        pop = heappop
        countdown = repeat(None, batch_size)
        try:
            for _ in countdown:
                self.now, _, callback, argument = pop(heap)
                callback(argument)
        except _EndReached:
            self._end_reached = True
            remaining_steps = countdown.__length_hint__()  # type: ignore[attr-defined]
            return batch_size - remaining_steps - 1  # The end marker is not a step.
        return batch_size

    def _run_batch_until(self, stop: Callable[[], object], batch_size: int) -> int:
        """Like `_run_batch`, but also stop as soon as `stop()` is true."""
        heap = self.heap
        pop = heappop
        steps = 0
        try:
            for steps in range(batch_size):
                if stop():
                    return steps
                self.now, _, callback, argument = pop(heap)
                callback(argument)
        except _EndReached:
            self._end_reached = True
            return steps
        except BaseException:  # If `stop` has raised, the run may go on, and a fork counts steps.
            self.steps_taken += steps
            raise
        return batch_size

    def _busiest_node(self) -> str:
        """Return the id of the node that most pending entries are for, or "?"."""
        pending_counts = Counter(_node_of(entry) for entry in self.heap)
        return max(pending_counts, key=lambda id: pending_counts[id], default="?")

    def running(self) -> RunningContext:
        """Return a context in which this is the thread's running loop."""
        return RunningContext(self)

    def become_running(self) -> None:
        """Take the place of the thread's running loop, for `RunningContext`."""
        self._outer_loop = events._get_running_loop()
        self._is_running = True
        self._outer_task = _swap_current_task(self._outer_loop, None)
        events._set_running_loop(self)

    def cease_running(self) -> None:
        """Undo `become_running`, unless that has been done."""
        if self._is_running:
            events._set_running_loop(self._outer_loop)
            _swap_current_task(self._outer_loop, self._outer_task)
            self.current = None
            self._is_running = False

    @contextmanager
    def prepared(self) -> Iterator[None]:
        """Set up the interpreter for a run, and restore it afterwards.

        `running` does this itself. It is expensive, so a caller that drives a run in many short
        pieces wraps them all in this context.
        """
        outer_hooks = sys.get_asyncgen_hooks()
        gc_was_enabled = gc.isenabled()
        outer_interrupt_handler = _install_default_interrupt_handler()
        outer_watched_loop = watchdog.watch(self)
        try:
            self._is_prepared = True
            sys.set_asyncgen_hooks(None, self.finalize)
            if gc_was_enabled:  # Only the thread that will enable it again may disable it.
                gc.disable()
            with self.surroundings(), isolation():
                yield
        except KeyboardInterrupt as interrupt:
            self.cease_running()  # It may have struck as `running` was entered or left.
            drop_frames_without_a_line(interrupt.__traceback__)
            raise
        finally:
            # Ctrl-C may cut this short, so what matters most comes first.
            self._is_prepared = False
            if gc_was_enabled:
                gc.enable()
            sys.set_asyncgen_hooks(*outer_hooks)
            if outer_interrupt_handler is not None:
                signal.signal(signal.SIGINT, outer_interrupt_handler)
            watchdog.watch(outer_watched_loop)
            if self.is_simulated:  # Nobody closes a simulation, so each piece may be its last.
                for tasks in self.task_owners:
                    tasks.disarm()

    def make_overdue_ready(self) -> None:
        """Append the overdue callbacks to the ready ones, as asyncio does between two rounds."""
        self.overdue.sort(key=Handle.when)
        self.ready.extend(self.overdue)
        self.overdue.clear()

    def next_hash(self) -> int:
        """Return the hash for a task or future that is hashed for the first time."""
        if self.current is None:
            return 0
        return self.current.tasks.next_hash()

    def finalize(self, generator: Any) -> None:
        """Close an abandoned async generator in a new task, so that its `finally` blocks run."""
        if self.current is not None and self.current.alive:
            self.call_soon(self.create_task, generator.aclose())

    # --- the interface for asyncio

    def time(self) -> float:
        """Return the time on the local clock of the node whose code is running."""
        if self.current is None:
            return self.now
        clock = self.current.local_clock
        return clock.offset + clock.rate * self.now

    def call_soon(  # type: ignore[override]
        self, callback: Callable[..., Any], *args: Any, context: contextvars.Context | None = None
    ) -> Handle:
        handle = Handle(callback, args, copy_context() if context is None else context)
        self.ready.append(handle)
        return handle

    def call_later(  # type: ignore[override]
        self, delay: float, callback: Callable[..., Any], *args: Any, context: Any = None
    ) -> Handle:
        when = self.time() + arguments.seconds(delay, "the delay")
        return self._schedule(when, callback, args, context)

    def call_at(  # type: ignore[override]
        self, when: float, callback: Callable[..., Any], *args: Any, context: Any = None
    ) -> Handle:
        return self._schedule(arguments.seconds(when, "the deadline"), callback, args, context)

    def _schedule(
        self, when: float, callback: Callable[..., Any], args: tuple[Any, ...], context: Any
    ) -> Handle:
        """Schedule a callback for the time `when` on the current node's clock."""
        process = self.current
        if process is None:
            raise LabkitError("only a node's own code can set a timer in virtual time")

        handle = Handle(callback, args, copy_context() if context is None else context, when)
        if when <= process.clock():
            self.overdue.append(handle)
            # Overdue callbacks join the next round of ready callbacks, so make sure of a round.
            self.call_soon(_do_nothing)
        else:
            due = process.global_time(when)
            if due < self.now:  # The conversion between the clocks has rounded down.
                due = self.now
            process.wake_at(due, process.run_handle, handle)
        return handle

    def create_future(self) -> asyncio.Future[Any]:  # type: ignore[override]
        # The futures that asyncio creates for itself, as in a Queue or a sleep, never end up in a
        # set. They can be of the built-in class, which tasks await faster.
        if id(_getframe(1).f_globals) in _ASYNCIO_GLOBALS_IDS:
            return _BuiltinFuture(loop=self)
        return Future(loop=self)

    def create_task(  # type: ignore[override]
        self,
        coro: Any,
        *,
        name: str | None = None,
        context: Any = None,
        eager_start: bool | None = None,
    ) -> Task:
        process = self.current
        if process is None:
            raise LabkitError("only a node's own code can start a task in virtual time")
        is_internal = _is_asyncio_internal(_getframe(1))
        task = process.tasks.create(coro, name, context, is_internal, eager=bool(eager_start))
        if eager_start and process.error is not None:
            raise process.error  # The node has crashed in the new task, so its creator stops too.
        return task

    def run_in_executor(self, executor: Any, func: Callable[..., Any], *args: Any) -> Future:  # type: ignore[override]
        """Run `func` at once and in no virtual time, because the simulation has only one thread.

        As with a real executor, other ready callbacks run before the result is available.
        """
        refuse_interpreter_pool(executor)
        future = Future(loop=self)
        resolve: Callable[[Any], None]
        try:
            outcome = func(*args)
            resolve = future.set_result
        except Exception as error:
            outcome = error
            resolve = future.set_exception

        def resolve_unless_cancelled() -> None:
            if not future.done():
                resolve(outcome)

        self.call_soon(resolve_unless_cancelled)
        return future

    async def shutdown_asyncgens(self) -> None:
        """Do nothing: `finalize` closes async generators."""

    async def shutdown_default_executor(self, timeout: float | None = None) -> None:
        """Do nothing: there is no executor."""

    def is_running(self) -> bool:
        return self._is_running

    def is_closed(self) -> bool:
        return False

    def close(self) -> None:
        pass

    # Every new future calls `get_debug`. `bool()` returns False faster than a Python method could.
    get_debug = staticmethod(bool)

    def set_debug(self, enabled: bool) -> None:
        """Do nothing: what asyncio's debug mode warns of is an error here, or cannot happen."""

    def get_task_factory(self) -> None:
        return None

    def get_exception_handler(self) -> None:
        return None

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """Ignore what asyncio would log: the process reports unretrieved exceptions itself."""

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        pass


def _do_nothing() -> None:
    pass


def _node_of(entry: Entry) -> str:
    """Return the id of the node that a heap entry is for, or "?"."""
    _, _, callback, argument = entry
    owner = getattr(callback, "__self__", None)
    if id := getattr(owner, "id", None):  # The callback is a method of a process or of a gate.
        return str(id)
    if isinstance(argument, tuple):  # The third field of an envelope is its receiver.
        return str(argument[2])
    return "?"


def _is_asyncio_internal(caller: Any) -> bool:
    """Return whether a task is created by asyncio for itself, as in `wait_for` and `gather`."""
    while (
        caller.f_globals is _ASYNCIO_TASKS_GLOBALS
        and caller.f_code.co_name in _CREATE_TASK_WRAPPERS
    ):
        caller = caller.f_back
    return caller.f_globals is _ASYNCIO_TASKS_GLOBALS


def _swap_current_task(loop: asyncio.AbstractEventLoop | None, task: Any) -> Any:
    """Set the outer loop's current task, and return the previous one.

    A thread has only one current task for all loops. The outer loop's task must therefore step
    aside while the nodes' tasks run.
    """
    if loop is None:
        return None
    return asyncio.tasks._swap_current_task(loop, task)  # type: ignore[attr-defined]


def _install_default_interrupt_handler() -> Any:
    """Let Ctrl-C and the kernel's interrupt button stop the simulation.

    The handler that ipykernel installs would only cancel the task of an async cell.

    Returns:
        The handler to restore afterwards, or None if nothing was changed.
    """
    if threading.current_thread() is not threading.main_thread():
        return None
    # `signal.getsignal` tries to convert the handler to an enum, and takes ten times as long.
    handler = _signal.getsignal(signal.SIGINT)
    if handler is signal.default_int_handler or handler is None:
        return None
    signal.signal(signal.SIGINT, signal.default_int_handler)
    return handler
