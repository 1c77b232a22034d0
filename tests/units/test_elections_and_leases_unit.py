"""The problems of the unit "Leader election and leases"."""

from itertools import starmap

import pytest

from labkit import Cluster, Node
from labkit.authoring.exercise import builder
from labkit.catalog import import_file
from labkit.course.notebook.steps import find_step
from tests.harness.audit import every_nth, in_audit
from tests.harness.plays import NEXT, play
from tests.harness.suites import COURSE
from tests.harness.units import failures_with_other_seeds, judge, passes, rejection, rematch, solved

FENCES_ONLY_WRITES = """
class Fenced(Trusting):
    highest = 0

    def store(self, msg, sender):
        if msg.token >= self.highest:
            self.highest = msg.token
            return super().store(msg, sender)
"""
REFUSES_A_REPEATED_FETCH = """
class Fenced(Fenced):
    def fetch(self, msg, sender):
        if msg.token > self.highest:
            return super().fetch(msg, sender)
"""


@pytest.mark.parametrize(
    ("seconds", "rate", "real_seconds"), [(9, 0.9, 10), (11, 1.1, 10), (11, 0.9, 12.22)]
)
def test_the_lease_and_the_wait_last_as_long_as_the_worked_answer_says(seconds, rate, real_seconds):
    class Sleeper(Node):
        async def start(self):
            self.expired = False
            await self.sleep(seconds)
            self.expired = True

    cluster = Cluster(Sleeper, size=1)
    cluster.clock("n1", rate=rate)
    cluster.run(1.0)
    cluster.run(until=lambda cluster: cluster.nodes["n1"].expired)
    assert cluster.now == pytest.approx(real_seconds, abs=0.01)


@pytest.mark.usefixtures("slow")
def test_the_newest_worker_must_get_through_after_a_lost_reply():
    text = rejection("elections-and-leases", "fence off", REFUSES_A_REPEATED_FETCH)
    assert "no reply to its Fetch reaches it" in text


@pytest.mark.usefixtures("slow")
def test_fencing_only_writes_loses_an_order_in_two_orders_of_arrival():
    arrivals = import_file(COURSE.unit("elections-and-leases"), "steps").ARRIVALS
    build = builder(solved("elections-and-leases", FENCES_ONLY_WRITES).__getitem__, "Fenced")
    part = find_step("fence off").judged
    losing = [order for seed, order in enumerate(arrivals) if part.run(build, seed).violation]
    assert losing == ["1212", "2112"]


