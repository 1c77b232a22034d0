"""Liveness of shared-memory programs (Alpern and Schneider 1985).

Only an infinite execution can violate a liveness property. In a finite state graph, such an
execution can be shown as a lasso: a path from an initial state, followed by a cycle that repeats
forever. So each check looks for a certain kind of cycle:

- deadlock: some process is waiting, and no process ever enters the critical section;
- starvation: one process tries forever, while others may enter;
- no wait-freedom: a process takes infinitely many steps without finishing.

A cycle in an incomplete graph is a real execution too, so the checks also apply there. They can
then show that a property is violated, but not that it holds.

Each check keeps only the edges that such a cycle may use, and splits the remaining graph into
strongly connected components (Tarjan 1972). Every cycle lies within one component.

A cycle in which the scheduler just ignores a process is not the lock's fault. So the first two
checks assume weak fairness: every process eventually takes its next step, unless it is in its
remainder section. A component contains a fair cycle if and only if each process either takes a step
in it or is not obliged to step in one of its states, because a single cycle can pass through all of
a component's edges. Wait-freedom must hold under all schedules, fair or not (Herlihy 1991).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from typing import NamedTuple

from labkit.engine.trace.descriptions import join_names
from labkit.shared_memory.graph import FLUSH, STEP, EdgeLabel, Graph
from labkit.shared_memory.process import CRITICAL, EXITING, REMAINDER, RUNNING, TRYING

# A predicate on an edge, which is given as (source state, action, target state).
EdgeTest = Callable[[int, EdgeLabel, int], bool]


class Lasso(NamedTuple):
    """An infinite execution: the shortest path to a state, followed by a cycle back to that state.

    Attributes:
        loop_start: The state in which the cycle begins and ends.
        loop: The actions of the cycle.
        message: A description of the violation, for the learner.
    """

    loop_start: int
    loop: list[EdgeLabel]
    message: str


def find_deadlock(graph: Graph) -> Lasso | None:
    """Find a fair cycle in which a process is stuck in acquire or release, and none enters."""

    def nobody_enters(source: int, action: EdgeLabel, target: int) -> bool:
        return not enters(graph, source, action, target)

    # State ids grow with depth, so the deadlock with the lowest id is reached in the fewest steps.
    components = sorted(_components(graph, nobody_enters), key=lambda component: component.entry)
    for component in components:
        stuck_processes = [process for process in range(graph.n) if component.is_stuck(process)]
        if stuck_processes and component.has_fair_cycle():
            names = join_names(f"p{process}" for process in stuck_processes)
            wait_or_waits = "waits" if len(stuck_processes) == 1 else "wait"
            loop = component.cycle(component.entry, fair_to=range(graph.n))
            return Lasso(
                component.entry, loop, f"{names} {wait_or_waits} forever, and no process enters"
            )
    return None


def find_starvation(graph: Graph) -> Lasso | None:
    """Find a fair cycle in which one process never gets out of acquire."""
    lassos = (lasso for process in range(graph.n) for lasso in _starving_lassos(graph, process))
    return _shortest(graph, lassos)


def find_endless_run(graph: Graph) -> Lasso | None:
    """Find a cycle, fair or not, in which a process takes steps and never finishes."""
    lassos = (lasso for process in range(graph.n) for lasso in _endless_lassos(graph, process))
    return _shortest(graph, lassos)


# The check for each value of `Property.progress`.
CHECKS = {"deadlock": find_deadlock, "starvation": find_starvation, "wait-free": find_endless_run}


def _starving_lassos(graph: Graph, process: int) -> Iterator[Lasso]:
    """Yield a lasso for each component in which `process` can starve."""
    trying_states = _states_in_phase(graph, process, TRYING)

    def keeps_trying(source: int, action: EdgeLabel, target: int) -> bool:
        return source in trying_states and target in trying_states

    # The starving process keeps trying, so any process that enters is another one.
    is_entry = partial(enters, graph)

    for component in _components(graph, keeps_trying):
        if not component.has_fair_cycle():
            continue
        if any(is_entry(*edge) for edge in component.edges()):
            loop = component.cycle(component.entry, fair_to=range(graph.n), through=is_entry)
            message = f"p{process} waits forever, while other processes keep entering"
        else:
            loop = component.cycle(component.entry, fair_to=range(graph.n))
            message = f"p{process} waits forever, and no process enters"
        yield Lasso(component.entry, loop, message)


def _endless_lassos(graph: Graph, process: int) -> Iterator[Lasso]:
    """Yield a lasso for each component in which `process` can take steps forever."""
    running_states = _states_in_phase(graph, process, RUNNING)

    def keeps_running(source: int, action: EdgeLabel, target: int) -> bool:
        return target in running_states

    def is_own_step(source: int, action: EdgeLabel, target: int) -> bool:
        return action.process == process and action.kind == STEP

    message = (
        f"p{process} takes steps forever and never finishes: it waits for another process, which "
        "may have crashed"
    )
    for component in _components(graph, keeps_running):
        sources = [
            source
            for source, action, target in component.edges()
            if is_own_step(source, action, target)
        ]
        if sources:
            start = min(sources)
            yield Lasso(start, component.cycle(start, fair_to=(), through=is_own_step), message)


def _shortest(graph: Graph, lassos: Iterable[Lasso]) -> Lasso | None:
    def length(lasso: Lasso) -> int:
        return graph.depths[lasso.loop_start] + len(lasso.loop)

    return min(lassos, key=length, default=None)


def _states_in_phase(graph: Graph, process: int, phase: str) -> set[int]:
    state_ids = range(len(graph.states))
    return {state for state in state_ids if graph.local_state(state, process).phase == phase}


def enters(graph: Graph, source: int, action: EdgeLabel, target: int) -> bool:
    """Return whether the acting process enters the critical section on this edge."""
    return (
        graph.local_state(target, action.process).phase == CRITICAL
        and graph.local_state(source, action.process).phase != CRITICAL
    )


class _Component:
    """A strongly connected component of the subgraph whose edges pass the test `is_allowed`."""

    def __init__(self, graph: Graph, states: set[int], is_allowed: EdgeTest):
        self._graph = graph
        self._states = states
        self._is_allowed = is_allowed
        self.entry = min(states)  # the state that the breadth-first search reached first

    def edges(self) -> Iterator[tuple[int, EdgeLabel, int]]:
        """Yield (source, action, target) for each edge inside the component."""
        for source in self._states:
            for action, target in self._successors(source):
                yield source, action, target

    def is_stuck(self, process: int) -> bool:
        """Return whether a process is in acquire or release in every state of the component."""
        return all(
            self._graph.local_state(state, process).phase in (TRYING, EXITING)
            for state in self._states
        )

    def has_fair_cycle(self) -> bool:
        """Return whether a weakly fair execution can stay in the component forever."""
        processes = range(self._graph.n)
        actions = {(action.kind, action.process) for _, action, _ in self.edges()}
        for process in processes:
            if (STEP, process) not in actions and self._must_step(process, self._states):
                return False

        # Store buffers are fair too: a buffered write eventually reaches the memory.
        for process in processes:
            buffers = (self._graph.memory(state).buffers[process] for state in self._states)
            if (FLUSH, process) not in actions and all(buffers):
                return False
        return True

    def cycle(
        self, start: int, *, fair_to: Iterable[int], through: EdgeTest | None = None
    ) -> list[EdgeLabel]:
        """Return a short cycle, built greedily from shortest paths.

        Args:
            start: The state in which the cycle begins and ends.
            fair_to: The processes that must each take a step in the cycle, or else pass a state
                in which they are not obliged to.
            through: A test that one of the cycle's edges must pass.
        """
        actions: list[EdgeLabel] = []
        visited_states = [start]

        def extend_to(is_goal: EdgeTest) -> None:
            for action, target in self._shortest_path(visited_states[-1], is_goal):
                actions.append(action)
                visited_states.append(target)

        def neglected_processes() -> list[int]:
            stepped_processes = {action.process for action in actions if action.kind == STEP}
            return [
                process
                for process in fair_to
                if process not in stepped_processes and self._must_step(process, visited_states)
            ]

        if through is not None:
            extend_to(through)
        while neglected := neglected_processes():
            extend_to(partial(self._is_fair_to_any, neglected))
        if visited_states[-1] != start or not actions:
            extend_to(lambda source, action, target: target == start)
        return actions

    def _successors(self, source: int) -> Iterator[tuple[EdgeLabel, int]]:
        for action, target in self._graph.successors(source):
            if target in self._states and self._is_allowed(source, action, target):
                yield action, target

    def _must_step(self, process: int, states: Iterable[int]) -> bool:
        """Return whether fairness obliges a process to take a step in all of these states."""
        for state in states:
            local_state = self._graph.local_state(state, process)
            if local_state.step is None or local_state.phase == REMAINDER:
                return False
        return True

    def _is_fair_to_any(
        self, processes: list[int], source: int, action: EdgeLabel, target: int
    ) -> bool:
        """Return whether one of the processes steps on this edge, or need not step after it."""
        if action.kind == STEP and action.process in processes:
            return True
        return any(not self._must_step(process, [target]) for process in processes)

    def _shortest_path(self, start: int, is_goal: EdgeTest) -> list[tuple[EdgeLabel, int]]:
        """Return a shortest path whose last edge passes `is_goal`, as (action, target) pairs."""
        parents: dict[int, tuple[int, EdgeLabel]] = {}
        queue = deque([start])
        while queue:
            state = queue.popleft()
            for action, target in self._successors(state):
                if is_goal(state, action, target):
                    return [*_trace_back(parents, state), (action, target)]
                if target != start and target not in parents:
                    parents[target] = (state, action)
                    queue.append(target)
        raise AssertionError(
            "every state of a strongly connected component is reachable from every other"
        )


def _trace_back(
    parents: dict[int, tuple[int, EdgeLabel]], state: int
) -> list[tuple[EdgeLabel, int]]:
    """Return the path from the root of a search tree to `state`, as (action, target) pairs."""
    path = []
    while state in parents:
        parent, action = parents[state]
        path.append((action, state))
        state = parent
    return path[::-1]


def _components(graph: Graph, is_allowed: EdgeTest) -> Iterator[_Component]:
    """Yield the strongly connected components that contain a cycle of allowed edges."""
    targets = [
        [target for action, target in graph.successors(state) if is_allowed(state, action, target)]
        for state in range(len(graph.states))
    ]
    for states in _Tarjan(targets).components():
        has_cycle = len(states) > 1 or any(state in targets[state] for state in states)
        if has_cycle:
            yield _Component(graph, states, is_allowed)


class _Tarjan:
    """Tarjan's algorithm for strongly connected components.

    A depth-first search numbers the states in the order of their discovery. A state's low link is
    the lowest number that it is known to reach among the states that are in no component yet. If a
    state's low link is still its own number when the search leaves it, then it forms a component
    with all the unassigned states that were discovered after it.

    The search keeps its own stack, because paths can be longer than Python's recursion limit.
    """

    def __init__(self, targets: list[list[int]]):
        self._targets = targets
        self._discovery_number: dict[int, int] = {}
        self._low_link: dict[int, int] = {}
        # The states that are in no component yet: an ordered set, used as a stack.
        self._unassigned_states: dict[int, None] = {}

    def components(self) -> Iterator[set[int]]:
        """Yield the components. States that have no edges at all are skipped."""
        for root, targets in enumerate(self._targets):
            if targets and root not in self._discovery_number:
                yield from self._search_from(root)

    def _search_from(self, root: int) -> Iterator[set[int]]:
        discovery_number = self._discovery_number
        low_link = self._low_link
        path = [self._discover(root)]
        while path:
            state, remaining_targets = path[-1]
            for target in remaining_targets:
                if target not in discovery_number:
                    path.append(self._discover(target))
                    break
                if target in self._unassigned_states:
                    low_link[state] = min(low_link[state], discovery_number[target])
            else:
                # All edges of this state have been followed, so the search returns to its parent.
                path.pop()
                if low_link[state] == discovery_number[state]:
                    yield self._pop_component(state)
                if path:
                    parent, _ = path[-1]
                    low_link[parent] = min(low_link[parent], low_link[state])

    def _discover(self, state: int) -> tuple[int, Iterator[int]]:
        """Number a new state, and return it with an iterator over its targets."""
        self._discovery_number[state] = self._low_link[state] = len(self._discovery_number)
        self._unassigned_states[state] = None
        return state, iter(self._targets[state])

    def _pop_component(self, root: int) -> set[int]:
        component: set[int] = set()
        while root not in component:
            state, _ = self._unassigned_states.popitem()
            component.add(state)
        return component
