"""The unit on broadcast: wrong answers to its tasks, its challenge, and its problems."""

from itertools import permutations

import pytest

from labkit import Cluster
from tests.harness.audit import in_audit
from tests.harness.plays import NEXT, play
from tests.harness.units import judge, passes, rejection, rematch, solved, violations
from notebooks.support.broadcast.steps import all_deliver

RELAY = """
class Reliable(Reliable):
    def handle(self, post):
        name = {name}
        is_new = name not in self.seen
        self.seen.add(name)
        if {sends}:
            self.broadcast(post)
        if {delivers}:
            self.deliver(post)
"""
RIGHT_RELAY = {"name": "(post.origin, post.number)", "sends": "is_new", "delivers": "is_new"}
ATTACK = """
def confuse(chat):
    {}
    type_on(chat, "ann", "Pizza?")
    chat.run({})
    type_on(chat, "bob", "Yes!")
"""
STABLE = """
class Ordered(Sorting):
    def is_stable(self, stamp):
        heard = sorted(self.heard.values())
        return {}
"""
NO_HOLD_BACK = """
class HoldBackQueue:
    def add(self, post):
        return [post]
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("mistake", "expected"),
    [
        ({"name": "post.text"}, "only once"),
        ({"name": "post.number"}, "only twice"),
        ({"sends": "is_new and post.origin == self.id"}, "never shows"),
        ({"sends": "is_new and self.id in (post.origin, 'bob', 'cleo')"}, "never shows"),
        ({"sends": "is_new and post.origin in (self.id, 'ann')"}, "never shows"),
        ({"sends": "is_new and (post.origin == self.id or post.origin != 'eve')"}, "never shows"),
        ({"delivers": "True"}, "but it was posted"),
        ({"delivers": "is_new and (post.origin, post.number + 1) not in self.seen"}, "only twice"),
        ({"sends": "True"}, "the same post over"),
    ],
)
def test_an_unreliable_relay_is_rejected(mistake, expected):
    code = RELAY.format(**RIGHT_RELAY | mistake)
    assert expected in rejection("broadcast", "leave nobody out", code)


@pytest.mark.usefixtures("slow")
def test_the_report_cites_the_phone_that_did_not_relay():
    code = RELAY.format(**RIGHT_RELAY | {"sends": "is_new and post.origin == self.id"})
    assert "bob receives Post" in judge("broadcast", "leave nobody out", code).html


@pytest.mark.parametrize(
    ("fault", "pause", "expected"),
    [
        ("chat.link('ann', 'cleo', latency=5)", 1, "a copy from Bob's phone"),
        ("chat.link('ann', latency=5)", 1, "it is no answer"),
        ("chat.link('ann', 'cleo', cut=True)", 1, "only the latency"),
    ],
)
def test_an_attack_that_keeps_causal_order_is_rejected(fault, pause, expected):
    assert expected in rejection("broadcast", "confuse Cleo", ATTACK.format(fault, pause))


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("condition", "expected"),
    [
        ("heard[-1] >= stamp", "” at "),
        ("heard[1] >= stamp", "” at "),
        ("heard[0] > 0", "” at "),
        ("heard[0] >= stamp - 1", "” at "),
        ("heard[0] > stamp", "never shows"),
    ],
)
def test_a_wrong_test_of_stability_is_rejected(condition, expected):
    assert expected in rejection("broadcast", "one order", STABLE.format(condition))


@pytest.mark.usefixtures("slow")
def test_relaying_takes_a_message_on_every_link():
    card = judge("broadcast", "leave nobody out")
    assert passes(card)
    assert "20 messages" in card.text


def test_problem_1_fifo_broadcast_allows_three_orders():
    names = solved("broadcast")
    post = names["Post"]
    orders = set()
    for arrivals in permutations([post("ann", 1, "a1"), post("ann", 2, "a2"), post("bob", 1, "b")]):
        queue = names["HoldBackQueue"]()
        texts = [released.text for arrival in arrivals for released in queue.add(arrival)]
        orders.add(" ".join(texts))
    assert orders == {"a1 a2 b", "a1 b a2", "b a1 a2"}


def test_problem_2_an_acknowledgement_that_overtakes_a_post_breaks_the_order():
    names = solved("broadcast", NO_HOLD_BACK)
    chat = Cluster(nodes=dict.fromkeys(("ann", "bob"), names["Ordered"]), latency=0.1)
    names["type_on"](chat, "ann", "A")
    names["type_on"](chat, "bob", "B")
    chat.run(0.15)
    chat.delay("ann", "bob", seconds=2.0)
    chat.run(1.0)
    assert chat.nodes["bob"].heard == {"ann": 3}
    chat.run(2.0)
    assert chat.nodes["ann"].shown == ["A", "B"]
    assert chat.nodes["bob"].shown == ["B", "A"]


TICKET = "one ticket, two owners"


@pytest.mark.parametrize(
    ("name", "goal", "moves", "reason"),
    [
        ("the flat battery", 0, [("crash", "ann")], "No running phone shows"),
        ("the flat battery", 0, [("crash", "cleo")], "Every running phone shows"),
        ("the flat battery", 0, [NEXT, ("crash", "ann"), ("crash", "bob")], "No running phone"),
        (TICKET, 0, [("crash", "ann")], "heard from both others"),
        (TICKET, 1, [("delay", "bob Stamped ann", 4.0)], "there before the timeout"),
        (TICKET, 1, [("crash", "cleo")], "Ann and Bob delivered “for Ann”"),
        (TICKET, 2, [("delay", "ann Stamped bob", 4.0)], "however late it is"),
        (TICKET, 2, [("crash", "cleo")], "They wait"),
        (TICKET, 0, [], "No phone had crashed"),
        (TICKET, 1, [], "That claim wins the tie"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_is_lost(name, goal, moves, reason):
    assert reason in play("broadcast", name, goal, moves).loss.reason


@pytest.mark.usefixtures("slow")
def test_relaying_by_bob_stops_only_the_replayed_attack():
    code = RELAY.format(**RIGHT_RELAY | {"sends": "is_new and self.id in (post.origin, 'bob')"})
    assert rematch("broadcast", "leave nobody out", code).kind == "stopped"
    assert "never shows" in rejection("broadcast", "leave nobody out", code)


@pytest.mark.usefixtures("slow")
def test_the_guarantees_catch_a_broadcast_that_never_relays():
    code = RELAY.format(**RIGHT_RELAY | {"sends": "is_new and post.origin == self.id"})
    assert all_deliver.title in violations("broadcast", code, depth=0.2)


TELLS_FOUR_PEERS = """
class Reliable(Reliable):
    def broadcast(self, post):
        for peer in self.peers[:4]:
            self.send(peer, post)
