"""The animations of the unit "Load balancing". Each is named after the cell that shows it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.protocols.load_balancing import Request
from labkit.view import Replay
from labkit.view.director import Label, Step, join_names

LONG = 3  # waiting orders: a queue that is drawn in red


def busy(cluster: Cluster) -> Replay:
    """Round robin leaves one server idle while another has a long queue.

    The run ends at such a moment.
    """
    held = queues(cluster)
    longest = max(held, key=held.__getitem__)
    idle = [id for id in held if not held[id]]
    outcome = (
        f"{held[longest] - 1} orders are waiting at {longest}.",
        f"Idle at the same moment: {join_names(idle) or 'none'}.",
    )
    title = "Do equal turns give equal queues?"
    start = max(0.0, cluster.now - 4)
    return Replay(
        cluster, title=title, watch=_orders, says={"queue": _grows}, start=start, outcome=outcome
    )


def stale(cluster: Cluster, start: float) -> Replay:
    """Between two reports, all orders go to the server that had the shortest queue."""
    ((server, count),) = (given := _given(cluster, start)).most_common(1)
    outcome = (
        f"{server} got {count} of the last {given.total()} orders.",
        "Its queue was empty in the latest report.",
    )
    title = "Where does the herd go?"
    return Replay(
        cluster, title=title, watch=_orders, says={"queue": _grows}, start=start, outcome=outcome
    )


def faulty(cluster: Cluster, start: float) -> Replay:
    """A server that fails every order at once attracts more than its share."""

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        return ("fails at once", "violet") if node == "s1" else _orders(node, state)

    given = _given(cluster, start)
    outcome = (
        f"The faulty server s1 got {given['s1']} of {given.total()} orders.",
        "A fair share is a quarter.",
    )
    says = {
        "Failed": lambda step: "s1 fails an order at once, so its queue is empty again.",
        "queue": _grows,
    }
    title = "Which server looks least busy?"
    return Replay(cluster, title=title, watch=watch, says=says, start=start, outcome=outcome)


def queues(cluster: Cluster) -> dict[str, int]:
    """The number of orders at each server."""
    return {
        id: node.queue + node.active for id, node in cluster.nodes.items() if id.startswith("s")
    }


def _given(cluster: Cluster, start: float) -> Counter[str | None]:
    sent = cluster.trace.select("send", node="balancer")
    return Counter(
        event.peer for event in sent if event.time >= start and isinstance(event.data, Request)
    )


def _orders(node: str, state: Mapping[str, Any]) -> Label:
    if "queue" not in state:
        return "", None
    if not state["active"]:
        return "idle", "green"
    return f"{state['queue']} waiting", "red" if state["queue"] >= LONG else "amber"


def _grows(step: Step) -> str | None:
    return f"A queue builds up at {step.node}." if step.changed["queue"] >= LONG else None
