"""The tasks and the problems of the unit "Paxos"."""

import pytest

from labkit import Cluster
from labkit.authoring import Attempt
from tests.harness.challenges import find_challenge
from tests.harness.plays import NEXT, play
from tests.harness.units import rejection, rematch, solved

ACCEPTS_WITHOUT_PROMISING = """
class Faithful(Faithful):
    def accept(self, msg, sender):
        if msg.n >= self.promised:
            return Reporting.accept(self, msg, sender)
"""


@pytest.mark.usefixtures("slow")
def test_accepting_a_proposal_must_count_as_promising_it():
    verdict = rejection("paxos", "keep a promise", ACCEPTS_WITHOUT_PROMISING)
    assert "had accepted number" in verdict


def proposer_for(acceptors):
    """Return a function that makes one proposal to the unit's acceptors, and returns its value."""
    names = solved("paxos")
    client = Cluster(nodes=dict.fromkeys(acceptors, names["Faithful"]), seed=1).client("ann")

    def propose(n, wish, asked, accepting):
        promises = [client.call(id, names["Prepare"](n=n)) for id in asked]
        value = max(promises, key=lambda promise: promise.accepted_n).accepted_value or wish
        for id in accepting:
            client.call(id, names["Accept"](n=n, value=value))
        return value

    return propose


@pytest.mark.parametrize(("pair", "value"), [("AB", "right"), ("AG", "left"), ("BG", "left")])
def test_a_value_that_a_majority_holds_under_different_numbers_is_not_chosen(pair, value):
    propose = proposer_for("ABG")
    assert propose(1, "left", asked="AB", accepting="A") == "left"
    assert propose(2, "right", asked="BG", accepting="B") == "right"
    assert propose(3, "middle", asked="AG", accepting="G") == "left"
    assert propose(4, "middle", asked=pair, accepting=pair) == value


@pytest.mark.parametrize(("asked", "value"), [("CDE", "right"), ("BCDE", "left")])
def test_two_acceptances_of_five_need_four_promises(asked, value):
    propose = proposer_for("ABCDE")
    propose(1, "left", asked="ABCD"[: len(asked)], accepting="AB")
    assert propose(2, "right", asked=asked, accepting="DE") == value


def test_the_duel_does_not_depend_on_how_the_learner_wrote_the_acceptors_handlers():
    names = solved("paxos")
    names["Faithful"].prepare = names["Faithful"].accept = None  # as if they had other names
    client = Cluster(nodes={"A": names["Polite"]}, seed=1).client("ann")

    assert isinstance(client.call("A", names["Prepare"](n=2)), names["Promise"])
    assert client.call("A", names["Prepare"](n=1)) == names["Refused"](n=1)
    assert client.call("A", names["Accept"](n=1, value="left")) == names["Refused"](n=1)


def deliveries(order):
    """Spell out moves such as "ask:alpha left:beta"."""
    requests = {"ask": "bob Prepare", "left": "ann Accept", "right": "bob Accept"}
    for word in order.split():
        request, clerk = word.split(":")
        yield "deliver", f"{requests[request]} {clerk}"
        yield NEXT


@pytest.mark.parametrize(
    ("goal", "moves", "reason"),
    [
        (0, "left:alpha left:beta", "Alpha and Beta accepted “left” before Bob asked"),
        (0, "left:alpha ask:alpha", "Alpha has told Bob about “left”"),
        (0, "ask:alpha ask:beta right:beta right:gamma", "Beta and Gamma have accepted Bob's"),
        (1, "ask:alpha ask:beta", "second reply before Ann's sign"),
        (1, "left:alpha left:beta", "accepted “left” before Bob asked"),
        (1, "ask:alpha left:alpha ask:beta", "second reply before Ann's sign"),
        (1, "ask:beta left:alpha left:beta ask:alpha", "Alpha has told Bob about “left”"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(goal, moves, reason):
    assert reason in play("paxos", "two signs", goal, deliveries(moves)).loss.reason


NARROW_FIX = """
class Faithful(Faithful):
    def accept(self, msg, sender):
        if msg.n > 1:
            return Reporting.accept(self, msg, sender)
"""


@pytest.mark.usefixtures("slow")
def test_a_fix_that_stops_only_the_recorded_attack_is_rejected():
    assert not rematch("paxos", "keep a promise", NARROW_FIX).still_works
    assert "and then" in rejection("paxos", "keep a promise", NARROW_FIX)


def test_an_unwritten_proposer_is_blamed_for_the_lost_challenge():
    names = solved("paxos")

    class Unwritten(names["Caller"]):
        async def propose(self, n, wish): ...

    attempt = Attempt(find_challenge("two signs"), find=(names | {"Asking": Unwritten}).get)
    attempt.finish()
    assert "your propose" in attempt.loss.reason
