"""The graph of a shared-memory program's reachable states, explored breadth-first.

A state consists of the memory and the local state of each process. There are far fewer distinct
memories and local states than combinations of them, so each is stored once and given an integer id.
A state is then a short tuple of ids, and the effect of a step is computed once for each memory and
once for each local state, however many states contain them.

A spin loop returns to a known state, so it adds a cycle and does not make the graph infinite.
Because the search is breadth-first, the path by which it first reaches a state is a shortest one.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from random import Random
from typing import Any, NamedTuple

from labkit.engine.data.violation import Violation
from labkit.engine.trace.descriptions import count_of
from labkit.errors import LabkitError
from labkit.shared_memory.local_states import CRASHED_ID, NO_STEP, LocalStates
from labkit.shared_memory.memory import MemoryModel, MemoryState, StepOutcome, typed_key
from labkit.shared_memory.process import FAILED, LocalState
from labkit.shared_memory.properties import GlobalState, Property

# The kinds of action.
STEP = "step"
FLUSH = "flush"
CRASH = "crash"

# The name of the implicit property that no process raises an exception.
NO_ERRORS = "No errors"

# A state of the graph: the id of the memory, followed by the id of each process's local state.
State = tuple[int, ...]
# A `StepOutcome` in terms of ids: (action id, memory id, completed, result).
_InternedOutcome = tuple[int, int, bool, Any]
# The local transitions that have not been computed yet, each as (local id, result of its step).
# The keys only serve to remove duplicates.
_MissingTransitions = dict[Any, tuple[int, Any]]

_NO_PARENT = -1  # replaces the ids of the parent and of the action for an initial state


class EdgeLabel(NamedTuple):
    """The label of an edge: a process takes a step, flushes a buffered write, or crashes.

    Attributes:
        kind: `STEP`, `FLUSH` or `CRASH`.
        process: The number of the process.
        has_choice: Whether `choice` selects one of several outcomes of the step.
        choice: The value that identifies the outcome.
    """

    kind: str
    process: int
    has_choice: bool = False
    choice: Any = None


class Graph:
    """The states found so far and the edges between them.

    A state's id is its position in `states`. The initial states come first, one for each
    assignment of inputs. Safety properties are checked as each state is added.

    Attributes:
        model: The semantics of the shared objects.
        table: The local states of the processes.
        n: The number of processes.
        properties: The properties of the search.
        states: The states, in the order of their discovery.
        edges: For each state, its outgoing edges as a flat tuple (action id, target id, action id,
            target id, ...), which takes less memory than pairs. Empty until the state is expanded.
        depths: For each state, the number of steps by which it was first reached.
        root_count: The number of initial states.
        violation: The first violation of a safety property, which ends the search.
        violating_state: The id of the state in which it is violated.
        memories: The distinct states of the memory.
        complete: Whether the search has expanded every reachable state.
        stopped: A description of where the search hit its limit, or "".
    """

    def __init__(
        self,
        model: MemoryModel,
        table: LocalStates,
        input_assignments: Sequence[tuple[Any, ...]],
        properties: Sequence[Property],
        max_crashes: int = 0,
    ):
        self.model = model
        self.table = table
        self.n = model.n
        self.properties = properties
        self._max_crashes = max_crashes
        self._invariants = [(prop.name, prop.check) for prop in properties if prop.check]

        self.states: list[State] = []
        self.edges: list[tuple[int, ...]] = []
        self.depths: list[int] = []
        # For each state, the (state id, action id) by which it was first reached.
        self._parents: list[tuple[int, int]] = []
        self._state_ids: dict[State, int] = {}

        self.memories: list[MemoryState] = []
        self._memory_ids: dict[Any, int] = {}
        self._actions: list[EdgeLabel] = []
        self._action_ids: dict[Any, int] = {}
        # Maps (memory id, process, step id) to the possible outcomes of that step.
        self._outcome_cache: dict[tuple[int, int, int], list[_InternedOutcome]] = {}
        # Maps (memory id, process) to (action id, memory id), or to None for an empty buffer.
        self._flush_cache: dict[tuple[int, int], tuple[int, int] | None] = {}

        self.violation: Violation | None = None
        self.violating_state = 0
        self.complete = False
        self.stopped = ""

        self._root_inputs: list[tuple[Any, ...]] = []
        memory_id = self._intern_memory(model.initial_state())
        for inputs in input_assignments:
            local_ids = [table.initial(me, value) for me, value in enumerate(inputs)]
            self._root_inputs.append(inputs)
            self._add_state((memory_id, *local_ids), _NO_PARENT, _NO_PARENT)
        self.root_count = len(self.states)

    # --- Searching

    def search(self, limit: int) -> None:
        """Expand all states, until a property is violated or more than `limit` states are known."""
        # New states are appended, so each level of the search is a range of ids.
        level = range(len(self.states))
        while level and self.violation is None:
            self._expand_level(level, limit)
            if self.stopped:
                return
            level = range(level.stop, len(self.states))
        self.complete = self.violation is None

    def random_walk(self, rng: Random, max_steps: int) -> None:
        """Follow random edges from an initial state, adding new states, until a violation."""
        state_id = rng.randrange(self.root_count)
        for _ in range(max_steps):
            self.expand(state_id)
            if not self.edges[state_id] or self.violation is not None:
                return
            state_id = rng.choice(self.targets(state_id))

    def expand(self, state_id: int) -> None:
        """Add the outgoing edges of a state, unless it already has them."""
        if self.edges[state_id]:
            return
        while missing_transitions := self._try_expand(state_id):
            self.table.compute_successors(missing_transitions.values())

    def expand_all(self, state_ids: Iterable[int]) -> None:
        """Like `expand` for several states, but with fewer requests to the program."""
        self._expand_level([id for id in dict.fromkeys(state_ids) if not self.edges[id]], math.inf)

    def _expand_level(self, level: Sequence[int], limit: float) -> None:
        """Expand the states of one level, computing the local transitions they need in batches."""
        unexpanded_ids = level
        while unexpanded_ids and self.violation is None:
            missing_transitions: _MissingTransitions = {}
            postponed_ids = []
            for state_id in unexpanded_ids:
                if needed_transitions := self._try_expand(state_id):
                    postponed_ids.append(state_id)
                    missing_transitions.update(needed_transitions)
                if len(self.states) > limit:
                    self.stopped = (
                        f"it stopped at {count_of(limit, 'state')}, "
                        f"{count_of(max(self.depths), 'step')} deep"
                    )
                    return
                if self.violation is not None:
                    break
            self.table.compute_successors(missing_transitions.values())
            unexpanded_ids = postponed_ids

    def _try_expand(self, state_id: int) -> _MissingTransitions:
        """Add the outgoing edges of a state, if all the local transitions for them are known.

        This is the inner loop of the search, so it avoids calls and works on ids directly.

        Returns:
            The local transitions that must be computed first. If there are any, nothing was added.
        """
        state = self.states[state_id]
        table = self.table
        successors = []
        missing_transitions: _MissingTransitions = {}
        for process in range(self.n):
            local_id = state[1 + process]
            step_id = table.step_ids[local_id]
            if step_id == NO_STEP:
                continue

            cache_key = (state[0], process, step_id)
            outcomes = self._outcome_cache.get(cache_key)
            if outcomes is None:
                outcomes = self._outcome_cache[cache_key] = self._compute_outcomes(*cache_key)

            for action_id, memory_id, completed, result in outcomes:
                # A process that has only begun an operation stays in the same local state.
                next_local_id = table.successor(local_id, result) if completed else local_id
                if next_local_id is None:
                    missing_transitions[local_id, typed_key(result)] = (local_id, result)
                    continue
                target = (memory_id, *state[1 : 1 + process], next_local_id, *state[2 + process :])
                successors.append((action_id, target))
        if missing_transitions:
            return missing_transitions

        if self.model.buffered or self._max_crashes:
            successors.extend(self._flushes_and_crashes(state))
        edges: list[int] = []
        for action_id, target in successors:
            target_id = self._state_ids.get(target)
            if target_id is None:
                target_id = self._add_state(target, state_id, action_id)
            edges += (action_id, target_id)
        self.edges[state_id] = tuple(edges)
        return {}

    def _compute_outcomes(
        self, memory_id: int, process: int, step_id: int
    ) -> list[_InternedOutcome]:
        memory = self.memories[memory_id]
        interned_outcomes = []
        for outcome in self.model.outcomes(memory, process, self.table.steps[step_id]):
            action = EdgeLabel(STEP, process, outcome.has_choice, outcome.choice)
            action_id = self._intern_action(action)
            next_memory_id = self._intern_memory(outcome.memory)
            interned_outcomes.append((action_id, next_memory_id, outcome.completed, outcome.result))
        return interned_outcomes

    def _flushes_and_crashes(self, state: State) -> Iterator[tuple[int, State]]:
        """Yield (action id, next state) for each flush and each crash that can happen."""
        memory_id = state[0]
        local_ids = state[1:]
        may_crash = local_ids.count(CRASHED_ID) < self._max_crashes
        for process, local_id in enumerate(local_ids):
            if self.model.buffered and (flush := self._flush(memory_id, process)):
                action_id, next_memory_id = flush
                yield action_id, (next_memory_id, *local_ids)

            if may_crash and self.table.step_ids[local_id] != NO_STEP:
                action_id = self._intern_action(EdgeLabel(CRASH, process))
                next_memory = self.model.crash(self.memories[memory_id], process)
                next_local_ids = (*local_ids[:process], CRASHED_ID, *local_ids[process + 1 :])
                yield action_id, (self._intern_memory(next_memory), *next_local_ids)

    def _flush(self, memory_id: int, process: int) -> tuple[int, int] | None:
        """Return (action id, next memory id) for a flush, or None if the buffer is empty."""
        key = (memory_id, process)
        if key not in self._flush_cache:
            next_memory = self.model.flush(self.memories[memory_id], process)
            if next_memory is None:
                self._flush_cache[key] = None
            else:
                action_id = self._intern_action(EdgeLabel(FLUSH, process))
                self._flush_cache[key] = (action_id, self._intern_memory(next_memory))
        return self._flush_cache[key]

    def _add_state(self, state: State, parent_id: int, action_id: int) -> int:
        state_id = len(self.states)
        self._state_ids[state] = state_id
        self.states.append(state)
        self._parents.append((parent_id, action_id))
        self.depths.append(0 if parent_id == _NO_PARENT else self.depths[parent_id] + 1)
        self.edges.append(())
        if self.violation is None:
            self.violation = self.check_safety(state_id)
            self.violating_state = state_id
        return state_id

    def _intern_memory(self, memory: MemoryState) -> int:
        """Return the id of a memory, assigning one if it is new."""
        key = typed_key(memory)
        if key not in self._memory_ids:
            self._memory_ids[key] = len(self.memories)
            self.memories.append(memory)
        return self._memory_ids[key]

    def _intern_action(self, action: EdgeLabel) -> int:
        """Return the id of an action, assigning one if it is new."""
        key = (action.kind, action.process, action.has_choice, typed_key(action.choice))
        if key not in self._action_ids:
            self._action_ids[key] = len(self._actions)
            self._actions.append(action)
        return self._action_ids[key]

    # --- Inspecting a state

    def check_safety(self, state_id: int) -> Violation | None:
        """Return the first violation in a state: an exception in a process, or of an invariant."""
        state = self.global_state(state_id)
        for process, local_state in enumerate(state.locals):
            if local_state.phase == FAILED:
                return Violation(f"p{process} raised {local_state.error}", property=NO_ERRORS)
        for name, check in self._invariants:
            message = check(state)
            if message is not None:
                return Violation(message, property=name)
        return None

    def global_state(self, state_id: int) -> GlobalState:
        """Return a state with its ids resolved."""
        state = self.states[state_id]
        memory = self.memories[state[0]]
        records = self.table.records
        return GlobalState(
            get_memory=lambda: self.model.values_by_name(memory),
            locals=tuple(records[local_id] for local_id in state[1:]),
            inputs=self._inputs(state_id),
        )

    def memory(self, state_id: int) -> MemoryState:
        """Return the memory of a state."""
        return self.memories[self.states[state_id][0]]

    def local_id(self, state_id: int, process: int) -> int:
        """Return the id of a process's local state."""
        return self.states[state_id][1 + process]

    def local_state(self, state_id: int, process: int) -> LocalState:
        """Return a process's local state."""
        return self.table.records[self.states[state_id][1 + process]]

    def _inputs(self, state_id: int) -> tuple[Any, ...]:
        """Return the inputs of the run in which a state was first reached."""
        if len(self._root_inputs) == 1:
            return self._root_inputs[0]
        local_ids = self.states[state_id][1:]
        if CRASHED_ID in local_ids:
            # The local state of a crashed process does not record its input.
            return self._root_inputs[self.root_of(state_id)]
        owners = [self.table.owners[local_id] for local_id in local_ids]
        return tuple(input for _, input in owners)

    # --- Following edges

    def root_of(self, state_id: int) -> int:
        """Return the initial state from which a state was first reached."""
        while self._parents[state_id][0] != _NO_PARENT:
            state_id, _ = self._parents[state_id]
        return state_id

    def path_to(self, state_id: int) -> list[EdgeLabel]:
        """Return the actions by which a state was first reached from an initial state."""
        path = []
        while self._parents[state_id][0] != _NO_PARENT:
            state_id, action_id = self._parents[state_id]
            path.append(self._actions[action_id])
        return path[::-1]

    def successors(self, state_id: int) -> Iterator[tuple[EdgeLabel, int]]:
        """Yield the action and the target of each edge that leaves a state."""
        edges = self.edges[state_id]
        for index in range(0, len(edges), 2):
            yield self._actions[edges[index]], edges[index + 1]

    def targets(self, state_id: int) -> tuple[int, ...]:
        """Return the target of each edge that leaves a state."""
        return self.edges[state_id][1::2]

    def follow(self, state_id: int, action: EdgeLabel) -> int | None:
        """Return the state to which an action leads, or None if the action cannot happen."""
        self.expand(state_id)
        for candidate, target_id in self.successors(state_id):
            if candidate == action and typed_key(candidate.choice) == typed_key(action.choice):
                return target_id
        return None

    def take_step(self, state_id: int, action: EdgeLabel) -> tuple[StepOutcome, int] | None:
        """Return the outcome of a process's step and the next state, or None if it is impossible.

        If the step has several outcomes and the action selects none, the first is taken.
        """
        self.expand(state_id)
        step = self.local_state(state_id, action.process).step
        if step is None:
            return None

        outcomes = self.model.outcomes(self.memory(state_id), action.process, step)
        outcome = select_outcome(outcomes, action)
        if outcome is None:
            return None
        exact_action = EdgeLabel(STEP, action.process, outcome.has_choice, outcome.choice)
        target_id = self.follow(state_id, exact_action)
        assert target_id is not None
        return outcome, target_id

    # --- Properties of the whole graph

    def final_states(self) -> list[int]:
        """Return the states in which every process has stopped."""
        step_ids = self.table.step_ids
        return [
            state_id
            for state_id, state in enumerate(self.states)
            if all(step_ids[local_id] == NO_STEP for local_id in state[1:])
        ]

    def count_schedules(self) -> int:
        """Count the paths from an initial state to a state without successors.

        The states are visited in topological order (Kahn's algorithm). The number of paths to a
        state is the sum of the numbers of paths to its predecessors.

        Raises:
            LabkitError: The search is incomplete, or a cycle makes the number infinite.
        """
        if not self.complete:
            reason = self.stopped or "a property is violated"
            raise LabkitError(f"not all schedules are known: {reason}")

        state_ids = range(len(self.states))
        in_degree = [0] * len(self.states)
        for state_id in state_ids:
            for target_id in self.targets(state_id):
                in_degree[target_id] += 1

        path_counts = [1 if state_id < self.root_count else 0 for state_id in state_ids]
        ready_ids = [state_id for state_id in range(self.root_count) if in_degree[state_id] == 0]
        visited_count = 0
        while ready_ids:
            state_id = ready_ids.pop()
            visited_count += 1
            for target_id in self.targets(state_id):
                path_counts[target_id] += path_counts[state_id]
                in_degree[target_id] -= 1
                if in_degree[target_id] == 0:
                    ready_ids.append(target_id)

        if visited_count < len(self.states):
            raise LabkitError(
                "this program has infinitely many schedules, because its state graph has a cycle"
            )
        return sum(path_counts[state_id] for state_id in state_ids if not self.edges[state_id])


def select_outcome(outcomes: Sequence[StepOutcome], action: EdgeLabel) -> StepOutcome | None:
    """Return the outcome that an action selects: by default the first, and None if none matches."""
    for outcome in outcomes:
        if not action.has_choice:
            return outcome
        if outcome.has_choice and typed_key(outcome.choice) == typed_key(action.choice):
            return outcome
    return None
