"""The reference Raft does what the paper says (Ongaro and Ousterhout 2014, sections 5 and 8): with
the log alone, and complete.
"""

from itertools import pairwise

import pytest

from labkit import Cluster, Node
from labkit.protocols.raft import AppendEntries, Entry, Raft, RaftLog
from labkit.protocols.raft.invariants import leader_of
from labkit.protocols.raft.nodes import leadership
from labkit.protocols.raft.nodes import log as raft_log
from labkit.protocols.sessions import Append, Done, Get, Put, Refused, Value

REQUEST_VOTE = {RaftLog: raft_log.RequestVote, Raft: leadership.RequestVote}
both = pytest.mark.parametrize("protocol", [RaftLog, Raft], ids=["log", "complete"])


class Silent(Node):
    """A server that is there, and never answers."""


def one_server(protocol) -> Cluster:
    """A server whose two peers are silent. Anybody may speak in their names."""
    cluster = Cluster(nodes={"n1": protocol, "n2": Silent, "n3": Silent}, seed=1, latency=0.001)
    cluster.run(0.4)  # it misses its leader
    return cluster


def ask(cluster: Cluster, message, server="n1"):
    return cluster.client("c1").call(server, message)


def append(
    term: int, *terms: int, prev: tuple[int, int] = (0, 0), commit: int = 0
) -> AppendEntries:
    """Build a leader's request with entries of these terms, after the given index and term."""
    entries = [Entry(term=each) for each in terms]
    return AppendEntries(
        term=term,
        leader="n2",
        prev_log_index=prev[0],
        prev_log_term=prev[1],
        entries=entries,
        leader_commit=commit,
    )


def terms(cluster: Cluster, server: str = "n1") -> list[int]:
    return [entry.term for entry in cluster.nodes[server].log]


def led(protocol, size: int = 3, seed: int = 1, **options) -> tuple[Cluster, str]:
    """A cluster and its leader."""
    cluster = Cluster(protocol, size=size, seed=seed, **options)
    cluster.run(1.0)
    leader = leader_of(cluster)
    assert leader is not None
    return cluster, leader


def sent(cluster: Cluster, to: str, since: int = 0) -> int:
    """How many entries were sent to a server."""
    messages = [
        event.data
        for event in cluster.trace.select("send")
        if event.peer == to and event.seq >= since
    ]
    return sum(len(message.entries) for message in messages if isinstance(message, AppendEntries))


# --- terms and elections (sections 5.1, 5.2 and 5.4.1)


@both
def test_a_server_starts_as_a_follower_and_adopts_a_higher_term(protocol):
    cluster = Cluster(nodes={"n1": protocol, "n2": Silent}, latency=0.001)
    cluster.run(0.01)
    assert cluster.nodes["n1"].role == "follower"
    assert ask(cluster, append(7)).success
    assert (cluster.nodes["n1"].term, cluster.nodes["n1"].role, cluster.nodes["n1"].leader) == (
        7,
        "follower",
        "n2",
    )


@both
def test_a_leader_of_an_older_term_is_refused_and_told_the_term(protocol):
    cluster = one_server(protocol)
    ask(cluster, append(7))
    answer = ask(cluster, append(6, 6))
    assert (answer.success, answer.term, terms(cluster)) == (False, 7, [])


@both
def test_a_candidate_or_leader_gives_way_to_a_leader_of_its_own_term_or_a_higher_one(protocol):
    cluster, leader = led(protocol)
    term = cluster.nodes[leader].term
    ask(cluster, append(term + 1), leader)
    assert (cluster.nodes[leader].role, cluster.nodes[leader].term) == ("follower", term + 1)


@both
def test_a_vote_is_given_once_in_a_term_and_again_to_the_same_candidate(protocol):
    cluster = one_server(protocol)

    def vote(candidate):
        return ask(
            cluster,
            REQUEST_VOTE[protocol](term=9, candidate=candidate, last_log_index=0, last_log_term=0),
        )

    assert [vote("n2").granted, vote("n3").granted, vote("n2").granted] == [True, False, True]
    cluster.restart("n1")
    cluster.run(0.2)
    assert not vote("n3").granted


