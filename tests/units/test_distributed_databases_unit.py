"""The tasks, the guarantees and the problems of the unit distributed-databases."""

import re
from itertools import starmap

import pytest

from labkit import Cluster
from labkit.course.publish.guarantees import search_guarantees
from tests.harness.audit import every_nth, in_audit
from tests.harness.plays import play
from tests.harness.suites import COURSE
from tests.harness.units import judge, passes, rejection, rematch, solved, violations

UNIT = "distributed-databases"
VOTE = "class SteadySeat(SteadySeat):\n    def vote(self, name):\n        return "
REMEMBERS_DECISIONS = """
class SteadySeat(Seat):
    def start(self):
        self.decisions = {}
        super().start()

    def vote(self, name):
        return self.decisions.get(name) or super().vote(name)

    def finish(self, name, commit):
        self.decisions[name] = "yes" if commit else "no"
        super().finish(name, commit)
"""
VOTES_BY_FINISH = """
class SteadySeat(Seat):
    def start(self):
        self.finished = set()
        super().start()

    def vote(self, name):
        return {!r} if name in self.finished else super().vote(name)

    def finish(self, name, commit):
        self.finished.add(name)
        super().finish(name, commit)
"""
STAMP = """
class OrderedShard(Shard):
    async def timestamp(self):
        now = self.now
        earliest, latest = self.truetime()
        await self.sleep({wait})
        return {timestamp}
"""
IGNORES_WRITES_IN_PROGRESS = """
class OrderedShard(OrderedShard):
    def safe_time(self):
        return self.truetime().latest
"""
GIVES_UP = """
import asyncio
from notebooks.support.distributed_databases import evenings

class Hasty(Office):
    async def ask(self, group, command):
        try:
            return await asyncio.wait_for(super().ask(group, command), 1.0)
        except TimeoutError:
            return "no"
"""


WRONG_VOTES = [
    ("Seat.vote(self, name)", "and then office2 aborts it"),
    ("self.votes.setdefault(name, Seat.vote(self, name))", "Bob gets no reply"),
    ("super().vote(name).replace('wait', 'no')", "nobody else has bought"),
    ("'yes' if self.owner else Seat.vote(self, name)", "does not own all of its seats"),
    # A duplicate Prepare after an abort locks the seat forever.
    ("'yes' if self.owner == name else Seat.vote(self, name)", "still locked for Ann"),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("vote", "expected"), every_nth(4, WRONG_VOTES))
def test_a_wrong_vote_is_rejected(vote, expected):
    assert expected in rejection(UNIT, "any office", VOTE + vote)


@pytest.mark.usefixtures("slow")
def test_a_yes_for_a_booking_that_has_aborted_is_rejected():
    text = rejection(UNIT, "any office", VOTES_BY_FINISH.format("yes"))
    assert re.match("office1 aborts .*'s booking, and then office2 commits it", text)


@pytest.mark.usefixtures("slow")
def test_an_abort_cites_only_the_vote_that_caused_it():
    violation = judge(UNIT, "any office", VOTES_BY_FINISH.format("no")).counterexample.violation
    votes = [fact.text for fact in violation.evidence if "replies" in fact.text]
    assert votes == ["group a replies 'no'"]


@pytest.mark.usefixtures("slow")
def test_the_late_prepare_is_the_networks_copy_of_the_offices_message():
    code = VOTE + "'yes' if self.owner == name else Seat.vote(self, name)"
    trace = judge(UNIT, "any office", code).counterexample.trace
    (copy,) = trace.select("duplicate")
    assert copy.node == "office2"
    assert {event.node for event in trace.select("invoke")} == {"Ann", "Bob", "Eve"}


@pytest.mark.usefixtures("slow")
def test_a_duplicate_is_not_blamed_for_a_lock_that_finish_kept():
    code = "class SteadySeat(SteadySeat):\n    def finish(self, name, commit):\n"
    code += "        if commit:\n            super().finish(name, commit)"
    assert rejection(UNIT, "any office", code).endswith(" gets no reply.")


@pytest.mark.usefixtures("slow")
def test_a_seat_may_remember_decisions_instead_of_votes():
    assert passes(judge(UNIT, "any office", REMEMBERS_DECISIONS))


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("timestamp", "wait", "expected"),
    [
        ("latest", "latest - now", "gets the timestamp"),
        ("now", "latest - earliest", "gets the timestamp"),
        ("self.truetime().latest", "latest - earliest", "gets the timestamp"),
        ("latest", "0.2", "only 40 ms wide"),
    ],
)
def test_a_wrong_timestamp_is_rejected(timestamp, wait, expected):
    code = STAMP.format(timestamp=timestamp, wait=wait)
    assert expected in rejection(UNIT, "in true order", code)


