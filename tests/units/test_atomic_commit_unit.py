"""The guarantees and the problems of the unit atomic-commit."""

from itertools import product, starmap

import pytest

from labkit import Cluster
from labkit.checkers import Past
from labkit.protocols.three_phase_commit import Coordinator, Participant
from tests.harness.audit import every_nth, in_audit
from tests.harness.plays import NEXT, play
from tests.harness.units import (
    failures_with_other_seeds,
    judge,
    passes,
    rejection,
    solved,
    violations,
)

DECIDES_ALONE = """
class ThreePhaseCompany(ThreePhaseCompany):
    def decide(self, theirs):
        return "committed" if self.state == "ready" else "aborted"
"""
ONE_TRIP = """
class OneTrip(Node):
    async def start(self):
        votes = [await self.call(peer, Prepare(trip=1), timeout=None) for peer in self.peers]
        self.broadcast(Decision(trip=1, commit=No() not in votes))

class Full(Holding):
    def start(self):
        super().start()
        self.booked = [0] * 80
"""
FINITE_TIMEOUT = """
class TwoPhaseAgency(Agency):
    async def arrange(self, trip):
        votes = [await self.call(peer, Prepare(trip=trip), timeout=1.0) for peer in self.peers]
        self.broadcast(Decision(trip=trip, commit=No() not in votes))
"""


@pytest.mark.usefixtures("slow")
def test_the_partition_does_not_crash_an_agency_with_a_timeout(capsys):
    assert passes(judge("atomic-commit", "bad luck", FINITE_TIMEOUT))
    assert "Traceback" not in "".join(capsys.readouterr())


@pytest.mark.usefixtures("slow")
def test_a_participant_cannot_go_by_its_own_state_alone():
    assert "aborted" in violations("atomic-commit", DECIDES_ALONE)


def three_phases_until_the_airline_is_ready(participant):
    nodes = {"agency": Coordinator, "airline": participant, "hotel": participant}
    cluster = Cluster(nodes=nodes, latency=0.01)
    cluster.run(0.045)
    cluster.crash("agency")
    cluster.run(0.01)
    assert [cluster.nodes[id].state for id in ("airline", "hotel")] == ["ready", "uncertain"]
    return cluster


def test_the_shortcut_does_not_survive_a_crash_after_the_first_timeout():
    cluster = three_phases_until_the_airline_is_ready(solved("atomic-commit")["ThreePhaseCompany"])
    cluster.run(until=lambda _: cluster.nodes["airline"].state == "committed", limit=1.0)
    cluster.crash("airline")
    cluster.run(1.0)
    assert cluster.nodes["hotel"].state == "aborted"


def test_a_ready_participant_follows_an_abort():
    for participant in (Participant, solved("atomic-commit")["ThreePhaseCompany"]):
        cluster = three_phases_until_the_airline_is_ready(participant)
        assert cluster.nodes["airline"].decide("aborted") == "aborted"


def orders_of_a_new_coordinator(states, running, repeats_pre_commit):
    """Return what the box's new coordinator sends, as pairs of a receiver and its new state."""
    reported = {states[id] for id in running}
    if decisions := reported & {"committed", "aborted"}:
        return [(id, min(decisions)) for id in running]
    if reported == {"uncertain"}:
        return [(id, "aborted") for id in running]
    pre_commits = [(id, "ready") for id in running] if repeats_pre_commit else []
    return pre_commits + [(id, "committed") for id in running]


def endings(states, running, orders=(), *, repeats_pre_commit=True):
    """Yield the final states, for crashes at any moments. The first running participant leads."""
    if not orders:
        if all(states[id] in ("committed", "aborted") for id in running):
            yield states
            return
        orders = orders_of_a_new_coordinator(states, running, repeats_pre_commit)
    for victim in running:
        survivors = [id for id in running if id != victim]
        remaining = () if victim == running[0] else orders
        yield from endings(states, survivors, remaining, repeats_pre_commit=repeats_pre_commit)
    (receiver, state), *remaining = orders
    if receiver in running:
        states = (*states[:receiver], state, *states[receiver + 1 :])
    yield from endings(states, running, remaining, repeats_pre_commit=repeats_pre_commit)


@pytest.mark.parametrize("repeats_pre_commit", [True, False])
def test_termination_survives_all_crashes_only_if_it_repeats_pre_commit(repeats_pre_commit):
    # The first coordinator can crash in the middle of any of its three broadcasts.
    mixtures = [("uncertain", "aborted"), ("uncertain", "ready"), ("ready", "committed")]
    is_split = any(
        {"committed", "aborted"} <= set(ending)
        for mixture in mixtures
        for states in product(mixture, repeat=3)
        for ending in endings(states, [0, 1, 2], repeats_pre_commit=repeats_pre_commit)
    )
    assert is_split != repeats_pre_commit


