"""The local states of each process and the transitions between them, computed on demand.

A model checker must continue from one state in several ways, but a coroutine cannot be copied.
However, a process is a function of the results of its steps. So each local state is stored with one
sequence of results that reaches it, and is restored by feeding those results to a new coroutine.
Each transition is replayed once and then remembered.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from inspect import CO_COROUTINE
from types import FrameType
from typing import Any, NamedTuple

from labkit.engine.stdlib.isolation import isolation
from labkit.shared_memory.memory import typed_key
from labkit.shared_memory.objects import MemoryStep, ProgramError
from labkit.shared_memory.process import (
    CRASHED,
    CRITICAL,
    DONE,
    FAILED,
    Identity,
    LocalState,
    Mode,
    Process,
    phase_after,
    replay,
)

# Replays a program. Takes a process's number, its input and several sequences of results, and
# returns the local state that each sequence leads to.
Replayer = Callable[[int, Any, Sequence[tuple[Any, ...]]], list[LocalState]]

CRASHED_ID = 0  # the id of the local state that all crashed processes share
NO_STEP = -1  # replaces the id of the next step for a process that has stopped

# A program that executes more lines than this between two steps is assumed to loop forever.
MAX_LINES_PER_STEP = 2_000


@contextmanager
def _line_budget() -> Iterator[None]:
    """Raise ProgramError in a program that loops without taking a step, instead of hanging."""
    lines_left = MAX_LINES_PER_STEP
    previous_tracer = sys.gettrace()
    errors: list[ProgramError] = []

    def count_line(frame: FrameType, event: str, arg: Any) -> Any:
        nonlocal lines_left
        if not frame.f_code.co_flags & CO_COROUTINE:
            # Raise only in the program's coroutines. Other code, such as the code that prints a
            # warning, might swallow the exception.
            return None
        lines_left -= 1
        if lines_left < 0:
            error = ProgramError(
                f"{MAX_LINES_PER_STEP:,} lines ran without a step: does this loop await a shared "
                "object each time?"
            )
            errors.append(error)
            raise error
        return count_line

    sys.settrace(count_line)
    try:
        yield
    finally:
        sys.settrace(previous_tracer)
        if errors:  # The program may have caught it.
            raise errors[0]


def local_replayer(
    program: type[Process], n: int, rounds: int | None, mode: Mode = "exact"
) -> Replayer:
    """Return a function that replays `program` in this interpreter."""

    def replay_each(me: int, input: Any, sequences: Sequence[tuple[Any, ...]]) -> list[LocalState]:
        identity = Identity(me, n, input)
        with isolation():
            return [
                replay(program, identity, rounds, results, guard=_line_budget, mode=mode)
                for results in sequences
            ]

    return replay_each


class ProcessPath(NamedTuple):
    """The results that process `me` received in one run, and the local state they should reach."""

    me: int
    input: Any
    results: tuple[Any, ...]
    local_id: int


class LocalStates:
    """A table of the local states found so far, each identified by an integer, its local id.

    Attributes:
        records: The local states, by local id.
        owners: For each local id, the number and the input of the process.
        critical_section_counts: For each local id, how many critical sections the process had
            completed when it first reached that state.
        step_ids: For each local id, the position of its next step in `steps`, or `NO_STEP`.
        steps: The distinct steps.
        incomparable: A description of the first variable that could not be compared, or "".
        counters: The names of the program's counters, if the states ignore them.
    """

    def __init__(self, program_name: str, replayer: Replayer):
        self._program_name = program_name
        self._replayer = replayer

        # The first entry of each of these lists belongs to `CRASHED_ID`.
        self.records: list[LocalState] = [LocalState(None, CRASHED, key=(CRASHED,))]
        self.owners: list[tuple[int, Any]] = [(-1, None)]
        self.critical_section_counts: list[int] = [0]
        self.step_ids: list[int] = [NO_STEP]
        self._results_to_reach: list[tuple[Any, ...]] = [()]

        self.steps: list[MemoryStep] = []
        self.incomparable = ""
        self.counters: tuple[str, ...] = ()
        self._ids_by_key: dict[Any, int] = {}
        self._step_ids_by_key: dict[Any, int] = {}
        self._successors: dict[tuple[int, Any], int] = {}  # by (local id, key of the result)

    def initial(self, me: int, input: Any) -> int:
        """Return the id of the local state in which a process starts."""
        (state,) = self._replayer(me, input, [()])
        self.counters = self.counters or state.counters
        return self._intern(me, input, state, results=(), critical_sections=0)

    def successor(self, local_id: int, result: Any) -> int | None:
        """Return the local id after a step that returned `result`, or None if not yet computed."""
        # This runs for every transition of a search, so the common integers skip `typed_key`.
        result_key = result if type(result) is int else typed_key(result)
        return self._successors.get((local_id, result_key))

    def transitions(self) -> Iterator[tuple[LocalState, LocalState]]:
        """Yield the local states before and after each transition computed so far."""
        for (local_id, _), successor_id in self._successors.items():
            yield self.records[local_id], self.records[successor_id]

    def sample(self, count: int) -> Iterator[tuple[int, Any, list[tuple[Any, ...]]]]:
        """Yield a replayer's arguments for about `count` local states of each process."""
        sequences_by_owner: dict[tuple[int, Any], list[tuple[Any, ...]]] = {}
        for local_id in range(CRASHED_ID + 1, len(self.records)):
            sequences = sequences_by_owner.setdefault(self.owners[local_id], [])
            sequences.append(self._results_to_reach[local_id])
        for (me, input), sequences in sequences_by_owner.items():
            yield me, input, sequences[:: max(1, len(sequences) // count)]

    def compute_successors(self, transitions: Iterable[tuple[int, Any]]) -> None:
        """Replay the program to find the successor of each (local id, result of its step).

        The replays of one process are requested together, because a request to a program in a
        sandbox is a round trip to another interpreter.
        """
        batches: dict[Any, list[tuple[int, Any]]] = {}
        for local_id, result in transitions:
            me, input = self.owners[local_id]
            batches.setdefault((me, typed_key(input)), []).append((local_id, result))

        for batch in batches.values():
            first_id, _ = batch[0]
            me, input = self.owners[first_id]
            sequences = [(*self._results_to_reach[local_id], result) for local_id, result in batch]
            successors = self._replayer(me, input, sequences)
            for (local_id, result), successor in zip(batch, successors, strict=True):
                self._add_transition(local_id, result, successor)

    def check_determinism(self, paths: Iterable[ProcessPath]) -> None:
        """Replay each path from the start, and check that it reaches the expected local state.

        The table assumes that states with equal keys behave alike. This detects a program that
        breaks the assumption, for example by keeping state in a global variable.

        Raises:
            ProgramError: A replay reached a different state.
        """
        for path in paths:
            (state,) = self._replayer(path.me, path.input, [path.results])
            if self._find_id(path.me, path.input, state) != path.local_id:
                expected_state = self.records[path.local_id]
                raise ProgramError(
                    f"{self._program_name} is not deterministic: when it is replayed, the same "
                    f"results lead to a different step ({expected_state.step or 'its end'}, and "
                    f"then {state.step or 'its end'}). Processes share the declared objects and "
                    "nothing else"
                )

    def _add_transition(self, local_id: int, result: Any, successor: LocalState) -> None:
        state = self.records[local_id]
        # A program in a sandbox reports its own phase, so the report cannot be trusted.
        expected_phase = phase_after(state.phase, state.step, successor.step)
        if successor.phase not in (DONE, FAILED, expected_phase):
            raise ProgramError(
                f"{self._program_name} says that it is {successor.phase}, which it cannot be "
                f"after {state.step}"
            )

        critical_sections = self.critical_section_counts[local_id]
        if state.step is not None and state.step.op == CRITICAL:
            critical_sections += 1
        me, input = self.owners[local_id]
        results = (*self._results_to_reach[local_id], result)
        successor_id = self._intern(
            me, input, successor, results=results, critical_sections=critical_sections
        )

        # This must be the key that `successor` looks up.
        result_key = result if type(result) is int else typed_key(result)
        self._successors[local_id, result_key] = successor_id

    def _find_id(self, me: int, input: Any, state: LocalState) -> int | None:
        """Return the id of a local state, or None if it is new.

        Raises:
            ProgramError: A known state has the same key, but a different step or phase.
        """
        local_id = self._ids_by_key.get(_table_key(me, input, state))
        if local_id is None:
            return None

        known_state = self.records[local_id]
        if (known_state.step, known_state.phase) != (state.step, state.phase):
            raise ProgramError(
                f"{self._program_name} is not deterministic: from the same state and with the same "
                f"results, it continues once with {known_state.step} and once with {state.step}. "
                "Does it keep something in a global variable or a class attribute, such as a "
                "random generator? Processes share the declared objects and nothing else"
            )
        return local_id

    def _intern(
        self,
        me: int,
        input: Any,
        state: LocalState,
        *,
        results: tuple[Any, ...],
        critical_sections: int,
    ) -> int:
        """Return the id of a local state, adding the state to the table if it is new."""
        local_id = self._find_id(me, input, state)
        if local_id is not None:
            return local_id

        local_id = len(self.records)
        self._ids_by_key[_table_key(me, input, state)] = local_id
        self.records.append(state)
        self.owners.append((me, input))
        self.critical_section_counts.append(critical_sections)
        self.step_ids.append(self._intern_step(state.step))
        self._results_to_reach.append(results)
        if not state.is_comparable and not self.incomparable:
            self.incomparable = state.incomparable_variable
        return local_id

    def _intern_step(self, step: MemoryStep | None) -> int:
        """Return the position of a step in `steps`, adding the step if it is new."""
        if step is None:
            return NO_STEP
        key = (step.op, typed_key(step.place), typed_key(step.args))
        if key not in self._step_ids_by_key:
            self._step_ids_by_key[key] = len(self.steps)
            self.steps.append(step)
        return self._step_ids_by_key[key]


def _table_key(me: int, input: Any, state: LocalState) -> Any:
    """Return a key that identifies a local state among those of all processes and inputs."""
    if state.phase == FAILED:
        return (me, typed_key(input), FAILED, state.error)
    return (me, typed_key(input), state.key)
