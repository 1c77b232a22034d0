"""Runs a shared-memory program as a cluster, with the processes and the memory as nodes.

Each step is a request to the memory node and its reply, so network latencies decide the
interleaving, and the usual views, traces and faults apply. When an `Execution` is replayed, the
memory answers in the order of its schedule.
"""

from __future__ import annotations

from typing import Any, ClassVar

from labkit.cluster import Cluster
from labkit.node import Node, on
from labkit.shared_memory.execution import Execution, check_program, parse_schedule
from labkit.shared_memory.graph import CRASH, FLUSH, EdgeLabel, select_outcome
from labkit.shared_memory.memory import MemoryModel
from labkit.shared_memory.objects import MemoryStep, StepAwaitable
from labkit.shared_memory.process import (
    CRITICAL,
    MEMORY,
    REMAINDER,
    Access,
    Done,
    Process,
    Value,
    lists_to_tuples,
    tuples_to_lists,
)

# All times are in virtual seconds.
# In a replay, a reply and the process's next request must arrive before the next step is due. So
# the interval between steps is longer than a round trip.
REPLAY_LATENCY = 0.01
REPLAY_STEP_INTERVAL = 0.03
# The longest that a critical section, a remainder section or a non-atomic operation takes.
MAX_STEP_DURATION = 0.1
# The longest delay between a buffered write and the flush that it triggers.
MAX_FLUSH_DELAY = 0.2


class Memory(Node):
    """The node that holds the shared objects, each as a public attribute.

    A step takes effect when its request arrives. Critical sections, remainder sections and
    operations on non-atomic registers take a random time.

    Example:
        >>> from labkit.protocols.mutual_exclusion import Peterson
        >>> from labkit.shared_memory import play
        >>> cluster = play(Peterson, 2, [0, 0]).cluster()
        >>> cluster.nodes["memory"].flag
        [True, False]
    """

    drawn = {
        "protocol": ["shared_objects", "mutual_exclusion"],
        "show": [],
    }  # its narrator draws the objects instead

    # A cluster instantiates its nodes itself, so `_memory_class` sets these in a subclass.
    _program: ClassVar[type[Process]]
    _n: ClassVar[int]
    _buffered: ClassVar[bool] = False
    _schedule: ClassVar[list[Any] | None] = None

    def start(self) -> None:
        """Give the objects their initial values, and begin to follow the schedule, if any."""
        self._model = MemoryModel(self._program, self._n, buffered=self._buffered)
        self._memory = self._model.initial_state()
        self._requested_steps: dict[str, MemoryStep] = {}  # by the id of the process's node
        self._schedule_position = 0
        self._publish_memory()
        if self._schedule is not None:
            self.every(REPLAY_STEP_INTERVAL, self.next_step)

    @on(Access)
    def _on_access(self, msg: Access, sender: str) -> None:
        """Execute a process's step, or hold it until the schedule reaches it."""
        location = (msg.name, lists_to_tuples(msg.index)) if msg.name else None
        self._requested_steps[sender] = MemoryStep(msg.op, location, lists_to_tuples(msg.args))
        if self._schedule is not None:
            return
        if msg.op in (CRITICAL, REMAINDER):
            self.after(self.random.uniform(0, MAX_STEP_DURATION), self._take, sender)
        else:
            self._take(sender)

    def _take(self, sender: str, action: EdgeLabel | None = None) -> None:
        """Execute the step that a process has requested.

        If the step has several outcomes, the schedule's `action` selects one. Without a schedule,
        the outcome is random, and timers end the operation and flush its write.
        """
        if action is None and sender not in self._requested_steps:
            return  # A timer was set for this step, but `_flush` has already executed it.

        process = int(sender.removeprefix("p"))
        outcomes = self._model.outcomes(self._memory, process, self._requested_steps[sender])
        if not outcomes:
            return  # The process waits for its store buffer to drain, and `_flush` tries again.
        if action is None:
            outcome = self.random.choice(outcomes)
        else:
            selected_outcome = select_outcome(outcomes, action)
            assert selected_outcome is not None, "the schedule comes from a valid execution"
            outcome = selected_outcome

        was_buffered = outcome.memory.buffers[process] != self._memory.buffers[process]
        self._memory = outcome.memory
        self._publish_memory()
        if outcome.completed:
            step = self._requested_steps.pop(sender)
            has_value = step.op == "read" or outcome.result is not None
            reply = Value(tuples_to_lists(outcome.result)) if has_value else Done(None)
            self.send(sender, reply)

        if action is None:
            if not outcome.completed:
                self.after(self.random.uniform(0, MAX_STEP_DURATION), self._take, sender)
            if was_buffered:
                self.after(self.random.uniform(0, MAX_FLUSH_DELAY), self._flush, process)

    def _flush(self, process: int) -> None:
        """Move a process's oldest buffered write to the memory, and retry its requested step.

        The retry is meant for a step that waits for the buffer to drain, but it also executes a
        step that waits for a timer. That is harmless, because a step may take any amount of time.
        """
        self._memory = self._model.flush(self._memory, process) or self._memory
        self._publish_memory()
        node_id = f"p{process}"
        if self._schedule is None and node_id in self._requested_steps:
            self._take(node_id)

    def next_step(self) -> None:
        """Execute the next entry of the schedule. A timer calls this during a replay."""
        assert self._schedule is not None
        if self._schedule_position == len(self._schedule):
            return
        action = parse_schedule(self._schedule, self._n)[self._schedule_position]
        self._schedule_position += 1

        if action.kind == CRASH:
            self.note(f"p{action.process} crashes and takes no further steps")
            self._memory = self._model.crash(self._memory, action.process)
        elif action.kind == FLUSH:
            self._flush(action.process)
        else:
            self._take(f"p{action.process}", action)

    def _publish_memory(self) -> None:
        """Copy the values and the store buffers to public attributes, which the trace records."""
        attributes: dict[str, Any] = {}
        for (name, index), value in zip(self._model.locations, self._memory.values, strict=True):
            if index is None:
                attributes[name] = value
            elif isinstance(index, tuple):
                attributes.setdefault(name, {})[str(index)] = value
            else:
                attributes.setdefault(name, []).append(value)

        if self._buffered:
            names = list(self._model.values_by_name(self._memory))
            for process, buffer in enumerate(self._memory.buffers):
                writes = [f"{names[address]} ← {value!r}" for address, value in buffer]
                attributes[f"buffer of p{process}"] = writes
        self.__dict__.update(attributes)


