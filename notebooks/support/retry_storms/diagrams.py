"""The space-time diagrams of the unit "Overload and retry storms". Each draws a real run."""

from __future__ import annotations

from typing import TYPE_CHECKING

from labkit import Cluster, Node, on
from labkit.protocols.load_balancing import Busy, Impatient, Request, Response, Server
from labkit.view.figures import event_diagram, message_name, use_style

from .service import CAPACITY, TIMEOUT

if TYPE_CHECKING:
    from matplotlib.figure import Figure

ATTEMPTS = 4
BACKLOG = 12  # requests: more than the server can do within a timeout
LATENCY = 0.1
OUTAGE = 1.6  # seconds for which the restarting server refuses requests


class OneClient(Node):
    """Makes one request, and accepts only the reply to its current attempt."""

    def start(self) -> None:
        self.attempt = 0
        self.has_given_up = False
        self._timer = self.after(LATENCY, self.try_again)

    def try_again(self) -> None:
        if self.attempt == ATTEMPTS:
            self.has_given_up = True
            return
        self.attempt += 1
        self.send("server", Request(number=self.attempt, work=1 / CAPACITY))
        self._timer = self.after(TIMEOUT, self.try_again)

    @on(Response)
    def response(self, msg: Response, sender: str) -> None:
        if msg.number == self.attempt:
            self._timer.cancel()


class OtherClients(Node):
    """Fills the server's queue, and then uses all the capacity that `OneClient` leaves."""

    def start(self) -> None:
        for _ in range(BACKLOG):
            self.ask()
        self.every(1 / (CAPACITY - 1), self.ask)

    def ask(self) -> None:
        self.send("server", Request(number=0, work=1 / CAPACITY))

    @on(Response)
    def ignore(self, msg: Response, sender: str) -> None:
        pass


def wasted_attempts() -> Figure:
    """Draw one request whose every attempt is answered too late."""
    nodes = {"client": OneClient, "others": OtherClients, "server": Server}
    cluster = Cluster(nodes=nodes, seed=1, latency=LATENCY)
    cluster.run(4.9)
    trace = cluster.trace
    arrived = next(event for event in trace.select("deliver") if event.peer == "client")
    answered = next(event for event in trace.select("send") if event.peer == "client")
    changes = trace.select("state", node="client")
    gave_up = next(event for event in changes if event.data.get("has_given_up"))

    def name(send):
        kind = "attempt" if send.node == "client" else "late reply"
        return f"{kind} {send.data.number}"

    use_style()
    return event_diagram(
        trace,
        lanes={"client": "client", "server": "server"},
        name=name,
        arrow=lambda send: "plain" if send.node == "client" else "dotted",
        spans=[("server", arrived.time, answered.time, "attempt 1 is at the server")],
        notes=[("client", gave_up.time, "gives up")],
        height=2.8,
    )


class JitteredClient(Impatient):
    """Makes one request, and retries it with exponential backoff and full jitter."""

    BALANCER = "server"
    RETRIES = 10
    BACKOFF = 0.5

    def between(self) -> float:
        return LATENCY

    def arrive(self) -> None:
        self.ask(Request(number=1, work=1 / CAPACITY))


class RestartingServer(Server):
    """Refuses all requests during the outage."""

    @on(Request)
    def request(self, msg: Request, sender: str) -> Busy | None:
        if self.now < OUTAGE:
            return Busy(number=msg.number)
        return super().request(msg, sender)


def jittered_retries() -> Figure:
    """Draw two clients that are refused at the same instant, and retry at different times."""
    nodes = {"c1": JitteredClient, "server": RestartingServer, "c2": JitteredClient}
    # With this seed, every wait is long enough to be seen.
    cluster = Cluster(nodes=nodes, seed=11, latency=LATENCY)
    cluster.run(until=lambda cluster: cluster.nodes["server"].done == 2)
    cluster.run(2 * LATENCY)
    trace = cluster.trace

    waits = []
    for client in ("c1", "c2"):
        arrivals = trace.select("deliver", node=client)
        refusals = [event for event in arrivals if isinstance(trace.message(event), Busy)]
        _, *retries = trace.select("send", node=client)
        for refusal, retry in zip(refusals, retries, strict=True):
            waits.append((client, refusal.time, retry.time, "waits"))

    names = {"Request": "request", "Response": "reply"}
    use_style()
    return event_diagram(
        trace,
        lanes={"c1": "client 1", "server": "server", "c2": "client 2"},
        name=lambda send: names.get(message_name(send)),
        arrow=lambda send: "dotted" if isinstance(send.data, Busy) else "plain",
        spans=waits,
        phases={"the server refuses all requests": (0.0, OUTAGE)},
        height=3.6,
    )
