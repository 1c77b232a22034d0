"""The diagram of the unit "Sharding": a migration without failures."""

from __future__ import annotations

from labkit import Cluster, Message, Node, on
from labkit.view.figures import event_diagram, message_name, use_style

from .challenges import Basket, HandOver, NumberingServer

LATENCY = 0.01
MARGIN = LATENCY / 2
LANES = {"boss": "controller", "n1": "old owner", "n2": "new owner", "ann": "client"}


class Add(Message):
    """A write to the shard."""


class Added(Message):
    """The owner's reply to `Add`."""


class NotOwner(Message):
    """Any other server's reply to `Add`."""


class Server(NumberingServer):
    """A server of the challenge that also has clients."""

    @on(Add)
    def add(self, msg: Add, sender: str) -> Added | NotOwner:
        return Added() if self.is_owner else NotOwner()


class Controller(Node):
    def start(self) -> None:
        self.send("n1", HandOver())


class Client(Node):
    async def start(self) -> None:
        await self.sleep(3 * LATENCY)  # so that its arrows do not cross those of the servers
        for server in ("n1", "n2"):
            if await self.call(server, Add(), timeout=None) == Added():
                return


def _name(event) -> str:
    if isinstance(event.data, Basket):
        return f"shard, move {event.data.move}"
    return message_name(event)


def migration() -> None:
    """Draw one move, and a client that has not heard of it."""
    nodes = {"boss": Controller, "n1": Server, "n2": Server, "ann": Client}
    cluster = Cluster(nodes=nodes, latency=LATENCY)
    cluster.run(10 * LATENCY)

    trace = cluster.trace
    stop = next(trace.select("deliver", node="n1")).time
    start = next(trace.select("deliver", node="n2")).time
    *_, last_reply = trace.select("deliver", node="ann")
    use_style()
    event_diagram(
        trace,
        name=_name,
        lanes=LANES,
        notes=[("n2", start, "starts serving")],
        phases={"no owner": (stop, start)},
        since=-MARGIN,
        until=last_reply.time + MARGIN,
        height=4.2,
    )
