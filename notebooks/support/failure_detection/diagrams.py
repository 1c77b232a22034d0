"""The space-time diagrams of the unit "Failure detection"."""

from __future__ import annotations

from labkit import Cluster, Message, Node, Trace, on
from labkit.view.figures import event_diagram, message_name, use_style

INTERVAL = 1.0  # between two heartbeats
FIRST_TIMEOUT = 1.5
LATENCY = 0.3
PERIOD = 1.0  # of SWIM
PING_TIMEOUT = 0.3


class Heartbeat(Message):
    pass


class Monitored(Node):
    def start(self) -> None:
        self.every(INTERVAL, self.send, "detector", Heartbeat())


class Detector(Node):
    def start(self) -> None:
        self.timeout = FIRST_TIMEOUT
        self.is_suspicious = False
        self.timer = self.after(self.timeout, self.suspect)

    def suspect(self) -> None:
        self.is_suspicious = True

    @on(Heartbeat)
    def heartbeat(self, msg: Heartbeat, sender: str) -> None:
        if self.is_suspicious:
            self.timeout *= 2
        self.is_suspicious = False
        self.timer.reset(self.timeout)


def run_heartbeats() -> Trace:
    """Return a run in which the third heartbeat is slow, and the node crashes after the fifth."""
    cluster = Cluster(nodes={"node": Monitored, "detector": Detector}, seed=1, latency=LATENCY)
    cluster.run(2.5 * INTERVAL)
    cluster.link(latency=1.15)
    cluster.run(INTERVAL)
    cluster.link(latency=0.45)
    cluster.run(INTERVAL)
    cluster.link(latency=LATENCY)
    cluster.run(INTERVAL)
    cluster.crash("node")
    cluster.run(4 * INTERVAL)
    return cluster.trace


def changes_of_opinion(trace: Trace) -> list[float]:
    """Return the times at which the detector begins or ends a suspicion."""
    changes = trace.select("state", node="detector")
    return [change.time for change in changes if change.time and "is_suspicious" in change.data]


def heartbeats() -> None:
    """Draw a false positive, and then the detection of a crash."""
    use_style()
    trace = run_heartbeats()
    mistaken, corrected, detected = changes_of_opinion(trace)
    (crash,) = trace.select("crash")
    event_diagram(
        trace,
        lanes={"node": "monitored node", "detector": "detector"},
        notes=[("node", crash.time, "crashes")],
        spans=[
            ("detector", mistaken, corrected, "suspects (false positive)"),
            ("detector", detected, trace.now, "suspects"),
        ],
        phases={"detection time": (crash.time, detected)},
        height=2.5,
    )


class Ping(Message):
    pass


class PingReq(Message):
    target: str


class Ack(Message):
    pass


class Member(Node):
    @on(Ping)
    def ping(self, msg: Ping, sender: str) -> Ack:
        return Ack()

    @on(PingReq)
    async def probe_for_another(self, msg: PingReq, sender: str) -> Message:
        return await self.call(msg.target, Ping(), timeout=None)


class Prober(Member):
    """Probes n2 in the first period, and n3 in the second."""

    def start(self) -> None:
        self.after(0.0, self.probe, "n2", "n3")
        self.after(PERIOD, self.probe, "n3", "n2")

    async def probe(self, target: str, helper: str) -> None:
        try:
            await self.call(target, Ping(), timeout=PING_TIMEOUT)
        except TimeoutError:
            await self.call(helper, PingReq(target=target), timeout=PERIOD - PING_TIMEOUT)
        self.note(f"{target} is alive")


def run_probes() -> Trace:
    """Return two periods of n1's probes, with the link between n1 and n3 cut."""
    cluster = Cluster(nodes={"n1": Prober, "n2": Member, "n3": Member}, seed=1, latency=0.14)
    cluster.link("n1", "n3", cut=True)
    cluster.run(2 * PERIOD)
    return cluster.trace


def probes() -> None:
    """Draw a direct probe, and an indirect one."""
    use_style()
    trace = run_probes()
    first_ping, lost_ping, _ = trace.select("send", node="n1")
    notes = [(note.node, note.time, note.data) for note in trace.select("note")]
    event_diagram(
        trace,
        name=message_name,
        notes=[*notes, ("n1", lost_ping.time, "Ping to n3 is lost")],
        phases={
            "period 1: n1 probes n2": (first_ping.time, lost_ping.time),
            "period 2: n1 probes n3": (lost_ping.time, trace.now),
        },
        since=-0.05,
        height=3.0,
    )
