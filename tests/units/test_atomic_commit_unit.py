"""The guarantees and the problems of the unit atomic-commit."""

import pytest

from labkit import Cluster
from labkit.check import Past
from tests.harness.plays import NEXT, play
from tests.harness.units import judge, passes, solved, violations

DECIDES_ALONE = """
class Cooperative(Cooperative):
    def decide(self, theirs):
        return "committed" if self.state == "ready" else "aborted"
"""
ONE_TRIP = """
class OneTrip(Node):
    async def start(self):
        votes = [await self.call(peer, CanYou(trip=1), timeout=None) for peer in self.peers]
        self.broadcast(Decided(trip=1, go=No() not in votes))

class Full(Holding):
    def start(self):
        super().start()
        self.booked = [0] * 80
"""
FINITE_TIMEOUT = """
class Careful(Agency):
    async def arrange(self, trip):
        votes = [await self.call(peer, CanYou(trip=trip), timeout=1.0) for peer in self.peers]
        self.broadcast(Decided(trip=trip, go=No() not in votes))
"""


@pytest.mark.usefixtures("slow")
def test_the_partition_does_not_crash_an_agency_that_was_accepted(capsys):
    for step in ("both or none", "bad luck"):
        assert passes(judge("atomic-commit", step, FINITE_TIMEOUT))
    assert "Traceback" not in "".join(capsys.readouterr())


@pytest.mark.usefixtures("slow")
def test_a_participant_cannot_go_by_its_own_state_alone():
    assert "aborted" in violations("atomic-commit", DECIDES_ALONE)


def trip_after_the_hotels_vote(**further_roles):
    names = solved("atomic-commit", ONE_TRIP)
    roles = {"agency": "OneTrip", "airline": "Holding", "hotel": "Holding"} | further_roles
    cluster = Cluster(nodes={id: names[role] for id, role in roles.items()}, latency=0.01)
    cluster.run(0.045)
    assert cluster.nodes["hotel"].held == [1]
    return cluster


@pytest.mark.usefixtures("slow")
def test_problem_1_a_vote_that_is_not_logged_gives_half_a_trip():
    cluster = trip_after_the_hotels_vote()
    cluster.restart("hotel")
    cluster.run(1.0)
    assert cluster.nodes["airline"].booked == [1]
    assert cluster.nodes["hotel"].booked == []


@pytest.mark.parametrize(("rental", "commits"), [("Holding", True), ("Full", False)])
def test_problem_2_a_majority_sees_the_same_under_both_decisions(rental, commits):
    cluster = trip_after_the_hotels_vote(rental=rental)
    cluster.partition({"airline", "hotel"})
    cluster.run(1.0)
    past = Past.of(cluster.trace)
    assert past.received("rental", "Decided")[0]["go"] == commits
    for company in ("airline", "hotel"):
        assert [message.kind for message in past.received(company)] == ["CanYou"]


@pytest.mark.parametrize(
    ("goal", "moves", "reason"),
    [
        (0, [NEXT, ("crash", "agency")], "The hotel never voted yes"),
        (0, [NEXT, NEXT, NEXT, ("crash", "agency")], "sent its decision, so both"),
        (0, [("crash", "agency")], "The hotel never voted yes"),
        (0, [NEXT, NEXT, ("crash", "hotel")], "The hotel has crashed"),
        (1, [NEXT, ("partition", "airline")], "The airline has voted yes, and knows no decision"),
        (1, [NEXT, NEXT, NEXT, ("partition", "hotel")], "It waits, and does not guess"),
        (1, [("partition", "agency")], "The airline never voted yes"),
        (2, [NEXT, NEXT, ("partition", "hotel")], "Neither company received PreCommit"),
        (2, [NEXT, NEXT, NEXT, ("crash", "agency")], "so both committed"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(goal, moves, reason):
    assert reason in play("atomic-commit", "half a trip", goal, moves).loss.reason
