"""Notices which variables outside the nodes change, during the runs of a search or of a task."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from itertools import chain
from operator import is_

from labkit.cluster.memory.cluster_memory import ClusterMemory
from labkit.cluster.memory.program import program_of
from labkit.cluster.memory.shared_variables import (
    Saved,
    SharedVariable,
    add_variable,
    recall_assignments,
    shared_variables,
)
from labkit.cluster.memory.swapping import exchange
from labkit.cluster.memory.variables import ABSENT, LAZY_IMPORT

# A factory may define new classes for each cluster. A model has no more layouts than this.
_MAX_PROGRAMS = 16


class VariableWatch:
    """Watches the variables of the program of some node classes, which are about to run.

    Attributes:
        classes: The node classes.
        program: The code of those classes.
        starts: The variables that the nodes may change, with their values when the watch began.
        changed: The variables that have changed since, unless they were known to be written.
        cost: The `Hasher.work` of the last look.
    """

    def __init__(self, classes: tuple[type, ...]):
        self.classes = classes
        self.program = program = program_of(classes, reads_anew=True)
        recall_assignments(program)
        self.starts: dict[SharedVariable, Saved] = {
            variable: variable.earliest.or_newer(variable.place.value, program)
            for variable in shared_variables(program)
        }
        for variable in self.starts:
            variable.turn_to(program)
        self.changed: set[SharedVariable] = set()
        self.cost = 0
        self._bindings = program.bindings()
        self._views = program.live_bindings()
        self._seen = list(chain.from_iterable(self._views))

    @property
    def suspects(self) -> list[SharedVariable]:
        """The variables that have changed, or that a node is known to change."""
        return [each for each in self.starts if each.is_written or each in self.changed]

    @property
    def leftovers(self) -> list[SharedVariable]:
        """The variables that earlier nodes, or else a cell, had changed when the watch began."""
        return [each for each, saved in self.starts.items() if saved.hash != each.earliest.hash]

    @property
    def doubts(self) -> list[SharedVariable]:
        """The `leftovers` of nodes with other code, which these nodes are not known to change."""
        return [each for each in self.leftovers if each.was_written and not each.is_written]

    @contextmanager
    def restoring(self) -> Iterator[None]:
        """Return a context after which the variables have their objects again, come what may."""
        places = [variable.place for variable in self.starts]
        values = [place.value for place in places]
        try:
            yield
        finally:
            exchange(places, values)

    def look(self) -> None:
        """Update `changed`."""
        seen = list(chain.from_iterable(self._views))
        if len(seen) != len(self._seen) or not all(map(is_, seen, self._seen)):
            self._seen = seen
            self._add_assigned_variables()
        hasher = self.program.hasher()
        for variable, saved in self.starts.items():
            is_suspect = variable.is_written or variable in self.changed
            if not is_suspect and hasher.hash(variable.place.value) != saved.hash:
                self.changed.add(variable)
        self.cost = hasher.work

    def _add_assigned_variables(self) -> None:
        bindings = self.program.bindings()
        for place in self._bindings | bindings:
            earlier_value = self._bindings.get(place, ABSENT)
            # The first use of a lazy import replaces the global's value too.
            is_assigned = (
                earlier_value is not place.value and type(earlier_value) is not LAZY_IMPORT
            )
            if is_assigned and place not in self.program.changeable:
                variable = add_variable(place, earlier_value, self.program)
                self.starts[variable] = variable.earliest
        self._bindings = bindings


class Watches(dict[tuple[type, ...], VariableWatch]):
    """The watches of several programs, by their node classes."""

    def of(self, memory: ClusterMemory) -> VariableWatch:
        """Return the watch of a new cluster's program, and begin it if need be."""
        if memory.classes not in self:
            if len(self) == _MAX_PROGRAMS:
                del self[next(iter(self))]
            self[memory.classes] = VariableWatch(memory.classes)
        watch = self[memory.classes]
        memory.program = watch.program
        return watch

    def suspects(self) -> list[SharedVariable]:
        """Look at all variables, and return those that have changed or that a node changes."""
        for watch in self.values():
            watch.look()
        return [variable for watch in self.values() for variable in watch.suspects]

    def leave(self) -> None:
        """Note what a search has left in the attributes of classes, for `unwritten_value`."""
        for watch in self.values():
            for variable in watch.suspects:
                if isinstance(variable.place.scope.holder, type):
                    variable.left_hash = watch.program.hasher().hash(variable.place.value)
