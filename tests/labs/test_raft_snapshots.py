"""Rules of the lab raft-snapshots."""

from labkit.labs.raft_log.given import Entry
from labkit.labs.raft_snapshots.rules import stays_small

from labkit import Cluster, Node


class Hoarder(Node):
    """Has a long log on its disk."""

    def start(self) -> None:
        self.role, self.term, self.discarded, self.count, self.applied = "follower", 1, 0, 0, []
        self.log = self.disk["log"] = [Entry(term=1, command=f"x{number}") for number in range(90)]
        self.commit_index = 90


def test_only_a_server_that_runs_has_to_tidy_up_its_disk() -> None:
    cluster = Cluster(Hoarder, size=1, seed=1)
    cluster.run(0.1)
    assert "90 old commands on its disk" in str(stays_small(cluster.trace))
    cluster.crash("n1")
    cluster.run(0.1)
    assert stays_small(cluster.trace) is None
