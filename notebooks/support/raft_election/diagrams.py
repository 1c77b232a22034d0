"""The space-time diagram of the unit "Raft: leader election"."""

from labkit import Cluster
from labkit.protocols.raft import RaftElection
from labkit.view.figures import event_diagram, message_name, use_style

# Three draws from Raft's range of 150 to 300 ms.
TIMEOUTS = {"n1": 0.16, "n2": 0.27, "n3": 0.23}
NAMES = {"RequestVote": "RequestVote", "Vote": "Vote", "AppendEntries": "heartbeat"}


class Server(RaftElection):
    def election_timeout(self):
        return TIMEOUTS[self.id]


def election():
    """Draw an election among three servers, in which nothing fails."""
    cluster = Cluster(Server, size=3, latency=0.02)
    cluster.run(0.297)
    trace = cluster.trace

    def time_of_role(role):
        changes = trace.select("state", node="n1")
        return next(event.time for event in changes if event.data.get("role") == role)

    def name(send):
        return NAMES.get(message_name(send))

    stands = time_of_role("candidate")
    wins = time_of_role("leader")
    votes = next(trace.select("send", node="n3")).time
    use_style()
    return event_diagram(
        trace,
        name=name,
        arrow=lambda send: "plain" if name(send) else "dotted",
        notes=[
            ("n1", stands, "times out:\ncandidate"),
            ("n1", wins, "has a majority:\nleader"),
            ("n3", votes, "n2 and n3 vote for n1"),
        ],
        phases={"election of term 1": (stands, wins), "n1 leads term 1": (wins, trace.now)},
        since=stands - 0.015,
        height=4.2,
    )
