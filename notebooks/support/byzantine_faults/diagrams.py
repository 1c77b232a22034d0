"""The space-time diagrams of the unit "Byzantine fault tolerance". Each draws a real run."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from labkit import Cluster, Message, Node, on
from labkit.protocols.tendermint import Precommit, Prevote, Proposal, Start, Tendermint
from labkit.view.figures import event_diagram, use_style

if TYPE_CHECKING:
    from matplotlib.figure import Figure

LATENCY = 0.04  # long enough, beside Tendermint's timeout, to tell the steps apart
MARGIN = 0.01  # seconds that are drawn before and after a run


class WithoutForwarding(Tendermint):
    """Sends only its own messages. In a diagram, forwarded copies would hide those."""

    def broadcast(self, msg: Any) -> None:
        if msg.signer == self.id:
            super().broadcast(msg)


class Validator(WithoutForwarding):
    """Begins round 0 as soon as it starts."""

    def start(self) -> None:
        super().start()
        self.begin(Start("A"), self.id)


class Silent(Node):
    """Never sends a message."""

    @on(Message)
    def ignore(self, msg: Message, sender: str) -> None:
        pass


def _time_of_change(cluster: Cluster, node: str, attribute: str) -> float:
    """Return when a node first gave an attribute a value."""
    changes = cluster.trace.select("state", node=node)
    return next(event.time for event in changes if event.data.get(attribute))


def _first_send(cluster: Cluster, message: type) -> float:
    """Return when a message of this type was first sent."""
    sends = cluster.trace.select("send")
    return next(event.time for event in sends if isinstance(event.data, message))


def signed_messages(lieutenant: type[Node], signed_order: Any) -> Figure:
    """Draw a correct commander and two correct lieutenants."""

    class Commander(Node):
        def start(self) -> None:
            self.broadcast(self.sign(signed_order("attack")))

    nodes: dict[str, type[Node]] = {"general": Commander, "ann": lieutenant, "bob": lieutenant}
    cluster = Cluster(nodes=nodes, seed=1, latency=0.025)
    cluster.run(0.115)

    arrivals = [event.time for event in cluster.trace.select("deliver")]
    phases = {"round 1": (0.0, min(arrivals)), "round 2": (min(arrivals), max(arrivals))}
    notes = [
        (id, _time_of_change(cluster, id, "decision"), f"decides “{cluster.nodes[id].decision}”")
        for id in ("ann", "bob")
    ]
    use_style()
    return event_diagram(
        cluster.trace,
        lanes={"general": "commander", "ann": "lieutenant Ann", "bob": "lieutenant Bob"},
        name=lambda send: "“attack”" if send.node == "general" else None,
        phases=phases,
        notes=notes,
        since=-MARGIN / 2,
        height=3.2,
    )


def _run_tendermint(first_proposer: type[Node]) -> Cluster:
    """Run four nodes until the last three have decided."""
    others = ("n2", "n3", "n4")
    nodes = {"n1": first_proposer} | dict.fromkeys(others, Validator)
    cluster = Cluster(nodes=nodes, seed=1, latency=LATENCY)
    cluster.run(0)
    cluster.run(until=lambda _: all(cluster.nodes[id].decision for id in others))
    cluster.run(2 * MARGIN)
    return cluster


def tendermint_round() -> Figure:
    """Draw a round that decides, with the messages to one node emphasised."""
    cluster = _run_tendermint(Validator)
    proposed = _first_send(cluster, Proposal)
    prevoted = _time_of_change(cluster, "n4", "prevoted")
    locked = _time_of_change(cluster, "n4", "locked_value")
    decided = _time_of_change(cluster, "n4", "decision")
    use_style()
    return event_diagram(
        cluster.trace,
        lanes={"n1": "n1 (proposer)", "n2": "n2", "n3": "n3", "n4": "n4"},
        arrow=lambda send: "strong" if send.peer == "n4" else "plain",
        phases={
            "1. Proposal": (proposed, prevoted),
            "2. Prevote": (prevoted, locked),
            "3. Precommit": (locked, decided),
        },
        notes=[
            ("n4", prevoted, "prevotes"),
            ("n4", locked, "locks and precommits"),
            ("n4", decided, "decides"),
        ],
        since=-MARGIN / 2,
    )


def silent_proposer() -> Figure:
    """Draw a round without a proposal, and the round that follows it."""
    cluster = _run_tendermint(Silent)
    prevoted = _first_send(cluster, Prevote)
    precommitted = _first_send(cluster, Precommit)
    has_precommits = precommitted + LATENCY
    proposed = _first_send(cluster, Proposal)
    decided = _time_of_change(cluster, "n4", "decision")
    use_style()
    return event_diagram(
        cluster.trace,
        lanes={"n2": "n2", "n3": "n3", "n4": "n4"},
        phases={"round 0: n1 is silent": (0.0, proposed), "round 1": (proposed, decided)},
        spans=[("n4", 0.0, prevoted, "timeout"), ("n4", has_precommits, proposed, "timeout")],
        notes=[
            ("n2", prevoted, "prevotes nil"),
            ("n4", precommitted, "precommits nil"),
            ("n2", proposed, "proposes"),
            ("n4", decided, "decides"),
        ],
        height=3.0,
    )
