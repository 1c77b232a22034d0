"""The challenges, the repair and the problems of the unit "Raft: leader election"."""

import pytest

from labkit import Cluster
from labkit.authoring import Attempt
from labkit.protocols.raft import RaftElection
from labkit.protocols.raft.invariants import election_safety, leader_of
from tests.harness.audit import every_nth, in_audit
from tests.harness.challenges import find_challenge, finder
from tests.harness.suites import COURSE
from tests.harness.units import failures_with_other_seeds, judge, passes, rejection, rematch

UNIT = "raft-election"
ONE_YES_SUFFICES = """
class Voter(Voter):
    def agreed(self, msg, sender):
        self.role = "leader"
"""


class ThreeVotes(RaftElection):
    def is_majority(self, servers):
        return len(servers) >= 3


def split_in_half(program):
    cluster = Cluster(program, size=6, seed=1, latency=0.001)
    cluster.partition({"n1", "n2", "n3"})
    cluster.run(1.0)
    return cluster


def test_half_of_the_servers_elect_nobody_or_else_two_leaders_in_a_term():
    assert leader_of(split_in_half(RaftElection)) is None
    assert election_safety(split_in_half(ThreeVotes).trace)


def test_an_isolated_follower_gains_forty_terms_and_deposes_the_leader():
    cluster = Cluster(RaftElection, size=5, seed=7)
    cluster.run(0.5)
    leader = cluster.nodes[leader_of(cluster)]
    follower = cluster.nodes[leader.peers[0]]
    cluster.partition({follower.id})
    cluster.run(9.0)
    assert follower.term - leader.term == pytest.approx(40, abs=3)
    cluster.heal()
    cluster.run(0.1)
    assert leader.role == "follower"


@pytest.mark.usefixtures("slow")
def test_a_vote_that_stops_only_an_isolated_server_is_rejected():
    code = ONE_YES_SUFFICES
    assert rematch(UNIT, "one vote each", code).kind == "stopped"
    assert "only 2 of 5 votes" in rejection(UNIT, "one vote each", code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("name", "goal", "moves", "reason"),
    [
        ("first to speak", 0, [("crash", "n1")], "No running server leads"),
        ("first to speak", 0, [("crash", "n2")], "Only n1 leads"),
        ("two leaders", 0, [], "no running server stands against it"),
        ("two leaders", 0, [("crash", "n1")], "forgets its role"),
        ("two leaders", 0, [("partition", ["n2"])], "only 1 of the 3 votes"),
        ("two leaders", 0, [("partition", ["n2", "n3"])], "only 2 of the 3 votes"),
        ("two leaders", 1, [("partition", ["n1", "n2"])], "lead different terms"),
        ("two leaders", 1, [("partition", ["n1"])], "lead different terms"),
        ("two leaders", 1, [("partition", ["n4", "n5"]), ("crash", "n1")], "No server leads"),
        ("two leaders", 2, [("partition", ["n4", "n5"])], "of the 3 votes"),
        ("two leaders", 2, [("set", "votes_needed", 4), ("partition", ["n1"])], "different terms"),
        ("two leaders", 2, [("set", "votes_needed", 4), ("partition", ["n1", "n2"])], "3 of the 4"),
        ("two leaders", 2, [("set", "votes_needed", 2), ("partition", ["n1"])], "different terms"),
    ],
)
def test_a_wrong_attempt_is_explained(name, goal, moves, reason):
    attempt = Attempt(find_challenge(name), goal, find=finder(COURSE.unit(UNIT)))
    if attempt.prompt is None:
        attempt.next_turn()
    for move in moves:
        attempt.make(*move)
    attempt.finish()
    assert reason in attempt.loss.reason
    assert not attempt.loss.is_bad_luck


