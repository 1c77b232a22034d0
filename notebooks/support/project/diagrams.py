"""The space-time diagram of the unit "Final project". It draws a real run."""

from __future__ import annotations

from typing import TYPE_CHECKING

from labkit import Cluster, Node
from labkit.view.figures import event_diagram, message_name, use_style

from .kafka import Produce, kafka

if TYPE_CHECKING:
    from matplotlib.figure import Figure


def _time_of_commit(cluster: Cluster, broker: str) -> float:
    """Return when a broker's high watermark first rose."""
    changes = cluster.trace.select("state", node=broker)
    return next(event.time for event in changes if event.data.get("watermark"))


def _time_of_arrival(cluster: Cluster, sender: str, receiver: str) -> float:
    """Return when the first message on a link arrived."""
    arrivals = cluster.trace.select("deliver", node=receiver)
    return next(event.time for event in arrivals if event.peer == sender)


def _name(send) -> str:
    kind = message_name(send)
    return f"Fetch({send.data.offset})" if kind == "Fetch" else kind


def one_record(broker: type[Node]) -> Figure:
    """Draw how one record is replicated, committed and acknowledged."""
    cluster = Cluster(nodes=kafka(broker), seed=1, latency=0.02)
    ann = cluster.client("ann")
    cluster.link("ann", latency=0.012)
    ann.invoke("b1", Produce(value="tea"))
    cluster.run(0.155)

    appended = _time_of_arrival(cluster, sender="ann", receiver="b1")
    copied = _time_of_arrival(cluster, sender="b1", receiver="b2")
    committed = _time_of_commit(cluster, "b1")
    learned = _time_of_commit(cluster, "b2")
    use_style()
    return event_diagram(
        cluster.trace,
        lanes={"ann": "producer", "b1": "leader", "b2": "follower"},
        name=_name,
        phases={
            "stored, but not committed": (appended, committed),
            "committed": (committed, cluster.now),
        },
        notes=[("b2", copied, "stores the record"), ("b2", learned, "high watermark becomes 1")],
        since=-0.005,
    )
