"""The animations of the unit "Quorums and chain replication".

Each is named after the cell that shows it.
"""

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
from notebooks.support.quorums.dynamo import HOMES, STAND_INS

SERVERS = ["n1", "n2", "n3", "n4", "n5"]
OLD_GATE = 12
NEW_GATE = 40
# The quorums of the two sides overlap in the middle.
COLUMNS = ("dora ann", "n*", "bob")
PICTOGRAMS = {"dora ann bob": "smartphone", "n*": "database"}


def repair(cluster: Cluster) -> Replay:
    """A read overtakes the repair that an earlier read has started."""
    reads = [f"{id.title()} sees gate {cluster.nodes[id].gate}" for id in ("ann", "bob")]

    def tag(flight: SendRecord) -> Tag | None:
        """Label the shout, the repair, and only those replies that a phone has counted."""
        if flight.name == "Shout":
            return Tag("look!")
        if flight.name != "Gate":
            return None
        gate = flight.message["number"]
        if flight.sender == "ann":
            return Tag("repair", colour=gate_tint(gate))
        phases = getattr(cluster.nodes[flight.receiver], "phases", {})
        if "read" in phases and flight.sender not in phases["read"]["heard"]:
            return None
        return tag_gate(flight)

    return Replay(
        cluster,
        title="Can Bob see the old gate despite the repair?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=gate_label,
        draw=lambda node, state: draw_quorums(node, state)[:1],  # the read, and not the repair
        messages=tag,
        says={"gate": caption_gate, "link": ""},
        outcome=(
            f"{', and then '.join(reads)}.",
            "Ann's repair is still on its way. Requests to read, and late replies, are left out.",
        ),
    )


def sloppy(cluster: Cluster) -> Replay:
    """Stand-ins accept a write that a read misses. Handoff and anti-entropy bring it home."""

    def draw(node: str, state: Mapping[str, Any]) -> list[Element]:
        hints = [
            Item(f"{gate} for {home}", colour=gate_tint(gate), tentative=True)
            for home, (_, gate) in state.get("hints", {}).items()
        ]
        return [Records(hints, title="hint")] if hints else []

    def caption_arrival(step: NarratedStep) -> str:
        gate = step.changed["gate"]
        if step.node not in SERVERS:
            return f"{step.node.title()}'s phone has two replies, and shows gate {gate}."
        mechanism = "Hinted handoff" if step.sender in STAND_INS else "Anti-entropy"
        return f"{mechanism}: {step.node} gets gate {gate} from {step.sender}."

    return Replay(
        cluster,
        title="Where does Dora's write go?",
        columns=COLUMNS,
        pictograms=PICTOGRAMS,
        watch=gate_label,
        draw=draw,
        messages=_tag_gate_or_read,
        groups={"replicas": HOMES, "stand-ins": STAND_INS},
        says={"gate": caption_arrival, "Hinted": "{node} keeps the write for {home}.", "drop": ""},
        outcome="The replicas agree in the end, but too late for Bob.",
    )


def chain(cluster: Cluster) -> Replay:
    """The master removes a tail that is only cut off, and that goes on serving reads."""

    def watch(node: str, state: Mapping[str, Any]) -> Label:
        return "master" if "chain" in state else state.get("role", ""), None

    def draw(node: str, state: Mapping[str, Any]) -> list[Element]:
        if "chain" in state:
            return [Records(state["chain"], title="chain")]
        gates = state.get("store", {}).values()
        return [Records([Item(f"gate {gate}", colour=gate_tint(int(gate)))]) for gate in gates]

    def caption_write(step: NarratedStep) -> str:
        return f"{step.node} stores gate {step.changed['store']['gate']}."

    return Replay(
        cluster,
        title="Which server is the tail?",
        columns=("Dora Bob", "n1 n2 n3", "n0"),
        pictograms={**PICTOGRAMS, "n0": "radar"},
        watch=watch,
        draw=draw,
        says={
            "chain": "The master times out, and shortens the chain.",
            "role": "{node} is now the {role}.",
            "store": caption_write,
            "drop": "",
        },
        start=next(cluster.trace.select("partition")).time,
        outcome=f"n3 still acts as the tail, and tells Bob gate {cluster.history[-1].reply.value}.",
    )


def gate_tint(gate: int) -> str:
    return "tint1" if gate == OLD_GATE else "tint2"


def gate_label(node: str, state: Mapping[str, Any]) -> Label:
    """Label a server with the gate that it stores, and a phone with the one that it shows."""
    if "gate" not in state:
        return "", None
    return f"gate {state['gate']}", gate_tint(state["gate"])


def draw_quorums(node: str, state: Mapping[str, Any]) -> list[Element]:
    """Draw the servers whose replies a phone has counted."""
    return [
        Tally(phase["heard"], needed=phase["needed"], out_of=phase["needed"], title=name)
        for name, phase in state.get("phases", {}).items()
    ]


def tag_gate(flight: SendRecord) -> Tag | None:
    """Label a message with the gate that it carries."""
    if flight.name != "Gate":
        return None
    gate = flight.message["number"]
    return Tag(str(gate), colour=gate_tint(gate))


def _tag_gate_or_read(flight: SendRecord) -> Tag | None:
    return Tag("read") if flight.name == "Read" else tag_gate(flight)


def caption_gate(step: NarratedStep) -> str:
    """Say which gate a server now has, or which quorum has told a phone its gate."""
    if step.node in SERVERS:
        return f"{step.node} has gate {step.changed['gate']}."
    return describe_read(step.node, {**step.before, **step.changed})


def describe_read(phone: str, state: Mapping[str, Any]) -> str:
    """Say which gate a phone shows, and which servers it has read from."""
    owner = phone.title()
    phases = state.get("phases", {})
    if "read" not in phases:  # A learner's phone need not use `ask`.
        return f"{owner}'s phone shows gate {state['gate']}."
    servers = join_names(sorted(phases["read"]["heard"]))
    return f"{owner}'s phone has read from {servers}, and shows gate {state['gate']}."