def run_together(
    program: type[Process],
    n: int = 2,
    *,
    seed: int = 0,
    buffered: bool = False,
    rounds: Any = ...,
    **options: Any,
) -> Cluster:
    """Create a cluster in which a program's processes and their memory are nodes.

    Args:
        program: A subclass of `Process`.
        n: The number of processes, from 1 to 10.
        seed: The cluster's seed, which decides the interleaving.
        buffered: As for `search`.
        rounds: As for `search`.
        **options: Further arguments for `Cluster`.

    Returns:
        A cluster of the nodes "p0", "p1", ... and "memory", to view, run and crash.

    Raises:
        LabkitError: The program or the number of processes is invalid.
    """
    check_program(program, n)
    process_class = program
    if rounds is not ...:
        process_class = type(program.__name__, (program,), {"rounds": rounds})

    nodes: dict[str, type[Node]] = {f"p{me}": process_class for me in range(n)}
    nodes[MEMORY] = _memory_class(program, n, buffered=buffered, schedule=None)
    return Cluster(nodes=nodes, seed=seed, **options)


def replay_in_cluster(run: Execution, **options: Any) -> Cluster:
    """Return a cluster that has repeated an execution step by step."""
    nodes: dict[str, type[Node]] = {f"p{me}": _scripted_process(run, me) for me in range(run.n)}
    nodes[MEMORY] = _memory_class(
        run.program, run.n, buffered=run.options["buffered"], schedule=list(run.schedule)
    )
    options = {"latency": REPLAY_LATENCY, "title": run.program.__name__, **options}
    cluster = Cluster(nodes=nodes, **options)
    # The extra intervals let the last reply arrive.
    cluster.run(REPLAY_STEP_INTERVAL * (len(run.schedule) + 2))
    return cluster


def _scripted_process(run: Execution, me: int) -> type[Process]:
    """Return a class that repeats the steps of process `me`, without running the program's code."""

    async def repeat_steps(self: Process) -> Any:
        for step in run.steps[me]:
            await StepAwaitable(step)
        return run.locals[me].result

    attributes = {
        "begins": run.program.begins,
        "rounds": run.options["rounds"],
        "inputs": run.inputs,
        "run": repeat_steps,
    }
    return type(run.program.__name__, (Process,), attributes)


def _memory_class(
    program: type[Process], n: int, *, buffered: bool, schedule: list[Any] | None
) -> type[Node]:
    """Return a subclass of `Memory` that is configured for one cluster."""
    settings = {"_program": program, "_n": n, "_buffered": buffered, "_schedule": schedule}
    return type("Memory", (Memory,), settings)
