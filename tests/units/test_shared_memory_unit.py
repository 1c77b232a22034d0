"""The unit on locks: its worked answers are right, and its search catches a broken lock."""

import pytest

from labkit.shared_memory import CRITICAL, Array, Lock, Process, Register, search
from labkit.shared_memory import play as play_schedule
from tests.harness.audit import in_audit
from tests.harness.plays import play, presses
from tests.harness.units import judge, rejection, rematch, violations
from notebooks.support.shared_memory import diagrams


class Alternating(Lock):
    turn = Register(0)

    async def acquire(self):
        while await self.turn.read() != self.me:
            pass

    async def release(self):
        await self.turn.write(1 - self.me)


class WriteThenRead(Process):
    register = Array(Register(0))

    async def run(self):
        await self.register[self.me].write(1)
        if self.input == "fence":
            await self.fence()
        return await self.register[1 - self.me].read()


class BothGiveWay(Lock):
    flag = Array(Register(False))

    async def acquire(self):
        while True:
            await self.flag[self.me].write(True)
            if not await self.flag[1 - self.me].read():
                return
            await self.flag[self.me].write(False)

    async def release(self):
        await self.flag[self.me].write(False)


def test_the_lock_of_the_worked_problem_is_safe_but_has_a_livelock():
    assert search(BothGiveWay, 2).holds == {
        "Mutual exclusion": True,
        "Deadlock freedom": False,
        "Starvation freedom": False,
    }
    start = play_schedule(BothGiveWay, 2, [0, 1])  # Both leave their remainder sections.
    cycle = play_schedule(BothGiveWay, 2, [0, 1] + 3 * [0, 1])
    assert cycle.memory == start.memory
    assert [steps[-1] for steps in cycle.steps] == [steps[-1] for steps in start.steps]
    assert cycle.phases == ["trying", "trying"]


def test_in_the_run_of_petersons_algorithm_p1_enters_before_p0():
    rows = diagrams.peterson().rows
    assert [row.process for row in rows if row.phases[row.process] == CRITICAL] == [1, 0]


def test_taking_turns_is_safe_but_not_live():
    assert search(Alternating, 2).holds == {
        "Mutual exclusion": True,
        "Deadlock freedom": False,
        "Starvation freedom": False,
    }


@pytest.mark.parametrize(
    ("buffered", "fences", "further_pairs"),
    [
        (False, ("", ""), []),
        (True, ("", ""), [(0, 0)]),
        (True, ("fence", ""), [(0, 0)]),
        (True, ("fence", "fence"), []),
    ],
)
def test_store_buffers_need_a_fence_in_both_processes(buffered, fences, further_pairs):
    result = search(WriteThenRead, 2, inputs=fences, buffered=buffered)
    assert set(result.outcomes()) == {(0, 1), (1, 0), (1, 1), *further_pairs}


@pytest.mark.usefixtures("slow")
def test_the_search_catches_a_lock_in_which_nobody_yields():
    assert "must give way" in violations("shared-memory", "Yielding = Polite")


def steps(schedule):
    return presses(*(f"Step p{number}" for number in schedule))


@pytest.mark.parametrize(
    ("name", "goal", "moves", "reason"),
    [
        ("lose a coin", 0, steps("00"), "p0 wrote 1 before"),
        ("lose a coin", 0, steps("11"), "p1 wrote 1 before"),
        ("lose a coin", 1, steps("0101"), "x went 0 → 1,"),
        ("lose a coin", 1, steps("0011"), "x went 0 → 1 → 2,"),
        ("lose a coin", 1, steps("0000"), "no till can now fall two coins behind"),
        ("past the sign", 0, steps("111"), "p1 has left"),
        ("past the sign", 0, steps("001"), "p1 waits: its busy.read() returned True"),
        ("past the sign", 0, steps("0111"), "p1 has left"),
    ],
)
def test_a_wrong_attempt_is_told_why_it_failed(name, goal, moves, reason):
    assert reason in play("shared-memory", name, goal, moves).loss.reason


@pytest.mark.usefixtures("slow")
def test_a_fix_that_stops_only_the_recorded_attack_is_rejected():
    code = """
class Yielding(Polite):
    pass
"""
    assert not rematch("shared-memory", "after you", code).still_works
    card = judge("shared-memory", "after you", code)
    assert card.text == "p0 and p1 wait forever, and no process enters."
    assert "must give way" in card.html
    assert card.counterexample.steps and "flag[0] ← True" in card.html


def test_the_rematch_names_the_exception_that_a_lock_raises():
    code = """
class Yielding(Polite):
    async def acquire(self):
        await self.flag[0].read()
        raise ValueError
"""
    assert "p0 raised ValueError" in rematch("shared-memory", "after you", code).reason


SPINS_ON_A_FLAG = """
class Yielding(Polite):
    flag = Array(TestAndSet())

    async def acquire(self):
        while await self.flag[0].test_and_set():
            pass

    async def release(self):
        await self.flag[0].reset()
"""
KEEPS_P1_AWAY = """
class Yielding(Polite):
    async def run(self):
        if self.me == 0:
            await super().run()
"""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("code", "expected"),
    [
        in_audit(SPINS_ON_A_FLAG, "must be a `Register`", id="stronger flags"),
        in_audit(KEEPS_P1_AWAY, "keeps the given `run`", id="another run"),
    ],
)
def test_a_lock_that_changes_the_task_is_rejected(code, expected):
    assert expected in rejection("shared-memory", "after you", code)