@both
@pytest.mark.parametrize(
    ("own", "index", "term", "granted"),
    [
        ([1], 1, 1, True),
        ([1], 2, 1, True),
        ([1, 1], 1, 1, False),
        ([1], 1, 2, True),
        ([1], 2, 2, True),
        ([1, 1], 1, 2, True),
        ([2], 1, 1, False),
        ([2], 2, 1, False),
        ([2, 2], 1, 1, False),
    ],
)
def test_a_vote_requires_a_log_that_is_at_least_as_up_to_date(protocol, own, index, term, granted):
    cluster = Cluster(nodes={"n1": protocol, "n2": Silent, "n3": Silent}, latency=0.001)
    ask(cluster, append(3, *own))
    cluster.run(0.16)
    request = REQUEST_VOTE[protocol](
        term=9, candidate="n2", last_log_index=index, last_log_term=term
    )
    assert ask(cluster, request).granted == granted


@pytest.mark.usefixtures("slow")
@both
def test_election_timeouts_differ_so_that_votes_are_rarely_split(protocol):
    alone = sum(
        len(
            {
                event.data["term"]
                for event in cluster.trace.select("state")
                if event.data.get("role") == "candidate"
            }
        )
        == 1
        for cluster in (Cluster(protocol, size=5, seed=seed) for seed in range(10))
        if cluster.run(1.0) is None
    )
    assert alone >= 6


@pytest.mark.usefixtures("slow")
@both
def test_one_leader_after_another_fails_and_each_time_another_takes_over(protocol):
    cluster, leader = led(protocol, size=5)
    for _ in range(5):
        old = leader
        cluster.crash(old)
        cluster.run(1.2)
        leader = leader_of(cluster)
        assert leader not in (None, old)
        cluster.restart(old)
        cluster.run(0.3)


# --- the log (sections 5.3 and 5.4.2)


@both
@pytest.mark.parametrize(
    ("prev", "success"),
    [
        ((0, 0), True),
        ((1, 1), True),
        ((2, 2), True),
        ((1, 2), False),
        ((2, 1), False),
        ((3, 3), False),
    ],
)
def test_a_follower_accepts_entries_only_if_it_has_the_preceding_one(protocol, prev, success):
    cluster = one_server(protocol)
    ask(cluster, append(2, 1, 2))
    assert ask(cluster, append(2, prev=prev)).success == success


@both
@pytest.mark.parametrize(
    ("prev", "new", "log"),
    [
        ((2, 2), [3], [1, 2, 3]),
        ((1, 1), [3, 4], [1, 3, 4]),
        ((0, 0), [1], [1, 2]),
        ((0, 0), [3], [3]),
    ],
)
def test_a_follower_replaces_what_conflicts_and_keeps_the_rest(protocol, prev, new, log):
    cluster = one_server(protocol)
    ask(cluster, append(2, 1, 2))
    assert ask(cluster, append(4, *new, prev=prev)).success
    assert terms(cluster) == log


@both
def test_a_follower_commits_what_the_leader_has_committed_as_far_as_their_logs_agree(protocol):
    cluster = one_server(protocol)
    ask(cluster, append(1, 1, 1, 1))
    assert ask(cluster, append(1, prev=(2, 1), commit=3)).match_index == 2
    assert cluster.nodes["n1"].commit_index == 2


FIGURE_7 = {
    "a": [1, 1, 1, 4, 4, 5, 5, 6, 6], "b": [1, 1, 1, 4], "c": [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 6],
    "d": [1, 1, 1, 4, 4, 5, 5, 6, 6, 6, 7, 7], "e": [1, 1, 1, 4, 4, 4, 4],
    "f": [1, 1, 1, 2, 2, 2, 3, 3, 3, 3, 3],
}  # fmt: skip


@both
@pytest.mark.parametrize("case", FIGURE_7)
def test_logs_converge_whatever_earlier_leaders_left_in_them(protocol, case):
    cluster = Cluster(protocol, size=3, seed=3, latency=0.001)
    cluster.partition({"n1"}, {"n2"}, {"n3"})
    for server, log in zip(
        cluster.ids,
        ([1, 1, 1, 4, 4, 5, 5, 6, 6, 6], FIGURE_7[case], [1, 1, 1, 4, 4, 5]),
        strict=True,
    ):
        ask(cluster, append(log[-1], *log), server)
    cluster.heal()
    cluster.run(1.5)
    logs = [terms(cluster, server) for server in cluster.ids]
    assert logs[0] == logs[1] == logs[2] and logs[0][:5] == [1, 1, 1, 4, 4]
    assert len({cluster.nodes[server].commit_index for server in cluster.ids} | {len(logs[0])}) == 1


