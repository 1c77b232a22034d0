"""The reachable state graph of a shared-memory program, explored breadth-first.

A state is a tuple of small ids: the memory, and each process's local state. Transitions are
memoized per component. A spin loop returns to a known state, so it does not make the graph
infinite.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from random import Random
from typing import Any, NamedTuple

from labkit.errors import LabkitError
from labkit.shared_memory.local_states import LocalStates
from labkit.shared_memory.memory import MemoryModel, MemoryState, Move, typed
from labkit.shared_memory.objects import MemoryStep
from labkit.shared_memory.process import FAILED, REMAINDER
from labkit.shared_memory.properties import GlobalState, Property

STEP = "step"
FLUSH = "flush"
CRASH = "crash"
State = tuple[int, ...]


class Action(NamedTuple):
    """What happens between two states: a step of a process (with the outcome chosen, where there
    are several), the oldest write of its buffer reaching the memory, or its crash.
    """

    kind: str
    process: int
    chosen: bool = False
    choice: Any = None


class PropertyViolation(NamedTuple):
    """A violated property: its name, the explanation, and the state in which it fails."""

    property: str
    message: str
    state: int


class Graph:
    """Searches from all roots (one for each assignment of inputs) until everything is seen, a
    property is broken or `limit` states are known.
    """

    def __init__(
        self,
        space: MemoryModel,
        table: LocalStates,
        inputs: Sequence[tuple[Any, ...]],
        properties: Sequence[Property],
        crashes: int = 0,
    ):
        self.space = space
        self.table = table
        self.n = space.n
        self.crashes = crashes
        self.checks = [one for one in properties if one.check is not None]
        self.memories: list[MemoryState] = []
        self.states: list[State] = []
        # the state it was first reached from, and the number of the action
        self.parents: list[tuple[int, int]] = []
        # of each state: action, next state, action, next state, ...
        self.edges: list[tuple[int, ...]] = []
        self.depths: list[int] = []
        self.broken: PropertyViolation | None = None
        self.complete = False
        self.stopped = ""
        self.actions: list[Action] = []
        self._action_numbers: dict[Any, int] = {}
        self._memory_numbers: dict[Any, int] = {}
        self._numbers: dict[State, int] = {}
        self._moves: dict[tuple[int, int, int], list[tuple[int, int, bool, Any]]] = {}
        self._flushes: dict[tuple[int, int], tuple[int, int] | None] = {}
        self.inputs: dict[int, tuple[Any, ...]] = {}
        memory = self._memory(space.first())
        for given in inputs:
            locals_ = [table.first(me, value) for me, value in enumerate(given)]
            self._add((memory, *locals_), -1, -1)
        self.roots = len(self.states)

    # --- searching

    def search(self, limit: int) -> None:
        """See all states, level by level.

        What there is to learn of the programs is asked for a level at once.
        """
        frontier = list(range(len(self.states)))
        while frontier and self.broken is None:
            found: list[int] = []
            waiting = frontier
            while waiting and self.broken is None:
                missing: dict[Any, tuple[int, Any]] = {}
                again = []
                for number in waiting:
                    lacking = self._expand(number, found)
                    if lacking:
                        again.append(number)
                        missing.update(lacking)
                    if len(self.states) > limit:
                        self.stopped = (
                            f"it stopped at {limit:,} states, {max(self.depths)} steps deep"
                        )
                        return
                    if self.broken is not None:
                        break
                self.table.learn(list(missing.values()))
                waiting = again
            frontier = found
        self.complete = self.broken is None

    def random_walk(self, rng: Random, longest: int) -> None:
        """Take a random walk from an initial state, beyond the searched states, until a property is
        violated.
        """
        number = rng.randrange(self.roots)
        for _ in range(longest):
            self.expand(number)
            if not self.edges[number] or self.broken is not None:
                return
            number = rng.choice(self.edges[number][1::2])

    def expand(self, number: int) -> None:
        """Find out what comes after a state."""
        if not self.edges[number]:
            while missing := self._expand(number, []):
                self.table.learn(list(missing.values()))

    def _expand(self, number: int, found: list[int]) -> dict[Any, tuple[int, Any]]:
        """Add what comes after a state.

        Returns what must be learnt of programs first; then nothing is added.
        """
        state = self.states[number]
        table = self.table
        after = []
        missing: dict[Any, tuple[int, Any]] = {}
        for me in range(self.n):
            local = state[1 + me]
            step = table.step[local]
            if step < 0:
                continue
            key = (state[0], me, step)
            moves = self._moves.get(key)
            if moves is None:
                moves = self._moves[key] = self._find_moves(*key)
            for action, memory, done, result in moves:
                to = local
                if done:
                    next_ = table.after(local, result)
                    if next_ is None:
                        missing[local, typed(result)] = (local, result)
                        continue
                    to = next_
                after.append((action, memory, me, to))
        if missing:
            return missing
        edges: list[int] = []
        for action, memory, me, to in after:
            new = (memory, *state[1 : 1 + me], to, *state[2 + me :])
            edges += (action, self._reach(new, number, action, found))
        if self.space.buffered or self.crashes:
            self._others(state, number, edges, found)
        self.edges[number] = tuple(edges)
        return missing

    def _others(self, state: State, number: int, edges: list[int], found: list[int]) -> None:
        """What happens besides steps: buffers are emptied, processes crash."""
        for me in range(self.n):
            if self.space.buffered:
                if (state[0], me) not in self._flushes:
                    memory = self.space.flush(self.memories[state[0]], me)
                    self._flushes[state[0], me] = (
                        None
                        if memory is None
                        else (self._action(Action(FLUSH, me)), self._memory(memory))
                    )
                flushed = self._flushes[state[0], me]
                if flushed is not None:
                    edges += (
                        flushed[0],
                        self._reach((flushed[1], *state[1:]), number, flushed[0], found),
                    )
            runs = self.table.step[state[1 + me]] >= 0
            if runs and sum(not local for local in state[1:]) < self.crashes:
                action = self._action(Action(CRASH, me))
                after = self._memory(self.space.crash(self.memories[state[0]], me))
                new = (after, *state[1 : 1 + me], 0, *state[2 + me :])
                edges += (action, self._reach(new, number, action, found))

    def _find_moves(self, memory: int, me: int, step: int) -> list[tuple[int, int, bool, Any]]:
        def numbered(move: Move) -> tuple[int, int, bool, Any]:
            action = self._action(Action(STEP, me, move.chosen, move.choice))
            return action, self._memory(move.memory), move.done, move.result

        return [
            numbered(move)
            for move in self.space.moves(self.memories[memory], me, self.table.steps[step])
        ]

    def _reach(self, state: State, parent: int, action: int, found: list[int]) -> int:
        number = self._numbers.get(state)
        if number is None:
            number = self._add(state, parent, action)
            found.append(number)
        return number

    def _add(self, state: State, parent: int, action: int) -> int:
        number = self._numbers[state] = len(self.states)
        self.states.append(state)
        self.parents.append((parent, action))
        self.depths.append(self.depths[parent] + 1 if parent >= 0 else 0)
        self.edges.append(())
        if parent < 0:
            self.inputs[number] = tuple(self.table.owner[local][1] for local in state[1:])
        if self.broken is None:
            self.broken = self.wrong(number)
        return number

    # --- judging

    def wrong(self, number: int) -> PropertyViolation | None:
        """What is wrong in a state, by the properties of states."""
        state = self.states[number]
        records = self.table.records
        for me, local in enumerate(state[1:]):
            if records[local].phase == FAILED:
                return PropertyViolation(
                    "No errors", f"p{me} raised {records[local].error}", number
                )
        moment = self.moment(number)
        for check in self.checks:
            assert check.check is not None
            why = check.check(moment)
            if why is not None:
                return PropertyViolation(check.name, why, number)
        return None

    # --- numbers for things

    def _memory(self, memory: MemoryState) -> int:
        key = typed(memory)
        if key not in self._memory_numbers:
            self._memory_numbers[key] = len(self.memories)
            self.memories.append(memory)
        return self._memory_numbers[key]

    def _action(self, action: Action) -> int:
        key = (*action[:3], typed(action.choice))
        if key not in self._action_numbers:
            self._action_numbers[key] = len(self.actions)
            self.actions.append(action)
        return self._action_numbers[key]

    # --- reading

    def moment(self, number: int) -> GlobalState:
        """A state in full."""
        state = self.states[number]
        records = self.table.records
        memory = self.memories[state[0]]
        return GlobalState(
            lambda: self.space.shown(memory),
            tuple(records[local] for local in state[1:]),
            self.given(number),
        )

    def given(self, number: int) -> tuple[Any, ...]:
        """The inputs of the run that a state was first reached in."""
        if len(self.inputs) == 1:
            return self.inputs[0]
        owners = [self.table.owner[local] for local in self.states[number][1:]]
        if all(me >= 0 for me, _ in owners):
            return tuple(input for _, input in owners)
        return self.inputs[self.root_of(number)]

    def root_of(self, number: int) -> int:
        """The state in which the shortest way to a state begins."""
        while self.parents[number][0] >= 0:
            number = self.parents[number][0]
        return number

    def path(self, number: int) -> list[Action]:
        """The shortest way to a state, from the beginning."""
        path = []
        while self.parents[number][0] >= 0:
            number, action = self.parents[number]
            path.append(self.actions[action])
        return path[::-1]

    def after(self, number: int) -> Iterator[tuple[Action, int]]:
        """What can happen in a state, and where it leads."""
        edges = self.edges[number]
        for place in range(0, len(edges), 2):
            yield self.actions[edges[place]], edges[place + 1]

    def outcome(self, number: int, action: Action) -> tuple[Move, int] | None:
        """What comes of a step that a process takes in a state, and where that leads; None if it
        cannot come out so.

        Of a step that is not chosen, the first outcome.
        """
        self.expand(number)
        step = self.step_of(number, action.process)
        if step is None:
            return None
        for move in self.space.moves(self.memories[self.states[number][0]], action.process, step):
            if not action.chosen or (move.chosen and typed(move.choice) == typed(action.choice)):
                taken = (STEP, action.process, move.chosen, typed(move.choice))
                targets = [
                    to for one, to in self.after(number) if (*one[:3], typed(one.choice)) == taken
                ]
                return move, targets[0]
        return None

    def obliged(self, number: int, me: int) -> bool:
        """Whether a process takes a step sooner or later, if others do not keep it from it: not if
        it is done, or has crashed, or stays in its remainder.
        """
        record = self.table.records[self.states[number][1 + me]]
        return record.step is not None and record.phase != REMAINDER

    def step_of(self, number: int, me: int) -> MemoryStep | None:
        """What a process does next, in a state."""
        return self.table.records[self.states[number][1 + me]].step

    def finals(self) -> list[int]:
        """The states in which every process is done (or has crashed)."""
        step = self.table.step
        return [
            number
            for number, state in enumerate(self.states)
            if all(step[local] < 0 for local in state[1:])
        ]

    def schedules(self) -> int:
        """How many schedules there are: ways from the beginning to an end.

        Raises LabkitError if there are infinitely many, because the program can go round in
        circles.
        """
        if not self.complete:
            raise LabkitError(
                f"not all schedules are known: {self.stopped or 'a property is violated'}"
            )
        missing = [0] * len(self.states)
        for edges in self.edges:
            for target in edges[1::2]:
                missing[target] += 1
        ways = [int(number < self.roots) for number in range(len(self.states))]
        ready = [number for number in range(self.roots) if not missing[number]]
        seen = 0
        while ready:
            number = ready.pop()
            seen += 1
            for target in self.edges[number][1::2]:
                ways[target] += ways[number]
                missing[target] -= 1
                if not missing[target]:
                    ready.append(target)
        if seen < len(self.states):
            raise LabkitError(
                "this program has infinitely many schedules, because its state graph has a cycle"
            )
        return sum(ways[number] for number in range(len(self.states)) if not self.edges[number])
