"""The memory model: a memory is an immutable value, and a step maps it to its possible successors.

An operation on an atomic object is one step. An operation on a safe or regular register takes two
steps, one in which it begins and one in which it ends. The writes that overlap a read decide what
it may return (Lamport 1986). Lamport's registers have a single writer. If two writes overlap, this
model assumes the worst: afterwards a regular register may hold any of the values written, and a
safe register any value of its domain.

With `buffered`, a write to a register first goes into its process's store buffer, a queue from
which it reaches the memory some time later. The process itself reads its own latest write. This is
total store order, the memory model of x86 (Owens, Sarkar and Sewell, "A Better x86 Memory Model:
x86-TSO", TPHOLs 2009). Read-modify-write operations and fences wait until the buffer is empty.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, NamedTuple

from labkit.shared_memory.objects import (
    ARGUMENT_COUNTS,
    ATOMIC,
    SAFE,
    Location,
    MemoryStep,
    ProgramError,
    SharedObject,
    apply_operation,
    declared_objects,
    format_location,
)


class PendingRead(NamedTuple):
    """A read of a safe or regular register that has begun and not yet ended.

    Attributes:
        address: The register's position in `MemoryState.values`.
        candidates: The values that the read may return. None stands for the register's whole
            domain, which applies once a write has overlapped a read of a safe register.
    """

    address: int
    candidates: tuple[Any, ...] | None


class PendingWrite(NamedTuple):
    """A write to a safe or regular register that has begun and not yet ended.

    Attributes:
        address: The register's position in `MemoryState.values`.
        value: The value being written.
        overlapping: The values of the other writes that have overlapped this one.
    """

    address: int
    value: Any
    overlapping: tuple[Any, ...]


PendingOperation = PendingRead | PendingWrite


class MemoryState(NamedTuple):
    """The state of the whole memory.

    Attributes:
        values: The value of each object. An object's position in this tuple is its address.
        pending: For each process, the operation that it has begun and not yet ended, if any.
        buffers: For each process, its buffered writes as (address, value), oldest first.
    """

    values: tuple[Any, ...]
    pending: tuple[PendingOperation | None, ...]
    buffers: tuple[tuple[tuple[int, Any], ...], ...]


class StepOutcome(NamedTuple):
    """One possible outcome of a step.

    Attributes:
        memory: The memory after the step.
        completed: Whether the operation has ended. False after the first of its two steps.
        result: What the operation returned.
        choice: The value that distinguishes this outcome from the step's other outcomes.
        has_choice: Whether the step has other outcomes.
    """

    memory: MemoryState
    completed: bool
    result: Any = None
    choice: Any = None
    has_choice: bool = False


class MemoryModel:
    """The semantics of the objects that a program declares, for `n` processes.

    It holds no values: every method takes a `MemoryState`, and none changes it.
    """

    def __init__(self, program: type, n: int, *, buffered: bool = False):
        self.n = n
        self.buffered = buffered

        # Both lists are indexed by address.
        self.locations: list[Location] = []
        self.objects: list[SharedObject] = []
        for location, shared_object in declared_objects(program, n):
            self.locations.append(location)
            self.objects.append(shared_object)
        self._addresses = {location: address for address, location in enumerate(self.locations)}

    def initial_state(self) -> MemoryState:
        """Return the memory before the first step."""
        return MemoryState(
            values=tuple(shared_object.initial for shared_object in self.objects),
            pending=(None,) * self.n,
            buffers=((),) * self.n,
        )

    def values_by_name(self, memory: MemoryState) -> dict[str, Any]:
        """Return the value of each object, by a name such as "flag[0]"."""
        return {
            format_location(location): value
            for location, value in zip(self.locations, memory.values, strict=True)
        }

    def outcomes(self, memory: MemoryState, process: int, step: MemoryStep) -> list[StepOutcome]:
        """Return the possible outcomes if `process` takes `step` now.

        The list is empty if the process must wait for its store buffer to drain.
        """
        buffer = memory.buffers[process]
        if step.place is None:
            if step.op == "fence" and buffer:
                return []
            return [StepOutcome(memory, completed=True)]

        address = self._address_of(step)
        if self.objects[address].kind != ATOMIC:
            return self._non_atomic_outcomes(memory, process, step, address)

        if self.buffered and step.op == "write":
            buffers = _with_item(memory.buffers, process, (*buffer, (address, step.args[0])))
            return [StepOutcome(memory._replace(buffers=buffers), completed=True)]
        if self.buffered and step.op == "read":
            own_writes = [value for target, value in buffer if target == address]
            value = own_writes[-1] if own_writes else memory.values[address]
            return [StepOutcome(memory, completed=True, result=value)]
        if buffer:
            return []
        return [_apply_atomically(memory, step, address)]

    def flush(self, memory: MemoryState, process: int) -> MemoryState | None:
        """Move a process's oldest buffered write to the memory. Return None if there is none."""
        buffer = memory.buffers[process]
        if not buffer:
            return None
        address, value = buffer[0]
        return memory._replace(
            values=_with_item(memory.values, address, value),
            buffers=_with_item(memory.buffers, process, buffer[1:]),
        )

    def crash(self, memory: MemoryState, process: int) -> MemoryState:
        """Return the memory after a process has crashed.

        Its pending read is dropped. Its pending write stays pending forever, and its buffered
        writes can still reach the memory.
        """
        if isinstance(memory.pending[process], PendingRead):
            return _with_pending(memory, process, None)
        return memory

    def _address_of(self, step: MemoryStep) -> int:
        """Return the address of a step's object, after checking that it has this operation."""
        address = None if step.place is None else self._addresses.get(step.place)
        if (
            address is None
            or step.op not in self.objects[address].operations
            or len(step.args) not in ARGUMENT_COUNTS[step.op]
        ):
            raise ProgramError(f"{step}: the program declares no object with this operation")
        return address

    # --- Safe and regular registers, whose operations take two steps

    def _non_atomic_outcomes(
        self, memory: MemoryState, process: int, step: MemoryStep, address: int
    ) -> list[StepOutcome]:
        """Begin the operation, or end it if the process has already begun it."""
        operation = memory.pending[process]
        if isinstance(operation, PendingRead):
            return self._end_read(_with_pending(memory, process, None), operation)
        if isinstance(operation, PendingWrite):
            return self._end_write(_with_pending(memory, process, None), operation)

        if step.op == "read":
            next_memory = self._begin_read(memory, process, address)
        else:
            next_memory = self._begin_write(memory, process, address, step.args[0])
        return [StepOutcome(next_memory, completed=False)]

    def _begin_read(self, memory: MemoryState, process: int, address: int) -> MemoryState:
        values_being_written = _values_being_written(memory, address)
        if values_being_written and self.objects[address].kind == SAFE:
            candidates = None
        else:
            candidates = _distinct([memory.values[address], *values_being_written])
        return _with_pending(memory, process, PendingRead(address, candidates))

    def _begin_write(
        self, memory: MemoryState, process: int, address: int, value: Any
    ) -> MemoryState:
        write = PendingWrite(address, value, _distinct(_values_being_written(memory, address)))
        pending = tuple(
            self._with_overlapping_write(operation, write) for operation in memory.pending
        )
        return memory._replace(pending=_with_item(pending, process, write))

    def _with_overlapping_write(
        self, operation: PendingOperation | None, write: PendingWrite
    ) -> PendingOperation | None:
        """Return a pending operation, updated for a `write` that begins while it is pending."""
        if operation is None or operation.address != write.address:
            return operation
        if isinstance(operation, PendingWrite):
            return operation._replace(overlapping=_distinct([*operation.overlapping, write.value]))
        if operation.candidates is None or self.objects[write.address].kind == SAFE:
            return operation._replace(candidates=None)
        return operation._replace(candidates=_distinct([*operation.candidates, write.value]))

    def _end_read(self, memory: MemoryState, read: PendingRead) -> list[StepOutcome]:
        """Return one outcome for each value that the read may return."""
        candidates = read.candidates
        if candidates is None:
            domain = self.objects[read.address].domain
            candidates = _distinct([memory.values[read.address], *domain])

        has_choice = len(candidates) > 1
        return [
            StepOutcome(memory, completed=True, result=value, choice=value, has_choice=has_choice)
            for value in candidates
        ]

    def _end_write(self, memory: MemoryState, write: PendingWrite) -> list[StepOutcome]:
        """Return one outcome for each value that the register may hold after the write."""
        register = self.objects[write.address]
        candidates = _distinct([write.value, *write.overlapping])
        if write.overlapping and register.kind == SAFE:
            candidates = _distinct([*candidates, *register.domain])

        has_choice = len(candidates) > 1
        outcomes = []
        for value in candidates:
            next_memory = _with_value(memory, write.address, value)
            outcomes.append(
                StepOutcome(next_memory, completed=True, choice=value, has_choice=has_choice)
            )
        return outcomes


