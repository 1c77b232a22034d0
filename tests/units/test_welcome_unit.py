"""The tasks, guarantees and problems of the unit "Introduction to distributed systems"."""

from itertools import permutations, product
from math import comb
from statistics import mean

import pytest

from labkit import Cluster
from tests.harness.audit import in_audit
from tests.harness.plays import NEXT, play
from tests.harness.units import judge, passes, rejection, rematch, solved, violations
from notebooks.support.welcome import diagrams

BURST = """
class Chatterbox(Villager):
    def tell(self):
        for _ in range(15):
            super().tell()
"""
COUNTS = """
class Considerate(Villager):
    async def tell(self):
        for _ in range(10):
            super().tell()
            await self.sleep(0.5)

    @on(Rumour)
    async def listen(self, msg, sender):
        if not self.heard:
            await self.tell()
"""
THANKS_ONCE = """
class Considerate(Considerate):
    @on(Rumour)
    def listen(self, msg, sender):
        if not self.heard:
            return super().listen(msg, sender)
"""
HASTY = "class Ada(Ada):\n    def start(self):\n        super().start()\n        self.give_up()"


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        ("rumour", BURST, "never heard"),
        ("patience", HASTY, "before even a healthy Bob"),
        ("peace and quiet", COUNTS, "never heard"),
        ("peace and quiet", THANKS_ONCE, "still sends Rumour"),
    ],
    ids=["burst", "hasty", "counts", "thanks once"],
)
def test_a_wrong_answer_is_told_what_happened(step, code, expected):
    assert expected in rejection("welcome", step, code)


@pytest.mark.usefixtures("slow")
def test_the_searches_catch_villagers_who_stop_too_early_or_never():
    assert "never heard" in violations("welcome", "class Chatterbox(Villager): pass")
    assert "still sends" in violations("welcome", THANKS_ONCE, depth=0.01)


@pytest.mark.usefixtures("slow")
def test_three_villagers_all_hear_in_half_of_the_patterns_of_loss():
    villager = solved("welcome")["Villager"]
    links = list(permutations(("n1", "n2", "n3"), 2))
    outcomes = []
    for losses in product((False, True), repeat=len(links)):
        village = Cluster(villager, size=3)
        for link, is_lost in zip(links, losses, strict=True):
            village.link(*link, cut=is_lost, one_way=True)
        village.run(0.5)
        outcomes.append(all(node.heard for node in village.nodes.values()))
    assert mean(outcomes) == 0.5


@pytest.mark.parametrize(("name", "hears"), [("Considerate", False), ("Chatterbox", True)])
def test_only_chatterboxes_tell_a_restarted_villager_again(name, hears):
    village = Cluster(solved("welcome")[name], size=3, seed=1)
    village.run(1.0)
    village.restart("n3")
    village.run(1.0)
    assert village.nodes["n3"].heard == hears


RUMOUR = "stop the rumour"
DROP_DIRECT = ("drop", "n1 Rumour n3")
DROP_ALL = [("drop", f"n1 Rumour {id}") for id in ("n2", "n3", "n4")]


