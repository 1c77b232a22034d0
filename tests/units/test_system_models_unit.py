"""The tasks, claims and problems of the unit "System models and consensus"."""

from itertools import product

import pytest

from labkit import Cluster, Message, Node, on
from labkit.errors import LabkitError
from labkit.view import Replay
from tests.harness.audit import in_audit
from tests.harness.plays import NEXT, play
from tests.harness.units import (
    failures_with_other_seeds,
    judge,
    passes,
    rejection,
    rematch,
    solved,
    violations,
)
from notebooks.support.system_models import diagrams
from notebooks.support.system_models.animations import deciders
from notebooks.support.system_models.steps import SABOTAGE_FOCUS, check_sabotage
from notebooks.support.system_models.valley import Valley, attackers, messengers

UNIT = "system-models"
COPIES = """
class CleverAnn(Ann):
    def start(self):
        self.attacks = False
        for _ in range({}):
            self.send("bob", Plan())
"""
RECKLESS = """
class CleverAnn(CleverAnn):
    def start(self):
        super().start()
        self.attacks = True
"""
RETRIES = """
class CleverAnn(Ann):
    async def start(self):
        self.attacks = False
        while not self.attacks:
            self.send("bob", Plan())
            await self.sleep(2)
"""
CONFIRMATIONS = """
class CleverAnn(Node):
    def start(self):
        self.attacks = False
        self.missing = {}
        self.broadcast(Plan())

    @on(Plan)
    def confirm(self, msg, sender):
        self.missing -= 1
        self.attacks = self.missing <= 0
        self.broadcast(Plan())

CleverBob = CleverAnn
"""
TELEPATHY = """
camps = {}

class CleverAnn(Ann):
    def start(self):
        super().start()
        camps["ann"] = self

class CleverBob(Bob):
    @on(Plan)
    def plan(self, msg, sender):
        self.attacks = camps["ann"].attacks = True
"""
ONE_EXCHANGE = """
class BenOr(BenOr):
    async def play_round(self, hour):
        if hour == await self.exchange(hour):
            self.decision = hour
        return self.decision or self.random.choice([5, 6])
"""


def valley_of(code: str) -> Valley:
    names = solved(UNIT, code)
    return Valley(names["CleverAnn"], names["CleverBob"])


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "code",
    [
        COPIES.format(200),
        RETRIES,
        RECKLESS,
        CONFIRMATIONS.format(5),
        CONFIRMATIONS.format("self.random.randint(1, 9)"),
    ],
    ids=["copies", "retries", "reckless", "confirmations", "coins"],
)
def test_the_search_makes_a_general_attack_alone(code):
    assert len(attackers(valley_of(code).counterexample())) == 1


def test_generals_who_share_memory_are_told_so():
    with pytest.raises(LabkitError, match="global or class variable"):
        valley_of(TELEPATHY).counterexample()


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("code", "expected"),
    [
        (COPIES.format(0), "Neither general attacks, although no messenger is captured"),
        (COPIES.format(2), "Bob attacks alone if the enemy captures messenger 1"),
        (COPIES.format(16), "send 32 messengers"),
        (RECKLESS, "Ann attacks alone, although no messenger arrives"),
        (CONFIRMATIONS.format(3), "attacks alone if"),
    ],
    ids=["silent", "two copies", "too many", "reckless", "confirmations"],
)
def test_wrong_generals_are_told_what_happened(code, expected):
    assert expected in rejection(UNIT, "two generals", code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("code", [RETRIES, COPIES.format(3)], ids=["retries", "copies"])
def test_other_designs_tolerate_two_captures(code):
    assert passes(judge(UNIT, "two generals", code))


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("c.crash('n1'); c.crash('n2')", "reached nobody"),
        ("c.run(0.15); c.crash('n1'); c.crash('n4')", "n2 and n3 will attack at 5"),
        ("c.partition({'n1'})", "Only crashes"),
        ("c.crash('n1'); c.crash('n2'); c.crash('n3')", "not 3"),
        ("c.run(2); c.nodes['n4'].decision = 8", "They agree"),
    ],
)
def test_a_failed_sabotage_is_told_what_happened(body, expected):
    assert expected in rejection(UNIT, "one crash too many", f"def sabotage(c): {body}")


