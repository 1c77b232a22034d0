"""The animations of the unit "Isolation".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Label, NarratedStep, join_names, plain


def lost_update(cluster: Cluster) -> Replay:
    """Two transactions read the same balance and write the same new one."""
    sends = [(event, plain(event.data)) for event in cluster.trace.select("send")]
    writes = [msg["amount"] for event, msg in sends if event.peer == "bank" and "amount" in msg]
    # The animation follows the first balance that is written twice.
    new_balance = next((amount for amount in writes if writes.count(amount) > 1), 1)
    old_balance = new_balance - 1
    read_times = [
        event.time
        for event, msg in sends
        if event.node == "bank" and msg.get("amount") == old_balance
    ]
    start = min(read_times, default=0.0)

    def caption_read(step: NarratedStep) -> str | None:
        if step.sent[0].message["amount"] != old_balance:
            return None
        return f"{step.sender.title()} reads a balance of {old_balance}."

    def caption_write(step: NarratedStep) -> str | None:
        if step.node != "bank" or step.message["amount"] != new_balance:
            return None
        if step.changed:
            return f"{step.sender.title()} writes {new_balance}."
        return f"{step.sender.title()} writes {new_balance} too: one euro is lost."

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
        says={"Read": caption_read, "Euros": caption_write},
        start=max(0.0, start - 0.02),
        outcome=outcome,
    )


def two_banks(cluster: Cluster) -> Replay:
    """Two transactions take two locks in opposite orders."""
    colours = {"ann": "green", "bob": "amber"}

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        holder = state.get("holder")
        return (f"held by {holder}", colours.get(holder)) if holder else ("", colours.get(node))

    def caption_lock(step: NarratedStep) -> str | None:
        if step.changed.get("holder") == step.sender:
            return f"{step.sender.title()} locks the {step.node} fund."
        return f"{step.sender.title()} waits for the lock on the {step.node} fund."

    moved = cluster.nodes["ann"].moved + cluster.nodes["bob"].moved
    last_send = max(event.time for event in cluster.trace.select("send"))
    outcome = (
        f"Ann and Bob move {moved} euros in {cluster.now:.0f} seconds.",
        f"The last message was sent at {last_send:.2f} s.",
    )
    return Replay(
        cluster,
        title="What if each needs the other's lock?",
        watch=watch,
        says={"Lock": caption_lock},
        outcome=outcome,
    )


def doctors(cluster: Cluster) -> Replay:
    """Write skew under snapshot isolation."""

    def caption_snapshot(step: NarratedStep) -> str | None:
        at_home = [name.title() for name in step.sent[0].message["at_home"]]
        snapshot_text = f"{join_names(at_home)} at home" if at_home else "both doctors on call"
        return f"{step.sender.title()}'s snapshot shows {snapshot_text}."

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        on_call = 2 - len(state.get("at_home", ()))
        if node != "roster":
            return None
        colours = {0: "red", 1: "amber", 2: "green"}
        return f"{on_call} on call", colours[on_call]

    says = {
        "Begin": caption_snapshot,
        "at_home": lambda step: f"{step.sender.title()} goes home. The roster finds no conflict.",
    }
    subjects = {0: "Both doctors are", 1: "One doctor is", 2: "No doctor is"}  # by number at home
    outcome = f"{subjects[len(cluster.nodes['roster'].at_home)]} on call."
    return Replay(
        cluster, title="Does one doctor stay on call?", watch=watch, says=says, outcome=outcome
    )