@pytest.mark.parametrize(
    ("name", "goal", "moves", "reason"),
    [
        (RUMOUR, 0, [DROP_DIRECT], "heard the rumour from n2"),
        (RUMOUR, 0, DROP_ALL, "n2 and n4 did not hear it either"),
        (RUMOUR, 1, [("crash", "n3"), ("restart", "n3")], "n3 was back too soon"),
        (RUMOUR, 1, [("crash", "n1"), NEXT, ("restart", "n1")], "n1 starts it again"),
        (RUMOUR, 2, [DROP_DIRECT, NEXT, ("drop", "n2 Rumour n3")], "from n4"),
        (RUMOUR, 2, [DROP_DIRECT, ("drop", "n1 Rumour n2")], "from n4"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_is_lost(name, goal, moves, reason):
    assert reason in play("welcome", name, goal, moves).loss.reason


@pytest.mark.usefixtures("slow")
def test_a_burst_of_copies_stops_only_the_replayed_attack():
    code = BURST
    assert rematch("welcome", "rumour", code).kind == "stopped"
    assert "never heard" in rejection("welcome", "rumour", code)


def test_gilberts_formula_gives_the_stated_shares_of_failures():
    reach = {}
    for k in range(1, 11):
        dying_out = [comb(k - 1, j - 1) * reach[j] * 0.6 ** (j * (k - j)) for j in range(1, k)]
        reach[k] = 1 - sum(dying_out)
    assert [round(100 * (1 - reach[size])) for size in (5, 10)] == [51, 10]


def test_a_villager_can_be_made_to_forget_after_everyone_has_heard():
    assert play("welcome", RUMOUR, 1, [("finish",), ("restart", "n3")]).achievement


def test_the_drawn_rumour_reaches_n3_through_n2_first():
    trace = diagrams.run_rumour(solved("welcome")["Villager"])
    arrivals = [(event.peer, round(event.time, 3)) for event in trace.select("deliver", node="n3")]
    assert arrivals == [("n2", 0.14), ("n1", 0.17)]


STOPS_AFTER_A_MINUTE = """
class Chatterbox(Villager):
    def tell(self):
        super().tell()
        if self.now < 60:
            self.after(0.1, self.tell)
"""
ONLY_N1_REPEATS = """
class Chatterbox(Chatterbox):
    def tell(self):
        super().tell() if self.id == "n1" else Villager.tell(self)
"""
WANTS_A_QUICK_ANSWER = """
class Ada(Ada):
    @on(Answer)
    def relieved(self, msg, sender):
        if self.now < 1:
            self.thinks = "alive"
"""
KNOWS_FIVE_VILLAGERS = """
class Considerate(Considerate):
    def start(self):
        super().start()
        self.unconfirmed &= {"n1", "n2", "n3", "n4", "n5"}
"""
GIVES_UP_AFTER_A_MINUTE = """
class Considerate(Considerate):
    def tell(self):
        if self.now < 60 or not self.heard:
            super().tell()
"""
REPEATS_IN_A_LOOP = """
class Chatterbox(Villager):
    def tell(self):
        super().tell()
        self.every(0.25, super().tell)
"""
ASKS_AGAIN = """
class Ada(Ada):
    async def start(self):
        self.thinks = "no idea"
        for _ in range(3):
            self.send("bob", Question())
            await self.sleep(0.5)
        self.give_up()
"""
CALLS_EACH_PEER = """
class Considerate(Considerate):
    def tell(self):
        self.heard = True
        for peer in self.peers:
            self.after(0, self.insist, peer)

    async def insist(self, peer):
        try:
            await self.call(peer, Rumour(text="snow is coming"), timeout=0.5)
        except TimeoutError:
            self.after(0, self.insist, peer)
"""
GIVES_UP_AFTER_A_THOUSAND_TRIES = """
class Considerate(Villager):
    def start(self):
        super().start()
        self.unconfirmed = set(self.peers)
        self.tries = 0

    def tell(self):
        self.heard = True
        self.tries += 1
        for peer in sorted(self.unconfirmed):
            self.send(peer, Rumour(text="snow is coming"))
        if self.unconfirmed and self.tries < 1000:
            self.after(0.2, self.tell)

    @on(Rumour)
    def listen(self, msg, sender):
        super().listen(msg, sender)
        return Thanks()

    @on(Thanks)
    def thanked(self, msg, sender):
        self.unconfirmed.discard(sender)
"""
REPEATS_A_THOUSAND_TIMES = """
class Chatterbox(Villager):
    tries = 0

    def tell(self):
        super().tell()
        self.tries += 1
        if self.tries <= 1000:
            self.after(0.1, self.tell)
"""
STOPS_AFTER_A_DAY = """
class Chatterbox(Villager):
    def tell(self):
        super().tell()
        if self.now < 86_400:
            self.after(0.1, self.tell)
"""
BELIEVES_ONLY_AT_THE_TIMEOUT = """
class Ada(Ada):
    has_answer = False

    def give_up(self):
        self.thinks = "alive" if self.has_answer else "dead"

    def relieved(self, msg, sender):
        self.has_answer = True
"""
CALLS_BOB = """
class Ada(Node):
    async def start(self):
        self.thinks = "no idea"
        try:
            await self.call("bob", Question(), timeout=60)
            self.thinks = "alive"
        except TimeoutError:
            self.thinks = "dead"
"""
GIVES_UP_AFTER_A_DAY = """
class Considerate(Considerate):
    def start(self):
        super().start()
        self.after(86_400, self.give_up)

    def give_up(self):
        self.unconfirmed.clear()
"""
REMINDS_EVERY_HOUR = """
class Considerate(Considerate):
    def start(self):
        super().start()
        if self.id == "n1":
            self.every(3600, self.broadcast, Rumour(text="snow is coming"))
"""
KEEPS_AN_IDLE_TIMER = """
class Considerate(Considerate):
    def tell(self):
        self.heard = True
        self.every(0.2, self.remind)

    def remind(self):
        for peer in sorted(self.unconfirmed):
            self.send(peer, Rumour(text="snow is coming"))
"""
STOPS_WHEN_THANKED = """
class Thanks(Message):
    pass

class Chatterbox(Villager):
    def start(self):
        super().start()
        self.unconfirmed = set(self.peers)

    def tell(self):
        self.heard = True
        for peer in sorted(self.unconfirmed):
            self.send(peer, Rumour(text="snow is coming"))
        self.after(0.1, self.tell)

    def listen(self, msg, sender):
        super().listen(msg, sender)
        return Thanks()

    @on(Thanks)
    def thanked(self, msg, sender):
        self.unconfirmed.discard(sender)
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        in_audit("rumour", STOPS_AFTER_A_MINUTE, "never heard"),
        in_audit("rumour", ONLY_N1_REPEATS, "never heard"),
        ("patience", WANTS_A_QUICK_ANSWER, "within Ada's timeout"),
        ("peace and quiet", KNOWS_FIVE_VILLAGERS, "never heard"),
        in_audit("peace and quiet", GIVES_UP_AFTER_A_MINUTE, "never heard"),
        in_audit("peace and quiet", GIVES_UP_AFTER_A_THOUSAND_TRIES, "never heard"),
        in_audit("rumour", REPEATS_A_THOUSAND_TIMES, "never heard"),
        in_audit("rumour", STOPS_AFTER_A_DAY, "never heard"),
        in_audit("patience", BELIEVES_ONLY_AT_THE_TIMEOUT, "only after"),
        in_audit("peace and quiet", GIVES_UP_AFTER_A_DAY, "never heard"),
        in_audit("peace and quiet", REMINDS_EVERY_HOUR, "still sends"),
        in_audit("rumour", STOPS_WHEN_THANKED, "forgot the rumour"),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_an_answer_that_suits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("welcome", step, code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"),
    [
        ("rumour", REPEATS_IN_A_LOOP),
        ("patience", ASKS_AGAIN),
        ("peace and quiet", CALLS_EACH_PEER),
        in_audit("patience", CALLS_BOB),
        in_audit("peace and quiet", KEEPS_AN_IDLE_TIMER),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("welcome", step, code)
    assert passes(card), card.text
