"""A report names the coroutine that a step resumes, in its evidence and in its list of steps."""

import asyncio
from contextlib import suppress

import pytest

from labkit import Message, Node
from labkit.check import Rule, Violation, cite, describe_step
from labkit.explore import Experiment, Plan, SystemModel
from labkit.explore.counterexamples.counterexample import counterexample_of


class Ping(Message):
    pass


async def sleeps(node):
    await node.sleep(0.1)


async def sleeps_with_asyncio(node):
    await asyncio.sleep(0.1)


async def calls(node):
    with suppress(TimeoutError):
        await node.call("n2", Ping(), timeout=0.1)


async def gathers_calls(node):
    await asyncio.gather(node.call("n2", Ping(), timeout=0.1), return_exceptions=True)


async def waits_for_an_event(node):
    with suppress(TimeoutError):
        await asyncio.wait_for(asyncio.Event().wait(), 0.1)


async def starts_a_task(node):
    await asyncio.create_task(sleeps(node))


async def sets_a_callback(node):
    is_over = asyncio.Event()
    asyncio.get_running_loop().call_later(0.1, is_over.set)
    await is_over.wait()


@pytest.mark.parametrize(
    ("wait", "expected"),
    [
        (sleeps, "n1 wakes up in start"),
        (sleeps_with_asyncio, "n1 wakes up in start"),
        (calls, "n1 wakes up in start"),
        (gathers_calls, "n1 wakes up in start"),
        (waits_for_an_event, "n1 wakes up in start"),
        (starts_a_task, "n1 wakes up in sleeps"),
        (sets_a_callback, "n1 wakes up"),
    ],
)
def test_a_wakeup_names_the_coroutine_whose_wait_has_ended(wait, expected):
    class Waiting(Node):
        async def start(self):
            if self.id == "n1":
                await wait(self)
                self.has_waited = True

    rule = Rule("Patience", "No wait ends.")

    @rule.on_step
    def has_waited(past, step):
        if "has_waited" in step.changed:
            return Violation("a wait has ended", evidence=[cite(step, describe_step(step))])
        return None

    experiment = Experiment(Waiting, lambda s: s.wait(1.0), [rule], SystemModel(clusters=2))
    found = counterexample_of(experiment, experiment.run(Plan(0)), model=None, shrinking=0)
    step = found.steps[-1]
    assert f"{step.node} {step.text}" == expected
    assert f"Step {step.number}: {expected}." in found.text()
