"""The reference Raft is not misled by messages from an earlier term or configuration."""

from typing import Any

import pytest
from msgspec.structs import replace

from labkit import Cluster
from labkit.protocols.raft import (
    AddServer,
    Entry,
    InstallSnapshot,
    Raft,
    RaftWithLeases,
    RemoveServer,
    Snapshot,
    TimeoutNow,
    TransferLeadership,
)
from labkit.protocols.raft.invariants import leader_of
from labkit.protocols.sessions import Done, Get, Value
from tests.protocols.test_raft_paper import append, ask, led, one_server
from tests.protocols.test_raft_thesis import change, follower, messages, put


def delay_a_heartbeat(cluster: Cluster, leader: str, to: str, seconds: float) -> None:
    cluster.link(leader, to, latency=seconds)
    cluster.run(Raft.HEARTBEAT)
    cluster.link(leader, to, latency=None)


def transfer(cluster: Cluster, to: str) -> None:
    assert change(cluster, TransferLeadership(to=to)) == Done()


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
    transfer(cluster, other)
    transfer(cluster, leader)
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
    transfer(cluster, other)
    transfer(cluster, leader)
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


@pytest.mark.parametrize("commit", [0, 1], ids=["uncommitted", "committed"])
def test_a_server_that_is_not_a_member_ignores_timeout_now(commit: int) -> None:
    cluster = one_server(Raft)
    nodes: Any = cluster.nodes
    removal = Entry(term=2, members=[["n2", "n3"]])
    ask(cluster, replace(append(2, commit=commit), entries=[removal]))
    cluster.client("c1").invoke("n1", TimeoutNow(term=2))
    cluster.run(0.01)
    assert (nodes["n1"].role, nodes["n1"].term) == ("follower", 2)


def test_a_transfer_ends_when_the_successor_is_removed() -> None:
    cluster, leader = led(Raft, size=5, latency=0.005)
    first, successor = [id for id in cluster.ids if id != leader][:2]
    cluster.link(leader, successor, latency=0.02)  # it is removed before it has caught up
    requests = (
        RemoveServer(server=first),
        RemoveServer(server=successor),
        TransferLeadership(to=successor),
    )
    for number, request in enumerate(requests):  # the second waits until the first is committed
        transferred = cluster.client(f"operator{number}").invoke(leader, request)
        cluster.run(0.001)
    cluster.run(0.1)
    assert transferred.reply == Done(result=False)
    assert leader_of(cluster) == leader and messages(cluster, TimeoutNow) == 0
