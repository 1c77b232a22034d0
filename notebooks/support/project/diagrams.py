"""The space-time diagrams of the unit "Final project". Each draws a real run."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from labkit import Cluster, Node, Trace
from labkit.explore import Report
from labkit.view.director import plain
from labkit.view.figures import event_diagram, message_name, use_style

from .kafka import BROKERS, Produce, kafka

if TYPE_CHECKING:
    from matplotlib.figure import Figure

# Seconds before and after the story of a lost record, which leave room for the outer notes.
MARGIN = 0.08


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


class _Loss(NamedTuple):
    """A broker that starts to lead without an acknowledged record, and when each step happened."""

    value: str
    broker: str
    stored: float
    client: str
    acknowledged: float
    deleted: float
    elected: float


def _first_loss(trace: Trace) -> _Loss | None:
    """Find the first leader that has stored an acknowledged record, and has deleted it again."""
    requests = {}  # by client, the value of its latest one
    acknowledgements = {}  # by value, the client's event
    stored: dict[str, dict[str, float]] = {broker: {} for broker in BROKERS}  # by value, the time
    deleted: dict[str, dict[str, float]] = {broker: {} for broker in BROKERS}
    for event in trace.select("send", "ok", "state"):
        if event.kind == "send" and isinstance(event.data, Produce):
            requests[event.node] = event.data.value
        elif event.kind == "ok" and event.node in requests:
            acknowledgements[requests[event.node]] = event
        if event.kind != "state" or event.node not in BROKERS:
            continue

        broker = event.node
        if event.data.get("log") is not None:
            values = [record["value"] for record in plain(event.data["log"])]
            stored[broker] = dict.fromkeys(values, event.time) | stored[broker]
            deleted[broker] = {
                value: deleted[broker].get(value, event.time)
                for value in stored[broker]
                if value not in values
            }
        if event.data.get("role") != "leader":
            continue
        for value, time in deleted[broker].items():
            if acknowledgement := acknowledgements.get(value):
                return _Loss(
                    value=value,
                    broker=broker,
                    stored=stored[broker][value],
                    client=str(acknowledgement.node),
                    acknowledged=acknowledgement.time,
                    deleted=time,
                    elected=event.time,
                )
    return None


def _outages(trace: Trace, since: float, until: float) -> list[tuple[str, float, float, str]]:
    """Return a span for each crashed broker, cut to a period."""
    spans: list[tuple[str, float, float, str]] = []
    for crash in trace.select("crash"):
        starts = trace.select("start", node=crash.node)
        end = next((event.time for event in starts if event.seq > crash.seq), until)
        if since < end and crash.time < until:
            has_crashed_before = any(span[0] == crash.node for span in spans)
            text = "crashed again" if has_crashed_before else "crashed"
            spans.append((str(crash.node), max(crash.time, since), min(end, until), text))
    return spans


def lost_record(report: Report) -> Figure | None:
    """Draw what happens to the record that a counterexample loses, if it loses one."""
    trace = report.counterexample.replay().trace if report.counterexample else None
    loss = None if trace is None else _first_loss(trace)
    if trace is None or loss is None:
        print("The search has found no run in which a leader has deleted an acknowledged record.")
        return None

    since = loss.stored - MARGIN
    until = loss.elected + MARGIN
    use_style()
    return event_diagram(
        Trace(),  # No messages: at this scale, their arrows would be vertical.
        lanes={id: id for id in (loss.client, *BROKERS)},
        phases={f"what happens to the record “{loss.value}”": (since, until)},
        notes=[
            (loss.broker, loss.stored, "stores it"),
            (loss.client, loss.acknowledged, "is told: stored"),
            (loss.broker, loss.deleted, "deletes it"),
            (loss.broker, loss.elected, "leads"),
        ],
        spans=_outages(trace, since, until),
        since=since,
        until=until,
        height=2.8,
    )
