"""The complete reference Raft does what the thesis says (Ongaro 2014): snapshots (chapter 5),
leaders that are left in peace (4.2.3, 6.2, 9.6), changes of membership (4), and reads that spare
the log (6.4).
"""

import pytest

from labkit import Cluster
from labkit.engine.faults.faults import Fault
from labkit.protocols import raft
from labkit.protocols.raft import (
    AddServer,
    ChangeMembers,
    InstallSnapshot,
    RemoveServer,
    RequestVote,
    Snapshot,
)
from labkit.protocols.raft.invariants import leader_of
from labkit.protocols.sessions import Append, Done, Get, Put, Refused, Value
from tests.protocols.scenarios.raft import Small
from tests.protocols.test_raft_paper import append, ask, led, one_server, terms


def follower(cluster: Cluster) -> str:
    return next(id for id in cluster.ids if id != leader_of(cluster))


def put(cluster: Cluster, count: int, first: int = 1) -> None:
    """Let a client write the numbers from `first` on to x, one after the other."""
    for number in range(first, first + count):
        assert (
            cluster.client("c1").call(leader_of(cluster), Put(key="x", value=number, serial=number))
            == Done()
        )


def messages(cluster: Cluster, kind: type, since: int = 0) -> int:
    return sum(
        type(event.data) is kind and event.seq >= since for event in cluster.trace.select("send")
    )


class Tiny(raft.Raft):
    """Snapshots come often."""

    SNAPSHOT_AFTER = 8
    TRAILING = 2


# --- snapshots (chapter 5)


@pytest.mark.usefixtures("slow")
def test_the_log_stays_small_and_healthy_followers_need_no_snapshot():
    cluster, _ = led(raft.Raft)
    put(cluster, 300)
    assert all(
        len(node.log) <= raft.Raft.SNAPSHOT_AFTER + raft.Raft.TRAILING + 5
        for node in cluster.nodes.values()
    )
    assert messages(cluster, InstallSnapshot) == 0


@pytest.mark.usefixtures("slow")
def test_a_follower_that_is_far_behind_gets_one_snapshot_and_the_entries_after_it():
    cluster, _ = led(Tiny)
    late = follower(cluster)
    cluster.partition({late})
    put(cluster, 50)
    assert messages(cluster, InstallSnapshot) <= 1
    since = len(cluster.trace)
    cluster.heal()
    cluster.run(0.4)
    assert messages(cluster, InstallSnapshot, since) == 1
    assert cluster.nodes[late].store == {"x": 50}
    assert (
        cluster.nodes[late].last_log_index() == cluster.nodes[leader_of(cluster)].last_log_index()
    )


@pytest.mark.usefixtures("slow")
def test_client_sessions_survive_a_restart_from_snapshots():
    cluster, _ = led(Tiny)
    client = cluster.client("c9")
    client.call(leader_of(cluster), Append(key="y", value="a", serial=1))
    put(cluster, 30)
    for server in cluster.ids:
        cluster.crash(server)
    for server in cluster.ids:
        cluster.restart(server)
    cluster.run(1.0)
    assert client.call(leader_of(cluster), Append(key="y", value="a", serial=1)) == Done()
    assert client.call(leader_of(cluster), Get(key="y")) == Value(value=["a"])
    assert client.call(leader_of(cluster), Get(key="x")) == Value(value=30)


def snapshot(index: int, term: int, value: str) -> InstallSnapshot:
    return InstallSnapshot(
        term=9,
        leader="n2",
        number=1,
        snapshot=Snapshot(
            last_index=index, last_term=term, members=[["n1", "n2", "n3"]], store={"x": value}
        ),
    )


def test_a_snapshot_takes_the_place_of_a_log_that_lacks_its_last_entry():
    cluster = one_server(raft.Raft)
    ask(cluster, append(2, 1, 1, 2))
    assert ask(cluster, snapshot(3, 5, "new")).match_index == 3
    node = cluster.nodes["n1"]
    assert (node.log, node.discarded, node.commit_index, node.store) == ([], 3, 3, {"x": "new"})
    cluster.restart("n1")
    assert (cluster.nodes["n1"].last_log_index(), cluster.nodes["n1"].store) == (3, {"x": "new"})


def test_entries_after_a_snapshot_that_the_log_contains_are_kept():
    cluster = one_server(raft.Raft)
    ask(cluster, append(2, 1, 1, 2, 2))
    assert ask(cluster, snapshot(2, 1, "new")).success
    assert (terms(cluster), cluster.nodes["n1"].commit_index) == ([1, 1, 2, 2], 2)


