"""The tasks and the problems of the unit isolation."""

from itertools import combinations, starmap

import pytest

from labkit import Cluster
from labkit.checkers import History, serializable
from tests.harness.audit import every_nth, in_audit
from tests.harness.plays import NEXT, play
from tests.harness.units import failures_with_other_seeds, judge, passes, rejection, violations
from notebooks.support.isolation import diagrams

MOVE = "class Orderly(Mover):\n    async def move(self, source, target):"
ONE_LOCK_AT_A_TIME = """
        for bank, amount in ((source, -1), (target, 1)):
            await self.lock(bank)
            await self.add(bank, amount)
            await self.call(bank, Unlock(), timeout=None)
"""
BOB_STARTS_LATE = """
        await self.sleep(1 if self.id == "bob" else 0)
        await super().move(source, target)
"""
DECIDE = "class CollidingDoctor(Doctor):\n    def decide(self, colleague, status):\n        return "


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("body", "expected"),
    [
        (ONE_LOCK_AT_A_TIME, "and then asks for the lock"),
        (BOB_STARTS_LATE, "is stuck after asking for the lock"),
        (" await self.add(source, -1)", "without holding its lock"),
        (" await super().move(*sorted([source, target]))", "without having moved one euro"),
    ],
)
def test_a_wrong_transfer_is_rejected(body, expected):
    assert expected in rejection("isolation", "no deadlock", MOVE + body)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("writes", "expected"),
    [
        ("super().decide(colleague, status)", "nobody is in the hospital"),
        ("{self.id: 'at home', 'door': self.id}", "nobody is in the hospital"),
        ("{'ann': 'at home'} if self.id == 'ann' else {}", "was the first to commit"),
    ],
)
def test_a_wrong_doctor_is_rejected(writes, expected):
    assert expected in rejection("isolation", "make them collide", DECIDE + writes)


@pytest.mark.usefixtures("slow")
def test_rewriting_the_row_that_was_read_also_prevents_write_skew():
    writes = "super().decide(colleague, status) | {colleague: status}"
    assert passes(judge("isolation", "make them collide", DECIDE + writes))


@pytest.mark.usefixtures("slow")
def test_the_search_finds_the_deadlock():
    assert "is stuck" in violations("isolation", "class Orderly(Mover): pass", depth=0.01)


def holds(level, transactions, order):
    """Check transactions. In `order`, each one's name stands for its start, and then its commit."""
    lines = []
    for index, name in enumerate(order):
        kind = "ok" if name in order[:index] else "invoke"
        lines.append({"process": name, "f": "txn", "type": kind, "value": transactions[name]})
    return bool(serializable(History(lines, initial=dict.fromkeys("xyz", 0)), consistency=level))


RING = {"1": ("x", "y"), "2": ("y", "z"), "3": ("z", "x")}  # the row read, and the row written


def test_the_worked_problem_is_write_skew_although_each_pair_is_serializable():
    transactions = {
        name: [["r", source, 0], ["w", target, 1]] for name, (source, target) in RING.items()
    }
    assert holds("snapshot-isolation", transactions, "123123")
    assert not holds("serializable", transactions, "123123")
    for pair in combinations(RING, 2):
        assert holds("serializable", transactions, 2 * pair)


def test_the_worked_problem_deadlocks_until_the_youngest_gives_way():
    cluster = Cluster(nodes={"database": diagrams.LockingDatabase}, latency=0.01)
    cluster.run(0.01)
    cluster.nodes["database"].rows = dict.fromkeys("xyz", 0)

    def request(name, message):
        operation = cluster.client(f"T{name}").invoke("database", message, timeout=None)
        cluster.run(0.05)
        return operation

    for name, (source, _) in RING.items():
        request(name, diagrams.Get(source))
    writes = [request(name, diagrams.Add(target, 1)) for name, (_, target) in RING.items()]
    assert [write.outcome for write in writes] == 3 * ["pending"]
    cluster.nodes["database"].release(diagrams.Release(), "T3")  # The database aborts T3.
    cluster.run(0.05)
    assert [write.outcome for write in writes[:2]] == ["pending", "ok"]
    request("2", diagrams.Release())
    assert writes[0].outcome == "ok"


@pytest.mark.parametrize(("x", "y", "is_serial"), [(1, 2, True), (2, 1, True), (1, 1, False)])
def test_problem_1_snapshot_isolation_allows_a_third_result(x, y, is_serial):
    transactions = {
        "1": [["r", "y", x - 1], ["w", "x", x]],
        "2": [["r", "x", y - 1], ["w", "y", y]],
    }
    assert holds("snapshot-isolation", transactions, "1212")
    assert holds("serializable", transactions, "1212") == is_serial


def test_problem_2_is_serializable_but_not_strictly():
    transactions = {"1": [["r", "x", 0], ["r", "y", 1]], "2": [["w", "x", 1]], "3": [["w", "y", 1]]}
    assert holds("serializable", transactions, "122331")
    assert not holds("strict-serializable", transactions, "122331")


