"""The animations of the unit on security.

Each is named after the cell that shows it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Element, Item, Label, NarratedStep, Records, SendRecord, Tag

SERVERS = ("n1", "n2", "n3")
# How to describe the execution of a packet that is already in the ledger, by its count.
REPETITIONS = {2: " a second time", 3: " a third time"}


def total(ledger: Iterable[str]) -> int:
    """Return the sum of the payments in a ledger."""
    return sum(int(entry.split()[0]) for entry in ledger)


def takeover(cluster: Cluster) -> Replay:
    """Spoofed packets make an outsider the leader."""

    def label(node: str, state: Mapping[str, Any]) -> Label:
        leader = state["leader"]
        if leader == node:
            return "leader", "blue"
        return f"obeys {leader}", None if leader in SERVERS else "red"

    return _replay_bank(cluster, "Can an outsider become the leader?", label, start=0.0)


def replay(cluster: Cluster) -> Replay:
    """Copies of an authentic packet are executed again."""

    def label(node: str, state: Mapping[str, Any]) -> Label:
        colours = {0: None, 1: "green"}  # by the number of payments; any more are red
        return f"paid {total(state['ledger'])}", colours.get(len(state["ledger"]), "red")

    return _replay_bank(cluster, "Does a valid tag mean that a packet is new?", label)


def insider(cluster: Cluster) -> Replay:
    """A member with the key tells two servers different things."""

    def label(node: str, state: Mapping[str, Any]) -> Label:
        return ("Mallory", "violet") if node == "n1" else ("follower", None)

    return _replay_bank(cluster, "Does authentication stop a member that lies?", label)


def _serves_mallory(payload: str) -> bool:
    return "mallory" in payload.lower()


def _draw_ledger(node: str, state: Mapping[str, Any]) -> list[Element]:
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


def _packet_tagger(cluster: Cluster) -> Callable[[SendRecord], Tag | None]:
    """Return a function that writes its payload on a packet, and marks forgeries and copies."""
    first_forwarded: dict[tuple[str, int], float] = {}  # by the packet's receiver and number
    for event in cluster.trace.select("send", node="router"):
        first_forwarded.setdefault((event.data.receiver, event.data.number), event.time)

    def tag(flight: SendRecord) -> Tag | None:
        if flight.name != "Packet":
            return None
        packet = flight.message
        first_time = first_forwarded.get((packet["receiver"], packet["number"]), flight.time)
        is_copy = flight.sender == "router" and flight.time > first_time
        is_attack = is_copy or _serves_mallory(packet["payload"])
        return Tag(packet["payload"], colour="violet" if is_attack else None, retry=is_copy)

    return tag


def _replay_bank(
    cluster: Cluster,
    title: str,
    label: Callable[[str, Mapping[str, Any]], Label],
    start: float = 0.2,
) -> Replay:
    is_router_honest = cluster.programs["router"].__name__ == "Router"

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        if node == "router" and not is_router_honest:
            return "Mallory", "violet"
        return label(node, state) if node in SERVERS else None

    # The second follower is described only if it ends up differently from the first.
    captioned_followers = ["n2"]
    if cluster.nodes["n3"].ledger != cluster.nodes["n2"].ledger:
        captioned_followers.append("n3")

    def caption_packet(step: NarratedStep) -> str | None:
        if step.node not in captioned_followers:
            return None
        payload = step.message["payload"]
        sender = step.message["sender"]
        if "rejected" in step.changed:
            return f"{step.node} rejects “{payload}” from {sender}."
        if "leader" in step.changed:
            return (
                f"{step.node} believes that {sender} has handed over to {step.changed['leader']}."
            )
        count = step.changed.get("ledger", []).count(payload)
        return f"{step.node} executes “{payload}”{REPETITIONS.get(min(count, 3), '')}."

    ledgers = {id: ", ".join(cluster.nodes[id].ledger) or "nothing" for id in SERVERS}
    only_n3_differs = ledgers["n2"] == ledgers["n1"] and ledgers["n3"] != ledgers["n1"]
    victim = "n3" if only_n3_differs else "n2"
    outcome = f"{victim} has recorded: {ledgers[victim]}.", f"Ann's order was: {ledgers['n1']}."
    return Replay(
        cluster,
        title=title,
        watch=watch,
        draw=_draw_ledger,
        messages=_packet_tagger(cluster),
        says={"Packet": caption_packet},
        start=start,
        outcome=outcome,
    )
