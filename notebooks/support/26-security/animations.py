"""The animations of the unit on security. Each is named after the cell that shows it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Label, Step


def total(ledger: Iterable[str]) -> int:
    """The sum of the payments in a ledger."""
    return sum(int(entry.split()[0]) for entry in ledger)


def takeover(cluster: Cluster) -> Replay:
    """Spoofed packets make an outsider the leader."""

    def label(state: Mapping[str, Any]) -> Label:
        return f"leader: {state['leader']}", "green" if state["leader"] == "n1" else "red"

    return _bank(cluster, "Can an outsider become the leader?", label, start=0.0)


def replay(cluster: Cluster) -> Replay:
    """Copies of an authentic packet are executed again."""

    def label(state: Mapping[str, Any]) -> Label:
        return f"paid {total(state['ledger'])}", (None, "green", "red")[
            min(len(state["ledger"]), 2)
        ]

    return _bank(cluster, "Does a valid tag mean that a packet is new?", label)


def insider(cluster: Cluster) -> Replay:
    """A member with the key tells two servers different things."""

    def label(state: Mapping[str, Any]) -> Label:
        entries = ", ".join(state["ledger"])
        return (entries, "red" if "Mallory" in entries else "green") if entries else None

    return _bank(cluster, "Does authentication stop a member that lies?", label)


def _bank(
    cluster: Cluster, title: str, label: Callable[[Mapping[str, Any]], Label], start: float = 0.2
) -> Replay:
    def watch(node: str, state: Mapping[str, Any]) -> Label:
        if node == "router":
            return None if cluster.programs[node].__name__ == "Router" else ("Mallory", "violet")
        return label(state) if "ledger" in state else None

    def received(step: Step) -> str | None:
        if step.node != "n2" and (
            step.node != "n3" or cluster.nodes["n2"].ledger == cluster.nodes["n3"].ledger
        ):
            return None  # the second follower is described only if it ends up differently
        assert step.flight is not None
        packet = step.flight.data
        if "rejected" in step.changed:
            return f"{step.node} rejects “{packet['payload']}” from {packet['sender']}."
        count = step.changed.get("ledger", []).count(packet["payload"])
        again = ("", "", " a second time", " a third time")[min(count, 3)]
        return (
            f"{step.node} executes “{packet['payload']}”{again}, in the name of {packet['sender']}."
        )

    ledgers = {id: ", ".join(cluster.nodes[id].ledger) or "nothing" for id in ("n1", "n2", "n3")}
    wrong = max(("n2", "n3"), key=lambda id: ledgers[id] != ledgers["n1"])
    outcome = f"{wrong} has recorded: {ledgers[wrong]}.", f"Ann's order was: {ledgers['n1']}."
    return Replay(
        cluster, title=title, watch=watch, says={"Packet": received}, start=start, outcome=outcome
    )
