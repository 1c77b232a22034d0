"""The space-time diagram of the unit "Load balancing". It draws a real run."""

from __future__ import annotations

from typing import TYPE_CHECKING

from labkit import Cluster, Node, on
from labkit.protocols.load_balancing import LeastConnections, Request, Response, by, shop
from labkit.view.figures import event_diagram, use_style

if TYPE_CHECKING:
    from matplotlib.figure import Figure

# The time of each request, and its service time. The first outlasts the other two.
REQUESTS = ((0.05, 2.5), (0.45, 0.3), (1.65, 0.3))


class ThreeRequests(Node):
    """Sends one long request, and then two short ones."""

    def start(self) -> None:
        for number, (time, work) in enumerate(REQUESTS, start=1):
            self.after(time, self.send, "balancer", Request(number=number, work=work))

    @on(Response)
    def ignore(self, msg: Response, sender: str) -> None:
        pass


def run_three_requests() -> Cluster:
    """Return the finished run of a balancer with least connections and two servers."""
    nodes = shop(by(LeastConnections), servers=2, crowd=ThreeRequests)
    cluster = Cluster(nodes=nodes, seed=1, latency=0.2)
    cluster.run(3.45)
    return cluster


def least_connections() -> Figure:
    """Draw how two short requests avoid the server that works on a long one."""
    trace = run_three_requests().trace
    # The first choice is a tie, so the servers are named after the run.
    first_choice = next(trace.select("send", node="balancer")).peer
    server_a, server_b = ("s1", "s2") if first_choice == "s1" else ("s2", "s1")
    lanes = {"crowd": "clients", "balancer": "balancer", server_b: "server B", server_a: "server A"}
    spans = []
    for server in (server_a, server_b):
        arrivals = trace.select("deliver", node=server)
        replies = trace.select("send", node=server)
        for arrival, reply in zip(arrivals, replies, strict=True):
            spans.append((server, arrival.time, reply.time, "busy"))

    def name(send):
        kind = "request" if isinstance(send.data, Request) else "reply"
        return f"{kind} {send.data.number}"

    use_style()
    return event_diagram(trace, lanes=lanes, name=name, spans=spans, height=4.2)
