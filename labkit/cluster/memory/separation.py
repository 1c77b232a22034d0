"""Makes a run in which each boot has its own copy of some variables, as on a machine of its own."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import zip_longest
from typing import Any

from labkit.cluster.memory.first_values import FirstValue
from labkit.cluster.memory.program import Program
from labkit.cluster.memory.swapping import Swap
from labkit.engine.trace.trace import Trace, encode_for_hash, have_same_events

# A change may soon be undone, as in a table of pending requests, so the copies are looked at
# between steps. Hashing a value of this many pickled bytes takes about as long as one step.
_BYTES_PER_STEP = 300


class Separation:
    """Copies some variables' first values for each boot, and notes which of them the nodes change.

    A variable that cannot be copied stays shared, and its `FirstValue.problem` says why.
    """

    def __init__(self, program: Program, first_values: Iterable[FirstValue]):
        self._program = program
        self._first_values = [first for first in first_values if first.pickled is not None]
        self._boots: list[_Boot] = []

    def boot(self) -> Swap:
        """Return the context for the steps of a new boot."""
        boot = _Boot(self._program, self._copies())
        self._boots.append(boot)
        return boot.swap

    def finish(self) -> None:
        """Note the changes that have not been seen yet."""
        while self._boots:
            self._boots.pop().look()

    def _copies(self) -> dict[FirstValue, Any]:
        # Two variables that refer to one object get one copy, and so does a value that holds it.
        by_object = {id(first.object): first for first in self._first_values}
        copies: dict[int, Any] = {}

        def copy_of(value: Any) -> Any:
            first = by_object.pop(id(value), None)
            if first is not None and first.pickled is not None:
                copies[id(value)] = first.pickled.copy(copy_of)
            return copies.get(id(value), value)

        values = {}
        for first in self._first_values:
            try:
                value = copy_of(first.object)
                first.place.scope.set(first.place.name, first.place.value)
                values[first] = value
            except Exception as error:  # This calls the user's methods.
                first.pickled = None
                first.problem = str(error) or type(error).__name__
        return values


class _Boot:
    def __init__(self, program: Program, copies: dict[FirstValue, Any]):
        self.swap = Swap([first.place for first in copies], list(copies.values()), self._count_step)
        self._program = program
        self._first_values = list(copies)
        self._hashes = dict(self._hashes_of_unwritten())
        size = sum(len(first.pickled or ()) for first in self._hashes)
        self._steps_per_look = 1 + size // _BYTES_PER_STEP
        self._steps = 0

    def look(self) -> None:
        for first, present_hash in self._hashes_of_unwritten():
            first.is_written = present_hash != self._hashes[first]

    def _count_step(self) -> None:
        self._steps += 1
        if self._steps % self._steps_per_look == 0:
            self.look()

    def _hashes_of_unwritten(self) -> Iterator[tuple[FirstValue, int]]:
        hasher = self._program.hasher()
        for first, value in zip(self._first_values, self.swap.values, strict=True):
            if not first.is_written:
                yield first, hasher.hash(value)


def behave_alike(shared: Trace, separate: Trace) -> bool:
    """Return whether the nodes did the same in a run with shared variables, and with copies.

    The former may have been stopped before the other steps of its last instant.
    """
    if have_same_events(shared, separate):
        return True
    for event, other in zip_longest(_actions(shared), _actions(separate)):
        if event is None:
            return bool(other[0] == shared.now)
        # Objects that compare by identity are unequal, but their encodings are still equal.
        if other is None or (event != other and encode_for_hash(event) != encode_for_hash(other)):
            return False
    return True


def _actions(trace: Trace) -> Iterator[list[Any]]:
    """Yield a trace's events, except those that only say that a class attribute has changed."""
    for _, *values in trace:
        _, kind, *_, data = values
        if data or kind != "state":
            yield values
