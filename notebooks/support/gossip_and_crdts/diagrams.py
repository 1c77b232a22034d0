"""The space-time diagrams of the unit "Gossip and CRDTs"."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from labkit import Cluster, Event, Message
from labkit.view.figures import event_diagram, use_style

if TYPE_CHECKING:
    from matplotlib.figure import Figure

# When each replica counts a visitor, and when it sends its state to whom.
INCREMENTS = {"A": (0.3, 0.6), "B": (0.6,), "C": ()}
SENDS = {"A": ((1.6, "B"), (5.2, "C")), "B": ((3.4, "C"),), "C": ((7.4, "A"),)}
PUSH_NODES = 6
PUSH_SEED = 1
PUSH_LATENCY = 0.7  # shorter than a round, so that the rounds are drawn apart


def counter(door: Any, visitor: Message, state: Any) -> Figure:
    """Draw three of the notebook's counting doors, of which one receives an old state."""

    class Scripted(door):
        def start(self) -> None:
            super().start()
            for time in INCREMENTS[self.id]:
                self.after(time, self.enter, visitor, self.id)
            for time, peer in SENDS[self.id]:
                self.after(time, self.tell, peer)

        def gossip(self) -> None:
            """Send nothing at random."""

        def tell(self, peer: str) -> None:
            self.send(peer, state(self.state))

    museum = Cluster(nodes=dict.fromkeys(SENDS, Scripted), latency=1.4)
    museum.run(9.6)
    totals = {
        (event.node, event.time): event.data["visitors"]
        for event in museum.trace.select("state")
        if event.data.get("visitors")
    }
    notes = [(id, times[-1], f"counts {len(times)}") for id, times in INCREMENTS.items() if times]
    for arrival in museum.trace.select("deliver"):
        total = totals.get((arrival.node, arrival.time))
        notes.append((str(arrival.node), arrival.time, f"total {total}" if total else "no change"))

    use_style()
    return event_diagram(
        museum.trace,
        name=lambda send: str(send.data.state).replace("'", ""),
        notes=notes,
        height=3.2,
    )


def push(guide: Any, rumour: Any) -> Figure:
    """Draw the notebook's push gossip, until all nodes know."""

    class Informed(guide):
        def start(self) -> None:
            super().start()
            if self.id == "n1":
                self.news = rumour.text

    cluster = Cluster(Informed, size=PUSH_NODES, seed=PUSH_SEED, latency=PUSH_LATENCY)
    cluster.run(until=lambda cluster: all(node.news for node in cluster.nodes.values()))
    cluster.run(0.1)
    first_arrivals = [next(cluster.trace.select("deliver", node=id)) for id in cluster.ids[1:]]
    useful_ids = {arrival.id for arrival in first_arrivals}
    starts = sorted({send.time for send in cluster.trace.select("send")})

    def arrow(send: Event) -> str:
        return "strong" if send.id in useful_ids else "dotted"

    use_style()
    return event_diagram(
        cluster.trace,
        arrow=arrow,
        phases={
            f"round {number}": (start, start + PUSH_LATENCY)
            for number, start in enumerate(starts, 1)
        },
        since=starts[0] - 0.2,
        height=3.2,
    )
