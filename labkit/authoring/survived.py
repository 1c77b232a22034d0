"""Counts the runs that a program has passed, and the crashes and partitions in them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import combinations

from labkit.engine.trace.descriptions import count_of, join_names
from labkit.engine.trace.trace import Trace


@dataclass(frozen=True, kw_only=True)
class Survived:
    """What happened in some runs without a violation. `a + b` combines two counts.

    Attributes:
        runs: The number of simulated runs.
        crashes: How often a running node was crashed. Removing a node does not count.
        partitions: How often the network was partitioned. Cutting a single link does not count.
        events_per_node: The sum of the runs' lengths, each divided by its number of nodes.
        caught: If the program is a test, the names of the hunts whose bugs it has caught.
    """

    runs: int = 0
    crashes: int = 0
    partitions: int = 0
    events_per_node: float = 0.0
    caught: frozenset[str] = frozenset()

    @classmethod
    def of(cls, trace: Trace) -> Survived:
        """Count the faults that took effect in one run."""
        crashes = 0
        partitions = 0
        for event in trace.select("crash", "partition"):
            if event.kind == "crash" and event.data == "fault":
                crashes += 1
            elif event.kind == "partition" and _separates_nodes(event.data):
                partitions += 1
        length = len(trace) / max(1, len(trace.nodes))
        return cls(runs=1, crashes=crashes, partitions=partitions, events_per_node=length)

    def __add__(self, other: Survived) -> Survived:
        return Survived(
            runs=self.runs + other.runs,
            crashes=self.crashes + other.crashes,
            partitions=self.partitions + other.partitions,
            events_per_node=self.events_per_node + other.events_per_node,
            caught=self.caught | other.caught,
        )

    def sentence(self) -> str:
        """Tell the learner the numbers that are not zero."""
        runs = count_of(self.runs, "run")
        if self.caught:
            bugs = count_of(len(self.caught), "bug")
            return f"Your test caught {bugs}, and raised no false alarm in {runs}."

        faults = []
        if self.crashes:
            faults.append(count_of(self.crashes, "crash"))
        if self.partitions:
            faults.append(count_of(self.partitions, "network partition"))

        if not faults:
            return f"Your program survived {runs} without a violation."
        return f"Your program survived {join_names(faults)} in {runs}."


def _separates_nodes(groups: Sequence[Sequence[str]]) -> bool:
    """Return whether some two nodes have no group in common. The groups may overlap."""
    memberships: dict[str, set[int]] = {}
    for index, group in enumerate(groups):
        for node in group:
            memberships.setdefault(node, set()).add(index)
    return any(first.isdisjoint(second) for first, second in combinations(memberships.values(), 2))
