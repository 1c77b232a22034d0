"""The space-time diagrams with which the unit "Physical and logical clocks" explains its clocks."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, NamedTuple

from labkit import Cluster, Message, Node, on
from labkit.protocols import ntp
from labkit.view.figures import event_diagram, message_name, use_style

if TYPE_CHECKING:
    from matplotlib.figure import Figure


class Arrow(NamedTuple):
    """A message of a run, in which no two events have the same time."""

    sender: str
    sent: float
    receiver: str
    received: float


class Stamps(NamedTuple):
    """An event's name, such as "b2" for the second event at B, and its timestamps."""

    name: str
    lamport: int
    vector: tuple[int, ...]


# At c2 the message's Lamport timestamp is ahead of the receiver's clock, and at b3 it is behind.
EXAMPLE = (Arrow("A", 1, "B", 2.5), Arrow("C", 1.5, "B", 7), Arrow("B", 4, "C", 6))
WORKED_PROBLEM = (
    Arrow("P", 1, "Q", 3.5),
    Arrow("Q", 1.5, "R", 3),
    Arrow("Q", 5, "R", 8),
    Arrow("R", 4.5, "P", 8.5),
)


class Stamped(Message):
    lamport: int
    vector: tuple[int, ...]


def stamp(arrows: Sequence[Arrow]) -> tuple[Cluster, dict[float, Stamps]]:
    """Run these messages between nodes with both kinds of clock.

    Returns:
        The run, and the timestamps of the event at each time.
    """
    ids = sorted({id for arrow in arrows for id in (arrow.sender, arrow.receiver)})
    stamps: dict[float, Stamps] = {}

    class Stamping(Node):
        def start(self) -> None:
            self.lamport = 0
            self.vector = [0] * len(ids)
            for arrow in arrows:
                if arrow.sender == self.id:
                    self.after(arrow.sent, self.send_stamped, arrow.receiver)

        def tick(self) -> None:
            own = ids.index(self.id)
            self.lamport += 1
            self.vector[own] += 1
            name = f"{self.id.lower()}{self.vector[own]}"
            stamps[self.now] = Stamps(name, self.lamport, tuple(self.vector))

        def send_stamped(self, receiver: str) -> None:
            self.tick()
            self.send(receiver, Stamped(self.lamport, tuple(self.vector)))

        @on(Stamped)
        def merge(self, msg: Stamped, sender: str) -> None:
            self.lamport = max(self.lamport, msg.lamport)
            self.vector = list(map(max, self.vector, msg.vector))
            self.tick()

    cluster = Cluster(nodes=dict.fromkeys(ids, Stamping))
    for arrow in sorted(arrows, key=lambda arrow: arrow.sent):
        latency = arrow.received - arrow.sent
        cluster.link(arrow.sender, arrow.receiver, one_way=True, latency=latency)
        cluster.advance(arrow.sent)
    cluster.advance(max(arrow.received for arrow in arrows) + 1)
    return cluster, stamps


def _draw(arrows: Sequence[Arrow], describe: Callable[[Stamps], str]) -> Figure:
    cluster, stamps = stamp(arrows)
    use_style()
    return event_diagram(
        cluster.trace, label=lambda event: describe(stamps[event.time]), height=2.8
    )


def happens_before() -> Figure:
    """Draw the example, with the names of its events."""
    return _draw(EXAMPLE, lambda event: event.name)


def lamport_clock() -> Figure:
    """Draw the example, with Lamport timestamps."""
    return _draw(EXAMPLE, lambda event: f"{event.name}: {event.lamport}")


def vector_clock() -> Figure:
    """Draw the example, with vector timestamps."""
    return _draw(EXAMPLE, lambda event: f"{event.name}: {event.vector}")


def worked_problem() -> Figure:
    """Draw the run of the worked problem, with the names of its events."""
    return _draw(WORKED_PROBLEM, lambda event: event.name)


def ntp_run() -> Cluster:
    """Return one exchange with a server that is 100 ms ahead, over an asymmetric route."""

    class Server(ntp.Server):
        WORK = 0.01

    cluster = Cluster(nodes={"client": ntp.Client, "n1": Server})
    cluster.clock("n1", offset=0.1)
    cluster.link("client", "n1", one_way=True, latency=0.03)
    cluster.link("n1", "client", one_way=True, latency=0.01)
    cluster.run(0.06)
    return cluster


def ntp_exchange() -> Figure:
    """Draw that exchange, with its four clock readings."""
    cluster = ntp_run()
    (reply,) = cluster.trace.select("send", node="n1")
    request_arrival, reply_arrival = cluster.trace.select("deliver")
    readings = [
        ("client", reply.data.t1, reply.data.t1),
        ("n1", request_arrival.time, reply.data.t2),
        ("n1", reply.time, reply.data.t3),
        ("client", reply_arrival.time, reply_arrival.time),
    ]

    use_style()
    return event_diagram(
        cluster.trace,
        lanes={"client": "client", "n1": "server"},
        name=message_name,
        notes=[
            (node, time, f"t{number} = {1000 * reading:.0f} ms")
            for number, (node, time, reading) in enumerate(readings, 1)
        ],
        since=-0.008,
        height=2.4,
    )
