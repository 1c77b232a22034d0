"""The lab mutual-exclusion: trivial locks earn no points, and counterexamples are shortest."""

import pytest

from labkit.authoring import ModelSetting, model_check
from labkit.authoring.result_view import result_html, result_text
from labkit.shared_memory import Lock, process, search
from tests.harness.suites import lab_suite
from exercises.mutual_exclusion.checks import explain_lock

NAME = "mutual-exclusion"


def judged(source, parts, seeds=1):
    return lab_suite(NAME).judge(lab_suite(NAME).solution + "\n" + source, range(seeds), parts)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("body", ["pass", "await self.step()"])
def test_a_lock_that_lets_everybody_in_gets_nothing(body):
    source = (
        f"(Lock):\n    async def acquire(self):\n        {body}\n    async def release(self):\n   "
        "     pass\n"
    )
    result = judged("class TwoLock" + source + "class ManyLock" + source, {"two", "many"})
    assert result.score == 0
    assert "without having written anything" in result.parts[0].message


@pytest.mark.usefixtures("slow")
def test_a_lock_that_lets_nobody_in_gets_nothing():
    source = (
        "class TwoLock(Lock):\n    x = Register(0)\n    async def acquire(self):\n        while "
        "await self.x.read() == 0:\n            pass\n    async def release(self):\n        pass"
    )
    assert judged(source, {"two"}).score == 0


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("rounds", [1, 2])
def test_a_lock_must_make_all_of_its_rounds(rounds):
    suite = lab_suite(NAME)
    source = f"""{suite.solution}
class TwoLock(TwoLock):
    async def run(self):
        self.rounds = {rounds}
        await super().run()
"""
    judge = model_check("TwoLock", Lock, ["Register"], [ModelSetting(n=2, rounds=2)], explain_lock)
    verdict = judge(suite.build(source), [0])
    if rounds == 2:
        assert verdict.startswith("it holds")
    else:
        assert "stops after 1 critical" in verdict.message


def test_a_lock_whose_processes_never_try_gets_nothing():
    source = "class TwoLock(TwoLock):\n    async def run(self):\n        pass"
    result = judged(source, {"two"})
    assert result.score == 0
    assert "leave `run` unchanged" in result.parts[0].message


@pytest.mark.usefixtures("slow")
def test_a_counterexample_is_the_shortest_schedule_with_a_table_a_picture_and_a_test():
    suite = lab_suite(NAME)
    source = suite.wrong("gives-way-before-it-says-that-it-wants-to-enter")
    result = suite.judge(source, range(1), {"two"})
    counterexample = result.parts[0].counterexample
    space = suite.namespace(source)
    assert len(counterexample.steps) == len(search(space["TwoLock"], 2).counterexample.run.schedule)
    assert "The shortest counterexample" in result_text(result)
    assert "labkit-replay" in result_html(result)
    exec(counterexample.test, space)
    with pytest.raises(AssertionError, match="at the same time"):
        space["test_mutual_exclusion"]()


def test_a_program_cannot_hide_a_bug_by_making_all_its_states_look_equal(monkeypatch):
    monkeypatch.setattr(process, "_digest", lambda key: "always the same")
    result = judged("", {"two"})
    assert result.score == 0
    assert "is not deterministic" in result.parts[0].message


@pytest.mark.usefixtures("slow")
def test_the_checks_use_the_same_locks_as_the_given_cell():
    from exercises.mutual_exclusion.checks import LOCKS

    given = lab_suite(NAME).namespace("")
    for name, lock in (("Careless", LOCKS["careless"]), ("Hyman", LOCKS["hyman"])):
        mine = search(given[name], 2)
        theirs = search(lock, 2)
        assert mine.counterexample.run.schedule == theirs.counterexample.run.schedule
        assert mine.states == theirs.states


@pytest.mark.usefixtures("slow")
def test_a_search_that_cannot_finish_earns_nothing_and_names_the_growing_variable():
    suite = lab_suite(NAME)
    judge = model_check(
        "TwoLock", Lock, ["Register"], [ModelSetting(n=2, limit=2_000)], explain_lock
    )
    violation = judge(suite.build(suite.wrong("barges-in-after-many-tries")), [0])
    assert violation.cause == ("Finite state space", "unbounded")
    assert "the variable `tries` keeps growing" in violation.message


@pytest.mark.usefixtures("slow")
def test_a_lock_that_is_fair_for_two_but_starves_a_third_process_gets_nothing():
    suite = lab_suite(NAME)
    result = suite.judge(suite.wrong("two-take-turns-and-starve-a-third"), range(1), {"many"})
    assert result.score == 0
    assert result.parts[0].cause == ("Starvation freedom", "overtaken")


@pytest.mark.usefixtures("slow")
def test_a_search_that_stops_at_its_limit_is_not_reported_as_a_proof():
    suite = lab_suite(NAME)
    settings = [
        ModelSetting(n=2, limit=300, may_be_incomplete="the numbers grow"),
        ModelSetting(n=2, rounds=1),
    ]
    judge = model_check("ManyLock", Lock, ["Register"], settings, explain_lock)
    proved, unproved = judge(suite.build(suite.solution), [0]).split("nothing is proved")
    assert "it holds in all" in proved and "1 round each" in proved and "300" not in proved
    assert "stopped after the first 300 states of 2 processes" in unproved
