"""The tasks and the problems of the unit "Paxos"."""

from itertools import combinations, starmap

import pytest

from labkit import Cluster
from labkit.authoring import Attempt
from tests.harness.audit import every_nth, in_audit
from tests.harness.challenges import find_challenge
from tests.harness.plays import NEXT, play
from tests.harness.units import failures_with_other_seeds, judge, passes, rejection, rematch, solved

ACCEPTS_WITHOUT_PROMISING = """
class Faithful(Faithful):
    def accept(self, msg, sender):
        if msg.n >= self.promised:
            return Reporting.accept(self, msg, sender)
"""


@pytest.mark.usefixtures("slow")
def test_accepting_a_proposal_must_count_as_promising_it():
    verdict = rejection("paxos", "keep a promise", ACCEPTS_WITHOUT_PROMISING)
    assert "had accepted number" in verdict


def proposer_for(acceptors):
    """Return a function that makes one proposal to the unit's acceptors, and returns its value."""
    names = solved("paxos")
    client = Cluster(nodes=dict.fromkeys(acceptors, names["Faithful"]), seed=1).client("ann")

    def propose(n, wish, asked, accepting):
        promises = [client.call(id, names["Prepare"](n=n)) for id in asked]
        value = max(promises, key=lambda promise: promise.accepted_n).accepted_value or wish
        for id in accepting:
            client.call(id, names["Accept"](n=n, value=value))
        return value

    return propose


@pytest.mark.parametrize(("pair", "value"), [("AB", "right"), ("AG", "left"), ("BG", "left")])
def test_a_value_that_a_majority_holds_under_different_numbers_is_not_chosen(pair, value):
    propose = proposer_for("ABG")
    assert propose(1, "left", asked="AB", accepting="A") == "left"
    assert propose(2, "right", asked="BG", accepting="B") == "right"
    assert propose(3, "middle", asked="AG", accepting="G") == "left"
    assert propose(4, "middle", asked=pair, accepting=pair) == value


@pytest.mark.parametrize(("asked", "value"), [("CDE", "right"), ("BCDE", "left")])
def test_two_acceptances_of_five_need_four_promises(asked, value):
    propose = proposer_for("ABCDE")
    propose(1, "left", asked="ABCD"[: len(asked)], accepting="AB")
    assert propose(2, "right", asked=asked, accepting="DE") == value


def reports_in_the_worked_problem(second_accept_reaches):
    """Return the last proposal that each acceptor reports to a third proposer."""
    names = solved("paxos")
    cluster = Cluster(nodes=dict.fromkeys("ABCDE", names["Polite"]), seed=1)
    prepare = names["Prepare"]
    accept = names["Accept"]
    for request, acceptors in [
        (prepare(n=1), "ABC"),
        (accept(n=1, value="x"), "AB"),
        (prepare(n=2), "CDE"),
        (accept(n=1, value="x"), "C"),
        (accept(n=2, value="y"), second_accept_reaches),
    ]:
        for id in acceptors:
            cluster.client("ann").call(id, request)
    promises = {id: cluster.client("ann").call(id, prepare(n=3)) for id in "ABCDE"}
    return {id: (promise.accepted_n, promise.accepted_value) for id, promise in promises.items()}


def test_the_third_proposer_of_the_worked_problem_cannot_tell_whether_y_is_chosen():
    reports = reports_in_the_worked_problem("D")
    assert list(reports.values()) == [(1, "x"), (1, "x"), (0, None), (2, "y"), (0, None)]
    for majority in combinations("ABCDE", 3):
        _, value = max(reports[id] for id in majority)
        assert value == ("y" if "D" in majority else "x")

    if_chosen = reports_in_the_worked_problem("CDE")
    assert [if_chosen[id] for id in "CDE"] == [(2, "y")] * 3
    assert [if_chosen[id] for id in "ABD"] == [reports[id] for id in "ABD"]


def test_the_duel_does_not_depend_on_how_the_learner_wrote_the_acceptors_handlers():
    names = solved("paxos")
    names["Faithful"].prepare = names["Faithful"].accept = None  # as if they had other names
    client = Cluster(nodes={"A": names["Polite"]}, seed=1).client("ann")

    assert isinstance(client.call("A", names["Prepare"](n=2)), names["Promise"])
    assert client.call("A", names["Prepare"](n=1)) == names["Refused"](n=1)
    assert client.call("A", names["Accept"](n=1, value="left")) == names["Refused"](n=1)


def deliveries(order):
    """Spell out moves such as "ask:alpha left:beta"."""
    requests = {"ask": "bob Prepare", "left": "ann Accept", "right": "bob Accept"}
    for word in order.split():
        request, clerk = word.split(":")
        yield "deliver", f"{requests[request]} {clerk}"
        yield NEXT


