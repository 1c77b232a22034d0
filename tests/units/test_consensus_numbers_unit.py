"""The unit on consensus numbers: its worked answers are right, and its tasks forbid waiting."""

import pytest

from labkit.shared_memory import FetchAndAdd, Process, play
from tests.harness.audit import in_audit
from tests.harness.plays import play as play_challenge
from tests.harness.plays import presses
from tests.harness.units import rejection, rematch, violations

WAITS_FOR_ITS_TURN = """
class Log(Slots):
    async def append(self, train):
        log = []
        for index in range(self.me):
            while await self.slot[index].read() is None:
                pass
            log.append(await self.slot[index].read())
        return [*log, await self.agree(self.me, train)]
"""


class Tally(Process):
    counter = FetchAndAdd(0)

    async def run(self):
        return await self.counter.fetch_and_add(10 if self.me == 1 else 1)


def test_the_third_process_cannot_tell_who_added_first():
    assert play(Tally, 3, [0, 1, 2]).results == {0: 0, 1: 1, 2: 11}
    assert play(Tally, 3, [1, 0, 2]).results == {1: 0, 0: 10, 2: 11}


@pytest.mark.usefixtures("slow")
def test_a_log_in_which_processes_wait_is_rejected():
    assert "never" in rejection("consensus-numbers", "a log without locks", WAITS_FOR_ITS_TURN)


@pytest.mark.usefixtures("slow")
def test_the_search_catches_consensus_from_registers():
    assert "disagree" in violations("consensus-numbers", "Adding = Smallest")


@pytest.mark.parametrize("schedule", ["0", "10"])
def test_a_wrong_schedule_ends_at_its_deciding_step(schedule):
    moves = presses(*(f"Step p{number}" for number in schedule))
    attempt = play_challenge("consensus-numbers", "two tracks", 0, moves)
    assert "p0 wrote its 0 before p1 had looked" in attempt.loss.reason


def test_a_win_says_what_each_process_saw():
    moves = presses("Step p1", "Step p1", "Step p0", "Step p0")
    attempt = play_challenge("consensus-numbers", "two tracks", 0, moves)
    assert "p1 decides on track 1 after proposed[0].read() → None" in attempt.achievement


@pytest.mark.usefixtures("slow")
def test_a_fix_that_stops_only_the_recorded_attack_is_rejected():
    code = """
class Adding(Adding):
    async def propose(self, value):
        await self.counter.fetch_and_add(value)
        return min(1, await self.counter.fetch_and_add(0))
"""
    assert not rematch("consensus-numbers", "who was first", code).still_works
    assert "disagree" in rejection("consensus-numbers", "who was first", code)


APPEND = """
class Log(Slots):
    async def append(self, train):
        log = []
        while not log or not {}:
            log.append(await self.agree(len(log), train))
        return log
"""
LOOKS_AT_THE_END_OF_A_TEXT = """
class Log(Slots):
    async def append(self, train):
        log = []
        while not " ".join(log).endswith(train):
            log.append(await self.agree(len(log), train))
        return log
"""
DECIDES_ALONE = """
class Adding(Adding):
    {}

    async def propose(self, value):
        return value
"""
LUCKY_ANSWERS = [
    in_audit("who was first", DECIDES_ALONE.format("inputs = (0,)"), "leave `inputs`"),
    in_audit("who was first", DECIDES_ALONE.format("properties = ()"), "The processes disagree"),
    ("a log without locks", APPEND.format("log[-1][0] == train[0]"), "does not end with"),
    ("a log without locks", APPEND.format("train in ' '.join(log)"), "does not end with"),
    ("a log without locks", LOOKS_AT_THE_END_OF_A_TEXT, "does not end with"),
]


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(("step", "code", "expected"), LUCKY_ANSWERS, ids=lambda value: value[-30:])
def test_an_answer_that_fits_only_the_storys_data_is_rejected(step, code, expected):
    assert expected in rejection("consensus-numbers", step, code)


SWAPS = """
class Adding(Consensus):
    counter = CompareAndSwap(None)

    async def propose(self, value):
        await self.counter.compare_and_swap(None, value)
        return await self.counter.read()
"""


@pytest.mark.usefixtures("slow")
def test_the_counter_may_not_be_a_stronger_object():
    verdict = rejection("consensus-numbers", "who was first", SWAPS)
    assert "must be a" in verdict
