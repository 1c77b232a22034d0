"""The space-time diagrams of the unit "Quorums and chain replication"."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING, Any

from labkit import Cluster, Event, Message, Node
from labkit.protocols import abd, chain_replication, sessions
from labkit.view.figures import event_diagram, message_name, use_style
from notebooks.support.quorums import dynamo

if TYPE_CHECKING:
    from matplotlib.figure import Figure

REPLICAS = ("n1", "n2", "n3")
QUORUM = 2
KEY = "x"
QUERY = abd.Query(operation=1, key=KEY)
NEW_VERSION = abd.Update(operation=2, key=KEY, tag=(2, "writer"), value="new")


class Replica(abd.Register):
    """A server that starts with version 1."""

    def start(self) -> None:
        super().start()
        self.store(KEY, (1, "writer"), "old")


class UpdatedReplica(Replica):
    """The only server that an incomplete write has reached."""

    def start(self) -> None:
        super().start()
        self.store(KEY, NEW_VERSION.tag, NEW_VERSION.value)


def _client(delay: float, *requests: Message) -> type[Node]:
    """Return a client that waits, and then sends each request in turn to a quorum."""

    class Client(Node):
        async def start(self) -> None:
            self.rounds: list[tuple[float, float]] = []
            await self.sleep(delay)
            for request in requests:
                began = self.now
                calls = [self.call(replica, request, timeout=None) for replica in REPLICAS]
                replies = asyncio.as_completed(map(asyncio.ensure_future, calls))
                for _ in range(QUORUM):
                    await next(replies)
                self.rounds.append((began, self.now))
                await self.sleep(0.2)  # keeps the arrows of two rounds apart

    return Client


def _link(cluster: Cluster, client: str, *latencies: float) -> None:
    for replica, latency in zip(REPLICAS, latencies, strict=True):
        cluster.link(client, replica, latency=latency)


def _name(send: Event) -> str:
    if isinstance(send.data, abd.Reported):
        return f"version {send.data.tag[0]}"
    if isinstance(send.data, abd.Update):
        return f"Write {send.data.tag[0]}"
    return "Read" if isinstance(send.data, abd.Query) else "Ack"


def quorums() -> Figure:
    """Draw a write and a read whose quorums share one of three servers."""
    nodes: dict[str, Any] = dict.fromkeys(REPLICAS, Replica)
    nodes |= {"writer": _client(0.2, NEW_VERSION), "reader": _client(3.8, QUERY)}
    cluster = Cluster(nodes=nodes)
    _link(cluster, "writer", 1.15, 1.5, 7.3)
    _link(cluster, "reader", 3.9, 1.6, 1.1)
    cluster.run(8.0)
    (write,) = cluster.nodes["writer"].rounds
    (read,) = cluster.nodes["reader"].rounds

    def is_late(send: Event) -> bool:
        return {send.node, send.peer} in ({"writer", "n3"}, {"reader", "n1"})

    def name(send: Event) -> str | None:
        # The reader's requests lie so close together that they share one name.
        is_unnamed = is_late(send) or (send.node, send.peer) == ("reader", "n3")
        return None if is_unnamed else _name(send)

    use_style()
    return event_diagram(
        cluster.trace,
        lanes={id: id for id in ("writer", *REPLICAS, "reader")},
        name=name,
        arrow=lambda send: "dotted" if is_late(send) else "plain",
        notes=[("writer", write[1], "write complete"), ("reader", read[1], "returns version 2")],
        phases={"write: n1 and n2 reply": write, "read: n2 and n3 reply": read},
        height=4.4,
    )


def abd_read() -> Figure:
    """Draw the two phases of a read that finds an incomplete write."""
    reader = _client(0.2, QUERY, NEW_VERSION)
    nodes = {"reader": reader, "n1": UpdatedReplica, "n2": Replica, "n3": Replica}
    cluster = Cluster(nodes=nodes)
    cluster.link("reader", "n1", latency=1.15)
    cluster.link("reader", "n2", latency=1.6)
    cluster.link("reader", "n3", cut=True)
    cluster.run(7.8)
    query, write_back = cluster.nodes["reader"].rounds

    use_style()
    return event_diagram(
        cluster.trace,
        name=_name,
        spans=[("n3", 0.0, cluster.now, "cut off from this reader")],
        notes=[("reader", write_back[1], "returns version 2")],
        phases={"phase 1: query": query, "phase 2: write back": write_back},
        height=4.0,
    )


def hinted_handoff() -> Figure:
    """Draw a write of which a stand-in keeps one copy, while a replica is cut off."""

    class Home(dynamo.Home):
        async def compare(self) -> None:
            """Leave out anti-entropy."""

    class StandIn(dynamo.StandIn):
        def start(self) -> None:
            super().start()
            self.after(0.48, self.hand_off)  # sooner than usual, to keep the diagram short

    nodes = {"dora": dynamo.Dora, **dict.fromkeys(dynamo.HOMES, Home), "n4": StandIn}
    cluster = Cluster(nodes=nodes, latency=0.07)
    cluster.link("dora", "n1", latency=0.085)
    cluster.partition({"n3"})
    cluster.run(0.44)
    cluster.heal()
    healed_at = cluster.now
    cluster.run(0.2)
    sends = list(cluster.trace.select("send", node="dora"))
    *_, confirmed = cluster.trace.select("state", node="dora")
    hint_reply, handoff = cluster.trace.select("send", node="n4")
    *_, handoff_reply = cluster.trace.select("deliver", node="n4")

    def name(send: Event) -> str | None:
        if (send.node, send.peer) == ("dora", "n2") or send.node == "n2":
            return None  # These arrows share their names with those of n1.
        if isinstance(send.data, dynamo.Hinted):
            return "Write, for n3"
        is_write = send.node == "dora" or send.peer == "n3"
        return "Write" if is_write else "Ack"

    use_style()
    return event_diagram(
        cluster.trace,
        lanes={"n1": "n1", "n2": "n2", "dora": "coordinator", "n4": "n4 (stand-in)", "n3": "n3"},
        name=name,
        spans=[("n3", 0.0, healed_at, "cut off")],
        phases={
            "write to W = 2": (sends[0].time, confirmed.time),
            "hint": (sends[-1].time, hint_reply.due or hint_reply.time),
            "handoff": (handoff.time, handoff_reply.time),
        },
        height=4.6,
    )


def chain() -> Figure:
    """Draw a write and a read in a chain of three servers, without the master's heartbeats."""
    nodes = {"n0": chain_replication.Master} | dict.fromkeys(REPLICAS, chain_replication.Server)
    cluster = Cluster(nodes=nodes, latency=0.01)
    cluster.run(0.003)
    cluster.client("writer").call("n1", sessions.Put(key=KEY, value="new", serial=1))
    cluster.client("reader").call("n3", sessions.Get(key=KEY))
    cluster.run(0.003)
    arrivals = cluster.trace.select("deliver", node="n3")
    applied = next(event for event in arrivals if event.peer == "n2")

    names = {"Put": "Write", "Get": "Read"}
    use_style()
    return event_diagram(
        cluster.trace,
        lanes={"writer": "writer", "n1": "head", "n2": "middle", "n3": "tail", "reader": "reader"},
        name=lambda send: names.get(message_name(send), message_name(send)),
        notes=[("n3", applied.time, "the write takes effect")],
        height=3.8,
    )