def test_a_delayed_snapshot_does_not_roll_back_the_state():
    cluster = one_server(raft.Raft)
    ask(cluster, snapshot(8, 5, "new"))
    assert ask(cluster, snapshot(4, 3, "old")).success
    assert (cluster.nodes["n1"].last_applied, cluster.nodes["n1"].store) == (8, {"x": "new"})


def test_entries_that_a_snapshot_covers_may_arrive_again():
    cluster = one_server(raft.Raft)
    ask(cluster, snapshot(3, 2, "new"))
    answer = ask(cluster, append(9, 1, 1, 2, 3))
    assert (answer.success, answer.match_index, terms(cluster)) == (True, 4, [3])


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("write", range(1, 9))
def test_a_crash_between_any_two_writes_of_a_snapshot_does_no_harm(write):
    cluster, _ = led(Tiny)
    put(cluster, 4)
    victim = follower(cluster)
    cluster.inject([Fault(cluster.now + 0.001, "crash", victim, when=("write", victim, write))])
    put(cluster, 10, first=5)
    cluster.restart(victim)
    put(cluster, 10, first=15)
    cluster.run(0.3)
    assert cluster.nodes[victim].store == {"x": 24}


# --- a leader that works is left in peace


@pytest.mark.usefixtures("slow")
def test_a_server_that_was_cut_off_comes_back_without_an_election():
    cluster, leader = led(raft.Raft, size=5)
    term = cluster.nodes[leader].term
    away = follower(cluster)
    cluster.partition({away})
    cluster.run(3.0)
    assert cluster.nodes[away].term == term  # it asked, and nobody said yes
    cluster.heal()
    cluster.run(1.0)
    assert (leader_of(cluster), cluster.nodes[leader].term) == (leader, term)


def test_a_server_that_hears_a_leader_ignores_vote_requests():
    cluster, leader = led(raft.Raft)
    term = cluster.nodes[leader].term
    request = RequestVote(term=term + 5, candidate="n9", last_log_index=99, last_log_term=99)
    for server in cluster.ids:
        answer = ask(cluster, request, server)
        assert (answer.granted, cluster.nodes[server].term) == (False, term)


def test_pre_votes_that_come_late_do_not_unseat_a_new_leader():
    """A candidate asks for pre-votes again, and wins its election before they arrive."""
    cluster = one_server(raft.Raft)
    node = cluster.nodes["n1"]
    node.pre_vote(raft.PreVote(term=1, granted=True), "n2")
    node.start_election()
    node.vote(raft.Vote(term=1, granted=True), "n2")
    node.pre_vote(raft.PreVote(term=2, granted=True), "n3")
    assert (node.role, node.term) == ("leader", 1)


def test_a_leader_that_has_lost_its_majority_steps_down():
    cluster, leader = led(raft.Raft, size=5)
    cluster.partition({leader, follower(cluster)})
    cluster.run(0.7)
    assert cluster.nodes[leader].role == "follower"


# --- changes of membership (chapter 4)


def change(cluster: Cluster, message, timeout: float = 3.0):
    answer = cluster.client("operator").call(leader_of(cluster), message, timeout=timeout)
    cluster.run(0.1)
    return answer


@pytest.mark.usefixtures("slow")
def test_a_new_server_catches_up_becomes_a_member_and_can_save_the_cluster():
    cluster, _ = led(Tiny)
    put(cluster, 40)
    cluster.add("n4", peers=["n1"])
    cluster.run(1.0)
    assert cluster.nodes["n4"].role == "follower"
    assert change(cluster, AddServer(server="n4")) == Done()
    assert {str(node.members) for node in cluster.nodes.values()} == {"[['n1', 'n2', 'n3', 'n4']]"}
    assert change(cluster, AddServer(server="n4")) == Done()  # asked again, nothing happens
    cluster.crash(next(id for id in cluster.ids if id not in ("n4", leader_of(cluster))))
    put(cluster, 3, first=41)  # three of four
    assert cluster.nodes["n4"].last_applied > 40


def test_a_server_that_does_not_answer_or_does_not_exist_is_not_added():
    cluster, _ = led(raft.Raft)
    cluster.add("n4")
    cluster.crash("n4")
    assert change(cluster, AddServer(server="n4")) == Done(result=False)
    assert change(cluster, AddServer(server="n44")) == Done(result=False)
    assert change(cluster, RemoveServer(server=follower(cluster))) == Done()


def test_a_leader_that_is_removed_leaves_once_the_others_have_agreed():
    cluster, old = led(raft.Raft)
    assert change(cluster, RemoveServer(server=old)) == Done()
    cluster.run(1.0)
    new = leader_of(cluster)
    assert new != old and old not in cluster.nodes[new].members[0]
    term = cluster.nodes[new].term
    cluster.run(2.0)
    assert cluster.nodes[new].term == term  # and it disturbs nobody
    cluster.remove(old)
    put(cluster, 3)


