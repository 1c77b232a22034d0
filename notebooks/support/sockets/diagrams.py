"""The space-time diagrams of the unit "Sockets and message passing"."""

from __future__ import annotations

from labkit import Cluster, Event, Message, Node, Trace, on
from labkit.view.figures import event_diagram, use_style

LATENCY = 0.05
ORDERS_SECONDS = 0.39  # the same for both shops, so that their diagrams can be compared
SEND_INTERVAL = 0.02


def run_orders(shop: type[Node], warehouse: type[Node]) -> Trace:
    """Return a run in which a shop sends its orders, and nothing fails."""
    cluster = Cluster(nodes={"shop": shop, "warehouse": warehouse}, seed=1, latency=LATENCY)
    cluster.run(ORDERS_SECONDS)
    return cluster.trace


def orders(shop: type[Node], warehouse: type[Node]) -> None:
    """Draw a shop's orders and their confirmations.

    Args:
        shop: The shop's class. It makes a note when it has executed its last line.
        warehouse: The warehouse's class.
    """
    use_style()
    trace = run_orders(shop, warehouse)

    def order_number(event: Event) -> str | None:
        if event.node != "warehouse" or event.kind != "deliver":
            return None
        return str(trace.message(event).number)

    spans = [("shop", 0.0, note.time, note.data) for note in trace.select("note", node="shop")]
    event_diagram(trace, label=order_number, spans=spans, since=-0.01, height=2.2)


class Numbered(Message):
    number: int


class Sender(Node):
    def start(self) -> None:
        for number in range(3):
            self.after(SEND_INTERVAL * (number + 0.5), self.send, "receiver", Numbered(number))


class Receiver(Node):
    """Notes what the rules of a FIFO channel do with each message."""

    def start(self) -> None:
        self.missing = [0, 1, 2]

    @on(Numbered)
    def arrive(self, msg: Numbered, sender: str) -> None:
        is_expected = msg.number == self.missing[0]
        self.missing.remove(msg.number)
        if not is_expected:
            self.note(f"buffers {msg.number}")
            return
        next_gap = min(self.missing, default=3)
        self.note("delivers " + " and ".join(map(str, range(msg.number, next_gap))))


def run_overtaking() -> Trace:
    """Return a run in which message 2 overtakes message 1."""
    cluster = Cluster(nodes={"sender": Sender, "receiver": Receiver}, seed=1)
    for latency in (0.02, 0.08, 0.015):
        cluster.link(latency=latency)
        cluster.run(SEND_INTERVAL)
    cluster.run(0.07)
    return cluster.trace


def fifo() -> None:
    """Draw how a receiver holds back a message that arrives early."""
    use_style()
    trace = run_overtaking()
    event_diagram(
        trace,
        label=lambda event: f"sends {event.data.number}" if event.kind == "send" else None,
        notes=[(note.node, note.time, note.data) for note in trace.select("note")],
        height=2.3,
    )