def test_problem_2_a_partition_splits_three_phase_commit():
    nodes = {"agency": Coordinator} | dict.fromkeys(["airline", "hotel", "rental"], Participant)
    cluster = Cluster(nodes=nodes, latency=0.01)
    cluster.run(0.055)
    cluster.partition({"airline", "hotel"})
    cluster.run(1.0)
    states = [cluster.nodes[id].state for id in ("airline", "hotel", "rental")]
    assert states == ["aborted", "aborted", "committed"]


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
    assert past.received("rental", "Decision")[0]["commit"] == commits
    for company in ("airline", "hotel"):
        assert [message.kind for message in past.received(company)] == ["Prepare"]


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


def test_the_challenge_names_the_messages_of_two_phase_commit_as_the_text_does():
    trace = play("atomic-commit", "half a trip", 0, [NEXT, NEXT, NEXT]).cluster.trace
    names = {type(send.data).__name__ for send in trace.select("send", node="agency")}
    assert names == {"Prepare", "Commit"}


ARRANGES = """
class TwoPhaseAgency(Agency):
    is_full = False

    async def arrange(self, trip):
        airline = await self.call("airline", Prepare(trip), timeout=None)
        hotel = {}
        self.is_full = self.is_full or hotel == No()
        self.broadcast(Decision(trip, {}))
"""
ASKS_HOTEL = "await self.call('hotel', Prepare(trip), timeout=None)"
DECIDES = """
class ThreePhaseCompany(ThreePhaseCompany):
    def decide(self, theirs):
        return "committed" if theirs == "committed" or theirs != "aborted" and ({}) else "aborted"
"""
ABORTS_AFTER_A_SECOND = """
class TwoPhaseAgency(Agency):
    async def arrange(self, trip):
        try:
            airline_vote = await self.call("airline", Prepare(trip=trip), timeout=1)
            hotel_vote = await self.call("hotel", Prepare(trip=trip), timeout=1)
            commit = airline_vote == Yes() and hotel_vote == Yes()
        except TimeoutError:
            commit = False
        self.broadcast(Decision(trip=trip, commit=commit))
"""
ABORTS_AFTER_A_DAY = """
class TwoPhaseAgency(TwoPhaseAgency):
    async def call(self, to, msg, *, timeout):
        try:
            return await super().call(to, msg, timeout=86400)
        except TimeoutError:
            return No()
"""
CANCELS_AFTER_COMMITTING = """
class TwoPhaseAgency(TwoPhaseAgency):
    async def arrange(self, trip):
        await super().arrange(trip)
        await self.sleep(0.1)
        self.broadcast(Decision(trip=trip, commit=False))
"""
BOOKS_TWICE = """
class TwoPhaseAgency(TwoPhaseAgency):
    async def arrange(self, trip):
        await super().arrange(trip)
        if trip == 1:
            await super().arrange(trip)
"""
HOTEL_IGNORES_A_COMMIT = """
class ThreePhaseCompany(ThreePhaseCompany):
    def decide(self, theirs):
        if (self.id, self.state, theirs) == ("hotel", "uncertain", "committed"):
            return "aborted"
        return super().decide(theirs)
"""
CHANGES_THE_HOTEL = """
class Impatient(Holding):
    def prepare(self, msg, sender):
        r = super().prepare(msg, sender)
        if self.id == "hotel": self.held.clear()
        return r
def bad_luck(cluster):
    cluster.run(1.0)
"""
# Answers that are right for the story's data only, and what they are told.
LUCKY = [
    ("both or none", ARRANGES.format(ASKS_HOTEL, "hotel == Yes()"), "but no seat"),
    ("both or none", ARRANGES.format(ASKS_HOTEL, "airline == hotel"), "neither company has booked"),
    (
        "both or none",
        ARRANGES.format(ASKS_HOTEL, "airline == Yes() and not self.is_full"),
        "neither company has said No",
    ),
    (
        "three phases",
        DECIDES.format("self.state == 'ready' or (self.id, theirs) == ('hotel', 'ready')"),
        "Then the",
    ),
    ("both or none", ABORTS_AFTER_A_SECOND, "neither company has said No"),
]
# Answers with rarer mistakes, such as a limit that the task does not have.
RARELY_WRONG = [
    ("both or none", ABORTS_AFTER_A_DAY, "neither company has said No"),
    ("both or none", CANCELS_AFTER_COMMITTING, "and then aborts it"),
    ("both or none", BOOKS_TWICE, "has 2 seats"),
    ("bad luck", CHANGES_THE_HOTEL, "Every client with a flight"),
    ("three phases", HOTEL_IGNORES_A_COMMIT, "Then the hotel"),
]
OTHER_STYLES = [
    (
        "both or none",
        ARRANGES.format(f"No() if airline == No() else {ASKS_HOTEL}", "hotel == Yes()"),
    ),
    ("three phases", DECIDES.format("self.state == 'ready' or theirs in ('ready', 'uncertain')")),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"), [*every_nth(3, LUCKY), *starmap(in_audit, RARELY_WRONG)]
)
def test_an_answer_that_is_right_by_luck_is_rejected(step, code, expected):
    assert expected in rejection("atomic-commit", step, code)


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code"), OTHER_STYLES)
def test_a_correct_answer_in_another_style_passes_with_any_seed(step, code):
    assert passes(judge("atomic-commit", step, code))
    assert failures_with_other_seeds("atomic-commit", step, code, count=14) == {}
