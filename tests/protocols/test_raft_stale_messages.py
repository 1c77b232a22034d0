"""The reference Raft is not misled by messages from an earlier term or configuration."""

from typing import Any

import pytest

from labkit import Cluster
from labkit.protocols.raft import (
    AddServer,
    InstallSnapshot,
    Raft,
    RaftWithLeases,
    RemoveServer,
    Snapshot,
)
from labkit.protocols.raft.invariants import leader_of
from labkit.protocols.sessions import Done, Get, Value
from tests.protocols.test_raft_paper import append, ask, led, one_server
from tests.protocols.test_raft_thesis import change, follower, put


def delay_a_heartbeat(cluster: Cluster, leader: str, to: str, seconds: float) -> None:
    cluster.link(leader, to, latency=seconds)
    cluster.run(Raft.HEARTBEAT)
    cluster.link(leader, to, latency=None)


def elect(cluster: Cluster, candidate: str) -> None:
    """Make a server the leader of the next term, although the present leader is working."""
    nodes: Any = cluster.nodes
    nodes[candidate].stand(permitted=True)
    cluster.run(0.12)
    assert leader_of(cluster) == candidate


def replace_leader(cluster: Cluster, old: str) -> str:
    """Cut the leader off, and return its successor. The old one still believes that it leads."""
    cluster.partition({old})
    cluster.clock(old, drift=-0.9)
    cluster.run(until=lambda cluster: leader_of(cluster) not in (None, old), limit=2.0)
    return str(leader_of(cluster))


# --- answers to requests of an earlier term


@pytest.mark.parametrize("protocol", [Raft, RaftWithLeases])
def test_the_refusal_of_a_heartbeat_from_an_earlier_term_confirms_no_read(
    protocol: type[Raft],
) -> None:
    cluster, leader = led(protocol, latency=0.005)
    cluster.run(2.0)  # the numbers of this term's messages grow beyond those of the later term
    late, other = (id for id in cluster.ids if id != leader)
    delay_a_heartbeat(cluster, leader, late, 0.5)
    elect(cluster, other)
    elect(cluster, leader)
    put(cluster, 1)
    cluster.run(0.4)
    cluster.partition({leader})
    cluster.run(0.15)  # any lease has expired
    read = cluster.client("c2").invoke(leader, Get(key="x"), timeout=0.5)
    cluster.run(0.5)
    assert not isinstance(read.reply, Value)


def test_the_refusal_of_a_snapshot_from_an_earlier_term_repeats_nothing_of_it() -> None:
    cluster = one_server(Raft)
    ask(cluster, append(9))
    old = InstallSnapshot(
        term=3, leader="n2", snapshot=Snapshot(last_index=5, last_term=3), number=70
    )
    answer = ask(cluster, old)
    assert (answer.term, answer.success, answer.match_index, answer.number) == (9, False, 0, 0)


def test_a_leader_ignores_a_late_refusal_from_a_server_that_has_left() -> None:
    cluster, leader = led(Raft, latency=0.005)
    nodes: Any = cluster.nodes
    gone, other = (id for id in cluster.ids if id != leader)
    delay_a_heartbeat(cluster, leader, gone, 1.0)
    assert change(cluster, RemoveServer(server=gone)) == Done()
    elect(cluster, other)
    elect(cluster, leader)
    ask(cluster, append(nodes[leader].term), gone)  # it learns the current term
    cluster.run(1.0)
    assert cluster.up(leader) and leader_of(cluster) == leader


# --- changes of membership


def test_a_repeated_change_is_confirmed_only_once_it_is_committed() -> None:
    cluster, leader = led(Raft, latency=0.005)
    request = RemoveServer(server=follower(cluster))
    cluster.partition({leader})
    cluster.client("Ann").invoke(leader, request)
    cluster.run(0.02)
    again = cluster.client("Bob").invoke(leader, request)
    cluster.run(0.02)
    assert again.outcome == "pending"
    cluster.heal()
    cluster.run(0.2)
    assert again.reply == Done()


def test_a_deposed_leader_does_not_confirm_that_a_removed_server_is_a_member() -> None:
    cluster, old = led(Raft, size=5, latency=0.005)
    nodes: Any = cluster.nodes
    new = replace_leader(cluster, old)
    gone = next(id for id in cluster.ids if id not in (old, new))
    assert change(cluster, RemoveServer(server=gone)) == Done()
    assert nodes[old].role == "leader"
    request = cluster.client("Ann").invoke(old, AddServer(server=gone), timeout=0.5)
    cluster.run(0.6)
    assert request.reply != Done()
