"""The guarantee and the problems of the unit on Byzantine faults."""

import pytest

from labkit import Cluster, Message, Node, on
from labkit.catalog import import_file
from labkit.protocols.tendermint import Precommit, Prevote, Proposal, Start
from tests.harness.audit import every_nth, in_audit
from tests.harness.plays import play, presses
from tests.harness.suites import COURSE
from tests.harness.units import judge, passes, rejection, rematch, solved, violations

NO_DEADLINE = """
class SignedLieutenant(SignedLieutenant):
    @on(SignedOrder)
    def hear(self, msg, sender):
        self.consider(msg)
"""
NO_VERIFICATION = """
class SignedLieutenant(SignedLieutenant):
    def verify(self, msg):
        return True
"""
LATE_GENERAL = """
class Late(Node):
    def start(self):
        self.after(0.07, self.send, "ann", self.sign(SignedOrder("attack")))
"""


def test_problem_1_seven_of_twelve_tolerate_only_one_traitor():
    quorum = solved("byzantine-faults")["quorum"]
    assert [quorum(12, traitors) for traitors in (1, 2, 3, 4)] == [7, 8, 8, None]


@pytest.mark.parametrize(("code", "anns_decision"), [(NO_DEADLINE, "attack"), ("", "retreat")])
def test_problem_2_a_late_order_splits_lieutenants_without_a_deadline(code, anns_decision):
    names = solved("byzantine-faults", code + LATE_GENERAL)
    nodes = {
        "general": names["Late"],
        "ann": names["SignedLieutenant"],
        "bob": names["SignedLieutenant"],
    }
    cluster = Cluster(nodes=nodes, latency=0.02)
    cluster.run(0.2)
    assert [cluster.nodes[id].decision for id in ("ann", "bob")] == [anns_decision, "retreat"]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("code", "expected"), [(NO_DEADLINE, "no agreement"), (NO_VERIFICATION, "disobeys")]
)
def test_the_search_defeats_a_careless_lieutenant(code, expected):
    assert expected in violations("byzantine-faults", code)


class SelectiveProposer(Node):
    """The faulty n1 of the section "Why Tendermint needs locks"."""

    def start(self):
        for node in ("n3", "n4"):
            self.send(node, self.sign(Proposal(0, "A")))
            self.send(node, self.sign(Prevote(0, "A")))
        self.send("n4", self.sign(Precommit(0, "A")))
        self.broadcast(self.sign(Prevote(1, "B")))
        self.broadcast(self.sign(Precommit(1, "B")))

    @on(Message)
    def ignore(self, msg, sender):
        pass


@pytest.mark.parametrize(
    ("has_locks", "decisions"), [(True, [None, None, "A"]), (False, ["B", "B", "A"])]
)
def test_only_the_lock_protects_a_decision_that_one_node_has_made(has_locks, decisions):
    class Validator(import_file(COURSE.unit("byzantine-faults"), "diagrams").WithoutForwarding):
        def start_round(self, round):
            if not has_locks:
                self.locked_round = -1
            super().start_round(round)

    correct = ("n2", "n3", "n4")
    nodes = {"n1": SelectiveProposer} | dict.fromkeys(correct, Validator)
    cluster = Cluster(nodes=nodes, latency=0.01)
    for id in correct:
        cluster.client(f"input of {id}").invoke(id, Start("B"))
    cluster.run(0.5)
    assert [cluster.nodes[id].decision for id in correct] == decisions
    assert cluster.nodes["n2"].round == 1


BOTH_VOTES = [f"n{number}: {order}" for number in range(1, 5) for order in ("attack", "retreat")]
EVEN_SPLIT = ["n1: attack", "n2: attack", "n3: retreat", "n4: retreat"]


def at_once(*labels):
    return [("press", label) for label in labels]


