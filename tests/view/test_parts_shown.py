"""A node that contains a Raft is drawn and captioned like any Raft."""

from labkit import Cluster, Node
from labkit.protocols.raft import RaftElection
from labkit.view.director import transcript
from labkit.view.scene import moment

SERVERS = ("n1", "n2", "n3")


class Server(Node):
    drawn = {"part": "raft", "protocol": "raft"}

    def start(self):
        self.raft = self.part("raft", RaftElection, peers=SERVERS)


class Visitor(Node):
    def start(self):
        self.visits = 0


def run():
    cluster = Cluster(nodes=dict.fromkeys(SERVERS, Server) | {"client": Visitor}, seed=1)
    cluster.run(0.5)
    return cluster


def test_a_part_gets_the_same_captions_as_a_whole_node():
    cluster = run()
    leader = next(id for id in SERVERS if cluster.nodes[id].raft.role == "leader")
    story = transcript(cluster.trace)
    assert f"{leader} becomes leader in term 1." in story
    assert "of 3 voted for it" in story, "others that run beside them have no vote"
    assert "raft." not in story


def test_the_picture_shows_the_parts_state_under_its_own_names():
    cluster = run()
    shown = {node.id: node for node in moment(cluster.trace.document()).nodes}
    assert sorted(shown[id].look for id in SERVERS) == ["leader", "member", "member"]
    assert shown["client"].look == "member"
    assert not any(name.startswith("raft.") for node in shown.values() for name in node.attributes)
