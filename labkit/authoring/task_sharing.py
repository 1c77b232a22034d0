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
from labkit.cluster.memory.cluster_memory import on_new_cluster
from labkit.cluster.memory.separation import SeparateBoots
from labkit.cluster.memory.shared_variables import Saved, SharedVariable
from labkit.cluster.memory.variables import name_variables
from labkit.cluster.memory.watch import VariableWatch, Watches
from labkit.engine.trace.trace import Trace
from labkit.explore.runs.sharing import Sharing, names_of, sharing_through, uncopyable_among


class TaskWatch:
    """Watches the variables outside the nodes, while a task is checked as usual.

    Attributes:
        traces: The traces of the check's clusters, if they `are_kept`.
    """

    def __init__(self, *, are_kept: bool = False) -> None:
        self.traces: list[Trace] = []
        self._are_kept = are_kept
        self._has_variables = False
        self._watches = Watches()

    def watching(self) -> AbstractContextManager[None]:
        """Return the context in which to make the check."""
        return on_new_cluster(self._add)

    @property
    def has_variables(self) -> bool:
        """Whether the nodes of some cluster can reach a variable that may change."""
        return self._has_variables or bool(self._watches.suspects())

    def note(self, own_code: Sequence[str]) -> str:
        """Name the variables in the learner's code that have changed, or return ""."""
        names = name_variables((each.place.path for each in self._watches.suspects()), own_code)
        return names and (
            f"Your code has changed state that all nodes and runs share: {names}. To give each "
            "node its own, create it in `start`, as an attribute of `self`."
        )

    def _add(self, cluster: Cluster) -> None:
        cluster.memory.share_class_bodies()
        self._has_variables |= bool(self._watches.of(cluster.memory).starts)
        if self._are_kept:
            self.traces.append(cluster.trace)


def find_sharing(passes: Callable[[], bool]) -> Sharing | None:
    """Find out whether the nodes of a check learn something through a variable.

    Args:
        passes: Makes the check, and returns whether it has passed. Its program has not run yet.
    """
    separate = _SeparateClusters()
    with on_new_cluster(separate.add):
        passes_with_copies = passes()
    if sharing := separate.finish():
        return sharing
    written = [variable for variable in separate.latest if variable.is_written]
    if not written:
        return None

    # Unless a node holds the variable, the check may have failed merely by reading an empty log.
    if not passes_with_copies and any(boots.attributes for boots in separate.clusters):
        return sharing_through(written)
    shared = TaskWatch(are_kept=True)
    with shared.watching():
        passes()
    is_alike = all(map(SeparateBoots.is_like, separate.clusters, shared.traces))
    return None if is_alike else sharing_through(written)


class _SeparateClusters:
    """Gives each boot in all clusters of a check its own copy of all variables.

    Attributes:
        clusters: The boots of each cluster.
        latest: The value of each variable when the latest cluster booted.
    """

    def __init__(self) -> None:
        self.clusters: list[SeparateBoots] = []
        self.latest: dict[SharedVariable, Saved] = {}
        self._watches = Watches()

    def add(self, cluster: Cluster) -> None:
        watch = self._watches.of(cluster.memory)
        starts: dict[SharedVariable, Saved] = {}
        cluster.memory.before_first_boot = partial(self._save, watch, starts)
        cluster.memory.separate_boots = SeparateBoots(cluster.trace, watch.program, starts)
        self.clusters.append(cluster.memory.separate_boots)

    def finish(self) -> Sharing | None:
        for boots in self.clusters:
            boots.finish()
        changed = self._watches.suspects()
        # No code names these, so they were found only when the nodes had shared them.
        if unforeseen := [variable for variable in changed if variable not in self.latest]:
            return Sharing(f"the nodes change {names_of(unforeseen)}, which they all share")
        return uncopyable_among({variable: self.latest[variable] for variable in changed})

    def _save(self, watch: VariableWatch, starts: dict[SharedVariable, Saved]) -> None:
        # The nodes change only their copies, so any other change is a setting of the check's.
        watch.look()
        for variable, start in watch.starts.items():
            saved = self.latest.get(variable, start)
            starts[variable] = saved.or_newer(variable.place.value, watch.program)
        self.latest |= starts
