"""The tasks, the claims and the problems of the unit shards."""

from itertools import starmap

import pytest

from labkit import Cluster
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
from notebooks.support.shards.ring import baskets_given, fifth_server_joins, make_ring, shares

ACCEPTS_DUPLICATES = """
class Mover(Mover):
    @on(Basket)
    def take_over(self, msg, sender):
        self.basket = msg.things
        return Ack()
"""
TAKES_IT_BACK = """
class Mover(Mover):
    @on(HandOver)
    async def hand_over(self, msg, sender):
        things, self.basket = self.basket, None
        try:
            await self.call("new", Basket(things=things), timeout=0.1)
        except TimeoutError:
            self.basket = things
"""
RETRIES_SLOWLY = """
class Mover(Mover):
    def call(self, to, msg, *, timeout):
        return super().call(to, msg, timeout=0.5)
"""
READS_UNTIL_ACKNOWLEDGED = """
class Look(Message):
    pass

class Reading(Mover):
    copy = None

    @on(HandOver)
    async def hand_over(self, msg, sender):
        self.copy = self.basket
        await super().hand_over(msg, sender)
        self.copy = None

    @on(Look)
    def look(self, msg, sender):
        return NotOwner() if self.copy is None else Basket(things=self.copy)
"""


@pytest.mark.parametrize(
    ("tokens", "expected"),
    [
        ("[position(server)] * 100", "It should own 10% to 30%"),
        ("[position(str(i)) for i in range(100)]", "It should own 10% to 30%"),
        ("[random.random() for _ in range(100)]", "differs from call to call"),
        ("[number(server)]", "not between 0 and 1"),
        ("[int(server[1]) / 5 % 1]", "n5 takes nothing from"),
    ],
)
def test_unfair_tokens_are_rejected(tokens, expected):
    code = f"import random\ndef tokens(server):\n    return {tokens}"
    assert expected in rejection("shards", "fair shares", code)


def test_one_token_does_not_relieve_the_busiest_server():
    names = solved("shards")
    shop = fifth_server_joins(names["one_token"], names["position"], names["owner"])
    (giver,) = baskets_given(shop)
    old_size = len(shop.nodes[giver].keys) + len(shop.nodes["n5"].keys)
    assert old_size < max(len(node.keys) for node in shop.nodes.values())


@pytest.mark.usefixtures("slow")
def test_a_long_timeout_does_not_hide_that_duplicates_are_accepted():
    assert "missing at new" in rejection("shards", "one owner", ACCEPTS_DUPLICATES + RETRIES_SLOWLY)


@pytest.mark.usefixtures("slow")
def test_a_server_that_takes_the_basket_back_is_not_said_to_add_an_item():
    assert "its own copy grew from 0 to" in rejection("shards", "one owner", TAKES_IT_BACK)


@pytest.mark.usefixtures("slow")
def test_the_search_finds_a_duplicate_that_replaces_the_basket():
    assert "missing at new" in violations("shards", ACCEPTS_DUPLICATES, depth=0.02)


def test_problem_1_shares_and_copies():
    tokens = {"n1": [0.1, 0.6], "n2": [0.3, 0.9], "n3": [0.2, 0.5]}
    assert shares(make_ring(tokens, tokens.get)) == pytest.approx({"n1": 0.3, "n2": 0.4, "n3": 0.3})
    ring = make_ring(["n1", "n3"], tokens.get)
    assert shares(ring) == pytest.approx({"n1": 0.6, "n3": 0.4})
    neighbours = zip(ring, ring[1:] + ring[:1], strict=True)
    assert [token for (token, first), (_, second) in neighbours if first == second] == [0.2, 0.6]


def test_problem_2_the_old_owner_serves_a_stale_read():
    names = solved("shards", READS_UNTIL_ACKNOWLEDGED)
    server = names["Reading"]
    cluster = Cluster(nodes={"old": server, "new": server, "boss": names["Boss"]})
    cluster.link("new", "old", one_way=True, clog=True)
    cluster.run(0.6)
    assert cluster.client("ann").call("new", names["Add"](thing=1)) == names["Added"]()
    assert cluster.client("ann").call("old", names["Look"]()).things == []


