"""The diagrams of the unit "Distributed databases": runs without failures."""

from __future__ import annotations

from typing import Any, Literal

from labkit import Cluster, Node, on
from labkit.view.figures import event_diagram, message_name, use_style

from .clocks import SWAP_TIME, Ann, Clocked, Write, Written
from .evenings import CLOCK_ERRORS, LATENCY, leader_of, theatre
from .groups import GROUPS, Applied, Book, Finish

MARGIN = LATENCY / 2


def _name_command(event) -> str:
    if isinstance(event.data, Applied):
        return event.data.vote or "done"
    return message_name(event)


def commit_between_groups(seat: type[Node], office: Any) -> None:
    """Draw one booking of both seats, as the coordinator and the two leaders see it."""

    class InformedOffice(office):
        async def book(self, name, groups):
            # A command without any effect finds each leader before the diagram begins.
            for group in groups:
                await self.ask(group, Finish(name="nobody", commit=False))
            self.began = self.now
            return await super().book(name, groups)

    cluster = theatre(seat, InformedOffice)
    cluster.client("Ann").call("office1", Book(groups=list(GROUPS)), timeout=3.0)
    start = cluster.nodes["office1"].began
    leaders = {leader_of(cluster, group).id: f"leader of\ngroup {group}" for group in GROUPS}

    def exchanges(kind: Literal["send", "deliver"]) -> list[Any]:
        events = cluster.trace.select(kind)
        recent = [event for event in events if event.time > start and event.node in leaders]
        return [event for event in recent if event.peer == "office1"]

    requests = exchanges("deliver")
    replies = exchanges("send")
    rounds = [
        (request.node, request.time, reply.time, "Raft round")
        for request, reply in zip(requests, replies, strict=True)
    ]
    decision_time = rounds[len(GROUPS)][1] - LATENCY
    end = rounds[-1][2] + LATENCY
    use_style()
    event_diagram(
        cluster.trace,
        name=_name_command,
        lanes={"office1": "coordinator"} | leaders,
        notes=[("office1", decision_time, "decides to commit")],
        spans=rounds,
        phases={
            "phase 1: vote and lock": (start, decision_time),
            "phase 2: commit and unlock": (decision_time, end),
        },
        since=start - MARGIN,
        until=end + MARGIN,
    )


class WaitingGroup(Clocked):
    """Has the timing of a group with commit wait, for one writer, and stores nothing."""

    @on(Write)
    async def write(self, msg, sender):
        interval = self.truetime()
        await self.sleep(interval.latest - interval.earliest)
        return Written(interval.latest)


def swap_seats(group: type[Node]) -> Cluster:
    """Let Ann change seats, with the clock errors of the unit's text."""
    cluster = Cluster(nodes={"a": group, "Ann": Ann, "b": group}, latency=LATENCY)
    for id, error in CLOCK_ERRORS.items():
        cluster.clock(id, offset=error)
    cluster.run(SWAP_TIME + 0.5)
    return cluster


def commit_wait() -> None:
    """Draw Ann's two writes, and where their timestamps lie in true time."""
    trace = swap_seats(WaitingGroup).trace
    spans = []
    notes = []
    phases = {}
    for number, group in enumerate(CLOCK_ERRORS, start=1):
        *_, request = trace.select("deliver", node=group)
        *_, reply = trace.select("send", node=group)
        timestamp = reply.data.timestamp
        spans.append((group, request.time, reply.time, ""))
        notes.append((group, timestamp, f"$s_{number}$ = {timestamp:.2f}"))
        phases[f"commit wait at {group}"] = (request.time, reply.time)
    use_style()
    figure = event_diagram(
        trace,
        name=message_name,
        lanes={"a": "group a", "Ann": "Ann", "b": "group b"},
        notes=notes,
        spans=spans,
        phases=phases,
        since=SWAP_TIME - MARGIN,
        until=reply.time + LATENCY + MARGIN,
    )
    figure.axes[0].set_xlabel("true time (s)")