def _apply_atomically(memory: MemoryState, step: MemoryStep, address: int) -> StepOutcome:
    value = memory.values[address]
    try:
        new_value, result = apply_operation(step.op, value, step.args)
    except TypeError as error:
        raise ProgramError(
            f"{step} cannot be executed: {format_location(step.place)} holds {value!r} ({error})"
        ) from None
    return StepOutcome(_with_value(memory, address, new_value), completed=True, result=result)


def _values_being_written(memory: MemoryState, address: int) -> list[Any]:
    return [
        operation.value
        for operation in memory.pending
        if isinstance(operation, PendingWrite) and operation.address == address
    ]


def _with_value(memory: MemoryState, address: int, value: Any) -> MemoryState:
    return memory._replace(values=_with_item(memory.values, address, value))


def _with_pending(
    memory: MemoryState, process: int, operation: PendingOperation | None
) -> MemoryState:
    return memory._replace(pending=_with_item(memory.pending, process, operation))


def _with_item(items: tuple[Any, ...], index: int, item: Any) -> tuple[Any, ...]:
    """Return a copy of `items` with `item` at `index`."""
    return (*items[:index], item, *items[index + 1 :])


def _distinct(values: Iterable[Any]) -> tuple[Any, ...]:
    """Remove duplicates, keeping the order. 1 and True count as different values."""
    return tuple({typed_key(value): value for value in values}.values())


def typed_key(value: Any) -> Any:
    """Return a dictionary key for `value` that includes its type.

    Python considers 1, 1.0 and True equal, but a program can tell them apart, so states that
    differ in this way must not be merged.
    """
    if isinstance(value, tuple):
        return tuple(typed_key(item) for item in value)
    return (type(value).__name__, value)
