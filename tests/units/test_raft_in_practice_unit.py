"""The tasks and the problems of the unit "Raft: compaction, membership and reads"."""

from itertools import combinations, product

import pytest

from labkit import Cluster
from labkit.protocols.raft import Raft, RaftLog, RaftWithLeases, RaftWithPreVote
from labkit.protocols.raft.invariants import leader_of
from labkit.protocols.sessions import Get, Put
from tests.harness.audit import every_nth, in_audit
from tests.harness.units import failures_with_other_seeds, judge, passes, rejection

WAITS_FOR_A_THIRD_LEADER = """
def bad_luck(cluster, model_answer=bad_luck):
    model_answer(cluster)
    next_leader(cluster)
"""


@pytest.mark.usefixtures("slow")
def test_a_counterexample_may_wait_for_a_leader_that_never_comes():
    assert passes(judge("raft-in-practice", "two changes", WAITS_FOR_A_THIRD_LEADER))


class SkipsStepOne(Raft):
    def become_leader(self):
        super().become_leader()
        self._own_index = 0


def test_a_lease_ends_twenty_milliseconds_after_slow_replies():
    cluster = Cluster(RaftWithLeases, size=3, seed=2, latency=0.005)
    cluster.run(0.5)
    leader = cluster.nodes["n1"]
    cluster.link(None, "n1", one_way=True, latency=0.095)
    cluster.run(0.3)
    cluster.run(until=lambda cluster: not leader.has_lease(), limit=1.0)
    cluster.run(until=lambda cluster: leader.has_lease(), limit=1.0)
    cluster.partition({"n1"})
    cluster.run(0.019)
    assert leader.has_lease()
    cluster.run(0.002)
    assert not leader.has_lease()


@pytest.mark.parametrize(("program", "price"), [(SkipsStepOne, 220), (Raft, 250)])
def test_a_new_leader_reads_an_old_price_unless_it_first_commits_an_entry(program, price):
    cluster = Cluster(program, size=3, seed=2, latency=0.005)
    cluster.run(0.5)
    ann = cluster.client("ann")
    cluster.link("ann", latency=0.001)
    ann.call("n1", Put(key="espresso", value=220, serial=1))
    cluster.run(0.1)
    cluster.link("n1", "n3", cut=True)
    ann.call("n1", Put(key="espresso", value=250, serial=2))
    cluster.crash("n1")
    cluster.run(until=lambda cluster: cluster.nodes["n2"].role == "leader", limit=3.0)
    assert ann.call("n2", Get(key="espresso")).value == price


class IgnoresCandidates(RaftWithPreVote):
    """Like etcd 3.4: no pre-vote, but a server that hears a leader ignores requests for votes."""

    def start_election(self):
        self.stand()


def cut_a_link_of_the_leader(program, seed):
    """Return three servers, their leader, and the follower that can still reach both others."""
    cluster = Cluster(program, size=3, seed=seed)
    cluster.run(1.5)
    leader = cluster.nodes[leader_of(cluster)]
    cut_off, middle = leader.peers
    cluster.link(leader.id, cut_off, cut=True)
    return cluster, leader, middle


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("seed", range(5))
def test_a_cut_link_disturbs_plain_raft_only_until_the_middle_server_wins(seed):
    cluster, _, middle = cut_a_link_of_the_leader(RaftLog, seed)
    cluster.run(3.0)
    term = cluster.nodes[middle].term
    cluster.run(1.0)
    assert leader_of(cluster) == middle
    assert cluster.nodes[middle].term == term


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize(
    ("program", "is_deposed"), [(IgnoresCandidates, True), (RaftWithPreVote, False)]
)
def test_both_remedies_survive_a_cut_but_only_pre_vote_survives_its_end(program, is_deposed, seed):
    cluster, leader, _ = cut_a_link_of_the_leader(program, seed)
    term = leader.term
    cluster.run(2.0)
    assert (leader.role, leader.term) == ("leader", term)
    cluster.heal()
    cluster.run(0.3)
    assert (leader.term > term) == is_deposed


def test_only_a_change_of_one_server_makes_all_majorities_overlap():
    def can_be_disjoint(old_size, new_size):
        old_quorums = combinations(range(old_size), old_size // 2 + 1)
        new_quorums = combinations(range(new_size), new_size // 2 + 1)
        return any(set(old).isdisjoint(new) for old, new in product(old_quorums, new_quorums))

    assert not any(can_be_disjoint(size, size + 1) for size in range(1, 8))
    assert can_be_disjoint(3, 5)


TILL = """
class Tidy(Tidy):
    def start(self):
        self.number, sold = self.disk.get("snapshot", (0, {{}}))
        self.sold = {sold}
        self.log = self.disk.get("log", [])
        for number, drink in {replayed}:
            self.count(number, drink)
"""
NEWER = "[order for order in self.log if order[0] > self.number]"
RULE = "class Fixed(Published):\n    def may_change(self): return super().may_change() and {}"
COMPACTS = """
class Tidy(Tidy):
    def compact(self):
        {first}
        self.disk["snapshot"] = {snapshot}
        self.log = self.disk["log"] = {log}
"""
REMEMBERS_AN_EARLIER_TERM = """
class Fixed(Published):
    has_committed = False

    def may_change(self):
        self.has_committed |= self.term_at(self.commit_index) == self.term
        return super().may_change() and self.has_committed
"""


def compacts(first="", snapshot="self.number, self.sold", log="[]"):
    return "tidy up", COMPACTS.format(first=first, snapshot=snapshot, log=log)


# Answers that are right for the story's data only, and what they are told.
LUCKY = [
    ("tidy up", TILL.format(sold="{'tea': self.number}", replayed=NEWER), "the till"),
    (
        "one line",
        RULE.format("(self.term == 1 or self.term_at(self.commit_index) > 1)"),
        "should return",
    ),
    ("tidy up", TILL.format(sold="sold", replayed="self.log * (len(self.log) != 10)"), "the till"),
    (
        "tidy up",
        TILL.format(sold="sold", replayed="[o for o in self.log if o[0] > min(self.number, 10)]"),
        "the till",
    ),
]
# Answers that fail only in rare or extreme runs.
RARELY_WRONG = [
    in_audit(*compacts(log="self.log[-3:]"), "still holds"),
    in_audit(*compacts(snapshot="self.number % 100, self.sold"), "restart"),
    in_audit(*compacts(snapshot="self.number, dict(list(self.sold.items())[:10])"), "has counted"),
    in_audit(*compacts(first="self.disk[f'orders to {self.number}'] = self.log"), "disk holds"),
    in_audit("one line", REMEMBERS_AN_EARLIER_TERM, "should return False"),
]
OTHER_STYLES = [
    compacts(first="self.disk['backup'] = self.disk.get('snapshot')"),
    ("tidy up", TILL.format(sold="dict(sold)", replayed=NEWER)),
    ("one line", RULE.format("self.term in map(self.term_at, range(1, self.commit_index + 1))")),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code", "expected"), [*every_nth(3, LUCKY), *RARELY_WRONG])
def test_an_answer_that_is_right_by_luck_is_rejected(step, code, expected):
    assert expected in rejection("raft-in-practice", step, code)


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code"), OTHER_STYLES)
def test_a_correct_answer_in_another_style_passes_with_any_seed(step, code):
    assert passes(judge("raft-in-practice", step, code))
    assert failures_with_other_seeds("raft-in-practice", step, code, count=10) == {}
