"""The animations of the unit "Transactions and isolation".

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.authoring import count_of
from labkit.view import Replay
from labkit.view.director import Element, Item, Label, NarratedStep, Records, SendRecord, Tag, plain

from .transactions import on_call

COLUMNS = ("ann", "bank holiday bicycle roster", "bob")
PICTOGRAMS = {"ann bob": "user", "bank": "piggy-bank", "holiday": "tree-palm", "bicycle": "bike"}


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

    outcome = (
        f"The bank holds {count_of(cluster.nodes['bank'].euros, 'euro')}.",
        f"Ann and Bob paid in {len(writes)}.",
    )
    return Replay(
        cluster,
        title="Does every deposit count?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=lambda node, state: ("", None),
        draw=_draw_savings,
        messages=_tag_banking,
        says={"Read": caption_read, "Euros": caption_write},
        start=max(0.0, start - 0.02),
        outcome=outcome,
    )


def _draw_savings(node: str, state: Mapping[str, Any]) -> list[Element]:
    if "paid" not in state:
        return draw_bank(node, state)
    return [Records([f"last read: {state['seen']} €", f"paid in: {state['paid']} €"], stacked=True)]


def draw_bank(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw a bank's balance, and its lock if it has one."""
    if "euros" not in state:
        return []
    items = [Item(f"balance: {state['euros']} €")]
    if state.get("holder"):
        items.append(Item(f"locked by {state['holder']}", colour="blue"))
    elif "holder" in state:
        items.append(Item("lock not taken"))
    return [Records(items, stacked=True)]


def _tag_banking(flight: SendRecord) -> Tag | None:
    if flight.name == "Euros":
        verb = "write" if flight.sender in ("ann", "bob") else "read"
        return Tag(f"{verb} {flight.message['amount']}")
    if flight.name == "Lock":
        return Tag("lock?", colour="amber")
    return None


def two_banks(cluster: Cluster) -> Replay:
    """Two transactions take two locks in opposite orders."""

    def draw(node: str, state: Mapping[str, Any]) -> list[Element]:
        if state.get("wants"):
            return [Records([Item(f"waits for {state['wants']}", colour="amber", tentative=True)])]
        return draw_bank(node, state)

    def caption_lock(step: NarratedStep) -> str:
        if step.sent:
            return f"{step.sender.title()} locks the {step.node} fund."
        return f"{step.sender.title()} waits for the lock on the {step.node} fund."

    finished_count = cluster.nodes["ann"].done + cluster.nodes["bob"].done
    last_send = max(event.time for event in cluster.trace.select("send"))
    outcome = (
        f"{finished_count} of the 2 transfers have finished.",
        f"The last message was sent at {last_send:.2f} s.",
    )
    return Replay(
        cluster,
        title="What if each needs the other's lock?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=lambda node, state: ("", None),
        draw=draw,
        messages=_tag_banking,
        groups={"banks": ["holiday", "bicycle"]},
        says={"Lock": caption_lock},
        outcome=outcome,
    )


def doctors(cluster: Cluster) -> Replay:
    """Write skew under snapshot isolation."""

    def caption_read(step: NarratedStep) -> str:
        reader = step.sender.title()
        colleague = step.message["row"].title()
        status = step.sent[0].message["value"]
        return f"{reader} reads snapshot {step.message['snapshot']}: {colleague} is {status}."

    def caption_commit(step: NarratedStep) -> str:
        return f"{step.sender.title()}'s row has no newer version, so the write commits."

    staying = on_call(cluster.nodes["roster"].versions)
    return Replay(
        cluster,
        title="Does one doctor stay on call?",
        columns=COLUMNS,
        pictograms={"ann bob": "stethoscope", "roster": "clipboard-list"},
        watch=_count_doctors,
        draw=_draw_versions,
        messages=_tag_roster,
        says={"ReadRow": caption_read, "versions": caption_commit},
        outcome="The hospital has a doctor." if staying else "No doctor is on call.",
    )


def _count_doctors(node: str, state: Mapping[str, Any]) -> Label:
    if node != "roster":
        return "", None
    count = len(on_call(state["versions"]))
    return f"{count} on call", "green" if count else "red"


def _draw_versions(node: str, state: Mapping[str, Any]) -> list[Element]:
    return [
        Records(
            [f"{number}: {value}" for number, value in versions], title=f"versions of row {row}"
        )
        for row, versions in state.get("versions", {}).items()
    ]


def _tag_roster(flight: SendRecord) -> Tag | None:
    message = flight.message
    if flight.name == "Snapshot":
        return Tag(f"snapshot {message['number']}")
    if flight.name == "ReadRow":
        return Tag(f"{message['row']}?")
    if flight.name == "Row":
        return Tag(message["value"])
    if flight.name == "Commit" and message["writes"]:
        return Tag(f"{flight.sender} goes home", colour="amber")
    return None