@pytest.mark.parametrize(
    ("goal", "moves", "reason"),
    [
        (0, [], "w1's write arrived before w2 read the list"),
        (0, [("pause", "w1")], "You left w1 paused"),
        (0, [("delay", "w1 Fetch storage", 0.7)], "w1 noticed that its lease"),
        (1, [("delay", "w1 Fetch storage", 0.7)], "w1 noticed that its lease"),
        (0, [("pause", "w2")], "so w2 will keep Ann's order"),
        (0, [("pause", "storage")], "You left storage paused"),
        (1, [NEXT, ("pause", "w1")], "w1's write arrived before w2 read the list"),
        (1, [("pause", "w1"), NEXT, ("resume", "w1")], "w1 noticed that its lease"),
        (1, [NEXT, ("delay", "w1 Store storage", 2.0)], "Your delay is so long"),
        (1, [NEXT, ("delay", "w1 Store storage", 0.4)], "it was never confirmed"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(goal, moves, reason):
    assert reason in play("elections-and-leases", "the lost order", goal, moves).loss.reason


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    "moves", [[], [("pause", "w1")], [NEXT, ("delay", "w1 Store storage", 0.7)]]
)
def test_an_attempt_at_the_lease_pauses_only_once_after_its_start(moves):
    attempt = play("elections-and-leases", "the lost order", 0, moves)
    assert attempt.is_decided
    assert len(attempt.turns) == 2


@pytest.mark.usefixtures("slow")
def test_a_fix_that_stops_only_the_recorded_attack_is_rejected():
    assert not rematch("elections-and-leases", "fence off", FENCES_ONLY_WRITES).still_works
    assert "erases it" in rejection("elections-and-leases", "fence off", FENCES_ONLY_WRITES)


FENCED = """
class Fenced(Trusting):
    def start(self):
        super().start()
        self.tokens = [0]
        self.writes = []

    def fetch(self, msg, sender):
        self.tokens.append(msg.token)
        return super().fetch(msg, sender)

    def store(self, msg, sender):
        if {}:
            self.writes.append(msg.token)
            return super().store(msg, sender)
"""
NEWEST = "msg.token >= max(self.tokens)"
RECOVERS_LATE = """
def rush_hour(cluster):
    cluster.link("n4", "n5", latency=1.8)
    cluster.run(0.3)
    cluster.link("n4", "n5", latency=None)
"""
LEAVES_THE_LINK_SLOW = """
def rush_hour(cluster):
    cluster.link("n4", "n5", latency=0.035)
    cluster.run(0.3)
    cluster.link("n4", "n5", latency=0.029)
"""
RESTORES_ONE_DIRECTION = """
def rush_hour(cluster):
    cluster.link("n4", "n5", latency=0.032)
    cluster.run(0.3)
    cluster.link("n4", "n5", latency=None, one_way=True)
"""
FENCES_FOR_A_DAY = """
class Fenced(Fenced):
    fetched_at = 0

    def fetch(self, msg, sender):
        self.fetched_at = self.now
        return super().fetch(msg, sender)

    def store(self, msg, sender):
        if self.now > self.fetched_at + 86400:
            self.highest = msg.token
        return super().store(msg, sender)
"""
FENCES_RECENT_TOKENS = """
class Fenced(Fenced):
    def store(self, msg, sender):
        if msg.token not in range(self.highest - 1000, self.highest):
            return Trusting.store(self, msg, sender)
"""
SERVES_A_HUNDRED_RETRIES = """
class Fenced(Fenced):
    count = 0

    def fetch(self, msg, sender):
        self.count = 1 if msg.token > self.highest else self.count + 1
        if self.count <= 100:
            return super().fetch(msg, sender)
"""
REPLIES_TO_ANOTHER_REQUEST = """
class Fenced(Fenced):
    def fetch(self, msg, sender):
        self.highest = max(self.highest, msg.token)
        return Fetched(request=1, token=msg.token, value=self.value)
"""
CLEARS_THE_LIST_ON_FETCH = """
class Fenced(Fenced):
    saved = ()

    def fetch(self, msg, sender):
        self.highest = max(self.highest, msg.token)
        self.saved = self.value or self.saved
        self.value = []
        return Fetched(request=msg.request, token=msg.token, value=list(self.saved))
"""
SLOWS_ONE_DIRECTION = """
def rush_hour(cluster):
    cluster.link("n5", "n4", latency=0.5, one_way=True)
    cluster.run(2.0)
    cluster.link("n4", "n5", latency=0.01)
"""
# Answers that are right for the story's data only, and what they are told.
LUCKY = [
    ("fence off", FENCED.format("msg.token >= 2 or 2 not in self.tokens"), ""),
    (
        "fence off",
        FENCED.format(f"{NEWEST} and msg.token not in self.writes"),
        "no reply to its Store",
    ),
    ("fence off", FENCED.format("msg.token == max(self.tokens[-2:])"), ""),
    ("fence off", FENCED.format("msg.token + 1 not in self.tokens"), ""),
    ("fence off", FENCED.format("msg.token == max(self.tokens, key=str)"), ""),
]
# Answers with rarer mistakes, such as a limit that the task does not have.
RARELY_WRONG = [
    ("rush hour", LEAVES_THE_LINK_SLOW.replace("0.029", "(0.005, 0.032)"), "slower than usual"),
    ("rush hour", RECOVERS_LATE, "has not recovered"),
    ("rush hour", LEAVES_THE_LINK_SLOW, "still slower"),
    ("rush hour", RESTORES_ONE_DIRECTION, "still slower"),
    ("fence off", FENCES_FOR_A_DAY, "is accepted after"),
    ("fence off", FENCES_RECENT_TOKENS, "is accepted after"),
    ("fence off", SERVES_A_HUNDRED_RETRIES, "no reply to its Fetch"),
    ("fence off", REPLIES_TO_ANOTHER_REQUEST, "but the reply has"),
    ("fence off", CLEARS_THE_LIST_ON_FETCH, "disappears"),
]
HAS_A_REPEATING_TIMER = """
class Fenced(Trusting):
    def start(self):
        super().start()
        self.highest = 0
        self.rejected = 0
        self.every(1.0, self.report)

    def report(self):
        self.note(f"{self.rejected} rejected")

    def admit(self, msg):
        if msg.token < self.highest:
            self.rejected += 1
            return False
        self.highest = msg.token
        return True

    @on(Fetch)
    def fetch(self, msg, sender):
        if self.admit(msg):
            return super().fetch(msg, sender)

    @on(Store)
    def store(self, msg, sender):
        if self.admit(msg):
            return super().store(msg, sender)
"""
OTHER_STYLES = [
    ("rush hour", LEAVES_THE_LINK_SLOW.replace("0.029", "(0.005, 0.025)")),
    ("fence off", FENCED.format(NEWEST)),
    ("rush hour", SLOWS_ONE_DIRECTION),
    ("fence off", HAS_A_REPEATING_TIMER),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"), [*every_nth(3, LUCKY), *starmap(in_audit, RARELY_WRONG)]
)
def test_an_answer_that_is_right_by_luck_is_rejected(step, code, expected):
    assert expected in rejection("elections-and-leases", step, code)


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code"), OTHER_STYLES)
def test_a_correct_answer_in_another_style_passes_with_any_seed(step, code):
    assert passes(judge("elections-and-leases", step, code))
    assert failures_with_other_seeds("elections-and-leases", step, code, count=30) == {}


APPENDS = """
class Fenced(Fenced):
    @on(Store)
    def store(self, msg, sender):
        if msg.token == self.highest:
            self.value = [*self.value, msg.value[-1]]
            return Stored(token=msg.token)
"""


@pytest.mark.usefixtures("slow")
def test_a_repeated_store_must_not_repeat_the_order():
    verdict = rejection("elections-and-leases", "fence off", APPENDS)
    assert "more than once" in verdict
