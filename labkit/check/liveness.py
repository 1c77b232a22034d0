"""Liveness: what must happen within a bound in virtual time (Alpern and Schneider 1985).

No protocol makes progress under arbitrary faults, so time counts only during a stable period: all nodes are up and
healthy, and the network is neither partitioned nor faulty. Every fault restarts the count.
"""

from __future__ import annotations

from collections.abc import Callable

from labkit.check.invariants import Violation
from labkit.check.semantics import Meaning, by_name, refused
from labkit.check.trace_reader import is_scheduled
from labkit.engine.state import CHANGING, ClusterState, Event
from labkit.engine.trace import Trace

DISTURBANCES = frozenset(
    {"start", "crash", "pause", "resume", "slow", "faulty", "partition", "heal", "link", "clock", "damage"}
    | {"add", "remove"}
)


class StablePeriod:
    """Tracks, event by event, whether the cluster is free of faults. `last` is the time of the last disturbance."""

    def __init__(self, trace: Trace):
        self.trace = trace
        self.moment = ClusterState()
        self.nodes = trace.members(self.moment)
        self.node_faults: dict[str, set[str]] = {}  # the kinds of fault active at each node
        self.last = 0.0

    @classmethod
    def at_end(cls, trace: Trace) -> StablePeriod:
        """The tracker after the last event of a trace."""
        stability = cls(trace)
        for event in trace.select(*CHANGING, *DISTURBANCES):
            stability.apply(event)
        return stability

    def apply(self, event: Event) -> None:
        """Update the tracker with the next event."""
        self.moment.apply(event)
        if event.kind not in DISTURBANCES:
            return
        self.last = event.time
        if event.kind in ("add", "remove"):
            self.nodes = self.trace.members(self.moment)
        active = self.node_faults.setdefault(str(event.node), set())
        if event.kind in ("pause", "resume"):
            (active.add if event.kind == "pause" else active.discard)("pause")
        elif event.kind == "slow":
            (active.add if event.data.get("seconds") else active.discard)("slow")
        elif event.kind == "faulty":
            bad = any(event.data.get(name) for name in ("latency", "full", "lost", "misdirect", "rot"))
            (active.add if bad else active.discard)("disk")
        elif event.kind == "clock":
            (active.add if event.data.get("rate", 1.0) != 1.0 else active.discard)("clock")
        elif event.kind == "start":
            active.discard("down")
        elif event.kind == "crash":
            active.add("down")

    @property
    def is_stable(self) -> bool:
        """Whether all nodes are up, healthy and connected by healthy links."""
        if not self.moment.clean or any(s.get("reorder") or s.get("bandwidth") for s in self.moment.links.values()):
            return False
        healthy = [id for id in self.nodes if not self.node_faults.get(id) and id in self.moment.state]
        return len(healthy) == len(self.nodes) and len(set(self.moment.sides.values())) <= 1

    def stable_since(self) -> float | None:
        """The virtual time at which the current stable period began, or None if the cluster is not stable."""
        return self.last if self.is_stable else None


def clients_served(
    within: float = 1.0, meaning: Meaning = by_name, *, fair: bool = True
) -> Callable[[Trace], Violation | None]:
    """Return the property that a client that keeps asking is served within `within` seconds of a stable period.

    A refusal does not count as service. meaning: as for `History.of`; requests that it omits are ignored. fair: False
    if it suffices that any one client is served, as with a lock that has no queue.
    """

    def clients_are_served(trace: Trace) -> Violation | None:
        if is_scheduled(trace):
            return None
        stability = StablePeriod(trace)
        since: dict[str | None, float] = {}  # client: when it first asked in vain
        left_out: set[tuple[str | None, int | None]] = set()
        for event in trace.select(*CHANGING, *DISTURBANCES, "invoke", "ok", "info"):
            client = event.node if fair else "clients"
            if event.kind == "invoke":
                if meaning(event.data, None) is None:
                    left_out.add((event.node, event.id))
                elif stability.is_stable:
                    since.setdefault(client, event.time)
            elif event.kind not in ("ok", "info"):
                stability.apply(event)
                if event.kind in DISTURBANCES:
                    since.clear()
            elif (event.node, event.id) in left_out:
                continue
            elif event.kind == "ok" and not refused(event.data):
                since.pop(client, None)
            elif event.time >= since.get(client, event.time) + within:
                who = f"{client} has" if fair else "clients have"
                what = f"{who} asked in vain since {since[client]:.3f} s, though nothing is in the way"
                return Violation.at(event, "Clients are served", what, *_nodes(event))
        return None

    return clients_are_served


def _nodes(event: Event) -> tuple[str, ...]:
    return tuple(id for id in (event.node, event.peer) if id)
