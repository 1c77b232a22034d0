"""A `Hunt` gives its points for one catch without a false alarm. The example is the guide's."""

import re
from dataclasses import replace
from typing import Any

import pytest

from labkit import LabkitError
from labkit.authoring import Exercise, Hunt, Rule
from labkit.authoring.earlier_failures import Retrials
from labkit.authoring.mutation import MutationSuite
from labkit.authoring.result import PartResult
from labkit.authoring.result_view import result_html, result_text
from labkit.authoring.soak import outcomes
from tests.harness.suites import REPOSITORY

pytestmark = pytest.mark.usefixtures("slow")

GUIDE = (REPOSITORY / "docs" / "write-a-lab.md").read_text("utf-8")
SECTION = GUIDE.partition("## Let students write the test")[2].partition("\n## ")[0]
EXAMPLE: dict[str, Any] = {"__name__": "guide"}
exec("".join(re.findall(r"^```python\n(.*?)^```", SECTION, re.DOTALL | re.MULTILINE)), EXAMPLE)
HUNT: Hunt = EXAMPLE["HUNT"]

GIVEN = """
from labkit import Message, Node, on

class Ask(Message): pass
class Alarm(Message): pass
class Time(Message):
    value: float

class Clock(Node):
    @on(Ask)
    def ask(self, msg, sender):
        return Time(value=self.read())

    @on(Alarm)
    def alarm(self, msg, sender): pass
"""


def program(pause: str = "2", condition: str = "second.value < first.value") -> str:
    return f"""
class Tester(Node):
    async def start(self):
        await self.sleep(4)
        first = await self.call("clock", Ask(), timeout=None)
        await self.sleep({pause})
        second = await self.call("clock", Ask(), timeout=None)
        if {condition}:
            self.send("clock", Alarm())
"""


def suite_of(*hunts: Hunt, solution: str = "") -> MutationSuite:
    return MutationSuite(Exercise("Clocks", ("Tester",), hunts or (HUNT,)), GIVEN, solution)


def judge(source: str, hunt: Hunt = HUNT, seeds: list[int] | None = None) -> PartResult:
    return suite_of(hunt).judge(source, seeds).parts[0]


def test_a_catch_earns_the_part_and_is_drawn() -> None:
    suite = suite_of()
    result = suite.exercise.evaluate(suite.build(program()), is_interactive=True, is_deep=True)
    assert result.score == 1
    assert "caught with seed 0: the time has gone back" in result_text(result)
    assert "the alarm" in result_text(result)
    assert '<div class="said holds">' in result_html(result) and "<img" in result_html(result)
    sentence = result.parts[0].survived.sentence()
    assert sentence == "Your test caught 1 bug, and raised no false alarm in 12 runs."


def test_an_alarm_in_every_run_is_false_in_the_run_without_the_bug() -> None:
    result = judge(program(condition="True"))
    assert (result.points, result.cause[0], result.seed % 2) == (0, "No false alarm", 1)


def test_one_catch_in_the_standard_runs_is_enough_whichever_seeds_are_chosen() -> None:
    lucky = program(pause="self.random.choice([0, 2])")
    suite = suite_of()
    runs = HUNT.all_runs(suite.build(lucky), range(0, 40, 2))
    is_caught = {run.plan.seed: HUNT.is_caught_in(run) for run in runs}
    assert any(is_caught[seed] for seed in (0, 2, 4))
    unlucky_seeds = [seed for seed in is_caught if not is_caught[seed]]
    assert unlucky_seeds and judge(lucky, seeds=unlucky_seeds).passed


def test_a_miss_is_a_bug_with_its_own_replay_and_is_not_retried() -> None:
    suite = suite_of(HUNT, replace(HUNT, name="other"))
    for result in suite.judge(program(pause="0")).parts:
        assert result.is_incorrect and not result.misses_cost
        assert result.counterexample.replay().violation == result.counterexample.violation
        retrials = Retrials()
        retrials.add(result)
        assert retrials.failures == []


def test_the_audit_notices_a_solution_that_misses_the_bug() -> None:
    (outcome,) = outcomes(suite_of(solution=program(pause="0")), "reference", range(1))
    assert "did not catch it" in outcome.failures[0]


def test_the_runs_of_a_pair_differ_only_in_the_bug() -> None:
    def scenario(s):
        s.wait(s.random.uniform(0, 1))
        s.restart("tester")
        s.wait(10.0)

    harmless = replace(HUNT, scenario=scenario, bug=type("Harmless", (EXAMPLE["Steady"],), {}))
    runs = harmless.all_runs(suite_of().build(program("self.random.random()")), range(4))
    first, its_twin, second, other_twin = (run.trace.digest() for run in runs)
    assert first == its_twin != second == other_twin


def test_a_catch_in_a_correct_design_gives_no_mark() -> None:
    broken = type("Broken", (EXAMPLE["Wraps"], EXAMPLE["Steady"]), {})
    harmless = type("Harmless", (EXAMPLE["Node"],), {})
    assert judge(program(), replace(HUNT, designs=(broken,), bug=harmless)).status == "undecided"


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        ({"subject": "Clok"}, "not the name of a class in `roles`"),
        ({"designs": ()}, "pass subclasses of Node"),
        ({"designs": EXAMPLE["Steady"]}, "pass subclasses of Node"),
        ({"catch": print}, "pass a Rule"),
        ({"catch": EXAMPLE["proven"]}, "titles of their own"),
        ({"misses": Rule("Lazy", "")}, "a tuple of them"),
        ({"misses": (EXAMPLE["proven"],)}, "use `on_end`"),
        ({"runs": 3}, "an even number"),
        ({"subject": "Tester"}, "must be a given class"),
    ],
)
def test_an_invalid_hunt_is_refused(change: dict[str, Any], problem: str) -> None:
    with pytest.raises(LabkitError, match=problem):
        suite_of(replace(HUNT, **change))


def test_a_single_seed_gets_the_report_on_its_own_run() -> None:
    without_bug = judge(program(pause="0"), seeds=[13])
    assert without_bug.passed and "seed 13 the system is correct" in without_bug.message
    miss = judge(program(pause="0"), seeds=[14])
    assert not miss.passed and miss.seed == 14
    assert judge(program(), seeds=[14]).message.startswith("caught with seed 14")


def test_a_single_run_without_a_catch_says_which_run_has_one() -> None:
    lucky = program(pause="self.random.choice([0, 2])")
    runs = HUNT.all_runs(suite_of().build(lucky), range(6, 40, 2))
    seed = next(run.plan.seed for run in runs if not HUNT.is_caught_in(run))
    result = judge(lucky, seeds=[seed])
    assert result.passed
    assert re.match(rf"with seed {seed}, .* did not catch it.* with seed [024]\b", result.message)


def test_the_replay_of_a_correct_system_is_not_titled_after_the_bug() -> None:
    result = judge(program(condition="True"), seeds=[1])
    assert result.counterexample.trace.title == "A correct system"
