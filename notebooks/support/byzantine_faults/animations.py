"""The animations of the unit "Byzantine fault tolerance". Each draws what the nodes were told."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import (
    Element,
    Item,
    Label,
    NarratedStep,
    Records,
    SendRecord,
    Tag,
    Tally,
    join_names,
)

TINTS = {"attack": "tint1", "retreat": "tint2"}  # neither order is the right one
PAYEE_COLOURS = {"Ann": "tint1", "Mallory": "violet"}
TRAITOR = ("traitor", "violet")
TWINS = ("n1", "n1'")  # the two faces of one traitor
MASK = "venetian-mask"  # the pictogram of a traitor
HEAD_START = 0.002  # seconds in which a message gets clear of its sender


def _payees(entries: list[dict[str, Any]]) -> list[str]:
    """Return whom the commands in some log entries pay."""
    return [entry["command"]["value"] for entry in entries if entry["command"]]


def _carries_payment(message: Any) -> bool:
    return any(entry.command for entry in getattr(message, "entries", ()))


def raft(cluster: Cluster, start: float) -> Replay:
    """A leader replicates different commands at the same index."""

    def tag(flight: SendRecord) -> Tag | None:
        payees = _payees(flight.message.get("entries", []))
        return Tag(f"pay {payees[0]}", colour=PAYEE_COLOURS.get(payees[0])) if payees else None

    def caption_log(step: NarratedStep) -> str | None:
        payees = _payees(step.changed["log"])
        if step.node not in ("n2", "n4") or not payees:
            return None  # one follower stands for each of the two stories
        return f"n1 tells {step.node}: pay {payees[0]}."

    def caption_apply(step: NarratedStep) -> str | None:
        return None if step.node == "n1" else "n1 reports a majority, so the followers pay."

    # The first picture shows both stories on their way.
    sends = cluster.trace.select("send", node="n1")
    told_at = next((event.time for event in sends if _carries_payment(event.data)), start)

    payers: dict[str, list[str]] = {}  # the followers, by whom they pay
    for id, node in cluster.nodes.items():
        if id != "n1":
            payers.setdefault(node.store.get("pay"), []).append(id)
    outcome = "; ".join(f"{join_names(ids)} pay {value}" for value, ids in payers.items()) + "."
    return Replay(
        cluster,
        title="What if the leader lies?",
        columns=("ann", "n1", "n*"),
        pictograms={"n1": MASK},
        watch=_payment_label,
        draw=_draw_log,
        messages=tag,
        says={"log": caption_log, "store": caption_apply},
        start=max(start, told_at + HEAD_START),
        outcome=outcome,
    )


def _payment_label(node: str, state: Mapping[str, Any]) -> Label:
    if node == "n1":
        return TRAITOR
    payee = state.get("store", {}).get("pay")
    if payee is None:
        return "", None
    return f"paid {payee}", "green" if payee == "Ann" else "red"


def _draw_log(node: str, state: Mapping[str, Any]) -> list[Element]:
    if "log" not in state:
        return []
    is_applied = "pay" in state["store"]
    payments = [
        Item(f"pay {payee}", colour=PAYEE_COLOURS.get(payee), tentative=not is_applied)
        for payee in _payees(state["log"])
    ]
    return [Records(payments, title="log")]


def decision_label(decision: str | None) -> Label:
    """Label a loyal node with what it has decided to do."""
    return (f"{decision}s", TINTS.get(decision)) if decision else ("undecided", None)


def tag_order(flight: SendRecord) -> Tag:
    """Tag an order or a vote with its value."""
    value = flight.message["value"]
    return Tag(value, colour=TINTS.get(value))


def siege(cluster: Cluster, title: str, traitor: str) -> Replay:
    """Orders reach the lieutenants, who then decide."""
    changes = cluster.trace.select("state", node="ann")
    deadline = next(event.time for event in changes if event.data.get("decision"))

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        if node == traitor:
            return TRAITOR
        if node == "general":
            return "loyal", "blue"
        return decision_label(state["decision"])

    def draw(node: str, state: Mapping[str, Any]) -> list[Element]:
        return [] if node in (traitor, "general") else _draw_orders(node, state)

    def caption_order(step: NarratedStep) -> str | None:
        if step.node == traitor:
            return None
        sender = "The general" if step.sender == "general" else step.sender.title()
        if step.time > deadline:
            return "The forwarded orders arrive too late."
        return f"{sender} tells {step.node.title()}: “{step.message['value']}”."

    def caption_decision(step: NarratedStep) -> str | None:
        if step.node == traitor:
            return None
        return f"Time is up. {step.node.title()} {step.changed['decision']}s."

    loyal_lieutenants = [id for id in ("ann", "bob") if id != traitor]
    decisions = [f"{id.title()} {cluster.nodes[id].decision}s" for id in loyal_lieutenants]
    traitor_name = "The general" if traitor == "general" else traitor.title()
    return Replay(
        cluster,
        title=title,
        ring=True,
        pictograms={"general": "flag", "ann bob": "shield", traitor: MASK},
        watch=watch,
        draw=draw,
        messages=tag_order,
        says={"Order": caption_order, "SignedOrder": caption_order, "decision": caption_decision},
        outcome=f"{traitor_name} is the traitor. {join_names(decisions)}.",
    )


def _draw_orders(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw what a loyal lieutenant has been told."""
    if "orders" in state:
        signed = [Item(order, colour=TINTS.get(order)) for order in state["orders"]]
        return [Records(signed, title="signed orders", stacked=True)]
    other = "Bob" if node == "ann" else "Ann"
    sources = {"general": state["order"], other: state["hearsay"]}
    reports = [
        Item(f"{source}: {order}", colour=TINTS.get(order))
        for source, order in sources.items()
        if order
    ]
    return [Records(reports, title="was told", stacked=True)]


