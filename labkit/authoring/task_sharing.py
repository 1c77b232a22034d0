"""Makes sure that the pass of a unit's task does not rest on nodes that share memory.

A task's check creates its own clusters, and does with them whatever it likes. So the whole check is
made again: first with a copy of the variables for each boot, and, if a node changes one, once more
with shared variables. The nodes must behave the same in both.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from functools import partial

from labkit.cluster import Cluster
from labkit.cluster.memory.cluster_memory import ClusterMemory, on_new_cluster
from labkit.cluster.memory.first_values import FirstValue
from labkit.cluster.memory.separation import Separation, behave_alike
from labkit.cluster.memory.variables import name_variables
from labkit.cluster.memory.watch import Watch
from labkit.engine.trace.trace import Trace
from labkit.explore.runs.sharing import (
    Sharing,
    copies_note,
    is_seen_as_attribute,
    learning_through,
    uncopyable_among,
)


class TaskWatch:
    """Watches the variables outside the nodes, while a task is checked as usual."""

    def __init__(self) -> None:
        self._has_variables = False
        self._watch = Watch()

    def watching(self) -> AbstractContextManager[None]:
        """Return the context in which to make the check."""
        return on_new_cluster(self._add)

    @property
    def has_variables(self) -> bool:
        """Whether the nodes of some cluster can reach a variable that may change."""
        return bool(self._changed()) or self._has_variables

    def notes(self, own_code: Sequence[str]) -> list[str]:
        """Return what a learner whose check has failed should know about their variables."""
        names = name_variables((first.place.variable for first in self._changed()), own_code)
        shared_note = names and (
            f"Your code has changed state that all nodes and runs share: {names}. To give each "
            "node its own, create it in `start`, as an attribute of `self`."
        )
        return list(filter(None, [shared_note, copies_note(self._watch)]))

    def _add(self, cluster: Cluster) -> None:
        self._has_variables |= bool(self._watch.of(cluster.memory).first_values)

    def _changed(self) -> list[FirstValue]:
        for watch in self._watch.programs:
            watch.look()
        return [first for watch in self._watch.programs for first in watch.changed]


def find_sharing(passes: Callable[[], bool]) -> Sharing | None:
    """Find out whether the nodes of a check learn something through a variable.

    Args:
        passes: Makes the check, and returns whether it has passed. Its program has not run yet.
    """
    separate_runs = _SeparateRuns()
    with on_new_cluster(separate_runs.add):
        passes_with_copies = passes()
    if sharing := separate_runs.finish():
        return sharing
    written = separate_runs.written
    if not written:
        return None

    # The check may fail merely because it reads a log, which stays empty with copies.
    if not passes_with_copies and any(map(is_seen_as_attribute, written)):
        return learning_through(written)
    shared_traces: list[Trace] = []
    with on_new_cluster(lambda cluster: shared_traces.append(cluster.trace)):
        passes()
    is_alike = all(map(behave_alike, shared_traces, separate_runs.traces))
    return None if is_alike else learning_through(written)


class _SeparateRuns:
    """Gives each boot in all clusters of a check its own copy of all variables."""

    def __init__(self) -> None:
        self.traces: list[Trace] = []
        self._watch = Watch()
        self._separations: list[Separation] = []
        self._first_values: set[FirstValue] = set()
        self._uncopyable: set[FirstValue] = set()  # and changed

    @property
    def written(self) -> list[FirstValue]:
        return [first for first in self._first_values if first.is_written]

    def add(self, cluster: Cluster) -> None:
        self.traces.append(cluster.trace)
        cluster.memory.before_first_boot = partial(self._separate, cluster.memory)

    def finish(self) -> Sharing | None:
        for separation in self._separations:
            separation.finish()
        for watch in self._watch.programs:
            watch.look()
            self._uncopyable |= watch.changed
        return uncopyable_among(self._uncopyable)

    def _separate(self, memory: ClusterMemory) -> None:
        watch = self._watch.of(memory)
        # The nodes change only their copies, so any other change is a setting of the check's.
        watch.look()
        for first in watch.suspects:
            if first.problem:
                self._uncopyable.add(first)
            elif first.place.value is not first.object or first.hash != watch.hashes[first]:
                first.reset(first.place.value, watch.program)
        self._first_values.update(watch.first_values)
        memory.separation = Separation(watch.program, watch.first_values)
        self._separations.append(memory.separation)