def test_the_still_of_a_sabotage_says_what_the_survivors_decide():
    _, trace = check_sabotage(solved(UNIT).__getitem__)
    still = Replay(trace, **vars(SABOTAGE_FOCUS)).still()
    assert "n3 learns of 5 o'clock from n2. n2 crashes." in still.alt
    assert "In round 1, n1 told n2 of 5, and then crashed." in still.alt
    assert ">at 5<" in still.svg
    assert ">at 6<" in still.svg


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ("ROUNDS = 1", "set it back to 2"),
        ("ROUNDS = 3", "n3 and n4 will attack at 5. For this task, set it back to 2"),
        ("ROUNDS = 1000", "has not decided"),
    ],
)
def test_a_sabotage_of_another_number_of_rounds_is_told_the_real_outcome(change, expected):
    code = f"""
def sabotage(cluster, model_answer=sabotage):
    Flooding.{change}
    model_answer(cluster)
"""
    assert expected in rejection(UNIT, "one crash too many", code)


@pytest.mark.usefixtures("slow")
def test_the_searches_catch_a_missing_round_or_exchange():
    assert "Agreement" in violations(UNIT, "class Flooding(Flooding): ROUNDS = 1", depth=0.1)
    assert "Agreement" in violations(UNIT, ONE_EXCHANGE, depth=0.1)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("copies", "expected"), [(1, 1 / 4), (2, 5 / 16), (3, 19 / 64)])
def test_the_risk_of_a_lone_attack_is_as_calculated(copies, expected):
    nights = valley_of(COPIES.format(copies)).ambushes(at_most=copies)
    disasters = [night for night in nights if len(attackers(night)) == 1]
    assert sum(0.5 ** len(messengers(night)) for night in disasters) == expected
    assert {len(night.faults) for night in disasters} == {copies}


def test_three_rounds_survive_the_two_crashes_but_not_a_delay_between_two_pairs():
    names = solved(UNIT, "class Flooding(Flooding): ROUNDS = 3")
    crashed = Cluster(names["Flooding"], size=4, latency=0.05)
    names["sabotage"](crashed)
    crashed.run(1.0)
    assert deciders(crashed) == {5: ["n3", "n4"]}

    delayed = Cluster(names["Flooding"], size=4, latency=0.05)
    for link in product(("n1", "n2"), ("n3", "n4")):
        delayed.link(*link, latency=2.0)
    delayed.run(4.0)
    assert deciders(delayed) == {5: ["n1", "n2"], 7: ["n3", "n4"]}


WAIT = "how long to wait"
DELAY_SIX = [NEXT, ("delay", "n2 Known n3", 8.0)]