MOVE = [("press", "Move the basket"), NEXT]


@pytest.mark.parametrize(
    ("goal", "moves", "reason"),
    [
        (0, [*MOVE, NEXT, *MOVE], "No transfer arrived while the other"),
        (0, [*MOVE, ("drop", "n1 Basket n2"), NEXT, NEXT, *MOVE], "No transfer arrived"),
        (0, [*MOVE, NEXT, ("drop", "n2 Ack n1")], "so it ignored the copy"),
        (1, [*MOVE, ("delay", "n1 Basket n2", 0.5)], "so it ignored the copy"),
        (0, [*MOVE, ("delay", "n1 Basket n2", 2.0), NEXT, NEXT, *MOVE], "Your delay is so long"),
        (0, [*MOVE, ("delay", "n1 Basket n2", 0.5)], "n2 had the basket when a copy of move 1"),
        (1, [*MOVE, NEXT, ("drop", "n2 Ack n1")], "n2 had the basket when a copy of move 1"),
        (1, [*MOVE, NEXT, ("drop", "n2 Ack n1"), *MOVE], "it remembers move 2"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(goal, moves, reason):
    assert reason in play("shards", "there and back", goal, moves).loss.reason


def test_the_picture_pauses_at_the_retry_after_a_lost_ack():
    moves = [*MOVE, NEXT, ("drop", "n2 Ack n1"), NEXT, ("delay", "n1 Basket n2", 0.5), *MOVE]
    assert play("shards", "there and back", 0, moves).achievement


TOKENS = "def tokens(server): return [{} for i in range({})]"
SEEDED_AND_CACHED = """
import functools
import random

@functools.cache
def tokens(server):
    generator = random.Random(server)
    return [generator.random() for _ in range(100)]
"""
MOVER = """
class Mover(Server):
    async def hand_over(self, msg, sender):
        things, self.basket = self.basket, None
        for _ in range({attempts}):
            try:
                return await self.call("new", Basket(things={things}), timeout={timeout})
            except TimeoutError:
                pass

    def take_over(self, msg, sender):
        self.basket = {basket}
        return Ack()
"""


def mover(attempts=10**9, things="things", timeout=0.05, basket="self.basket or msg.things"):
    return "one owner", MOVER.format(
        attempts=attempts, things=things, timeout=timeout, basket=basket
    )


TRIES_A_HUNDRED_TIMES = """
class Mover(Mover):
    @on(HandOver)
    async def hand_over(self, msg, sender):
        things = self.basket
        self.basket = None
        for _ in range(100):
            try:
                return await self.call("new", Basket(things=things), timeout=0.2)
            except TimeoutError:
                pass
"""
NUMBERS_THE_SERVERS = """
met = []
def tokens(server):
    if server not in met:
        met.append(server)
    return [position(f"{met.index(server)}/{index}") for index in range(100)]
"""
TRIES_FOR_A_DAY = """
import asyncio
class Mover(Mover):
    async def hand_over(self, msg, sender):
        try:
            await asyncio.wait_for(super().hand_over(msg, sender), 86400)
        except TimeoutError:
            pass
"""
SERVES_AGAIN_AFTER_THE_ACK = """
class Mover(Mover):
    async def hand_over(self, msg, sender):
        await super().hand_over(msg, sender)
        await self.sleep(0.2)
        self.basket = []
"""
SERVES_BEFORE_THE_HANDOVER = """
class Mover(Mover):
    def add(self, msg, sender):
        if self.id == "new" and self.basket is None:
            self.early = [*getattr(self, "early", []), msg.thing]
            return Added()
        return super().add(msg, sender)

    def take_over(self, msg, sender):
        self.basket = list({*msg.things, *getattr(self, "early", []), *(self.basket or [])})
        return Ack()
"""
IGNORES_COPIES_FOR_AN_HOUR = """
class Mover(Mover):
    def take_over(self, msg, sender):
        if self.basket is None or self.now > self.taken_at + 3600:
            self.basket = msg.things
            self.taken_at = self.now
        return Ack()
"""
RESENDS_BY_TIMER = """
class Mover(Server):
    def hand_over(self, msg, sender):
        self.things, self.basket = self.basket, None
        self.attempts = 0
        self.resend()

    def resend(self):
        if self.things is not None:
            self.send("new", Basket(things=self.things))
            self.attempts += 1
            self.after(min(0.01 * 2**self.attempts, 10), self.resend)

    def take_over(self, msg, sender):
        if self.basket is None:
            self.basket = msg.things
        self.send(sender, Ack())

    @on(Ack)
    def stop(self, msg, sender):
        self.things = None
"""
# Answers that are right for the story's data only, and what they are told.
LUCKY = [
    ("fair shares", TOKENS.format("position(f'{server}-{i}')", 20), "more go wrong"),
    (*mover(attempts=10), "new has no basket"),
    ("fair shares", TOKENS.format("position(f'{server[:8]}/{i}')", 100), "more go wrong"),
    (*mover(things="list(range(1, len(things) + 1))"), "missing at new"),
    ("fair shares", TOKENS.format("hash((server, i)) % 2**20 / 2**20", 100), "between processes"),
    (*mover(attempts="10**9 if things else 0"), "new has no basket"),
    (*mover(basket="(self.basket or []) + msg.things"), "more often"),
    ("one owner", TRIES_A_HUNDRED_TIMES, "new has no basket"),
]
# Answers with rarer mistakes, such as a limit that the task does not have.
RARELY_WRONG = [
    ("fair shares", NUMBERS_THE_SERVERS, "earlier calls"),
    ("one owner", TRIES_FOR_A_DAY, "new has no basket"),
    ("one owner", SERVES_AGAIN_AFTER_THE_ACK, "its own copy grew"),
    ("one owner", SERVES_BEFORE_THE_HANDOVER, "before it has received"),
    ("one owner", IGNORES_COPIES_FOR_AN_HOUR, "missing at new"),
    ("fair shares", TOKENS.format("position(f'{server.lower()}/{i}')", 100), "more go wrong"),
    ("fair shares", TOKENS.format("position(f'{server[:64]}/{i}')", 100), "more go wrong"),
    (*mover(attempts=1000), "new has no basket"),
    (*mover(attempts=10, timeout=2), "new has no basket"),
]
OTHER_STYLES = [
    ("fair shares", TOKENS.format("position(server + str(i))", 100)),
    mover(timeout=1.0, basket="sorted({*msg.things, *(self.basket or ())})"),
    mover(timeout="0.05 * 2**_"),
    ("fair shares", SEEDED_AND_CACHED),
    ("one owner", RESENDS_BY_TIMER),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"), [*every_nth(3, LUCKY), *starmap(in_audit, RARELY_WRONG)]
)
def test_an_answer_that_is_right_by_luck_is_rejected(step, code, expected):
    assert expected in rejection("shards", step, code)


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code"), OTHER_STYLES)
def test_a_correct_answer_in_another_style_passes_with_any_seed(step, code):
    assert passes(judge("shards", step, code))
    assert failures_with_other_seeds("shards", step, code, count=20) == {}


REMEMBERS_RANDOM_TOKENS = """
import random
drawn_tokens = {}
def tokens(server):
    if server not in drawn_tokens:
        drawn_tokens[server] = [random.random() for _ in range(100)]
    return drawn_tokens[server]
"""


@pytest.mark.usefixtures("slow")
def test_random_tokens_are_rejected_even_if_they_are_remembered():
    verdict = rejection("shards", "fair shares", REMEMBERS_RANDOM_TOKENS)
    assert "earlier calls" in verdict


GIVES_UP_LATE = """
class Mover(Mover):
    @on(HandOver)
    async def hand_over(self, msg, sender):
        things = self.basket
        self.basket = None
        for _ in range(50):
            try:
                return await self.call("new", Basket(things=things), timeout=0.05)
            except TimeoutError:
                pass
"""


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
def test_fifty_attempts_at_the_handover_are_too_few():
    verdict = rejection("shards", "one owner", GIVES_UP_LATE)
    assert "new has no basket" in verdict