ANN = [("press", "Ann's next step"), NEXT]
BOB = [("press", "Bob's next step"), NEXT]


@pytest.mark.parametrize(
    ("goal", "moves", "reason"),
    [
        (0, BOB, "Bob got to the holiday before Ann, so he counts 10"),
        (0, 3 * ANN, "Ann got to the bicycle before Bob, so he counts 11"),
        (1, ANN, "he counts 9 € there. His sum will be at most 20"),
        (1, 3 * BOB, "Bob got to the bicycle before Ann"),
        (2, BOB + ANN + BOB, "Bob locked the holiday first"),
        (2, ANN + BOB + 3 * ANN + BOB, "Ann locked the holiday first"),
        (2, 4 * ANN + 2 * BOB, "Ann locked the holiday first"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(goal, moves, reason):
    assert reason in play("isolation", "miscount the savings", goal, moves).loss.reason


def test_the_prompt_says_who_is_blocked():
    assert "Bob is waiting" in play("isolation", "miscount the savings", 2, ANN + BOB).prompt


QUEUE = """
class LockedBank(PiggyBank):
    def start(self):
        super().start()
        self._queue = []

    @on(Lock)
    def lock(self, msg, sender):
        reply = self.later()
        self._queue = [*{}, reply]
        if len(self._queue) == 1:
            self.answer(reply, Done())
        return reply

    @on(Unlock)
    def unlock(self, msg, sender):
        self._queue.pop(0)
        if self._queue:
            self.answer(self._queue[0], Done())
        return Done()
"""
GIVES_UP = """
class LockedBank(LockedBank):
    async def lock(self, msg, sender):
        deadline = self.now + 60
        while self.holder and self.now < deadline:
            await self.sleep(0.01)
        self.holder = sender
        return Done()
"""
IN_ORDER = """
        for bank in {}:
            await self.lock(bank)
        await self.add(target, 1)
        await self.add(source, -1)
        for bank in (target, source):
            await self.call(bank, Unlock(), timeout=None)
"""
COUNTS_ATTEMPTS = """
class CollidingDoctor(CollidingDoctor):
    attempts = 0

    def decide(self, colleague, status):
        self.attempts += 1
        return super().decide(colleague, "on call" if self.attempts == 1 else "at home")
"""


def in_order(banks):
    return "no deadlock", MOVE + IN_ORDER.format(banks)


UNLOCKS_WITH_A_TIMEOUT = """
class Orderly(Mover):
    async def move(self, source, target):
        banks = sorted([source, target])
        for bank in banks:
            await self.lock(bank)
        await self.add(source, -1)
        await self.add(target, 1)
        for bank in banks:
            await self.call(bank, Unlock(), timeout=1)
"""
UNLOCKS_AFTER_A_DAY = """
class LockedBank(LockedBank):
    async def lock(self, msg, sender):
        deadline = self.now + 86400
        while self.holder and self.now < deadline:
            await self.sleep(0.01)
        self.holder = sender
        return Done()
"""
LOOKS_A_THOUSAND_TIMES = """
class LockedBank(LockedBank):
    async def lock(self, msg, sender):
        for _ in range(1000):
            if self.holder is None:
                break
            await self.sleep(0.1)
        self.holder = sender
        return Done()
"""
LETS_TEN_CLIENTS_WAIT = """
class LockedBank(LockedBank):
    waiting = 0

    async def lock(self, msg, sender):
        if self.waiting < 10:
            self.waiting += 1
            reply = await super().lock(msg, sender)
            self.waiting -= 1
            return reply
"""
ALWAYS_LOCKS_THE_HOLIDAY = """
class Orderly(Mover):
    async def move(self, source, target):
        banks = dict.fromkeys(["holiday", source, target])
        for bank in banks:
            await self.lock(bank)
        await self.add(source, -1)
        await self.add(target, 1)
        for bank in banks:
            await self.call(bank, Unlock(), timeout=None)
"""
UNLOCKS_TWICE = """
class Orderly(Orderly):
    async def move(self, source, target):
        await super().move(source, target)
        await self.call(max(source, target), Unlock(), timeout=None)
"""
WAITS_A_DAY_FOR_A_LOCK = """
class Orderly(Orderly):
    async def lock(self, bank):
        await self.call(bank, Lock(), timeout=86400)
"""
ASKS_FOR_BOTH_LOCKS_AT_ONCE = """
import asyncio
class Orderly(Mover):
    async def move(self, source, target):
        await asyncio.gather(*map(self.lock, sorted([source, target])))
        await self.add(source, -1)
        await self.add(target, 1)
        for bank in (source, target): await self.call(bank, Unlock(), timeout=None)
"""
SHARES_A_ROW_FOR_AN_HOUR = """
class CollidingDoctor(Doctor):
    def decide(self, colleague, status):
        return super().decide(colleague, status) | {f"hour {self.now // 3600}": self.id}
"""
POLLS_SLOWLY = """
class LockedBank(LockedBank):
    async def lock(self, msg, sender):
        while self.holder is not None:
            await self.sleep(0.5)
        self.holder = sender
        return Done()
"""
UNLOCKS_EARLY = """
class Orderly(Mover):
    async def move(self, source, target):
        for bank in sorted([source, target]):
            await self.lock(bank)
        await self.sleep(0.5)
        for bank, amount in ((source, -1), (target, 1)):
            await self.add(bank, amount)
            await self.call(bank, Unlock(), timeout=None)
"""
NEVER_FORGETS_A_LOCK = """
class Orderly(Mover):
    def start(self):
        super().start()
        self.held = []

    async def move(self, source, target):
        for bank in sorted([source, target]):
            if bank not in self.held:
                await self.lock(bank)
                self.held.append(bank)
        await self.add(source, -1)
        await self.add(target, 1)
        for bank in self.held:
            await self.call(bank, Unlock(), timeout=None)
"""
# Answers that are right for the story's data only, and what they are told.
LUCKY = [
    ("one at a time", QUEUE.format("self._queue[:1]"), "euros"),
    (*in_order("sorted([source, target], key=lambda bank: bank == 'holiday')"), "is stuck"),
    (*in_order("[source, target][:: 1 if self.id == 'ann' else -1]"), "is stuck"),
    ("make them collide", COUNTS_ATTEMPTS, "nobody is in the hospital"),
    ("one at a time", GIVES_UP, "still holds it"),
    (*in_order("sorted([source, target], key=lambda bank: bank[0])"), "is stuck"),
    (*in_order("['holiday', 'bicycle']"), "asking for the lock on holiday"),
    (*in_order("sorted([source, target], key=str.lower)"), "is stuck"),
    (*in_order("sorted([source, target], key=lambda bank: sum(bank.encode()))"), "is stuck"),
    ("no deadlock", UNLOCKS_WITH_A_TIMEOUT, "TimeoutError"),
]
# Answers with rarer mistakes, such as a limit that the task does not have.
RARELY_WRONG = [
    ("no deadlock", NEVER_FORGETS_A_LOCK, "without holding its lock"),
    ("one at a time", UNLOCKS_AFTER_A_DAY, "still holds it"),
    ("one at a time", LOOKS_A_THOUSAND_TIMES, "still holds it"),
    ("one at a time", LETS_TEN_CLIENTS_WAIT, "of the 110 euros"),
    ("no deadlock", ALWAYS_LOCKS_THE_HOLIDAY, "the lock on holiday"),
    ("no deadlock", UNLOCKS_TWICE, "more often"),
    ("no deadlock", WAITS_A_DAY_FOR_A_LOCK, "TimeoutError"),
    ("no deadlock", ASKS_FOR_BOTH_LOCKS_AT_ONCE, "is stuck"),
    ("make them collide", SHARES_A_ROW_FOR_AN_HOUR, "nobody is in the hospital"),
    (*in_order("sorted([source, target], key=lambda bank: bank[:32])"), "is stuck"),
]
POLLS_FOR_ITS_TRANSFER = """
import asyncio

class Orderly(Orderly):
    async def move(self, source, target):
        transfer = asyncio.create_task(super().move(source, target))
        while not transfer.done():
            await self.sleep(0.1)
"""
OTHER_STYLES = [
    ("one at a time", QUEUE.format("self._queue")),
    in_order("sorted([source, target], reverse=True)"),
    ("one at a time", POLLS_SLOWLY),
    ("no deadlock", UNLOCKS_EARLY),
    ("no deadlock", POLLS_FOR_ITS_TRANSFER),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"), [*every_nth(3, LUCKY), *starmap(in_audit, RARELY_WRONG)]
)
def test_an_answer_that_is_right_by_luck_is_rejected(step, code, expected):
    assert expected in rejection("isolation", step, code)


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code"), OTHER_STYLES)
def test_a_correct_answer_in_another_style_passes_with_any_seed(step, code):
    assert passes(judge("isolation", step, code))
    assert failures_with_other_seeds("isolation", step, code, count=20) == {}


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("step", ["one at a time", in_audit("no deadlock")])
def test_a_lock_may_poll_every_tenth_of_a_millisecond(step):
    code = POLLS_SLOWLY.replace("0.5", "0.0001")
    if step == "no deadlock":
        code = code.replace("LockedBank", "Fund")
    card = judge("isolation", step, code)
    assert passes(card), card.text


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
def test_a_lock_that_polls_too_often_for_the_check_is_told_so():
    verdict = rejection("isolation", "one at a time", POLLS_SLOWLY.replace("0.5", "0.000001"))
    assert "wake up again and again" in verdict and "steps that the check allows" in verdict