def test_a_removed_leader_can_be_added_again():
    cluster, leader = led(raft.Raft, latency=0.001)
    cluster.nodes[leader].members = [[id for id in cluster.ids if id != leader]]
    assert change(cluster, AddServer(server=leader)) == Done()
    assert leader_of(cluster) == leader and cluster.nodes[leader].members == [list(cluster.ids)]


def test_a_cluster_shrinks_to_one_and_grows_again():
    cluster, leader = led(raft.Raft)
    for server in cluster.ids:
        assert server == leader or change(cluster, RemoveServer(server=server)) == Done()
    put(cluster, 2)
    assert change(cluster, RemoveServer(server=leader)) == Done(result=False)
    for server in cluster.ids:
        assert change(cluster, AddServer(server=server)) == Done()
    put(cluster, 2, first=3)


@pytest.mark.usefixtures("slow")
def test_all_members_are_replaced_at_once_and_clients_go_on():
    cluster, _ = led(Tiny)
    put(cluster, 20)
    new = ["n4", "n5", "n6"]
    for server in new:
        cluster.add(server, peers=["n1"])
    assert change(cluster, ChangeMembers(members=new)) == Done()
    for old in ("n1", "n2", "n3"):
        cluster.remove(old)
    cluster.run(1.0)
    put(cluster, 5, first=21)
    assert leader_of(cluster) in new


def test_during_a_joint_change_each_group_needs_a_majority_of_its_own():
    cluster, leader = led(raft.Raft)
    node = cluster.nodes[leader]
    node.members = [["n1", "n2", "n3"], ["n3", "n4", "n5", "n6", "n7"]]
    assert node.is_majority({"n1", "n3", "n4", "n5"})
    assert not node.is_majority({"n1", "n2", "n3", "n4"})
    assert not node.is_majority({"n3", "n4", "n5", "n6", "n7"})


def test_a_change_waits_until_the_one_before_is_committed():
    cluster, leader = led(raft.Raft, size=5)
    gone = [id for id in cluster.ids if id != leader]
    cluster.partition({leader, gone[0]})  # too few to commit anything
    for client, server in zip(("Ann", "Bob"), gone[2:], strict=True):
        cluster.client(client).invoke(leader, RemoveServer(server=server))
        cluster.run(0.05)
    assert cluster.nodes[leader].members == [sorted([leader, *gone[:2], gone[3]])]
    cluster.heal()
    cluster.run(0.2)
    assert cluster.nodes[leader].members == [sorted([leader, *gone[:2]])]


# --- reads (section 6.4)


def test_reads_add_nothing_to_the_log():
    cluster, leader = led(raft.Raft)
    put(cluster, 1)
    before = cluster.nodes[leader].last_log_index()
    assert cluster.client("c1").call(leader, Get(key="x")) == Value(value=1)
    assert cluster.nodes[leader].last_log_index() == before


def test_one_round_of_heartbeats_is_enough_for_many_reads():
    cluster, leader = led(raft.Raft)
    since = len(cluster.trace)
    readers = [cluster.client(f"r{number}") for number in range(50)]
    asked = [reader.invoke(leader, Get(key="x")) for reader in readers]
    cluster.run(0.12)
    assert all(operation.outcome == "ok" for operation in asked)
    assert messages(cluster, raft.AppendEntries, since) <= 16


def test_a_leader_that_was_replaced_without_knowing_it_does_not_answer_reads():
    cluster, old = led(raft.Raft)
    put(cluster, 1)
    cluster.partition({old})
    read = cluster.client("c2").invoke(old, Get(key="x"), timeout=2.0)
    cluster.run(2.0)
    assert read.outcome == "info" or isinstance(read.reply, Refused)


def test_with_a_lease_a_read_needs_no_message_to_the_others():
    cluster, leader = led(raft.RaftWithLeases)
    cluster.run(until=lambda cluster: cluster.nodes[leader].has_lease(), limit=0.1)
    since = len(cluster.trace)
    read = cluster.client("c1").invoke(leader, Get(key="x"))
    cluster.run(until=lambda cluster: read.outcome == "ok", limit=0.1)
    assert messages(cluster, raft.AppendEntries, since) <= 2  # the heartbeats that were due anyway
    cluster.partition({leader})
    cluster.run(0.15)
    assert not cluster.nodes[leader].has_lease()


def test_the_small_variant_of_the_scenarios_is_the_reference_itself():
    assert Small.__mro__[1] is raft.Raft