@pytest.mark.parametrize(
    ("goal", "moves", "reason"),
    [
        (0, "left:alpha left:beta", "Alpha and Beta accepted “left” before Bob asked"),
        (0, "left:alpha ask:alpha", "Alpha has told Bob about “left”"),
        (0, "ask:alpha ask:beta right:beta right:gamma", "Beta and Gamma have accepted Bob's"),
        (1, "ask:alpha ask:beta", "second reply before Ann's sign"),
        (1, "left:alpha left:beta", "accepted “left” before Bob asked"),
        (1, "ask:alpha left:alpha ask:beta", "second reply before Ann's sign"),
        (1, "ask:beta left:alpha left:beta ask:alpha", "Alpha has told Bob about “left”"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(goal, moves, reason):
    assert reason in play("paxos", "two signs", goal, deliveries(moves)).loss.reason


NARROW_FIX = """
class Faithful(Faithful):
    def accept(self, msg, sender):
        if msg.n > 1:
            return Reporting.accept(self, msg, sender)
"""


@pytest.mark.usefixtures("slow")
def test_a_fix_that_stops_only_the_recorded_attack_is_rejected():
    assert not rematch("paxos", "keep a promise", NARROW_FIX).still_works
    assert "and then" in rejection("paxos", "keep a promise", NARROW_FIX)


def test_an_unwritten_proposer_is_blamed_for_the_lost_challenge():
    names = solved("paxos")

    class Unwritten(names["Caller"]):
        async def propose(self, n, wish): ...

    attempt = Attempt(find_challenge("two signs"), find=(names | {"Asking": Unwritten}).get)
    attempt.finish()
    assert "your propose" in attempt.loss.reason


ASKING = """
class Asking(Caller):
    async def propose(self, n, wish):
        promises = await self.majority(Prepare(n=n), Promise)
        reports = sorted((p.accepted_n, p.accepted_value) for p in promises if p.accepted_n)
        value = {}
        await self.majority(Accept(n=n, value=value), Accepted)
        return value
"""
FAITHFUL = """
class Faithful(Reporting):
    promised = 0

    def prepare(self, msg, sender):
        if {}:
            self.promised = msg.n
            self.send(sender, super().prepare(msg, sender))

    def accept(self, msg, sender):
        if {}:
            self.promised = msg.n
            return super().accept(msg, sender)
"""
HIGHER = "msg.n > self.promised"
NOT_LOWER = "msg.n >= self.promised"


def asking(value):
    return "ask first", ASKING.format(f"{value} if reports else wish")


REFUSES_WITH_A_REPLY = """
class Refused(Message):
    n: int

class Faithful(Faithful):
    @on(Prepare)
    def prepare(self, msg, sender):
        if msg.n <= self.promised:
            return Refused(n=msg.n)
        return super().prepare(msg, sender)
"""
WAITS_A_DAY_FOR_PROMISES = """
import asyncio
class Asking(Caller):
    async def propose(self, n, wish):
        try:
            promises = await asyncio.wait_for(self.majority(Prepare(n=n), Promise), 86400)
        except TimeoutError:
            promises = []
        reports = [(p.accepted_n, p.accepted_value) for p in promises if p.accepted_n]
        _, value = max(reports, default=(0, wish))
        await self.majority(Accept(n=n, value=value), Accepted)
        return value
"""
WAITS_AN_HOUR_FOR_ACCEPTANCE = """
import asyncio
class Asking(Asking):
    async def majority(self, question, kind):
        try:
            timeout = 3600 if kind is Accepted else None
            return await asyncio.wait_for(super().majority(question, kind), timeout)
        except TimeoutError:
            return []
"""
COUNTS_A_DUPLICATE = """
class Asking(Asking):
    async def majority(self, question, kind):
        for acceptor in ACCEPTORS:
            self.send(acceptor, question)
        replies = []
        while len(replies) < 2:
            msg, sender = await self.receive()
            if type(msg) is kind:
                replies.append(msg)
        return replies
"""
FORGETS_OLD_PROPOSALS = """
class Asking(Asking):
    async def majority(self, question, kind):
        replies = await super().majority(question, kind)
        if kind is Accepted:
            return replies
        recent = [reply for reply in replies if reply.accepted_n > question.n - 1000]
        return recent or [Promise(question.n, 0, None)]
"""
PROMISES_FOR_A_DAY = """
class Faithful(Faithful):
    def prepare(self, msg, sender):
        self.after(86400, setattr, self, "promised", 0)
        return super().prepare(msg, sender)
"""
REFUSES_A_LEAP = """
class Faithful(Faithful):
    def accept(self, msg, sender):
        if msg.n < self.promised + 1000:
            return super().accept(msg, sender)
"""
REPEATS_ITS_REQUESTS = """
import asyncio
class Asking(Asking):
    async def majority(self, question, kind):
        replies = asyncio.create_task(super().majority(question, kind))
        for _ in range(20):
            await asyncio.wait([replies], timeout=5)
            if not replies.done() and kind is Promise:
                for acceptor in ACCEPTORS:
                    self.send(acceptor, question)
        return await replies
"""
# Answers that are right for the story's data only, and what they are told.
LUCKY = [
    (*asking("max(value for _, value in reports)"), ""),
    (*asking("max(reports, key=str)[1]"), ""),
    (*asking("dict(reports).get(n - 1, reports[0][1])"), ""),
    ("keep a promise", FAITHFUL.format("str(msg.n) > str(self.promised)", NOT_LOWER), ""),
    (*asking("(reports[-1][1] or wish)"), "“”"),
    ("ask first", ASKING.format("reports[-1][1] if reports else 'left'"), "should propose"),
    ("keep a promise", FAITHFUL.format(HIGHER, "msg.n == self.promised"), "does not reply"),
    ("keep a promise", FAITHFUL.format(HIGHER, f"{NOT_LOWER} or msg.n < self.promised - 2"), ""),
    ("keep a promise", REFUSES_WITH_A_REPLY, "instead of ignoring it"),
]
# Answers with rarer mistakes, such as a limit that the task does not have.
RARELY_WRONG = [
    ("ask first", WAITS_A_DAY_FOR_PROMISES, "before she has promises"),
    ("ask first", WAITS_AN_HOUR_FOR_ACCEPTANCE, "no quorum has accepted"),
    ("ask first", COUNTS_A_DUPLICATE, "quorum"),
    ("ask first", FORGETS_OLD_PROPOSALS, "should propose"),
    ("keep a promise", PROMISES_FOR_A_DAY, "and then"),
    ("keep a promise", REFUSES_A_LEAP, "does not reply"),
]
ASKS_AGAIN_ON_A_TIMER = """
class Asking(Asking):
    async def start(self):
        self.question = None
        self.every(0.5, self.ask_again)
        await super().start()

    async def majority(self, question, kind):
        self.question = question
        answers = await super().majority(question, kind)
        self.question = None
        return answers

    def ask_again(self):
        for acceptor in ACCEPTORS:
            if self.question is not None and acceptor not in self.answers:
                self.send(acceptor, self.question)
"""
HAS_A_REPEATING_TIMER = """
class Faithful(Faithful):
    def start(self):
        super().start()
        self.every(1.0, self.look)

    def look(self):
        self.is_bound = self.promised > self.accepted_n
"""
OTHER_STYLES = [
    asking("reports[-1][1]"),
    ("keep a promise", FAITHFUL.format(HIGHER, NOT_LOWER)),
    ("ask first", REPEATS_ITS_REQUESTS),
    ("ask first", ASKS_AGAIN_ON_A_TIMER),
    ("keep a promise", HAS_A_REPEATING_TIMER),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"), [*every_nth(3, LUCKY), *starmap(in_audit, RARELY_WRONG)]
)
def test_an_answer_that_is_right_by_luck_is_rejected(step, code, expected):
    assert expected in rejection("paxos", step, code)


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code"), OTHER_STYLES)
def test_a_correct_answer_in_another_style_passes_with_any_seed(step, code):
    assert passes(judge("paxos", step, code))
    assert failures_with_other_seeds("paxos", step, code, count=30) == {}


STOPS_WAITING = """
import asyncio
class Asking(Caller):
    async def propose(self, n, wish):
        value = wish
        try:
            promises = await asyncio.wait_for(self.majority(Prepare(n=n), Promise), 5)
            newest = max(promises, key=lambda promise: promise.accepted_n)
            if newest.accepted_n:
                value = newest.accepted_value
        except TimeoutError:
            pass
        await self.majority(Accept(n=n, value=value), Accepted)
        return value
"""


@pytest.mark.audit
@pytest.mark.usefixtures("slow")
def test_a_proposer_must_wait_for_slow_promises():
    verdict = rejection("paxos", "ask first", STOPS_WAITING)
    assert "before she has promises" in verdict


PROMISES_AGAIN = """
class Faithful(Faithful):
    @on(Prepare)
    def prepare(self, msg, sender):
        if msg.n >= self.promised and msg.n > self.accepted_n:
            self.promised = msg.n
            return Reporting.prepare(self, msg, sender)
"""


@pytest.mark.usefixtures("slow")
def test_a_repeated_prepare_gets_no_promise():
    verdict = rejection("paxos", "keep a promise", PROMISES_AGAIN)
    assert "replies with Promise" in verdict
