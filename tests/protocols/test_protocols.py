"""The reference protocols make progress. Their safety is tested in test_mutants.py."""

from itertools import combinations

import pytest

from labkit import Cluster
from labkit.catalog import current_course
from labkit.protocols import abd
from labkit.protocols.lease_lock import Add, LockServer, Worker
from labkit.protocols.raft import RaftLog
from labkit.protocols.sessions import Get, Put, Refused, Value
from tests.harness.audit import in_audit
from tests.harness.references import reference_module
from tests.harness.suites import PROTOCOLS, protocol_suite
from tests.protocols.nodes.lease_lock import Storage

primary_backup = reference_module(current_course().lab("primary-backup"))


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", PROTOCOLS)
@pytest.mark.parametrize("seeds", [range(3, 5), in_audit(range(5, 20))], ids=["few", "many"])
def test_a_protocol_withstands_a_sample_of_the_adversary(name: str, seeds: range) -> None:
    suite = protocol_suite(name)
    for seed in seeds:
        assert suite.run(suite.solution, "adversary", seed).violation is None, seed


def test_a_raft_cluster_of_one_server_answers_at_once() -> None:
    cluster = Cluster(RaftLog, size=1, seed=1)
    cluster.run(0.5)
    client = cluster.client("c1")
    client.call("n1", Put(key="x", value=1, serial=1))
    assert client.call("n1", Get(key="x")) == Value(value=1)


def test_raft_remembers_its_log_when_all_servers_restart() -> None:
    cluster = Cluster(RaftLog, size=3, seed=2)
    cluster.run(0.5)
    client = cluster.client("c1")

    def ask(message):
        for node in cluster.ids * 3:
            answer = client.call(node, message)
            if not isinstance(answer, Refused):
                return answer
        raise AssertionError("nobody leads")

    ask(Put(key="x", value="kept", serial=1))
    for node in cluster.ids:
        cluster.crash(node)
    for node in cluster.ids:
        cluster.restart(node)
    cluster.run(1.0)
    assert ask(Get(key="x")) == Value(value="kept")


@pytest.mark.parametrize("down", [0.01, 0.1, 0.2])
def test_a_backup_that_restarts_undetected_gets_the_data_again(down: float) -> None:
    servers = {"n1": primary_backup.Server, "n2": primary_backup.Server}
    nodes = {"views": primary_backup.ViewService, **servers, "client1": primary_backup.Clerk}
    cluster = Cluster(nodes=nodes, seed=1)
    cluster.run(0.5)
    ann = cluster.client("ann")
    view = ann.call("views", primary_backup.GetView())
    ann.call("client1", primary_backup.Put(key="x", value="1"))
    cluster.crash(view.backup)
    cluster.run(down)
    cluster.restart(view.backup)
    cluster.run(0.5)
    assert ann.call("client1", primary_backup.Get(key="x")).answer == "1"
    cluster.crash(view.primary)
    cluster.run(0.5)
    assert ann.call("client1", primary_backup.Get(key="x")).answer == "1"


def test_a_register_is_written_though_half_of_the_messages_are_lost() -> None:
    cluster = Cluster(abd.Register, size=5, seed=1)
    client = cluster.client("c1")
    for one, other in combinations(cluster.ids, 2):
        cluster.link(one, other, loss=0.5)
    for number in range(10):
        assert (
            client.call("n1", abd.Write(key="x", value=f"{number}"), timeout=2.0) == abd.Written()
        )


def test_a_lock_is_granted_though_a_round_trip_takes_two_thirds_of_a_lease() -> None:
    cluster = Cluster(nodes={"n1": LockServer, "n2": Storage, "n3": Worker}, seed=1, latency=0.1)
    cluster.client("c1").invoke("n3", Add(value="a"))
    cluster.run(0.35)
    assert cluster.nodes["n3"].holding
