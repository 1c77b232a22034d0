"""The space-time diagram of the unit "Raft: log replication"."""

from labkit import Cluster
from labkit.protocols.raft import RaftLog
from labkit.protocols.sessions import Put
from labkit.view.figures import event_diagram, message_name, use_style

LANES = {"client": "client", "n1": "leader n1", "n2": "follower n2", "n3": "follower n3"}


class Server(RaftLog):
    HEARTBEAT = 0.1  # leaves room for a whole write between two heartbeats

    def election_timeout(self):
        return 0.15 if self.id == "n1" else 0.3


def _name(send):
    if "n3" in (send.node, send.peer):
        return None  # it gets the same messages as n2
    kind = message_name(send)
    if kind == "AppendEntries":
        return kind if send.data.entries else "heartbeat"
    return {"Put": "write", "Done": "done", "Appended": "success"}[kind]


def write():
    """Draw one write to three servers, in which nothing fails."""
    cluster = Cluster(Server, size=3, latency=0.015)
    cluster.run(0.305)
    client = cluster.client("client")
    cluster.link("n1", "n3", latency=0.0235)
    cluster.link("client", latency=0.011)
    cluster.run(0.009)
    since = cluster.now
    client.invoke("n1", Put(key="guest", value="Rosa", serial=1))
    cluster.run(0.119)
    trace = cluster.trace

    def time_of_change(node, attribute):
        changes = trace.select("state", node=node)
        return next(
            event.time for event in changes if event.time > since and attribute in event.data
        )

    commits = time_of_change("n1", "commit_index")
    use_style()
    return event_diagram(
        trace,
        name=_name,
        lanes=LANES,
        notes=[
            ("n1", time_of_change("n1", "log"), "appends"),
            ("n1", commits, "commits"),
            ("n3", time_of_change("n3", "log"), "each follower appends"),
            ("n3", time_of_change("n3", "commit_index"), "each follower applies"),
        ],
        phases={
            "replication": (time_of_change("n1", "log"), commits),
            "the followers learn of the commit": (commits, time_of_change("n3", "commit_index")),
        },
        since=since - 0.003,
        height=4.6,
    )
