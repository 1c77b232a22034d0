"""The space-time diagrams of the unit "Broadcast protocols"."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from labkit import Cluster, Event, Message, Node, on
from labkit.view.figures import event_diagram, use_style

if TYPE_CHECKING:
    from matplotlib.figure import Figure

NODES = ("A", "B", "C")


class Caused(Message):
    """A broadcast that names its causes outright. The lab asks for a more compact way."""

    text: str
    causes: frozenset[str]


class CausalNode(Node):
    """Holds a message back until its causes have been delivered. It relays nothing."""

    def start(self) -> None:
        self.shown: list[str] = []
        self._held: list[Caused] = []
        if self.id == "A":
            self.after(0.5, self.post, "m1")
        if self.id == "B":
            self.after(2.5, self.post, "m2")

    def post(self, text: str) -> None:
        self.broadcast(Caused(text, frozenset(self.shown)))
        self.shown.append(text)

    @on(Caused)
    def hold(self, msg: Caused, sender: str) -> None:
        self._held.append(msg)
        while ready := [held for held in self._held if held.causes <= set(self.shown)]:
            self._held.remove(ready[0])
            self.shown.append(ready[0].text)


def _deliveries(cluster: Cluster) -> list[tuple[str, float, str]]:
    """Return a note for each step in which a node delivers messages."""
    notes = []
    counts = dict.fromkeys(cluster.ids, 0)
    for event in cluster.trace.select("state"):
        node = str(event.node)
        if texts := event.data.get("shown", [])[counts[node] :]:
            counts[node] += len(texts)
            notes.append((node, event.time, f"delivers {', then '.join(texts)}"))
    return notes


def _type_on(cluster: Cluster, node: str, typed: Message) -> None:
    user = f"user of {node}"
    cluster.client(user)
    cluster.link(user, node, latency=0.01)
    cluster.client(user).invoke(node, typed, timeout=None)


def reliable(program: type[Node], typed: Any) -> Figure:
    """Draw one broadcast by the notebook's `program`, in which a relayed copy arrives first."""
    cluster = Cluster(nodes=dict.fromkeys(NODES, program), latency=1.0)
    cluster.link("A", "C", one_way=True, latency=5.2)
    cluster.link("B", "C", one_way=True, latency=2.2)
    cluster.run(0.5)
    _type_on(cluster, "A", typed(text="m"))
    cluster.run(5.5)

    def arrow(send: Event) -> str:
        first_arrival = next(cluster.trace.select("deliver", node=send.peer))
        return "plain" if first_arrival.id == send.id else "dotted"

    use_style()
    return event_diagram(cluster.trace, arrow=arrow, notes=_deliveries(cluster), height=2.8)


def causal() -> Figure:
    """Draw a message that overtakes its cause, and waits for it."""
    cluster = Cluster(nodes=dict.fromkeys(NODES, CausalNode), latency=1.0)
    cluster.link("A", "C", latency=6.0)
    cluster.run(7.8)
    early, late = cluster.trace.select("deliver", node="C")

    use_style()
    return event_diagram(
        cluster.trace,
        name=lambda send: send.data.text,
        notes=[note for note in _deliveries(cluster) if note[0] == "C" or note[2].endswith("m1")],
        spans=[("C", early.time, late.time, "holds m2 back")],
        height=3.0,
    )


def total_order(program: type[Node], typed: Any) -> Figure:
    """Draw two concurrent broadcasts by the notebook's `program`, with their timestamps."""
    cluster = Cluster(nodes=dict.fromkeys(NODES, program), latency=1.0)
    cluster.link("A", "C", one_way=True, latency=4.0)
    cluster.link("B", "A", one_way=True, latency=3.2)
    cluster.link("C", "A", one_way=True, latency=3.5)
    cluster.link("C", "B", one_way=True, latency=4.5)
    cluster.run(0.5)
    _type_on(cluster, "A", typed(text="a"))
    _type_on(cluster, "B", typed(text="b"))
    cluster.run(6.5)

    use_style()
    return event_diagram(
        cluster.trace,
        name=lambda send: send.data.text,
        arrow=lambda send: "strong" if send.data.text else "dotted",
        notes=_deliveries(cluster),
        height=3.4,
    )
