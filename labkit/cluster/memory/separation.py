"""Makes a run in which each boot has its own copy of some variables, as on a machine of its own."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import zip_longest
from typing import Any

from labkit.cluster.memory.program import Program, can_change
from labkit.cluster.memory.shared_variables import Saved, SharedVariable
from labkit.cluster.memory.swapping import LendingSwap, inherits
from labkit.engine.trace.trace import Trace, encode_for_hash, have_same_events

# The state that each of some variables starts from.
Starts = dict[SharedVariable, Saved]

# A change may soon be undone, as in a table of pending requests, so the copies are looked at
# between steps. Hashing a value of this many pickled bytes takes about as long as one step.
_BYTES_PER_STEP = 300
# A long run mostly repeats itself, so the looks move one step further apart after so many steps.
_STEPS_PER_DELAY = 20


def copies_of(starts: Starts) -> dict[SharedVariable, Any]:
    """Return a new copy for each variable that can have one. `Saved.problem` tells of the rest."""
    # Two variables that refer to one object get one copy, and so does a value that holds it.
    uncopied = {id(saved.object): saved.pickled for saved in starts.values()}
    copies: dict[int, Any] = {}

    def copy_of(value: Any) -> Any:
        if (pickled := uncopied.pop(id(value), None)) is not None:
            copies[id(value)] = pickled.copy(copy_of)
        return copies.get(id(value), value)

    values = {}
    for variable, saved in starts.items():
        if saved.pickled is None:
            continue
        try:
            value = copy_of(saved.object)
            variable.place.scope.set(variable.place.name, variable.place.value)
            values[variable] = value
        except Exception as error:  # This calls the user's methods, and not all can be assigned.
            saved.give_up(error)
    return values


class SeparateBoots:
    """Copies some variables for each boot of one cluster, and notes which ones the nodes change.

    Attributes:
        trace: The cluster's trace.
        attributes: After `finish`, the nodes' attributes that refer to a variable which they
            change. The nodes need not read those, but a picture, a rule or a workload may.
    """

    def __init__(self, trace: Trace, program: Program, starts: Starts):
        self.trace = trace
        self.attributes: set[str] = set()
        self._program = program
        self._starts = starts
        self._boots: list[_Boot] = []

    def boot(self) -> LendingSwap:
        """Return the context for the steps of a new boot."""
        boot = _Boot(self._program, self._starts)
        self._boots.append(boot)
        return boot.swap

    def finish(self) -> None:
        """Note the changes that have not been seen yet."""
        for boot in self._boots:
            boot.look()
        while self._boots:
            self.attributes.update(self._boots.pop().attributes())

    def is_like(self, shared: Trace) -> bool:
        """Return whether the nodes did the same as in a run with shared variables.

        That run may have been stopped before the other steps of its last instant.
        """
        if have_same_events(shared, self.trace):
            return True
        actions = (_actions(trace, self.attributes) for trace in (shared, self.trace))
        for event, other in zip_longest(*actions):
            if event is None:
                return bool(other[0] == shared.now)
            # Objects that compare by identity are unequal, but their encodings are still equal.
            if event != other and encode_for_hash(event) != encode_for_hash(other or []):
                return False
        return True


class _Boot:
    def __init__(self, program: Program, starts: Starts):
        copies = copies_of(starts)
        places = [variable.place for variable in copies]
        self.swap = LendingSwap(places, list(copies.values()), self._count_step)
        self._program = program
        self._variables = list(copies)
        self._hashes = dict(self._hashes_of_unwritten())
        size = sum(len(starts[variable].pickled or ()) for variable in self._hashes)
        self._steps_per_look = 1 + size // _BYTES_PER_STEP
        self._steps = 0
        self._next_look = self._steps_per_look

    def look(self) -> None:
        for variable, present_hash in self._hashes_of_unwritten():
            variable.is_written = present_hash != self._hashes[variable]

    def attributes(self) -> Iterator[str]:
        """Yield the names under which the node and its parts hold the copies that they change."""
        for variable, value in zip(self._variables, self.swap.values, strict=True):
            if not variable.is_written:
                continue
            for node in self.swap.nodes:
                if inherits(node, *variable.place):
                    yield variable.place.name
                if can_change(value):
                    yield from (name for name, held in vars(node).items() if held is value)

    def _count_step(self) -> None:
        self._steps += 1
        if self._steps >= self._next_look:
            self._next_look += self._steps_per_look + self._steps // _STEPS_PER_DELAY
            self.look()

    def _hashes_of_unwritten(self) -> Iterator[tuple[SharedVariable, int]]:
        hasher = self._program.hasher()
        for variable, value in zip(self._variables, self.swap.values, strict=True):
            if not variable.is_written:
                yield variable, hasher.hash(value)


def _actions(trace: Trace, attributes: set[str]) -> Iterator[list[Any]]:
    """Yield a trace's events, without the changes of class attributes and of some `attributes`."""
    for _, *values, data in trace:
        if values[1] != "state":
            yield [*values, data]
            continue
        # A name such as "log.store.data" begins with a part's, and ends with an object's own.
        changes = {name: data[name] for name in data if attributes.isdisjoint(name.split("."))}
        if changes:
            yield [*values, changes]
