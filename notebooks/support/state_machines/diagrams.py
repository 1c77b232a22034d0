"""The space-time diagram of the unit "State machine replication"."""

from labkit import Cluster
from labkit.protocols.raft import RaftLog
from labkit.protocols.sessions import Append
from labkit.view.figures import event_diagram, message_name, use_style

LANES = {"client": "client", "n1": "leader", "n2": "follower", "n3": "follower"}
NAMES = {"Append": "command 7", "Done": "reply 7", "AppendEntries": "entry", "Appended": "stored"}


class Replica(RaftLog):
    HEARTBEAT = 1.0  # keeps heartbeats out of the picture

    def election_timeout(self):
        return 0.15 if self.id == "n1" else 2.0


def retry():
    """Draw a command that is committed twice, because its client retries, and executed once."""
    cluster = Cluster(Replica, size=3, latency=0.015)
    cluster.run(0.3)
    client = cluster.client("client")
    since = cluster.now
    command = Append(key="moves", value="go", serial=7)
    cluster.link("n1", "client", one_way=True, cut=True)
    client.invoke("n1", command, timeout=0.075)
    cluster.run(0.08)
    cluster.heal()
    retries = cluster.now
    client.call("n1", command)
    cluster.run(0.008)
    trace = cluster.trace

    first_reply, second_reply = (
        send.time for send in trace.select("send", node="n1") if send.peer == "client"
    )
    use_style()
    return event_diagram(
        trace,
        # The arrows of n3 are too close together for their names, which are those of n2's.
        name=lambda send: None if "n3" in (send.node, send.peer) else NAMES[message_name(send)],
        lanes=LANES,
        notes=[
            ("n1", first_reply, "executes 7;\nthe reply is lost"),
            ("client", retries, "times out"),
            ("n1", second_reply, "does not\nexecute 7"),
        ],
        phases={"first attempt": (since, first_reply), "retry": (retries, trace.now - 0.008)},
        since=since - 0.005,
        height=4.2,
    )
