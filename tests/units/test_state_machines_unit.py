"""The tasks and the problems of the unit "State machine replication"."""

import pytest

from labkit import Cluster, Node, on
from tests.harness.audit import every_nth, in_audit
from tests.harness.units import failures_with_other_seeds, judge, passes, rejection, solved

SKIPS_ONLY_THE_LAST = """
class Deduplicating(Deduplicating):
    def apply(self, command):
        if command[0] != self.last:
            self.last = 0
        super().apply(command)
"""
KEEPS_NUMBER_ON_DISK = """
class Deduplicating(Deduplicating):
    def apply(self, command):
        self.last = self.disk.get("last", 0)
        super().apply(command)
        self.disk["last"] = self.last
"""
ALWAYS_TOSSES = """
class Lucky(Explorer):
    @on(Drive)
    def drive(self, msg, sender):
        self.raft.propose(self.random.choice(["go", "turn"]))
"""
TOSSES_IN_START = """
class Lucky(Explorer):
    def start(self):
        super().start()
        self.coin = self.random.choice(["go", "turn"])

    @on(Drive)
    def drive(self, msg, sender):
        self.raft.propose(self.coin if msg.order == "explore" else msg.order)
"""
DROPS_DUPLICATES_AT_ONCE = """
class Deduplicating(Honest):
    last = 0

    @on(Order)
    def order(self, msg, sender):
        if msg.number > self.last:
            self.last = msg.number
            super().order(msg, sender)
"""
EXPIRES_BY_OWN_CLOCK = """
SESSION_SECONDS = 0.5  # stands for the hour of problem 2

class Deduplicating(Deduplicating):
    expires_at = 0

    def order(self, msg, sender):
        self.raft.propose([msg.number, msg.order, self.now])

    def time_of(self, command):
        return self.now

    def apply(self, command):
        if self.time_of(command) > self.expires_at:
            self.last = 0
        self.expires_at = self.time_of(command) + SESSION_SECONDS
        super().apply(command[:2])
"""
EXPIRES_BY_THE_LOG = f"""{EXPIRES_BY_OWN_CLOCK}
class Deduplicating(Deduplicating):
    def time_of(self, command):
        return command[2]
"""
REFUSES_UNKNOWN_CLIENTS = f"""{EXPIRES_BY_THE_LOG}
class Deduplicating(Deduplicating):
    def apply(self, command):
        if command[1] == "register" or self.time_of(command) <= self.expires_at:
            super().apply(command)
"""


class MissionControl:
    """Five replicas of a variant of `Deduplicating`, which have elected a leader."""

    def __init__(self, code):
        self.names = solved("state-machines", code)

        class Listener(Node):
            @on(self.names["Done"])
            def done(self, msg, sender):
                pass

        replicas = dict.fromkeys(self.names["COMPUTERS"], self.names["Deduplicating"])
        self.cluster = Cluster(nodes=replicas | {"ann": Listener}, seed=1)
        self.cluster.run(0.5)

    def leader(self):
        return self.names["leader"](self.cluster)

    def commit(self, number, order):
        self.cluster.send("ann", self.leader(), self.names["Order"](number=number, order=order))
        self.cluster.run(0.2)

    def places(self):
        return self.names["places"](self.cluster)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [
        ("ten metres", SKIPS_ONLY_THE_LAST, "A delayed copy"),
        ("ten metres", KEEPS_NUMBER_ON_DISK, "After a restart"),
        ("one coin", ALWAYS_TOSSES, "unchanged"),
        ("one coin", TOSSES_IN_START, "repeats a single move"),
    ],
    ids=["late request", "restart", "other commands", "one toss"],
)
def test_a_wrong_answer_is_told_its_cause(step, code, expected):
    assert expected in rejection("state-machines", step, code)


@pytest.mark.usefixtures("slow")
def test_code_that_fails_in_a_crash_is_not_said_to_work_without_one():
    text = rejection("state-machines", "ten metres", DROPS_DUPLICATES_AT_ONCE)
    assert text.startswith("In a run in which")


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("code", "place"),
    [("Deduplicating = Honest", 1), (SKIPS_ONLY_THE_LAST, -1), ("", 0)],
    ids=list("abc"),
)
def test_the_rover_ends_where_the_worked_answer_says(code, place):
    control = MissionControl(code)
    orders = {1: "go", 2: "turn", 3: "go"}
    for number in (1, 1, 1, 2, 1, 3):
        control.commit(number, orders[number])
    assert control.places() == {place}


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("code", "places"),
    [(EXPIRES_BY_OWN_CLOCK, {1, 2}), (EXPIRES_BY_THE_LOG, {2}), (REFUSES_UNKNOWN_CLIENTS, {1})],
    ids=["replicas disagree", "all apply it twice", "all apply it once"],
)
@pytest.mark.parametrize("fault", ["slow clock", "restart"])
def test_a_copy_of_a_command_arrives_after_its_session_has_expired(code, places, fault):
    control = MissionControl(code)
    cluster = control.cluster
    follower = min(set(control.names["COMPUTERS"]) - {control.leader()})
    if fault == "slow clock":
        cluster.clock(follower, rate=0.5)
    control.commit(1, "register")
    control.commit(2, "go")
    cluster.run(control.names["SESSION_SECONDS"])
    control.commit(2, "go")
    if fault == "restart":
        cluster.restart(follower)
        cluster.run(0.3)
    assert control.places() == places


