"""The problems of the unit on snapshots."""

import pytest

from labkit import Cluster
from tests.harness.audit import in_audit
from tests.harness.suites import lab_suite
from tests.harness.units import judge, passes, rejection, solved
from notebooks.support.snapshots import animations, diagrams
from notebooks.support.snapshots.steps import Transfer


@pytest.mark.usefixtures("slow")
def test_the_animated_audit_counts_ten_coins_twice():
    names = solved("snapshots")
    bank = animations.quiet_day(names["Branch"], names["Auditor"], names["Transfer"])
    assert bank.nodes["auditor"].total == 410


def test_problem_1_the_recorded_state_never_occurred():
    suite = lab_suite("snapshot")
    names = {"__name__": "__main__"}
    exec(f"{suite.given}\n{suite.solution}", names)
    bank = Cluster(names["Bank"], size=2, latency=0.001)
    bank.link("n1", "n2", latency=2.0)
    requests = {
        1.0: ("n1", names["Audit"]("n1/1")),
        1.5: ("n1", names["Pay"]("n2", 10)),
        2.0: ("n2", names["Pay"]("n1", 20)),
        4.0: ("n2", names["Pay"]("n1", 5)),
    }
    for time, (branch, request) in requests.items():
        bank.advance(time)
        bank.client("c1").invoke(branch, request, timeout=0.1)
    bank.run(5.0)

    reports = bank.nodes["n1"].snapshots["n1/1"]
    assert (reports["n1"].money, reports["n1"].channels) == (100, {"n2": [20]})
    assert (reports["n2"].money, reports["n2"].channels) == (80, {"n1": []})
    assert not solved("snapshots")["occurred"](bank, reports)


def test_problem_2_an_inconsistent_cut_has_equal_totals():
    cut = {"B": 2, "A": 6}
    cheques = [
        Transfer("A", "B", amount=1, sent=1, received=3),
        Transfer("B", "A", amount=1, sent=3, received=5),
        Transfer("B", "A", amount=1, sent=3, received=99),
    ]
    sent = sum(cheque.sent < cut[cheque.sender] for cheque in cheques)
    received = sum(cheque.received < cut[cheque.receiver] for cheque in cheques)
    assert sent == received == 1
    assert solved("snapshots")["in_flight"](cut, cheques) is None


def test_the_design_question_has_one_consistent_cut():
    # The times of the events, in the order of the table. Message m_i carries 2**i pallets.
    a1, a2, a3 = 1, 2, 3
    b1, b2 = 2, 3
    c1, c2, c3 = 1, 4, 5
    messages = [
        Transfer("A", "B", amount=2**1, sent=a1, received=b1),
        Transfer("A", "C", amount=2**2, sent=a2, received=c3),
        Transfer("B", "C", amount=2**3, sent=b2, received=c2),
        Transfer("C", "A", amount=2**4, sent=c1, received=a3),
    ]
    in_flight = solved("snapshots")["in_flight"]
    assert in_flight({"A": a1 + 0.5, "B": b2 + 0.5, "C": c3 + 0.5}, messages) is None
    assert in_flight({"A": a2 + 0.5, "B": b1 + 0.5, "C": c1 + 0.5}, messages) == 2**2 + 2**4


def test_the_drawn_snapshot_records_what_the_text_says():
    reports = diagrams.run().nodes["n1"].snapshots["n1 audit"]
    assert (reports["n1"].money, reports["n1"].channels) == (90, {"n2": [30]})
    assert (reports["n2"].money, reports["n2"].channels) == (80, {"n1": []})


MERGES_EQUAL_TRANSFERS = """
def in_flight(cut, transfers, model_answer=in_flight):
    return model_answer(cut, set(transfers))
"""
LOOKS_AT_SIX = """
def in_flight(cut, transfers, model_answer=in_flight):
    return model_answer(cut, transfers[:6])
"""
STOPS_ASKING = """
class Closing(Closing):
    async def wait_until_done(self):
        await asyncio.wait([asyncio.create_task(super().wait_until_done())], timeout=30)
"""
THREE_BALANCED_ROUNDS = """
class Closing(Closing):
    async def wait_until_done(self):
        streak = 0
        while streak < 3:
            is_balanced = sum(count.sent - count.received for count in await self.ask_all()) == 0
            streak = streak + 1 if is_balanced else 0
"""
FOUR_COUNTERS = """
class Closing(Closing):
    async def wait_until_done(self):
        received = None
        while received != sum(count.sent for count in await self.ask_all()):
            await self.sleep(0.5)
            received = sum(count.received for count in await self.ask_all())
"""
ASKS_A_THOUSAND_TIMES = """
class Closing(Closing):
    async def wait_until_done(self):
        previous = None
        for _ in range(1000):
            counts = await self.ask_all()
            sent = sum(count.sent for count in counts)
            received = sum(count.received for count in counts)
            if sent == received and counts == previous:
                return
            previous = counts
"""
LOOKS_AT_A_THOUSAND = """
def in_flight(cut, transfers, model_answer=in_flight):
    return model_answer(cut, transfers[-1000:])
"""
SKIPS_OLD_TRANSFERS = """
def in_flight(cut, transfers, model_answer=in_flight):
    return model_answer(cut, [t for t in transfers if t.sent > cut[t.sender] - 3600])
"""
CLOSES_AFTER_A_DAY = """
class Closing(Closing):
    async def wait_until_done(self):
        await asyncio.wait([asyncio.create_task(super().wait_until_done())], timeout=86_400)
"""
ASKS_ONE_BY_ONE = """
class Closing(Closing):
    async def ask_all(self):
        await self.sleep(0.2)
        return [await self.call(branch, Ask(), timeout=None) for branch in BRANCHES]
"""
COMPARES_ONLY_THE_SENT = """
class Closing(Closing):
    async def wait_until_done(self):
        previous = None
        while True:
            await self.sleep(0.5)
            counts = await self.ask_all()
            sent = sum(count.sent for count in counts)
            if previous == sent == sum(count.received for count in counts):
                return
            previous = sent
"""
SUBTRACTS_THE_RECEIVED = """
def in_flight(cut, transfers):
    sent = [t for t in transfers if t.sent <= cut[t.sender]]
    received = [t for t in transfers if t.received <= cut[t.receiver]]
    if set(received) <= set(sent):
        return sum(t.amount for t in sent) - sum(t.amount for t in received)
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        ("read a cut", MERGES_EQUAL_TRANSFERS, "cross the cut forwards"),
        ("read a cut", LOOKS_AT_SIX, "cross the cut forwards"),
        in_audit("closing time", STOPS_ASKING, "The auditor closes while"),
        ("closing time", THREE_BALANCED_ROUNDS, "The auditor closes while"),
        in_audit("closing time", ASKS_A_THOUSAND_TIMES, "The auditor closes while"),
        in_audit("read a cut", LOOKS_AT_A_THOUSAND, "cross the cut forwards"),
        in_audit("read a cut", SKIPS_OLD_TRANSFERS, "coins are in flight"),
        in_audit("closing time", CLOSES_AFTER_A_DAY, "The auditor closes while"),
        in_audit("closing time", COMPARES_ONLY_THE_SENT, "The auditor closes while"),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_an_answer_that_suits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("snapshots", step, code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"),
    [
        ("closing time", FOUR_COUNTERS),
        in_audit("closing time", ASKS_ONE_BY_ONE),
        in_audit("read a cut", SUBTRACTS_THE_RECEIVED),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("snapshots", step, code)
    assert passes(card), card.text
