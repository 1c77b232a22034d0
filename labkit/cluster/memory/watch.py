"""Notices which variables outside the nodes change, during the runs of a search or of a task."""

from __future__ import annotations

from collections import deque
from itertools import chain
from operator import is_

from labkit.cluster.memory.class_bodies import ClassBodies
from labkit.cluster.memory.cluster_memory import ClusterMemory
from labkit.cluster.memory.first_values import FirstValue
from labkit.cluster.memory.program import program_of
from labkit.cluster.memory.variables import ABSENT, Variable

# A factory may define new classes for each cluster. A model has no more layouts than this.
_MAX_PROGRAMS = 16
# The copies of this many boots are kept, which is enough for the last few runs.
_KEPT_BOOTS = 64


class ProgramWatch:
    """Watches the variables of one program, whose first cluster is about to boot.

    Attributes:
        classes: The classes of its nodes.
        program: The code of those classes.
        first_values: The variables that the nodes share, and can change.
        suspects: The variables that a node may have changed, in this search or before it.
        changed: The variables that have changed during a run of this search.
        hashes: The hash of each variable at the last look.
    """

    def __init__(self, memory: ClusterMemory):
        self.classes = memory.classes
        self.program = program = memory.program
        self.first_values = first_values = memory.first_values()
        self.suspects: set[FirstValue] = set()
        self.hashes = {first: first.hash for first in first_values}
        self._bindings = program.bindings()
        self._views = program.live_bindings()
        self._seen = list(chain.from_iterable(self._views))
        self.changed: set[FirstValue] = set()
        self.look()
        self.changed.clear()  # That was before this search.

    def look(self) -> None:
        """Add the variables that have changed to the `suspects`. Nodes may have run."""
        seen = list(chain.from_iterable(self._views))
        if len(seen) != len(self._seen) or not all(map(is_, seen, self._seen)):
            self._seen = seen
            self._add_assigned_variables()
        self.changed.update(self._changed())
        self.suspects |= self.changed
        self.suspects.update(first for first in self.first_values if first.is_written)

    def take_settings(self) -> None:
        """Take what has changed since the last look for first values. No node has run since."""
        for first in self._changed():
            first.reset(first.place.value, self.program)

    def leave(self) -> None:
        """Note the variables' values, so that a later search can tell what a cell has changed."""
        self.look()
        for first, last_hash in self.hashes.items():
            first.left = (first.place.value, last_hash)

    def _changed(self) -> list[FirstValue]:
        if not self.first_values:
            return []
        hasher = self.program.hasher()
        earlier_hashes = self.hashes
        self.hashes = {first: hasher.hash(first.place.value) for first in self.first_values}
        return [first for first in self.hashes if self.hashes[first] != earlier_hashes[first]]

    def _add_assigned_variables(self) -> None:
        """Watch the variables that were assigned although no code names them, as by `setattr`."""
        bindings = self.program.bindings()
        for place in self._bindings | bindings:
            earlier_value = self._bindings.get(place, ABSENT)
            if earlier_value is not place.value and place not in self.program.changeable:
                self.program.changeable.append(place)
                first = FirstValue(place, earlier_value, self.program)
                self.first_values.append(first)
                self.hashes[first] = first.hash
        self._bindings = bindings


class Watch:
    """Watches the programs of all clusters that are added to it."""

    def __init__(self) -> None:
        self._watches: dict[tuple[type, ...], ProgramWatch] = {}
        self._copies: deque[ClassBodies] = deque(maxlen=_KEPT_BOOTS)

    @property
    def programs(self) -> list[ProgramWatch]:
        """The watches of the programs so far."""
        return list(self._watches.values())

    def of(self, memory: ClusterMemory) -> ProgramWatch:
        """Return the watch of a cluster's program, and begin it if need be."""
        memory.on_copies = self._copies.append
        watch = self._watches.get(memory.classes)
        if watch is None:
            memory.program = program_of(memory.classes, is_fresh=True)
            watch = ProgramWatch(memory)
            self._watches[memory.classes] = watch
            if len(self._watches) > _MAX_PROGRAMS:
                del self._watches[next(iter(self._watches))]
        memory.program = watch.program
        return watch

    def changed_copies(self) -> list[Variable]:
        """Return the attributes of class bodies whose copies the latest boots have changed."""
        return [place.variable for copies in self._copies for place in copies.changed()]

    def leave(self) -> None:
        """End all watches."""
        for watch in self._watches.values():
            watch.leave()