TOSSES = """
class Lucky(Explorer):
    side = 0

    def drive(self, msg, sender):
        self.side = {}
        self.raft.propose(["go", "turn"][self.side] if {} else msg.order)
"""
EXPLORES = "msg.order == 'explore'"
COIN = "self.random.randrange(2)"
REMEMBERS = """
class Deduplicating(Honest):
    def start(self):
        self.seen = []
        super().start()

    def apply(self, command):
        number, order = command
        if {}:
            self.send("ann", Done(number={}))
        else:
            self.seen.append(number)
            super().apply(command)
"""
TOSSES_A_HUNDRED_COINS_AT_ONCE = """
class Lucky(Explorer):
    def start(self):
        super().start()
        self.coins = [self.random.choice(["go", "turn"]) for _ in range(100)]

    @on(Drive)
    def drive(self, msg, sender):
        self.raft.propose(self.coins.pop() if msg.order == "explore" else msg.order)
"""
SHARES_ITS_ORDER = """
class Lucky(Lucky):
    async def drive(self, msg, sender):
        self.order = msg.order
        await self.sleep(0.001)
        super().drive(Drive(order=self.order), sender)
"""
FORGETS_AFTER_A_DAY = """
class Deduplicating(Deduplicating):
    applied_at = 0

    def apply(self, command):
        if self.now > self.applied_at + 86400:
            self.last = 0
        self.applied_at = self.now
        super().apply(command)
"""
# Answers that are right for the story's data only, and what they are told.
LUCKY = [
    ("one coin", TOSSES.format(COIN, "msg.order != 'go'"), "When Ann sends “turn”"),
    ("ten metres", REMEMBERS.format("number <= self.place", "number"), "Ann's commands were"),
    ("one coin", TOSSES.format("1 - self.side", EXPLORES), "alternates"),
    ("ten metres", REMEMBERS.format("number in self.seen[-10:]", "number"), "A delayed copy"),
    (
        "ten metres",
        REMEMBERS.format("number in self.seen", "number + (number > 10)"),
        "is done, although",
    ),
    ("one coin", TOSSES_A_HUNDRED_COINS_AT_ONCE, "raised IndexError"),
]
# Answers that fail only in rare or extreme runs.
RARELY_WRONG = [
    in_audit(
        "one coin",
        "import random"
        + TOSSES.format("random.Random(int(100 * self.now)).randrange(2)", EXPLORES),
        "within a millisecond",
    ),
    in_audit("one coin", SHARES_ITS_ORDER, "When Ann sends"),
    in_audit(
        "one coin",
        "class Lucky(Lucky):\n    def apply(self, order): self.moves.append(order)",
        "its `place` is 0",
    ),
    in_audit("ten metres", REMEMBERS.format("number in self.seen[-50:]", "number"), "long journey"),
    in_audit("ten metres", FORGETS_AFTER_A_DAY, "a week later"),
]
OTHER_STYLES = [
    ("one coin", TOSSES.format(COIN, EXPLORES)),
    ("ten metres", REMEMBERS.format("number <= len(self.moves)", "max(self.seen, default=0)")),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code", "expected"), [*every_nth(3, LUCKY), *RARELY_WRONG])
def test_an_answer_that_is_right_by_luck_is_rejected(step, code, expected):
    assert expected in rejection("state-machines", step, code)


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code"), OTHER_STYLES)
def test_a_correct_answer_in_another_style_passes_with_any_seed(step, code):
    assert passes(judge("state-machines", step, code))
    assert failures_with_other_seeds("state-machines", step, code, count=5) == {}


REUSES_TOSSES = """
class Lucky(Explorer):
    def start(self):
        super().start()
        self.route = [self.random.choice(["go", "turn"]) for _ in range(16)]
        self.used = 0

    @on(Drive)
    def drive(self, msg, sender):
        order = msg.order
        if order == "explore":
            order = self.route[self.used % 16]
            self.used += 1
        self.raft.propose(order)
"""


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
def test_tosses_may_not_be_used_again():
    verdict = rejection("state-machines", "one coin", REUSES_TOSSES)
    assert "repeats its first" in verdict


NEVER_PROPOSES_AGAIN = """
class Deduplicating(Deduplicating):
    def start(self):
        self.proposed = 0
        super().start()

    @on(Order)
    def order(self, msg, sender):
        if msg.number <= self.last:
            self.send("ann", Done(number=msg.number))
        elif msg.number > self.proposed:
            if self.raft.propose([msg.number, msg.order]) is not None:
                self.proposed = msg.number
"""


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
def test_a_leader_that_is_elected_again_must_propose_a_retry():
    verdict = rejection("state-machines", "ten metres", NEVER_PROPOSES_AGAIN)
    assert "proposed again" in verdict
