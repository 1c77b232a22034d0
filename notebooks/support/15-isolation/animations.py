"""The animations of the unit "Isolation". Each is named after the cell that shows it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Label, Step, join_names, plain


def lost_update(cluster: Cluster) -> Replay:
    """Two transactions read the same balance and write the same new one."""
    sends = [(one, plain(one.data)) for one in cluster.trace.select("send")]
    writes = [
        message["amount"] for one, message in sends if one.peer == "bank" and "amount" in message
    ]
    amount = next((amount for amount in writes if writes.count(amount) > 1), 1)
    start = next(
        (
            one.time
            for one, message in sends
            if one.node == "bank" and message.get("amount") == amount - 1
        ),
        0.0,
    )

    def read(step: Step) -> str | None:
        return (
            f"{step.sender.title()} reads a balance of {amount - 1}."
            if step.sent[0].message["amount"] == amount - 1
            else None
        )

    def write(step: Step) -> str | None:
        if step.node != "bank" or step.message["amount"] != amount:
            return None
        return (
            f"{step.sender.title()} writes "
            f"{amount}{'' if step.changed else ' too: one euro is lost'}."
        )

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        return (f"{state['euros']} €", "green") if "euros" in state else None

    outcome = (
        f"The bank holds {cluster.nodes['bank'].euros} euros.",
        f"Ann and Bob paid in {len(writes)}.",
    )
    return Replay(
        cluster,
        title="Does every deposit count?",
        watch=watch,
        says={"Read": read, "Euros": write},
        start=max(0.0, start - 0.02),
        outcome=outcome,
    )


def two_banks(cluster: Cluster) -> Replay:
    """Two transactions take two locks in opposite orders."""
    colours = {"ann": "green", "bob": "amber"}

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        holder = state.get("holder")
        return (f"held by {holder}", colours.get(holder)) if holder else ("", colours.get(node))

    def lock(step: Step) -> str | None:
        if step.changed.get("holder") == step.sender:
            return f"{step.sender.title()} locks the {step.node} fund."
        return f"{step.sender.title()} waits for the lock on the {step.node} fund."

    moved = cluster.nodes["ann"].moved + cluster.nodes["bob"].moved
    last = max(one.time for one in cluster.trace.select("send"))
    outcome = (
        f"Ann and Bob move {moved} euros in {cluster.now:.0f} seconds.",
        f"The last message was sent at {last:.2f} s.",
    )
    return Replay(
        cluster,
        title="What if each needs the other's lock?",
        watch=watch,
        says={"Lock": lock},
        outcome=outcome,
    )


def doctors(cluster: Cluster) -> Replay:
    """Write skew under snapshot isolation."""

    def begin(step: Step) -> str | None:
        at_home = [name.title() for name in step.sent[0].message["at_home"]]
        seen = f"{join_names(at_home)} at home" if at_home else "both doctors on call"
        return f"{step.sender.title()}'s snapshot shows {seen}."

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        left = 2 - len(state.get("at_home", ()))
        return (f"{left} on call", ("red", "amber", "green")[left]) if node == "roster" else None

    says = {
        "Begin": begin,
        "at_home": lambda step: f"{step.sender.title()} goes home. The roster finds no conflict.",
    }
    outcome = (
        f"{('Both doctors are', 'One doctor is', 'No doctor is')[len(cluster.nodes['roster'].at_home)]} "
        "on call."
    )
    return Replay(
        cluster, title="Does one doctor stay on call?", watch=watch, says=says, outcome=outcome
    )