@pytest.mark.parametrize(
    ("moves", "reason"),
    [
        (presses("n1: attack", "n2: attack", "n3: attack"), "only 2 of the 3"),
        (
            at_once("n1: attack", "n1: retreat", "n2: retreat", "n3: retreat", "n4: retreat"),
            "n2, n3 and n4 voted “retreat”",
        ),
        (at_once(*BOTH_VOTES), "only 1 of the 3"),
        (at_once(*EVEN_SPLIT, "n3: attack", "n4: attack"), "“attack” first"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(moves, reason):
    assert reason in play("byzantine-faults", "split the vote", 0, moves).loss.reason


@pytest.mark.usefixtures("slow")
def test_a_fix_that_stops_only_the_recorded_attack_is_rejected():
    code = """
def quorum(n, f):
    return n
"""
    assert not rematch("byzantine-faults", "size a quorum", code).still_works
    assert "only 3 can vote" in rejection("byzantine-faults", "size a quorum", code)


BOTH_ORDERS = """
class Traitor(Traitor):
    def start(self):
        self.send("ann", Order("retreat" if self.id == "bob" else "attack"))
        self.after(0.01, self.send, "bob", Order("retreat"))
        self.send("bob" if self.id == "general" else "general", Order("attack"))
"""
CONSIDER = """
class SignedLieutenant(Collector):
    def consider(self, msg):
        if msg.signer == "general" and {is_genuine} and msg.value not in self.orders:
            self.orders = sorted([*self.orders, msg.value])
            if {is_forwarded}:
                self.broadcast(msg)
"""


def consider(is_genuine="self.verify(msg)", is_forwarded="True"):
    return CONSIDER.format(is_genuine=is_genuine, is_forwarded=is_forwarded)


LUCKY_ANSWERS = [
    ("be the traitor", BOTH_ORDERS, "whichever message is fastest"),
    ("check the signature", consider("(self.id == 'bob' or self.verify(msg))"), "Bob holds"),
    ("check the signature", consider("(not self.orders or self.verify(msg))"), "The traitor is"),
    ("check the signature", consider(is_forwarded="len(self.orders) == 1"), "is the general"),
    (
        "size a quorum",
        "def quorum(n, f): return next((q for q in range(50) if (n + f) / 2 < q <= n - f), None)",
        "returns None",
    ),
]
NOTES_A_SIGNATURE_BEFORE_VERIFYING = """
class SignedLieutenant(SignedLieutenant):
    signatures = ()

    def consider(self, msg):
        if msg.signature not in self.signatures:
            self.signatures += (msg.signature,)
            super().consider(msg)
"""
EXAMINES_TEN_MESSAGES = """
class SignedLieutenant(Collector):
    examined = 0

    def consider(self, msg):
        self.examined += 1
        if self.examined > 10:
            return
        if self.verify(msg) and msg.signer == "general" and msg.value not in self.orders:
            self.orders.append(msg.value)
            self.send(self.other, msg)
"""
SUBTLE_MISTAKES = [
    ("check the signature", EXAMINES_TEN_MESSAGES, "110 forgeries"),
    ("check the signature", NOTES_A_SIGNATURE_BEFORE_VERIFYING, "from the other order"),
    ("check the signature", consider("self.verify(msg) and len(self.orders) < 2"), "holds"),
    ("check the signature", consider(is_forwarded="self.now < 0.045"), "holds []"),
    (
        "check the signature",
        consider("self.verify(msg) and msg.value not in str(self.orders)"),
        "attack at dawn",
    ),
    (
        "size a quorum",
        "def quorum(n, f): return (n + f) // 2 + 1 if 3 * f < n < 8 * f + 21 else None",
        "returns None",
    ),
]
OTHER_STYLES = [
    ("check the signature", consider()),
    in_audit(
        "check the signature", consider("self.verify(msg) and msg.value in ('attack', 'retreat')")
    ),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [*every_nth(2, LUCKY_ANSWERS), *(in_audit(*case) for case in SUBTLE_MISTAKES)],
    ids=lambda value: value[-30:],
)
def test_an_answer_that_fits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("byzantine-faults", step, code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code"), OTHER_STYLES, ids=lambda value: value[-30:])
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("byzantine-faults", step, code)
    assert passes(card), card.text
