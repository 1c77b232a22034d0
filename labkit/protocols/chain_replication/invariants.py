"""Invariants of chain replication (van Renesse and Schneider 2004, section 3.1).

Servers have the public attributes `predecessor`, `successor`, `number` (of the last update received) and `store`.
"""

from __future__ import annotations

from itertools import combinations

from labkit import Event, Trace
from labkit.check import ClusterState, StablePeriod, Violation, always

REPAIR = 0.6  # seconds of calm, after which the chain is repaired, and all servers have joined it


def update_propagation(trace: Trace) -> Violation | None:
    """Update Propagation Invariant: the updates that a server has received are a prefix of those that its predecessors
    have received."""

    def check(event: Event, moment: ClusterState) -> Violation | None:
        if event.kind != "state" or not {"number", "store", "predecessor"} & set(event.data):
            return None
        servers = {node: state for node, state in moment.state.items() if "store" in state}
        for node, state in servers.items():
            before, number = state["predecessor"], state["number"]
            if before in servers and servers[before]["successor"] == node and servers[before]["number"] < number:
                what = f"{node} has received update {number}, its predecessor {before} only {servers[before]['number']}"
                return _broken(event, what, before, node)
        for one, other in combinations(servers, 2):
            number, stores = servers[one]["number"], (servers[one]["store"], servers[other]["store"])
            if number == servers[other]["number"] and stores[0] != stores[1]:
                key = min(key for key in {*stores[0], *stores[1]} if stores[0].get(key) != stores[1].get(key))
                values = f"{stores[0].get(key)!r} in {one} and {stores[1].get(key)!r} in {other}"
                return _broken(event, f"after update {number}, {key} is {values}", one, other)
        return None

    return always(trace, check)


def _broken(event: Event, what: str, *nodes: str) -> Violation:
    return Violation.at(event, "Update Propagation", what, *nodes)


def chain_is_whole(trace: Trace) -> Violation | None:
    """Liveness: after time for repairs, the chain has a head and a tail and contains every server, including those that
    had crashed."""
    since = StablePeriod.at_end(trace).stable_since()
    if since is None or trace.now < since + REPAIR:
        return None
    states = trace.after(len(trace) - 1).state
    roles = {node: str(state["role"]) for node, state in sorted(states.items()) if "role" in state}
    stable_from = f"{trace.now - since:.1f} s after the last crash"
    for end in ("head", "tail"):
        if not any(end in role for role in roles.values()):
            return Violation.at_end(trace, "The chain is whole", f"no server is the {end}, {stable_from}")
    out = [node for node, role in roles.items() if role == "new"]
    if not out:
        return None
    return Violation.at_end(
        trace, "The chain is whole", f"{' and '.join(out)} had not joined the chain, {stable_from}", *out
    )