def hold_two_elections(attempt, side):
    attempt.partition(side)
    attempt.crash("n1")
    attempt.finish()


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("side", [("n2", "n5"), ("n3", "n5"), ("n4", "n5")])
def test_a_split_vote_is_bad_luck_and_the_same_moves_win_after_rewinding(side):
    losses = 0
    for heartbeats in range(8):
        attempt = Attempt(find_challenge("two leaders"), 2, values={"votes_needed": 2})
        attempt.run(heartbeats * RaftElection.HEARTBEAT)
        hold_two_elections(attempt, side)
        if attempt.loss is not None:
            losses += 1
            assert attempt.loss.is_bad_luck and "The vote was split" in attempt.loss.reason
            attempt = attempt.before_loss()
            attempt.reseed(losses)
            hold_two_elections(attempt, side)
        assert attempt.achievement
    assert losses


def test_a_stopped_attack_is_told_what_happened_instead():
    assert "n1 stood for election without winning" in rematch(UNIT, "one vote each").reason


VOTER = """
class Voter(Voter):
    since = 0

    def asked(self, msg, sender):
        if {}:
            self.voted_for = sender
            self.since = self.now
            self.send(sender, Vote())
"""
YIELDS_TO_A_LOWER_ID = """
class Voter(Candidate):
    @on(RequestVote)
    def asked(self, msg, sender):
        is_tied = self.voted_for == self.id and len(self.votes) == 1
        if self.voted_for is None or (is_tied and sender < self.id):
            self.voted_for = sender
            return Vote()

    @on(Vote)
    def agreed(self, msg, sender):
        self.votes.add(sender)
        if len(self.votes) >= 3:
            self.role = "leader"
"""
IGNORES_LATE_VOTES = """
class Voter(Voter):
    def agreed(self, msg, sender):
        if self.now < 100:
            super().agreed(msg, sender)
"""
# Answers that are right for the story's data only, and what they are told.
LUCKY = [
    ("one vote each", VOTER.format("not self.voted_for or 0 < self.since < self.now - 5"), "both"),
    ("one vote each", VOTER.format("not self.voted_for and self.now < 0.15"), "Vote"),
    ("one vote each", VOTER.format("not self.voted_for and sender != 'n4'"), "vote"),
    ("one vote each", YIELDS_TO_A_LOWER_ID, "voted for both"),
]
# Answers that fail only in rare or extreme runs.
RARELY_WRONG = [
    in_audit(
        "one vote each", VOTER.format("not self.voted_for or self.now > self.since + 3600"), "both"
    ),
    in_audit("one vote each", IGNORES_LATE_VOTES, "did not become leader"),
]
ASKS_AGAIN_ON_A_TIMER = """
class Voter(Candidate):
    def start(self):
        super().start()
        self.every(0.05, self.ask_again)

    def ask_again(self):
        if self.role == "candidate":
            for peer in self.peers:
                if peer not in self.votes:
                    self.send(peer, RequestVote())

    @on(RequestVote)
    def asked(self, msg, sender):
        if self.voted_for in (None, sender):
            self.voted_for = sender
            self.send(sender, Vote())

    @on(Vote)
    def counted(self, msg, sender):
        self.votes |= {sender}
        if self.role == "candidate" and 2 * len(self.votes) > len(self.peers) + 1:
            self.role = "leader"
"""
OTHER_STYLES = [
    ("one vote each", VOTER.format("self.voted_for in (None, sender)")),
    ("one vote each", ASKS_AGAIN_ON_A_TIMER),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code", "expected"), [*every_nth(3, LUCKY), *RARELY_WRONG])
def test_an_answer_that_is_right_by_luck_is_rejected(step, code, expected):
    assert expected in rejection("raft-election", step, code)


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code"), OTHER_STYLES)
def test_a_correct_answer_in_another_style_passes_with_any_seed(step, code):
    assert passes(judge("raft-election", step, code))
    assert failures_with_other_seeds("raft-election", step, code, count=105) == {}


NEEDS_EXACTLY_THREE = """
class Voter(Voter):
    @on(Vote)
    def agreed(self, msg, sender):
        self.votes.add(sender)
        self.role = "leader" if len(self.votes) == 3 else "candidate"
"""


@pytest.mark.usefixtures("slow")
def test_the_winner_must_stay_the_leader():
    verdict = rejection("raft-election", "one vote each", NEEDS_EXACTLY_THREE)
    assert "its role at the end" in verdict