@pytest.mark.usefixtures("slow")
def test_the_search_finds_a_read_beyond_the_safe_time():
    assert "snapshot misses" in violations(UNIT, IGNORES_WRITES_IN_PROGRESS, depth=0.02)


@pytest.mark.usefixtures("slow")
def test_a_sale_counts_although_the_leader_crashes_while_it_confirms():
    seeds = range(64, 65)  # in this run, b2 crashes in the step that applies Ann's Finish
    for outcome in search_guarantees(COURSE.unit(UNIT), solved(UNIT), seeds, depth=0.001):
        assert not outcome.failures


def test_the_text_has_the_timestamps_of_the_diagram_and_of_the_model_answer():
    names = solved(UNIT)
    diagrams = names["diagrams"]
    for shard in (diagrams.WaitingGroup, names["OrderedShard"]):
        timestamps = diagrams.swap_seats(shard).nodes["Ann"].timestamps
        assert [round(timestamp, 2) for timestamp in timestamps] == [1.21, 1.27]


def test_problem_1_an_office_that_gives_up_splits_a_booking():
    names = solved(UNIT, GIVES_UP)
    evenings = names["evenings"]
    cluster = evenings.theatre(names["SteadySeat"], names["Hasty"])
    for server in evenings.GROUPS["b"]:
        cluster.link("office1", server, cut=True)
    booking = evenings.Book(groups=["a", "b"])
    assert not cluster.client("Ann").call("office1", booking, timeout=5.0).commit
    assert cluster.client("Ann").call("office2", booking, timeout=5.0).commit
    assert [evenings.describe_seat(cluster, group) for group in "ab"] == ["free", "sold to Ann"]


def test_problem_2_five_writes_to_one_seat_take_a_second():
    names = solved(UNIT)
    cluster = Cluster(nodes={"a": names["OrderedShard"]}, latency=1e-6)
    request = names["Write"]("sold")
    writes = [cluster.client(f"c{n}").invoke("a", request, timeout=None) for n in range(5)]
    cluster.run(2.0)
    assert max(write.completed for write in writes) == pytest.approx(1.0, abs=0.03)


def test_problem_2_the_middle_of_the_interval_reverses_two_writes():
    names = solved(UNIT, STAMP.format(timestamp="now", wait="latest - earliest"))
    cluster = Cluster(nodes=dict.fromkeys("ab", names["OrderedShard"]), latency=1e-6)
    cluster.clock("a", offset=-0.09)
    cluster.run(1.0)
    replies = [cluster.client("Ann").call(group, names["Write"]("Ann")) for group in "ba"]
    assert [round(reply.timestamp, 2) for reply in replies] == [1.0, 0.95]