@both
def test_a_leader_commits_nothing_without_a_majority(protocol):
    cluster, leader = led(protocol, size=5)
    cluster.partition({leader, next(id for id in cluster.ids if id != leader)})
    before = cluster.nodes[leader].commit_index
    assert cluster.client("c1").invoke(leader, Put(key="x", value=1, serial=1), timeout=0.25)
    cluster.run(0.25)
    assert cluster.nodes[leader].commit_index == before
    assert cluster.nodes[leader].last_log_index() == before + 1


@pytest.mark.usefixtures("slow")
@both
def test_forty_conflicting_entries_are_repaired_in_a_few_round_trips(protocol):
    cluster, old = led(protocol)
    cluster.partition({old})
    for number in range(40):
        cluster.client(f"lost{number}").invoke(old, Append(key="y", value=number), timeout=0.1)
    cluster.run(1.0)
    new = leader_of(cluster)
    for number in range(45):
        cluster.client(f"kept{number}").invoke(new, Append(key="y", value=number), timeout=0.1)
    cluster.run(0.2)
    assert cluster.nodes[old].last_log_index() > 40
    cluster.heal()
    since = len(cluster.trace)
    assert cluster.run(until=lambda cluster: terms(cluster, old) == terms(cluster, new), limit=0.5)
    assert (
        len([event for event in cluster.trace.select("deliver", node=new) if event.seq > since])
        <= 12
    )
    assert sent(cluster, old, since) < 120


@pytest.mark.usefixtures("slow")
@both
def test_each_command_is_sent_to_each_follower_about_once(protocol):
    cluster, leader = led(protocol)
    for number in range(50):
        assert (
            cluster.client("c1").call(leader, Put(key="x", value=number, serial=number + 1))
            == Done()
        )
    for server in cluster.ids:
        assert server == leader or 50 <= sent(cluster, server) <= 60


@pytest.mark.usefixtures("slow")
@both
def test_a_follower_that_is_down_is_not_sent_the_log_again_and_again(protocol):
    cluster, leader = led(protocol)
    down = next(id for id in cluster.ids if id != leader)
    cluster.crash(down)
    since = len(cluster.trace)
    for number in range(100):
        cluster.client("c1").call(leader, Put(key="x", value=number, serial=number + 1))
    assert sent(cluster, down, since) <= 5
    cluster.restart(down)
    cluster.run(0.5)
    assert cluster.nodes[down].last_log_index() == cluster.nodes[leader].last_log_index()


@both
def test_an_idle_leader_sends_heartbeats_and_nothing_else(protocol):
    cluster, _ = led(protocol)
    since = len(cluster.trace)
    cluster.run(2.0)
    assert (
        len([event for event in cluster.trace.select("send") if event.seq > since])
        <= 2 * 2 * 2.0 / 0.05 + 4
    )


# --- clients (section 8)


@both
def test_a_command_that_is_repeated_takes_effect_once_also_after_all_have_restarted(protocol):
    cluster, leader = led(protocol)
    client = cluster.client("c1")
    assert client.call(leader, Append(key="y", value="a", serial=1)) == Done()
    for server in cluster.ids:
        cluster.restart(server)
    cluster.run(1.2)
    leader = leader_of(cluster)
    assert client.call(leader, Append(key="y", value="a", serial=1)) == Done()
    assert client.call(leader, Get(key="y")) == Value(value=["a"])


@both
def test_a_deposed_leader_never_redirects_clients_to_itself(protocol):
    cluster, old = led(protocol)
    cluster.partition({old})
    cluster.run(1.0)
    cluster.heal()
    cluster.run(0.5)
    new = leader_of(cluster)
    assert new != old
    assert cluster.client("c1").call(old, Get(key="x")) == Refused(leader=new)


@both
def test_terms_and_indexes_of_a_log_only_grow(protocol):
    cluster, leader = led(protocol)
    cluster.crash(leader)
    cluster.run(1.0)
    assert all(one <= other for one, other in pairwise(terms(cluster, leader_of(cluster))))
