"""The tasks, guarantees and problems of the unit on remote calls."""

import pytest

from labkit import Cluster
from labkit.authoring import Attempt
from tests.harness.audit import in_audit
from tests.harness.challenges import find_challenge, finder
from tests.harness.suites import COURSE
from tests.harness.units import (
    failures_with_other_seeds,
    judge,
    passes,
    rejection,
    rematch,
    solved,
    violations,
)
from notebooks.support.remote_calls import diagrams

GIVES_UP = """
class RetryingClient(RetryingClient):
    async def start(self):
        self.cups = 0
        for number in range(1, 101):
            self.served = False
            for _ in range(20):
                if not self.served:
                    await self.ask_for(number)
"""
LAST_NUMBER = """
class DeduplicatingShop(Shop):
    last = 0

    @on(Order)
    def order(self, msg, sender):
        if msg.number {} self.last:
            self.last = msg.number
            super().order(msg, sender)
        return Coffee(number=msg.number)
"""
IGNORES_RETRIES = """
class DeduplicatingShop(Shop):
    @on(Order)
    def order(self, msg, sender):
        if msg.number > self.paid:
            return super().order(msg, sender)
"""


@pytest.mark.usefixtures("slow")
def test_the_evidence_against_a_silent_shop_is_a_retry_that_arrived():
    assert "and no reply follows" in judge("remote-calls", "once", IGNORES_RETRIES).html


@pytest.mark.usefixtures("slow")
def test_a_limit_on_retries_is_rejected():
    assert "of 100 coffees" in rejection("remote-calls", "retry", GIVES_UP)


@pytest.mark.usefixtures("slow")
def test_the_search_catches_a_shop_that_knows_only_the_last_order():
    assert "paid for" in violations("remote-calls", LAST_NUMBER.format("!="))


@pytest.mark.usefixtures("slow")
def test_a_coffee_takes_the_calculated_requests_and_payments():
    names = solved("remote-calls")
    years = [names["year"](names["Shop"], names["RetryingClient"], seed) for seed in range(10)]
    requests = sum(len(list(year.trace.select("send", node="ann"))) for year in years)
    payments = sum(year.nodes["shop"].paid for year in years)
    assert (requests / 1000, payments / 1000) == pytest.approx((1.56, 1.25), rel=0.05)


@pytest.mark.parametrize(
    ("comparison", "arrivals", "paid"),
    [("!=", (1, 2, 1), 3), (">", (1, 2, 1), 2), (">", (2, 1), 1)],
)
def test_one_number_suffices_only_for_one_order_at_a_time(comparison, arrivals, paid):
    names = solved("remote-calls", LAST_NUMBER.format(comparison))
    cluster = Cluster(nodes={"shop": names["DeduplicatingShop"]})
    for number in arrivals:
        cluster.client("ann").call("shop", names["Order"](number))
    assert cluster.nodes["shop"].paid == paid


@pytest.mark.usefixtures("slow")
def test_a_shop_that_stops_only_the_dropped_coffee_is_rejected():
    code = LAST_NUMBER.format("!=")
    assert rematch("remote-calls", "once", code).kind == "stopped"
    assert "twice" in rejection("remote-calls", "once", code)


@pytest.mark.parametrize(
    ("goal", "verb", "options", "reason"),
    [
        (0, "drop", {}, "cannot charge for an order that you drop"),
        (0, "delay", {"seconds": 0.01}, "before Ann's timeout"),
        (1, "delay", {"seconds": 0.03}, "before Ann's timeout"),
        (1, "delay", {"seconds": 60}, "has still not reached the shop"),
    ],
)
def test_a_wrong_move_on_the_first_order_is_explained(goal, verb, options, reason):
    attempt = Attempt(find_challenge("pay twice"), goal, find=finder(COURSE.unit("remote-calls")))
    attempt.make(verb, attempt.in_flight()[0].id, **options)
    attempt.finish()
    assert reason in attempt.loss.reason
    assert "the coffee is on its way" in attempt.before_loss().prompt


