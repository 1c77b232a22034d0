"""A card says who leads, however the program stores that, and how far a protocol has got."""

import json

import pytest

from labkit import Cluster, Node
from labkit.protocols.multi_paxos import MultiPaxos
from labkit.protocols.tendermint.nodes import Start, Tendermint
from labkit.view import Replay
from labkit.view.director import transcript
from labkit.view.pictures.run_data import RunData
from labkit.view.roles import LEADER_ATTRIBUTES
from labkit.view.scene import moment
from tests.harness.frontend import run_with_frontend
from tests.view.test_tables import booted

# The attributes of both n1 and n2, and the roles that those two then have.
ROLES = [
    ({"leader": "n2"}, [None, "leader"]),
    ({"leader_id": "n1"}, ["leader", None]),
    ({"primary": "n1", "is_master": True, "coordinator_id": "n2"}, [None, None]),
    ({"is_leader": True}, ["leader", "leader"]),
    ({"is_leader": False, "leader": "n1"}, [None, None]),
    ({"leader": 1}, [None, None]),
    ({"state": "LEADER"}, ["LEADER", "LEADER"]),
    ({"state": "looking", "leader": "n1"}, [None, None]),
    ({"status": "recovering", "is_leader": True}, [None, None]),
    ({"peer_state": "following", "leader": "n1"}, [None, None]),
    ({"phase": 0, "leader": "n1"}, [None, None]),
    ({"state": "LEADING", "leader": "n1"}, ["leader", None]),
    ({"state": {"x": 1}, "estate": "farm", "leader": "n1"}, ["leader", None]),
    ({"role": "follower", "leader": "n1"}, ["follower", "follower"]),
]

PLAYER = """
import { readFileSync } from "node:fs";
import { scene } from "./frontend/data/scene.js";
import { Trace } from "./frontend/data/trace.js";

console.log(JSON.stringify(JSON.parse(readFileSync("runs.json")).map((document) => {
  const trace = new Trace(document);
  trace.append(document.events, document.now);
  const { nodes } = scene(trace, trace.now, { isCaptioned: false });
  return {
    cards: nodes.map((node) => node.role),
    lanes: nodes.map((node) => trace.roleSpans.get(node.id).at(-1).role),
  };
})));
"""


class Failover(Node):
    def start(self):
        self.leader = "n1"
        self.after(int(self.id[1]), self.switch)

    def switch(self):
        self.leader = "n2"


def failover() -> Cluster:
    cluster = Cluster(Failover, size=3)
    cluster.run(4.0)
    return cluster


def last_roles(cluster: Cluster) -> list[str | None]:
    return [node.role for node in moment(cluster.trace.document()).nodes]


def statuses(cluster: Cluster, node: str) -> list[str]:
    appearances = RunData(Replay(cluster).player_data()).appearances[node]
    return [appearance.status for appearance in appearances.values]


@pytest.mark.parametrize(("attributes", "roles"), ROLES)
def test_a_role_is_stated_or_else_implied(attributes, roles):
    assert last_roles(booted(**attributes)) == roles


@pytest.mark.usefixtures("nodejs", "slow")
def test_the_player_and_the_stills_find_the_same_roles(tmp_path):
    clusters = [failover(), *(booted(**attributes) for attributes, _ in ROLES)]
    clusters += [booted(**{name: "n1"}) for name in LEADER_ATTRIBUTES]
    documents = [cluster.trace.document() for cluster in clusters]
    (tmp_path / "runs.json").write_text(json.dumps(documents))
    expected = [{"cards": roles, "lanes": roles} for roles in map(last_roles, clusters)]
    assert json.loads(run_with_frontend(PLAYER, tmp_path)) == expected


def test_the_captions_of_a_failover_say_what_each_node_believes():
    captions = transcript(failover().trace)
    assert "n1 no longer regards itself as the leader." in captions
    assert "n2 now regards itself as the leader." in captions
    assert "n3's “leader” is now n2." in captions


@pytest.mark.parametrize("first_state", [None, "coordinator"])
def test_a_leader_that_becomes_busy_is_not_said_to_step_down(first_state):
    class Worker(Node):
        def start(self):
            self.leader = self.id
            self.state = first_state
            self.after(1.0, self.work)

        def work(self):
            self.state = "busy"

    cluster = Cluster(Worker, size=1)
    cluster.run(2.0)
    captions = transcript(cluster.trace)
    assert "“state” is now busy" in captions
    assert "no longer" not in captions


@pytest.mark.usefixtures("nodejs", "slow")
def test_the_player_knows_when_a_node_without_a_crown_may_lead(tmp_path):
    script = """
    import { hasUnknownRole } from "./frontend/data/roles.js";
    const nodes = [["head", {}], [null, { state: "LEADING" }], ["follower", {}], [null, { x: 1 }]];
    console.log(JSON.stringify(nodes.map((node) => hasUnknownRole(...node))));
    """
    assert json.loads(run_with_frontend(script, tmp_path)) == [True, True, False, False]


def test_nodes_that_step_down_together_share_one_caption():
    class Modest(Failover):
        def start(self):
            self.leader = self.id
            self.after(1.0, self.switch)

    cluster = Cluster(Modest, size=3)
    cluster.run(2.0)
    assert "n1 and n3 no longer regard themselves as the leader." in transcript(cluster.trace)


def test_two_leaders_of_multi_paxos_show_their_ballots():
    cluster = Cluster(MultiPaxos, size=3, seed=1)
    cluster.run(0.6)
    cluster.partition({cluster.nodes["n1"].leader})
    cluster.run(0.8)
    leaders = [node for node in cluster.nodes.values() if node.role == "leader"]
    assert len(leaders) == 2
    for leader in leaders:
        assert statuses(cluster, leader.id)[-2:] == [
            f"tries ballot {leader.n}",
            f"leader, ballot {leader.n}",
        ]


def test_a_validator_shows_only_the_current_rounds_vote_and_then_its_decision():
    cluster = Cluster(Tendermint, size=4, seed=1, latency=0.01)
    cluster.crash("n1")
    for node in ("n2", "n3", "n4"):
        cluster.client(f"ann-{node}").invoke(node, Start("A"))
    cluster.run(0.9)
    assert statuses(cluster, "n4")[-6:] == [
        "round 0",
        "round 0, prevoted nil",
        "round 1",
        "round 1, prevoted A",
        "round 1, locked A",
        "decided A",
    ]