"""
SKIPS_AN_EMPTY_POST = """
class Reliable(Reliable):
    def handle(self, post):
        if post.text:
            super().handle(post)
"""
RELAYS_TO_THE_REST = """
class Reliable(Reliable):
    def broadcast(self, post):
        for peer in reversed(self.peers):
            if peer != post.origin:
                self.after(0.5, self.send, peer, post)
"""
BREAKS_A_TIE_BY_ITS_OWN_NAME = """
class Ordered(Sorting):
    def is_stable(self, stamp):
        return all((heard + 1, peer) > (stamp, self.id) for peer, heard in self.heard.items())
"""
BYPASSES_DELIVER = """
class Reliable(Reliable):
    def handle(self, post):
        if (post.origin, post.number) not in self.seen:
            self.seen.add((post.origin, post.number))
            self.broadcast(post)
            self.shown.append(post.text)
"""
JOINS_NAME_AND_NUMBER = """
class Reliable(Reliable):
    def handle(self, post):
        if f"{post.origin}{post.number}" not in self.seen:
            self.seen.add(f"{post.origin}{post.number}")
            self.broadcast(post)
            self.deliver(post)
"""
FORGETS_AFTER_A_DAY = """
class Reliable(Reliable):
    def deliver(self, post):
        super().deliver(post)
        self.after(86_400, self.forget, (post.origin, post.number))

    def forget(self, name):
        self.seen.discard(name)
"""
REMEMBERS_A_HUNDRED_POSTS = """
class Reliable(Reliable):
    def deliver(self, post):
        super().deliver(post)
        self.seen.discard((post.origin, post.number - 100))