@pytest.mark.parametrize(
    ("name", "goal", "moves", "reason"),
    [
        ("attack alone", 0, [], "Both generals attack"),
        ("attack alone", 0, [("drop", "ann Plan bob")], "no messenger got through"),
        ("attack alone", 1, [("drop", "ann Plan bob")], "Neither general attacks"),
        ("attack alone", 1, [NEXT, ("drop", "bob Agreed ann")], "Bob attacks alone"),
        (WAIT, 0, DELAY_SIX, "n1, n2 and n3 will attack at 5"),
        (WAIT, 0, [("delay", "n1 Known n3", 1.0)], "in time"),
        (WAIT, 1, [("delay", "n1 Known n3", 8.0)], "n1, n2 and n3 will attack at 5"),
        (WAIT, 1, [("crash", "n3")], "No running general has decided"),
        (WAIT, 1, [("delay", "n1 Known n2", 8.0), ("crash", "n1")], "n2 and n3 will attack at 5"),
        (WAIT, 2, [("crash", "n1")], "All three proposals have been sent"),
        (WAIT, 2, DELAY_SIX, "All three proposals have been sent"),
        (WAIT, 3, DELAY_SIX, "n1, n2 and n3 will attack at 5"),
        (WAIT, 3, [("delay", "n1 Known n3", 1.0)], "in time"),
        (WAIT, 0, [NEXT, NEXT, ("delay", "n3 Known n1", 8.0)], "in time"),
        (WAIT, 2, [("delay", "n1 Known n2", 8.0)], "All three proposals have been sent"),
        (WAIT, 3, [NEXT, ("delay", "n2 Known n1", 8.0)], "in time"),
        (WAIT, 3, [NEXT, NEXT, ("delay", "n3 Known n2", 8.0)], "in time"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_is_lost(name, goal, moves, reason):
    assert reason in play("system-models", name, goal, moves).loss.reason


@pytest.mark.usefixtures("slow")
def test_a_second_plan_stops_only_the_replayed_attack():
    code = COPIES.format(2)
    assert rematch("system-models", "two generals", code).kind == "stopped"
    assert "attacks alone" in rejection("system-models", "two generals", code)


def test_the_second_round_of_the_drawn_flooding_spreads_the_crashed_nodes_value():
    trace = diagrams.run_flooding()
    assert [send.data.values for send in trace.select("send", node="n3")][-1] == [6, 7]
    assert [note.data for note in trace.select("note")] == ["decides 5", "decides 5"]


class PayOut(Message):
    pass


class Paid(Message):
    pass


class Bank(Node):
    async def start(self):
        while True:
            try:
                await self.call("machine", PayOut(), timeout=5.0)
                return
            except TimeoutError:
                pass


def run_cash_machine(steps: tuple[str, str], crash_time: float) -> tuple[int, bool]:
    """Crash a machine that takes its two steps at 1 s and 2 s, and restart it.

    Returns:
        The euros that it pays in all, and whether its disk had a record at the restart.
    """

    class Machine(Node):
        def start(self):
            self.had_record = "record" in self.disk

        @on(PayOut)
        async def pay_out(self, msg, sender):
            if "record" in self.disk:
                return Paid()
            for step in steps:
                await self.sleep(1.0)
                if step == "pay":
                    self.note("pays")
                else:
                    self.disk["record"] = True
            await self.sleep(1.0)
            return Paid()

    cluster = Cluster(nodes={"bank": Bank, "machine": Machine}, seed=1, latency=0.01)
    cluster.run(crash_time)
    cluster.restart("machine")
    cluster.run(20)
    payments = list(cluster.trace.select("note"))
    return 100 * len(payments), cluster.nodes["machine"].had_record


@pytest.mark.parametrize(
    ("steps", "euros"), [(("pay", "record"), [100, 200, 100]), (("record", "pay"), [100, 0, 100])]
)
def test_only_a_crash_between_its_steps_makes_the_cash_machine_pay_wrongly(steps, euros):
    assert [run_cash_machine(steps, time)[0] for time in (0.5, 1.5, 2.5)] == euros


@pytest.mark.parametrize("steps", [("pay", "record"), ("record", "pay")])
def test_the_cash_machine_restarts_with_the_same_disk_whether_or_not_it_has_paid(steps):
    payment_time = steps.index("pay") + 1
    euros_a, record_a = run_cash_machine(steps, payment_time - 0.1)
    euros_b, record_b = run_cash_machine(steps, payment_time + 0.1)
    assert record_a == record_b
    assert euros_b == euros_a + 100


EXPECTS_SLOW_MESSENGERS = """
class CleverAnn(CleverAnn):
    def agreed(self, msg, sender):
        self.attacks = self.attacks or self.now > 1.5
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        ("two generals", EXPECTS_SLOW_MESSENGERS, "A crossing takes 0.01"),
        in_audit("two generals", TELEPATHY, "global or class variable"),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_an_answer_that_suits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection(UNIT, step, code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"),
    [
        in_audit("two generals", COPIES.format(15)),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge(UNIT, step, code)
    assert passes(card), card.text


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
def test_a_design_that_three_captures_defeat_passes_with_other_seeds():
    assert failures_with_other_seeds(UNIT, "two generals", COPIES.format(3)) == {}


RETRIES_QUICKLY = """
class CleverAnn(Ann):
    def start(self):
        super().start()
        self.every(0.3, self.again)

    def again(self):
        if not self.attacks:
            self.send("bob", Plan())
"""


@pytest.mark.usefixtures("slow")
def test_the_messengers_are_counted_in_a_blockade_too():
    verdict = rejection("system-models", "two generals", RETRIES_QUICKLY)
    assert "No messenger arrives in this run" in verdict