def test_a_stopped_attack_is_told_what_happened_instead():
    assert "Order 1 reached your shop again" in rematch("remote-calls", "once").reason


WAITER = """
class Waiter(Waiter):
    @on(Buy)
    async def buy(self, msg, sender):
        self.guests += 1
        number = self.guests
        reply = await self.call("bar", Brew(drink=msg.drink), timeout=1)
        return Bill(number=number, euros=reply.euros)
"""


@pytest.mark.parametrize(
    ("correct", "wrong", "verdict"),
    [
        ("number=number", "number=self.guests", "was guest 1, but got the bill with the number 2"),
        ("reply.euros", "3", "the bar's price"),
        ("return Bill", "Bill", "got no Bill"),
    ],
)
@pytest.mark.usefixtures("slow")
def test_a_wrong_bill_is_explained(correct, wrong, verdict):
    assert verdict in rejection("remote-calls", "bills", WAITER.replace(correct, wrong))


def test_the_drawn_waiter_notes_the_price_of_the_coffee_for_the_tea():
    notes = [note.data for note in diagrams.run_overlap().select("note")]
    assert notes[-2:] == ["“tea costs 2”", "“tea costs 3”"]


ANSWERS_WITH_THE_LATEST_COFFEE = """
class DeduplicatingShop(DeduplicatingShop):
    def order(self, msg, sender):
        super().order(msg, sender)
        return Coffee(number=self.paid)
"""
ECHOES_A_RETRY = """
class DeduplicatingShop(DeduplicatingShop):
    def order(self, msg, sender):
        return msg if msg.number in self.charged else super().order(msg, sender)
"""
REMEMBERS_NINETY = """
class DeduplicatingShop(DeduplicatingShop):
    def order(self, msg, sender):
        self.charged.discard(self.paid - 90)
        return super().order(msg, sender)
"""
COUNTS_WITHOUT_COFFEE = """
class RetryingClient(RetryingClient):
    async def start(self):
        self.cups = 0
        for number in range(1, 101):
            await self.ask_for(number)
            self.cups = number
"""
REMEMBERS_PRICES = """
class Waiter(Waiter):
    async def call(self, to, msg, timeout):
        menu = vars(self).setdefault("_menu", {})
        if msg.drink not in menu:
            menu[msg.drink] = await super().call(to, msg, timeout=timeout)
        return menu[msg.drink]
"""
ONE_DRINK_AT_A_TIME = """
class Waiter(Waiter):
    is_busy = False

    async def call(self, to, msg, timeout):
        while self.is_busy:
            await self.sleep(0.1)
        self.is_busy = True
        reply = await super().call(to, msg, timeout=None)
        self.is_busy = False
        return reply
"""
ANSWERS_A_THOUSAND_COPIES = """
class DeduplicatingShop(DeduplicatingShop):
    copies = 0

    def order(self, msg, sender):
        self.copies = self.copies + 1 if msg.number in self.charged else 0
        if self.copies < 1000:
            return super().order(msg, sender)
"""
GIVES_UP_AFTER_A_DAY = """
class RetryingClient(RetryingClient):
    async def start(self):
        self.cups = 0
        for number in range(1, 101):
            self.served = False
            deadline = self.now + 86_400
            while not self.served and self.now < deadline:
                await self.ask_for(number)
"""
ASKS_AGAIN_AFTER_THE_COFFEE = """
class RetryingClient(RetryingClient):
    async def start(self):
        self.cups = 0
        for number in range(1, 101):
            self.served = False
            while not self.served:
                await self.ask_for(number)
                await self.ask_for(number)
            self.cups = number
"""
BACKS_OFF = """
class RetryingClient(RetryingClient):
    async def start(self):
        self.cups = 0
        pause = 0.01
        while self.cups < 100:
            self.served = False
            await self.ask_for(self.cups + 1)
            pause = 0.01 if self.served else min(2 * pause, 5)
            await self.sleep(pause)
"""
HAS_TWENTY_SLIPS = """
class Waiter(Waiter):
    @on(Buy)
    async def buy(self, msg, sender):
        self.guests += 1
        slips = vars(self).setdefault("slips", {})
        slot = self.guests % 20
        slips[slot] = self.guests
        reply = await self.call("bar", Brew(drink=msg.drink), timeout=1)
        return Bill(number=slips[slot], euros=reply.euros)
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        ("once", ANSWERS_WITH_THE_LATEST_COFFEE, "The shop answers order"),
        ("once", ECHOES_A_RETRY, "with Order("),
        in_audit("once", REMEMBERS_NINETY, "twice"),
        in_audit("retry", GIVES_UP.replace("20", "1000"), "of 100 coffees"),
        ("retry", COUNTS_WITHOUT_COFFEE, "of 100 coffees"),
        (
            "bills",
            WAITER.replace("reply.euros", "2 if msg.drink == 'tea' else reply.euros"),
            "the bar's price",
        ),
        ("bills", WAITER.replace("timeout=1", "timeout=0.6"), "TimeoutError"),
        ("bills", REMEMBERS_PRICES, "has not made"),
        in_audit("once", ANSWERS_A_THOUSAND_COPIES, "still waiting"),
        in_audit("retry", GIVES_UP_AFTER_A_DAY, "of 100 coffees"),
        in_audit("retry", ASKS_AGAIN_AFTER_THE_COFFEE, "already has it"),
        in_audit("bills", HAS_TWENTY_SLIPS, "got the bill with"),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_an_answer_that_suits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("remote-calls", step, code)


HAS_A_REPEATING_TIMER = """
class DeduplicatingShop(Shop):
    def start(self):
        super().start()
        self.replies = {}
        self.every(1.0, self.save)

    def save(self):
        self.disk["numbers"] = list(self.replies)

    @on(Order)
    def order(self, msg, sender):
        key = (sender, msg.number)
        if key not in self.replies:
            self.replies[key] = super().order(msg, sender)
        return self.replies[key]
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"),
    [
        in_audit("once", LAST_NUMBER.format(">")),
        ("bills", ONE_DRINK_AT_A_TIME),
        in_audit("retry", BACKS_OFF),
        in_audit("once", HAS_A_REPEATING_TIMER),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("remote-calls", step, code)
    assert passes(card), card.text


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
def test_a_shop_that_needs_one_order_at_a_time_passes_with_other_seeds():
    assert failures_with_other_seeds("remote-calls", "once", LAST_NUMBER.format(">")) == {}


FORGETS_AFTER_A_MONTH = """
class DeduplicatingShop(Shop):
    def start(self):
        super().start()
        self.charged = set()

    @on(Order)
    def order(self, msg, sender):
        if msg.number in self.charged:
            return Coffee(number=msg.number)
        self.charged.add(msg.number)
        self.after(30 * 86400, self.forget, msg.number)
        return super().order(msg, sender)

    def forget(self, number):
        self.charged.discard(number)
"""


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
def test_a_shop_may_not_forget_an_order_after_a_while():
    verdict = rejection("remote-calls", "once", FORGETS_AFTER_A_MONTH)
    assert "twice" in verdict


RETRIES_THE_BAR = """
class Waiter(Waiter):
    @on(Buy)
    async def buy(self, msg, sender):
        self.guests += 1
        place = self.guests
        timeout = 0.5
        while True:
            try:
                reply = await self.call("bar", Brew(drink=msg.drink), timeout=timeout)
                return Bill(number=place, euros=reply.euros)
            except TimeoutError:
                timeout *= 2
"""


@pytest.mark.usefixtures("slow")
def test_a_waiter_may_not_have_a_drink_made_twice():
    verdict = rejection("remote-calls", "bills", RETRIES_THE_BAR)
    assert "the guests have ordered" in verdict
