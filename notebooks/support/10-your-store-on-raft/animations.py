"""The animations of the unit "Your store on Raft". Each is named after the cell that shows it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Label, Step, join_names


def places(cluster: Cluster) -> Replay:
    """Replicas receive the same commands in different orders."""
    arrivals = {id: list(cluster.trace.select("deliver", node=id))[:2] for id in _places(cluster)}
    orders = {
        id: ", then ".join(f"“{cluster.trace.message(one).order}”" for one in two)
        for id, two in arrivals.items()
    }
    examples = {order: id for id, order in orders.items()}.values()

    def drive(step: Step) -> str | None:
        second = step.node in examples and step.time == arrivals[step.node][-1].time
        return f"{step.node} receives {orders[step.node]}." if second else None

    return _rover(
        cluster,
        "Do the same commands give the same state?",
        {"Drive": drive},
        _sent(cluster),
        _agreement(cluster),
    )


def explore(cluster: Cluster) -> Replay:
    """Replicas apply a nondeterministic command."""
    moves = [
        one
        for one in cluster.trace.select("state")
        if one.time and one.data.keys() & {"place", "way"}
    ]
    firsts = {one.node: one.time for one in reversed(moves)}

    def applied(step: Step) -> str | None:
        if step.time > firsts[step.node]:
            return None
        done = [
            verb for name, verb in (("place", "drives"), ("way", "turns")) if name in step.changed
        ]
        return f"{step.node} applies “explore” and {join_names(done)}."

    start = min(firsts.values(), default=0.02) - 0.02
    return _rover(
        cluster,
        "Does the same log give the same state?",
        {"place": applied, "way": applied},
        start,
        _agreement(cluster),
    )


def done(cluster: Cluster) -> Replay:
    """A leader in a minority acknowledges commands that are never committed."""

    def order(step: Step) -> str | None:
        replied = any(flight.name == "Done" for flight in step.sent)
        return f"{step.node} tells Ann “done” before her orders are committed." if replied else None

    def log(step: Step) -> str | None:
        shorter = len(step.changed["log"]) < len(step.before["log"])
        return f"{step.node} drops the uncommitted orders from its log." if shorter else None

    outcome = (
        _agreement(cluster),
        f"Ann was told that {cluster.nodes['ann'].done} orders were done.",
    )
    says = {"Order": order, "log": log, "role": _elected}
    return _rover(
        cluster, "Is an order done once the leader has it?", says, _partitioned(cluster), outcome
    )


def twice(cluster: Cluster) -> Replay:
    """A retried command is appended, and applied, more than once."""
    first = next(
        (one for one in cluster.trace.select("state") if one.data.get("place")), cluster.trace[-1]
    )

    def order(step: Step) -> str | None:
        if "log" not in step.changed or step.message["number"] > 1:
            return None
        if any(entry["command"] == [1, "go"] for entry in step.before["log"]):
            return f"Ann retries, and {step.node} appends order 1 again."
        return f"{step.node} appends order 1 to its log."

    def applied(step: Step) -> str | None:
        if step.node == first.node and any(
            flight.name == "Done" and flight.message["number"] == 1 for flight in step.sent
        ):
            again = " again" * bool(step.before["place"])
            return f"{step.node} applies order 1{again}: the rover is at {step.changed['place']} m."
        return None

    outcome = _agreement(cluster), f"Ann ordered {cluster.nodes['ann'].done} m."
    return _rover(
        cluster,
        "What does a retry do to the rover?",
        {"Order": order, "place": applied},
        _sent(cluster),
        outcome,
    )


def where(cluster: Cluster) -> Replay:
    """A deposed leader serves a stale read."""
    reply = next(cluster.trace.select("ok", node="bob"))
    says = {"role": _elected, "Where": "{node} answers Bob from its own state: {place} m."}
    outcome = (
        f"{reply.peer} tells Bob {reply.data.place} m.",
        f"The rover is at {max(_places(cluster).values())} m.",
    )
    return _rover(
        cluster, "Can a leader answer a read on its own?", says, _partitioned(cluster), outcome
    )


def _rover(
    cluster: Cluster, title: str, says: dict[str, Any], start: float, outcome: Any
) -> Replay:
    def watch(node: str, state: Mapping[str, Any]) -> Label:
        if "done" in state:
            return f"done: {state['done']}", None
        return f"at {state['place']} m" if "place" in state else None

    return Replay(cluster, title=title, watch=watch, says=says, start=start, outcome=outcome)


def _sent(cluster: Cluster) -> float:
    return next(cluster.trace.select("send", node="ann")).time


def _partitioned(cluster: Cluster) -> float:
    return next(cluster.trace.select("partition")).time


def _elected(step: Step) -> str | None:
    return (
        f"The majority elects {step.node} as its leader."
        if step.changed["role"] == "leader"
        else None
    )


def _places(cluster: Cluster) -> dict[str, int]:
    return {id: node.place for id, node in cluster.nodes.items() if hasattr(node, "place")}


def _agreement(cluster: Cluster) -> str:
    found = [f"{place} m" for place in sorted(set(_places(cluster).values()))]
    return (
        f"All computers put the rover at {found[0]}."
        if len(found) == 1
        else f"The computers disagree: {join_names(found)}."
    )
