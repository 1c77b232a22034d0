"""The animations of the unit "Byzantine faults". In each, a node's label shows what it was told."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from labkit import Cluster
from labkit.view import Replay
from labkit.view.director import Label, Step, join_names

COLOURS = {"attack": "green", "retreat": "amber", "Ann": "green", "Mallory": "amber"}
TRAITOR = ("traitor", "red")


def raft(cluster: Cluster, start: float) -> Replay:
    """A leader replicates different commands at the same index."""

    def payee(state: Mapping[str, Any]) -> str | None:
        return next(
            (entry["command"]["value"] for entry in state.get("log", ()) if entry["command"]), None
        )

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        value = payee(state)
        return TRAITOR if node == "n1" else (f"pay {value}", COLOURS.get(value)) if value else None

    def told(step: Step) -> str | None:
        value = payee(step.changed)
        return f"n1 tells {step.node}: pay {value}." if value and step.node != "n1" else None

    def applied(step: Step) -> str | None:
        return (
            "The leader reports a majority, and the followers apply their entries."
            if step.node != "n1"
            else None
        )

    stored = {id: node.store.get("pay") for id, node in cluster.nodes.items() if id != "n1"}
    sides = {value: [id for id in stored if stored[id] == value] for value in stored.values()}
    outcome = "; ".join(f"{join_names(ids)} pay {value}" for value, ids in sides.items()) + "."
    says = {"log": told, "store": applied}
    return Replay(
        cluster,
        title="What if the leader lies?",
        watch=watch,
        says=says,
        start=start,
        outcome=outcome,
    )


def siege(cluster: Cluster, title: str, traitor: str) -> Replay:
    """Orders reach the lieutenants, who then decide."""

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        if node == traitor or node == "general":
            return TRAITOR if node == traitor else ("loyal", None)
        if decision := state.get("decision"):
            return f"{decision}s", COLOURS.get(decision)
        told = state.get("orders") or [
            state[name] for name in ("order", "hearsay") if state.get(name)
        ]
        return ("told: " + ", ".join(told), None) if told else None

    def hears(step: Step) -> str | None:
        who = step.sender.title().replace("General", "The general")
        value = step.message["value"]
        return None if step.node == traitor else f"{who} tells {step.node.title()}: “{value}”."

    loyal = [id for id in ("ann", "bob") if id != traitor]
    outcome = " and ".join(f"{id.title()} {cluster.nodes[id].decision}s" for id in loyal) + "."
    says = {"Order": hears, "SignedOrder": hears, "decision": lambda step: None}
    return Replay(cluster, title=title, watch=watch, says=says, outcome=outcome)


def tendermint(cluster: Cluster) -> Replay:
    """A proposer and its twin propose different values."""

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        decision = state.get("decision")
        vote = state.get("prevoted")
        if node.startswith("n1"):
            return f"traitor: {vote}", "red"
        return (
            (f"decides {decision}", COLOURS[decision])
            if decision
            else vote and (f"told {vote}", COLOURS[vote])
        )

    def says(attribute: str, sentence: str, *nodes: str) -> Any:
        def caption(step: Step) -> str | None:
            value = step.changed[attribute]
            return sentence.format(step.node, value) if value and step.node in nodes else None

        return caption

    captions = {
        "decision": says("decision", "{} has three precommits for “{}”, and decides.", "n4"),
        "locked_value": says(
            "locked_value", "{} sees three prevotes for “{}”, and precommits it.", "n4"
        ),
        "prevoted": says("prevoted", "{} is told “{}”, and prevotes for it.", "n2", "n3", "n4"),
    }
    decisions = sorted({f"“{cluster.nodes[id].decision}”" for id in ("n2", "n3", "n4")})
    outcome = f"The correct nodes decide {join_names(decisions)}."
    return Replay(
        cluster,
        title="Can a two-faced proposer split them?",
        watch=watch,
        says=captions,
        outcome=outcome,
    )
