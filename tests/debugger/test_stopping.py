"""`debug(step=...)` finds the first line of any step, and says which step prints."""

import asyncio
import linecache
from dataclasses import replace

import pytest

from labkit import LabkitError, Node
from labkit.debugger import debug
from labkit.engine.stdlib import debuggers
from labkit.explore import Experiment, Plan, SystemModel
from labkit.protocols.raft import RaftElection
from labkit.tracing import recording_of
from tests.debugger.programs import PLANS, Buy, failure, failure_of


@pytest.fixture
def stops(monkeypatch):
    """Note the node and the line of each stop, in place of entering a debugger."""
    noted = []

    def enter(frame, is_mid_line):
        line = linecache.getline(frame.f_code.co_filename, frame.f_lineno)
        noted.append((frame.f_locals["self"].id, line.strip(), is_mid_line))

    monkeypatch.setattr(debuggers, "enter", enter)
    return noted


def failure_alone(program):
    return failure_of(Experiment(program, model=SystemModel(clusters=1)), Plan(seed=0))


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("is_traced", [True, False])
@pytest.mark.parametrize("kind", [*PLANS, "schedule"])
def test_it_stops_in_every_step_of_a_node_or_else_in_the_next(kind, is_traced, stops, capsys):
    original = failure(kind) if is_traced else replace(failure(kind), recording=None)
    steps = original.recording.steps if is_traced else recording_of(original.trace).steps
    node_steps = [step for step in steps if step.kind not in ("client", "fault")]
    for number in range(1, node_steps[-1].number + 1):
        step = next(step for step in node_steps if step.number >= number)
        debug(original, step=number)
        printed = capsys.readouterr().out
        assert stops.pop()[0] == step.node and not stops
        assert f"Step {step.number}, at {step.time:.3f} s: {step.node} {step.text}\nn: " in printed
        assert ("runs neither" in printed) == (step.number != number)


def test_a_print_stands_below_its_step(stops, capsys):
    original = failure("timetable")
    debug(original, step=1)
    sales = [step for step in original.recording.steps if step.printed]
    _, after_stop = capsys.readouterr().out.split("h: help\n")
    assert after_stop.splitlines() == [
        line
        for step in sales
        for line in (
            f"Step {step.number}, at {step.time:.3f} s: {step.node} {step.text}",
            f"{step.node} sells",
        )
    ]
    assert len(sales) == 2


@pytest.mark.parametrize(
    "wait",
    [
        lambda node: node.sleep(0.1),
        lambda node: asyncio.sleep(0.1),
        lambda node: node.call("n1", Buy(), timeout=0.1),
    ],
)
def test_a_coroutine_stops_at_the_innermost_await_that_it_resumes(wait, stops):
    class Waiting(Node):
        async def start(self):
            await self.helper()
            raise TimeoutError

        async def helper(self):
            return await wait(self)

    original = failure_alone(Waiting)
    debug(original, step=next(step.number for step in original.recording.steps if step.error))
    assert stops == [("n1", "return await wait(self)", True)]


@pytest.mark.usefixtures("slow")
def test_the_learners_code_comes_before_the_given_code_that_calls_it(stops):
    class Hasty(RaftElection):
        def become_leader(self):
            raise ValueError

    original = failure_alone(Hasty)
    debug(original, step=1)
    debug(original, step=next(step.number for step in original.recording.steps if step.error))
    assert [line for _, line, _ in stops] == ["def start(self):", "def become_leader(self):"]


def test_a_run_that_has_changed_is_refused(stops):
    delays = [1.0]

    class Changing(Node):
        def start(self):
            for delay in delays:
                self.after(delay, self.fail)

        def fail(self):
            raise ValueError

    original = failure_alone(Changing)
    delays.clear()
    with pytest.raises(LabkitError, match="did not come to step 2"):
        debug(original, step=2)
