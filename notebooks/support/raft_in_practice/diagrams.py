"""The space-time diagrams of the unit "Raft: compaction, membership and reads"."""

from labkit import Cluster
from labkit.protocols.raft import AddServer, Raft, RaftWithLeases
from labkit.protocols.sessions import Get, Put
from labkit.view.figures import event_diagram, message_name, use_style

LATENCY = 0.012
READ_LANES = {"client": "client", "n1": "leader", "n2": "follower", "n3": "follower"}


def _led_by_n1(program):
    """Return three servers, at a moment at which n1 leads and no message is in flight."""

    class Server(program):
        HEARTBEAT = 0.14  # keeps most heartbeats out of the picture
        SNAPSHOT_AFTER = 5
        TRAILING = 0

        def election_timeout(self):
            return 0.16 if self.id == "n1" else 0.3

    cluster = Cluster(Server, size=3, latency=LATENCY)
    cluster.run(0.38)
    return cluster


def _time_of_change(trace, node, attribute, since):
    changes = trace.select("state", node=node)
    return next(event.time for event in changes if event.time > since and attribute in event.data)


def _sends(trace, kind, since):
    return [
        send for send in trace.select("send") if message_name(send) == kind and send.time >= since
    ]


def snapshot():
    """Draw how a follower that has been down catches up, by a snapshot and two entries."""
    cluster = _led_by_n1(Raft)
    cluster.crash("n3")
    for serial in range(1, 7):
        cluster.client("client").call("n1", Put(key="espresso", value=serial, serial=serial))
    cluster.restart("n3")
    cluster.run(0.3)
    trace = cluster.trace

    def name(send):
        if message_name(send) == "InstallSnapshot":
            return f"InstallSnapshot: 1 to {send.data.snapshot.last_index}"
        if message_name(send) == "Appended":
            return "success" if send.data.success else "rejected"
        first = send.data.prev_log_index + 1
        count = len(send.data.entries)
        return f"AppendEntries: {first} to {first + count - 1}" if count else "heartbeat"

    sent = _sends(trace, "InstallSnapshot", 0)[-1].time
    installed = _time_of_change(trace, "n3", "snapshot_index", sent)
    use_style()
    return event_diagram(
        trace,
        name=name,
        lanes={"n1": "leader", "n3": "follower"},
        notes=[
            ("n1", sent, "has discarded the entry that is needed"),
            ("n3", installed, "saves and loads the snapshot"),
        ],
        since=sent - 2.3 * LATENCY,
        until=sent + 4.3 * LATENCY,
        height=3.6,
    )


def new_server():
    """Draw how a fourth server joins."""
    cluster = _led_by_n1(Raft)
    cluster.add("n4", peers=["n1"])
    since = cluster.now
    cluster.client("operator").call("n1", AddServer(server="n4"))
    cluster.run(0.004)
    trace = cluster.trace

    def name(send):
        if {"n2", "n3"} & {send.node, send.peer}:
            return None
        if message_name(send) == "AppendEntries":
            if send.time >= adopted:
                return "configuration"
            return "old entries" if send.data.entries else "heartbeat"
        if message_name(send) == "Appended":
            return "success" if send.data.success else "rejected"
        return message_name(send)

    adopted = _time_of_change(trace, "n1", "members", since)
    committed = _time_of_change(trace, "n1", "commit_index", adopted)
    use_style()
    return event_diagram(
        trace,
        name=name,
        lanes={"operator": "operator", "n1": "leader n1", "n4": "new: n4", "n2": "n2", "n3": "n3"},
        phases={
            "n4 catches up (quorum: 2 of 3)": (since + LATENCY, adopted),
            "quorum: 3 of 4": (adopted, committed),
        },
        since=since - 0.004,
        height=5.4,
    )


def _name_in_read(send):
    names = {"Get": "read", "Value": "value", "AppendEntries": "heartbeat", "Appended": "reply"}
    return names[message_name(send)]


def read_index():
    """Draw a read that the leader confirms by a round of heartbeats."""
    cluster = _led_by_n1(Raft)
    since = cluster.now
    cluster.client("client").call("n1", Get(key="espresso"))
    cluster.run(0.004)
    trace = cluster.trace
    asks = _sends(trace, "AppendEntries", since)[0].time
    answers = _sends(trace, "Value", since)[0].time
    use_style()
    return event_diagram(
        trace,
        name=_name_in_read,
        lanes=READ_LANES,
        notes=[("n1", asks, "notes the read index"), ("n1", answers, "answers from its state")],
        phases={"confirmation by a quorum": (asks, answers)},
        since=since - 0.004,
        height=3.8,
    )


def lease():
    """Draw a round of heartbeats, the promises and the lease that it gives, and a read."""
    cluster = _led_by_n1(RaftWithLeases)
    leader = cluster.nodes["n1"]
    cluster.link(latency=0.02)
    since = cluster.now
    cluster.run(until=lambda cluster: _sends(cluster.trace, "AppendEntries", since))
    asks = cluster.now
    cluster.run(0.05)
    cluster.client("client").call("n1", Get(key="espresso"))
    cluster.crash("n1")  # so that no later heartbeat renews the lease
    cluster.run(0.09)
    trace = cluster.trace

    promise_seconds = leader.ELECTION_TIMEOUT[0]
    lease_ends = asks + promise_seconds / leader.DRIFT
    replies = _sends(trace, "Appended", asks)
    use_style()
    return event_diagram(
        trace,
        # The arrows of n3 are too close together for their names, which are those of n2's.
        name=lambda send: None if "n3" in (send.node, send.peer) else _name_in_read(send),
        lanes=READ_LANES,
        spans=[
            ("n1", replies[0].due, lease_ends, "may answer reads alone"),
            *(
                (reply.node, reply.time, reply.time + promise_seconds, "promise: 150 ms")
                for reply in replies
            ),
        ],
        phases={"lease: 120 ms from the sending of the heartbeat": (asks, lease_ends)},
        since=asks - 0.008,
        height=4.0,
    )
