"""How the unit on security draws its bank, and its animation."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Element, Item, Label, NarratedStep, Records, SendRecord, Tag

SERVERS = ("n1", "n2", "n3")
COLUMNS = ("Ann n1", "router", "n2 n3")
PICTOGRAMS = {"n*": "landmark", "router": "router"}


def total(ledger: Iterable[str]) -> int:
    """Return the sum of the payments in a ledger."""
    return sum(int(entry.split()[0]) for entry in ledger)


def _serves_mallory(payload: str) -> bool:
    return "mallory" in payload.lower()


def draw_ledger(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw a server's payments, with those that nobody ordered in red."""
    if node not in SERVERS:
        return []
    entries = []
    for position, entry in enumerate(state["ledger"]):
        if entry in state["ledger"][:position]:
            entries.append(Item(f"{entry} again", colour="red"))
        else:
            entries.append(Item(entry, colour="red" if _serves_mallory(entry) else "green"))
    elements: list[Element] = [Records(entries, title="ledger", stacked=True, durable=True)]
    if state["rejected"]:
        elements.append(Records([Item(f"packets rejected: {state['rejected']}", colour="red")]))
    return elements


def tag_packet(flight: SendRecord) -> Tag | None:
    """Tag Ann's order or a packet with its payload, and mark the packets that serve Mallory."""
    if flight.name == "Order":
        return Tag(flight.message["payload"] if flight.sender == "Ann" else "ok")
    if flight.name != "Packet":
        return None
    payload = flight.message["payload"]
    return Tag(payload, colour="violet" if _serves_mallory(payload) else None)


def caption_packet(step: NarratedStep) -> str | None:
    """Say what a server does with a packet."""
    if step.node not in SERVERS:
        return None
    payload = step.message["payload"]
    sender = step.message["sender"]
    if "rejected" in step.changed:
        return f"{step.node} rejects “{payload}” from {sender}."
    if "leader" in step.changed:
        return f"{step.node} believes that {sender} has handed over to {step.changed['leader']}."
    is_repeated = payload in step.before["ledger"]
    return f"{step.node} executes “{payload}”{' again' if is_repeated else ''}."


def insider(cluster: Cluster) -> Replay:
    """A member with the key tells two servers different things."""

    def label(node: str, state: Mapping[str, Any]) -> Label:
        if node == "n1":
            return "Mallory", "violet"
        return ("follower", None) if node in SERVERS else None

    ledgers = {id: ", ".join(cluster.nodes[id].ledger) or "nothing" for id in SERVERS}
    return Replay(
        cluster,
        title="Does authentication stop a member that lies?",
        columns=COLUMNS,
        pictograms={**PICTOGRAMS, "n1": "venetian-mask"},
        watch=label,
        draw=draw_ledger,
        messages=tag_packet,
        says={"Packet": caption_packet},
        outcome=(f"n3 has recorded: {ledgers['n3']}.", f"Ann's order was: {ledgers['n1']}."),
    )
