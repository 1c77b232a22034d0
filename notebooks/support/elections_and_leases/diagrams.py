"""The space-time diagrams of the unit "Leader election and leases"."""

from labkit import Cluster, Node, on
from labkit.protocols.bully import Bully
from labkit.protocols.lease_lock import (
    LEASE,
    MARGIN,
    Add,
    Fetch,
    Fetched,
    LockServer,
    Store,
    Stored,
    Worker,
)
from labkit.protocols.ring_election import ChangRoberts
from labkit.view.figures import event_diagram, message_name, use_style


def _sends(trace, kind, since=0.0):
    return [
        send for send in trace.select("send") if message_name(send) == kind and send.time >= since
    ]


def bully():
    """Draw the election after the highest of four servers has crashed."""

    class Server(Bully):
        def watch(self):
            if self.id == "n1":  # so the lowest server is the first to notice
                super().watch()

    cluster = Cluster(Server, size=4, latency=0.02)
    cluster.run(0.28)
    cluster.crash("n4")
    crashes = cluster.now
    cluster.run(0.19)
    trace = cluster.trace
    starts = _sends(trace, "Election", crashes)[0].time
    asks_n4 = next(send.time for send in _sends(trace, "Election", crashes) if send.node == "n3")
    wins = _sends(trace, "Coordinator", crashes)[0].time

    def name(send):
        # Other arrows would run through the names of these two.
        crowded = {("Answer", "n1"), ("Coordinator", "n2")}
        is_crowded = send.node == "n3" and (message_name(send), send.peer) in crowded
        return None if is_crowded else message_name(send)

    use_style()
    return event_diagram(
        trace,
        name=name,
        lanes={"n1": "n1", "n2": "n2", "n3": "n3", "n4": "n4 (crashed)"},
        notes=[("n1", starts, "suspects n4"), ("n3", wins, "leader")],
        spans=[("n3", asks_n4, wins, "waits for T: no Answer from n4")],
        since=starts - 0.01,
        height=4.8,
    )


def ring():
    """Draw an election in a ring of three nodes."""

    class Numbered(ChangRoberts):
        NUMBERS = (7, 4, 2)
        WAIT = 0.004

    cluster = Cluster(Numbered, size=3, latency=0.02)
    cluster.run(0.13)
    trace = cluster.trace
    wins = _sends(trace, "Elected")[0]

    def name(send):
        number = send.data.number
        return f"{number} is elected" if message_name(send) == "Elected" else number

    def arrow(send):
        is_winning = message_name(send) == "Election" and send.data.number == max(Numbered.NUMBERS)
        return "strong" if is_winning else "plain"

    use_style()
    return event_diagram(
        trace,
        name=name,
        arrow=arrow,
        lanes={id: f"node {node.number}" for id, node in cluster.nodes.items()},
        notes=[(wins.node, wins.time, "gets its own number: leader")],
    )


class Storage(Node):
    """Serves only the worker that has read last."""

    def start(self):
        self.value = []
        self.readers = [0]

    @on(Fetch)
    def fetch(self, msg, sender):
        self.readers.append(msg.token)
        return Fetched(request=msg.request, token=msg.token, value=self.value)

    @on(Store)
    def store(self, msg, sender):
        if msg.token < max(self.readers):
            return None
        self.value = msg.value
        return Stored(token=msg.token)


class QuietWorker(Worker):
    RESEND = 10.0  # keeps retransmissions out of the picture


def _workers():
    nodes = {"lock": LockServer, "storage": Storage, "w1": QuietWorker, "w2": QuietWorker}
    return Cluster(nodes=nodes, latency=0.035)


def _name_with_token(send):
    is_request = message_name(send) in ("Fetch", "Store")
    return f"{message_name(send)}({send.data.token})" if is_request else None


def lease():
    """Draw a worker that holds a lease, reads and writes, and releases the lock."""
    cluster = _workers()
    cluster.client("client").invoke("w1", Add(value="Ann"))
    cluster.run(0.49)
    trace = cluster.trace
    asks = _sends(trace, "Acquire")[0].time
    grant = _sends(trace, "Granted")[0]
    use_style()
    return event_diagram(
        trace,
        name=message_name,
        lanes={"lock": "lock server", "w1": "worker", "storage": "storage"},
        spans=[
            (
                "lock",
                grant.time,
                grant.time + LEASE * MARGIN,
                "W: how long it waits if no Release comes",
            )
        ],
        phases={"L: the lease, counted from the request": (asks, asks + LEASE)},
        since=asks - 0.015,
    )


def fencing():
    """Draw a write that arrives after its lease has expired, and is rejected."""
    cluster = _workers()
    cluster.client("ann").invoke("w1", Add(value="Ann"))
    cluster.run(until=lambda cluster: _sends(cluster.trace, "Fetched"))
    cluster.link("w1", "storage", one_way=True, latency=0.6)
    cluster.run(0.3)
    cluster.client("bob").invoke("w2", Add(value="Bob"))
    cluster.run(0.41)
    trace = cluster.trace
    asks = _sends(trace, "Acquire")[0].time
    late_write = _sends(trace, "Store")[0]

    def arrow(send):
        if send.id == late_write.id:
            return "strong"
        return "dotted" if send.node == "storage" else "plain"

    use_style()
    return event_diagram(
        trace,
        name=_name_with_token,
        arrow=arrow,
        lanes={"w1": "worker w1", "storage": "storage", "w2": "worker w2"},
        notes=[("storage", late_write.due, "rejects token 1")],
        spans=[("w1", asks, asks + LEASE, "lease with token 1")],
        since=asks - 0.015,
        height=3.8,
    )