def tendermint(cluster: Cluster) -> Replay:
    """A proposer and its twin propose different values."""

    def tag(flight: SendRecord) -> Tag | None:
        # Forwarded copies are too many to label, and so are the proposals on the slow links.
        is_original = flight.name == "Proposal" and flight.time == 0
        arrives = flight.due is not None and flight.due <= cluster.now
        return tag_order(flight) if is_original and arrives else None

    def caption_decision(step: NarratedStep) -> str | None:
        value = step.changed["decision"]
        if value and step.node == "n4":
            return f"Three precommits: n4 decides “{value}”."
        return None

    def caption_lock(step: NarratedStep) -> str | None:
        value = step.changed["locked_value"]
        if value and step.node == "n4":
            return f"Three prevotes: n4 precommits “{value}”."
        return None

    def caption_prevote(step: NarratedStep) -> str | None:
        value = step.changed["prevoted"]
        if value and step.node in ("n2", "n4"):
            return f"{step.node} is told “{value}”, and prevotes for it."
        return None

    captions = {
        "decision": caption_decision,
        "locked_value": caption_lock,
        "prevoted": caption_prevote,
    }
    decisions = sorted({f"“{cluster.nodes[id].decision}”" for id in ("n2", "n3", "n4")})
    return Replay(
        cluster,
        title="Can a two-faced proposer split them?",
        columns=("n1 n1'", "n*"),
        pictograms={"n*": "shield", "n1 n1'": MASK},
        watch=_officer_label,
        draw=_draw_votes,
        messages=tag,
        start=0.001,  # when the twin has started
        says=captions,
        outcome=f"The correct nodes decide {join_names(decisions)}.",
    )


def _tally(votes: Mapping[str, list[str]], kind: str, value: str) -> Tally:
    """Count one kind of vote for a value. The twin has no vote of its own."""
    return Tally(votes.get(value, []), needed=3, out_of=4, title=f"{kind} {value}")


def _draw_votes(node: str, state: Mapping[str, Any]) -> list[Element]:
    if node in TWINS:
        return []
    prevotes = [_tally(state["prevotes"], "prevote", value) for value in TINTS]
    precommits = [
        _tally(state["precommits"], "precommit", value)
        for value in TINTS
        if value in state["precommits"]
    ]
    return [*prevotes, *precommits]


def _officer_label(node: str, state: Mapping[str, Any]) -> Label:
    if node not in TWINS:
        return decision_label(state["decision"])
    return (f"says {state['prevoted']}", "violet") if state["prevoted"] else TRAITOR