"""
TELLS_TEN_PEERS = """
class Reliable(Reliable):
    def broadcast(self, post):
        for peer in self.peers[:10]:
            self.send(peer, post)
"""
FORGES_THE_ANSWER = """
def confuse(chat):
    chat.link("cleo", latency=5)
    type_on(chat, "ann", "Pizza?")
    chat.run(1)
    type_on(chat, "bob", "Yes!")
    chat.link("ann", "cleo", latency=0.1)
    chat.send("ann", "cleo", Post(origin="bob", number=1, text="Yes!"))
"""
WAITS_FOR_A_DAY = """
class Ordered(Ordered):
    def is_stable(self, stamp):
        since = vars(self).setdefault("_since", {}).setdefault(self.waiting[0], self.now)
        return super().is_stable(stamp) or self.now > since + 86_400
"""
HOLDS_A_HUNDRED_POSTS = """
class Ordered(Ordered):
    def is_stable(self, stamp):
        return super().is_stable(stamp) or len(self.waiting) > 100
"""
RELAYS_FROM_AN_OUTBOX = """
class Reliable(Reliable):
    def start(self):
        super().start()
        self._outbox = []
        self.every(2, self.flush)

    def broadcast(self, post):
        self._outbox.append(post)

    def flush(self):
        while self._outbox:
            super().broadcast(self._outbox.pop())
"""
SLOWS_CLEO_DOWN = """
def confuse(chat):
    chat.link("cleo", latency=3600)
    type_on(chat, "ann", "Cinema?")
    chat.run(60)
    chat.link("bob", "cleo", latency=1, one_way=True)
    type_on(chat, "bob", "No")
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        in_audit("leave nobody out", TELLS_FOUR_PEERS, "never shows"),
        in_audit("leave nobody out", SKIPS_AN_EMPTY_POST, "never shows “”"),
        in_audit(
            "leave nobody out",
            RELAY.format(**RIGHT_RELAY | {"name": "(post.origin, post.number % 10)"}),
            "although",
        ),
        (
            "leave nobody out",
            RELAY.format(
                **RIGHT_RELAY | {"sends": "is_new and (post.origin == self.id or post.number == 1)"}
            ),
            "never shows",
        ),
        in_audit(
            "leave nobody out",
            RELAY.format(**RIGHT_RELAY | {"name": "(post.origin[0], post.number)"}),
            "although",
        ),
        ("one order", STABLE.format("heard[-3:][0] >= stamp"), "” at "),
        in_audit("one order", BREAKS_A_TIE_BY_ITS_OWN_NAME, "Post 1 is"),
        in_audit("leave nobody out", BYPASSES_DELIVER, "without calling"),
        in_audit("leave nobody out", JOINS_NAME_AND_NUMBER, "although it was posted"),
        in_audit("leave nobody out", FORGETS_AFTER_A_DAY, "but it was posted"),
        in_audit("leave nobody out", REMEMBERS_A_HUNDRED_POSTS, "but it was posted"),
        in_audit("leave nobody out", TELLS_TEN_PEERS, "never shows"),
        in_audit("confuse Cleo", FORGES_THE_ANSWER, "messages of your own"),
        in_audit("one order", WAITS_FOR_A_DAY, "” at "),
        in_audit("one order", HOLDS_A_HUNDRED_POSTS, "” at "),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_an_answer_that_suits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("broadcast", step, code)


LOOKS_ON_A_TIMER = """
class Ordered(Ordered):
    def start(self):
        super().start()
        self.every(5.0, self.deliver_stable)
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"),
    [
        in_audit("leave nobody out", RELAYS_TO_THE_REST),
        (
            "one order",
            STABLE.format("all((t + 1, id) > self.waiting[0][:2] for id, t in self.heard.items())"),
        ),
        in_audit("leave nobody out", RELAYS_FROM_AN_OUTBOX),
        in_audit("confuse Cleo", SLOWS_CLEO_DOWN),
        in_audit("one order", LOOKS_ON_A_TIMER),
    ],
    ids=lambda value: "code" if "\n" in value else value,
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("broadcast", step, code)
    assert passes(card), card.text
