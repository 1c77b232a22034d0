"""The first line of a report's situation: the cluster's nodes, and the faults in force."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from string import digits

from labkit.engine.trace.descriptions import count_of, id_list
from labkit.engine.trace.state import ClusterState
from labkit.explore.counterexamples.failing_run import FailingRun
from labkit.explore.counterexamples.run_faults import RunFault

# More would make the sentence about the faults too long.
_MAX_STATES = 4
# "n1 to n2" would be no shorter than the names.
_MIN_NODES_IN_RANGE = 3
# The faults that decide who can take part. Any other, such as a lossy link, explains only a stall.
_ABSENCES = ("crash", "remove", "pause", "partition")


@dataclass(frozen=True)
class SituationLine:
    """One of the lines with which an explanation begins.

    Attributes:
        text: A sentence or two, with the final period.
        step: The number of the step that shows it, if there is one.
    """

    text: str
    step: int | None = None


def describe_world(run: FailingRun, faults: list[RunFault], *, has_cut: bool) -> SituationLine:
    """Say which nodes the cluster has at the violation, and which are down or cut off.

    Args:
        run: The run.
        faults: The run's faults.
        has_cut: Whether a timetable separates some nodes, so that they do not count as connected.
    """
    members = _members(run)
    size = f"The cluster has {count_of(len(members), 'node')} ({_name_ranges(members)})."
    lasting_faults = [
        fault
        for fault in reversed(faults)
        if fault.state and (run.is_stall or fault.step.fault in _ABSENCES)
    ]
    # A node that is crashed before its first boot leaves no event, and so is not among the faults.
    boot_times = _first_boot_times(run)
    unstarted_nodes = [node for node in members if node not in boot_times]
    if states := _states(lasting_faults, unstarted_nodes):
        step = lasting_faults[0].step.number if lasting_faults else None
        return SituationLine(f"{size} At the end, {join_clauses(states)}.", step)
    if has_cut or not run.is_stall:
        return SituationLine(size)

    ends = [fault.until for fault in faults if fault.until is not None]
    ends += [time for time in boot_times.values() if time > 0]
    since = f"since {max(ends):.3f} s" if ends else "throughout"
    return SituationLine(f"{size} All nodes have been up and connected {since}.")


def join_clauses(clauses: list[str]) -> str:
    """Join clauses as in "a, b, and c"."""
    return ", and ".join(filter(None, [", ".join(clauses[:-1]), clauses[-1]]))


def _members(run: FailingRun) -> tuple[str, ...]:
    membership = ClusterState()
    for event in run.trace.select("add", "remove"):
        if event.seq <= run.violation.seq:
            membership.apply(event)
    return run.trace.members(membership)


def _first_boot_times(run: FailingRun) -> dict[str | None, float]:
    times: dict[str | None, float] = {}
    for event in run.trace.select("start"):
        if event.time <= run.violation.time:
            times.setdefault(event.node, event.time)
    return times


def _states(faults: list[RunFault], unstarted_nodes: list[str]) -> list[str]:
    """Describe lasting faults. The nodes that are down share a clause, so that none is left out."""
    down = {node: f"{node} is down (it has never started)" for node in unstarted_nodes}
    down |= {fault.step.node: fault.state for fault in faults if fault.step.fault == "crash"}
    states = list(down.values())
    if len(down) > 1:
        *nodes, last_node = sorted(down)
        states = [f"{', '.join(nodes)} and {last_node} are down"]
    states += [fault.state for fault in faults if fault.step.fault != "crash"]
    if len(states) > _MAX_STATES:
        states[_MAX_STATES - 1 :] = [f"{len(states) - _MAX_STATES + 1} more faults last"]
    return states


def _name_ranges(nodes: Sequence[str]) -> str:
    """Name nodes as in "n1 to n5, views, client1", which shows how many of them are servers."""
    families = defaultdict(list)
    for node in nodes:
        families[node.rstrip(digits)].append(node)
    names = []
    for stem, family in families.items():
        is_range = family == [f"{stem}{number}" for number in range(1, len(family) + 1)]
        if is_range and len(family) >= _MIN_NODES_IN_RANGE:
            names.append(f"{family[0]} to {family[-1]}")
        else:
            names += family
    return id_list(names)