@pytest.mark.parametrize(
    ("name", "error_a", "error_b", "reason"),
    [
        ("rewrite history", 30, 0, "30 ms ahead of clock b, which is not enough"),
        ("rewrite history", -30, 20, "looks even later"),
        ("fool TrueTime", 100, 0, "100 ms ahead of clock b, which is not enough"),
        ("fool TrueTime", 100, -50, "150 ms ahead of clock b, which is not enough"),
        ("fool TrueTime", 100, 100, "The two clocks agree"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(name, error_a, error_b, reason):
    assert reason in play(UNIT, name, 0, error_a=error_a, error_b=error_b).loss.reason


@pytest.mark.usefixtures("slow")
def test_a_fix_that_stops_only_the_recorded_attack_is_rejected():
    short_wait = STAMP.format(timestamp="now", wait=0.02)
    assert not rematch(UNIT, "in true order", short_wait).still_works
    assert "gets the timestamp" in rejection(UNIT, "in true order", short_wait)


REMEMBERS_ABORTS = """
class SteadySeat(Seat):
    def start(self):
        self.aborts = []
        super().start()

    def vote(self, name):
        if name in {aborts}:
            return "no"
        return "yes" if name == self.owner else super().vote(name)

    def finish(self, name, commit):
        self.aborts += [] if commit else [name]
        super().finish({holder}, commit)
"""
REMEMBERS_A_HUNDRED_VOTES = """
class SteadySeat(SteadySeat):
    def vote(self, name):
        self.votes = dict(list(self.votes.items())[-100:])
        return super().vote(name)
"""
UNLOCKS_AFTER_A_DAY = """
class SteadySeat(SteadySeat):
    def vote(self, name):
        self.after(86400, self.finish, name, False)
        return super().vote(name)
"""
FORGETS_AFTER_A_DAY = """
class SteadySeat(SteadySeat):
    def finish(self, name, commit):
        self.after(86400, self.votes.pop, name, None)
        super().finish(name, commit)
"""
REFUSES_AFTER_TWENTY_WAITS = """
class SteadySeat(SteadySeat):
    waits = 0

    def vote(self, name):
        vote = super().vote(name)
        self.waits = self.waits + 1 if vote == "wait" else 0
        if self.waits > 20:
            self.votes[name] = "no"
        return self.votes[name]
"""
IGNORES_CASE = """
class SteadySeat(SteadySeat):
    def vote(self, name):
        if self.votes.get(name.lower(), "wait") == "wait":
            self.votes[name.lower()] = Seat.vote(self, name)
        return self.votes[name.lower()]
"""
LOOKS_A_THOUSAND_TIMES = """
class OrderedShard(Shard):
    async def timestamp(self):
        timestamp = self.truetime().latest
        for _ in range(1000):
            if self.truetime().earliest <= timestamp:
                await self.sleep(0.001)
        return timestamp
"""
SENDS_TO_THE_OTHER_GROUPS = """
class OrderedShard(OrderedShard):
    async def timestamp(self):
        for peer in self.peers:
            await self.call(peer, Read(at=0.0), timeout=None)
        return await super().timestamp()
"""
SHARES_A_COUNTER = """
class OrderedShard(Shard):
    last = 0
    async def timestamp(self):
        OrderedShard.last += 1
        return OrderedShard.last
"""
LUCKY_ANSWERS = [
    (
        "any office",
        REMEMBERS_ABORTS.format(aborts="self.aborts[-3:]", holder="name"),
        "still locked",
    ),
    (
        "any office",
        REMEMBERS_ABORTS.format(aborts="self.aborts * (self.id < 'b')", holder="name"),
        "seat B is still locked",
    ),
    (
        "any office",
        REMEMBERS_ABORTS.format(aborts="self.aborts", holder="self.lock"),
        "does not own all of its seats",
    ),
    (
        "in true order",
        STAMP.format(timestamp="latest", wait="min(latest - earliest, 0.21)"),
        "Then",
    ),
    (
        "in true order",
        STAMP.format(timestamp="latest", wait="max(latest - earliest, 0.04)"),
        "wide",
    ),
]
# Answers with rarer mistakes, such as a limit that the task does not have.
RARELY_WRONG = [
    ("any office", REMEMBERS_A_HUNDRED_VOTES, "still locked"),
    ("any office", UNLOCKS_AFTER_A_DAY, "does not own"),
    ("any office", FORGETS_AFTER_A_DAY, "still locked"),
    ("any office", REFUSES_AFTER_TWENTY_WAITS, "nobody else has bought"),
    ("any office", IGNORES_CASE, "does not own"),
    ("in true order", LOOKS_A_THOUSAND_TIMES, "Then"),
    ("in true order", SENDS_TO_THE_OTHER_GROUPS, "a sends Read to b"),
    ("in true order", SHARES_A_COUNTER, "too short"),
    ("in true order", STAMP.format(timestamp="latest", wait="min(latest - earliest, 10)"), "Then"),
]
LOOKS_VERY_OFTEN = """
class OrderedShard(Shard):
    async def timestamp(self):
        t = self.truetime().latest
        while self.truetime().earliest <= t:
            await self.sleep(0.0001)
        return t
"""
OTHER_STYLES = [
    ("any office", REMEMBERS_ABORTS.format(aborts="self.aborts", holder="name")),
    ("in true order", STAMP.format(timestamp="latest", wait="1.1 * (latest - earliest)")),
    ("in true order", STAMP.format(timestamp="latest", wait="latest - earliest")),
    ("in true order", LOOKS_VERY_OFTEN),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code", "expected"),
    [*every_nth(4, LUCKY_ANSWERS), *starmap(in_audit, RARELY_WRONG)],
    ids=lambda value: value[-30:],
)
def test_an_answer_that_fits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("distributed-databases", step, code)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("step", "code"), every_nth(4, OTHER_STYLES), ids=lambda value: value[-30:]
)
def test_a_correct_answer_in_another_style_passes(step, code):
    card = judge("distributed-databases", step, code)
    assert passes(card), card.text
