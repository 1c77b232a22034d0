"""A task's exception that asyncio hides is reported, and one that the program handles is not."""

import asyncio
import math
from contextlib import suppress

import pytest

from labkit import Cluster, Message, Node, NodeError
from labkit.explore import SystemModel, explore


class Ping(Message):
    pass


class Refused(Exception):
    pass


class Waiting(Node):
    """Runs the coroutine `main`, which has these tasks to choose from."""

    def start(self):
        return self.main() if self.id == "n1" else None

    async def misspelt(self):
        await self.sleep(0.2)
        self.pik()

    async def fail(self, error, delay=0.1):
        await self.sleep(delay)
        raise error

    def ask(self, timeout=0.1):
        return self.call("n2", Ping(), timeout=timeout)

    def pick(self):
        pass


def program_of(main) -> type[Node]:
    return type("Program", (Waiting,), {"main": main})


def run(main) -> Cluster:
    cluster = Cluster(program_of(main), size=2)
    cluster.run(0.5)
    cluster.run(0.5)
    return cluster


def tasks(*coroutines):
    return [asyncio.create_task(coroutine) for coroutine in coroutines]


async def wait_for_all(node):
    await asyncio.wait(tasks(node.misspelt()))


async def wait_for_ever(node):
    await asyncio.wait(tasks(node.misspelt(), node.sleep(math.inf)))


async def wait_for_an_exception(node):
    await asyncio.wait(tasks(node.misspelt()), return_when=asyncio.FIRST_EXCEPTION)


async def wait_and_cancel(node):
    started = tasks(node.misspelt(), node.sleep(9))
    await asyncio.wait(started, return_when=asyncio.FIRST_COMPLETED)
    for task in started:
        task.cancel()


async def gather_as_results(node):
    results = await asyncio.gather(node.misspelt(), node.ask(), return_exceptions=True)
    node.replies = [result for result in results if not isinstance(result, Exception)]


async def gather_a_second_failure(node):
    with suppress(TimeoutError):
        await asyncio.gather(node.ask(), node.misspelt())


async def gather_without_await(node):
    node.gathering = asyncio.gather(node.misspelt())


async def take_the_first(node):
    await next(iter(asyncio.as_completed([node.sleep(0.1), node.misspelt()])))


@pytest.mark.parametrize(
    "main",
    [
        wait_for_all,
        wait_for_ever,
        wait_for_an_exception,
        wait_and_cancel,
        gather_as_results,
        gather_a_second_failure,
        gather_without_await,
        take_the_first,
    ],
)
def test_a_run_warns_once_of_a_hidden_exception(main, capsys):
    assert run(main).up("n1")
    (warning,) = capsys.readouterr().err.splitlines()
    assert warning.startswith("Warning: At 0.200 s, a task of n1 ended with AttributeError")
    assert "in misspelt: `self.pik()`" in warning
    assert "`self.pick`" in warning


def test_a_warning_says_how_to_handle_an_expected_exception(capsys):
    async def main(node):
        await asyncio.gather(node.fail(ValueError("no")), return_exceptions=True)

    run(main)
    assert "catch it inside the task" in capsys.readouterr().err


async def await_in_turn(node):
    for task in tasks(node.ask(0.2), node.ask(0.1)):
        with suppress(TimeoutError):
            await task


async def ask_for_the_exception_later(node):
    (task,), _ = await asyncio.wait(tasks(node.misspelt()))
    await node.sleep(0.1)
    task.exception()


async def ask_for_the_result(node):
    (task,), _ = await asyncio.wait(tasks(node.misspelt()))
    with suppress(AttributeError):
        task.result()


async def catch_from_gather(node):
    with suppress(AttributeError):
        await asyncio.gather(node.misspelt())


async def catch_from_wait_for(node):
    with suppress(AttributeError):
        await asyncio.wait_for(node.misspelt(), 1)


async def catch_from_as_completed(node):
    for result in asyncio.as_completed([node.misspelt(), node.ask()]):
        with suppress(AttributeError, TimeoutError):
            await result


async def catch_from_a_group(node):
    with suppress(ExceptionGroup):
        async with asyncio.TaskGroup() as group:
            group.create_task(node.misspelt())


async def gather_expected_results(node):
    await asyncio.gather(node.ask(), node.fail(Refused()), return_exceptions=True)


async def gather_after_the_timeout(node):
    started = tasks(node.ask())
    await node.sleep(0.2)
    await asyncio.gather(*started, return_exceptions=True)


async def gather_and_raise(node):
    (result,) = await asyncio.gather(node.misspelt(), return_exceptions=True)
    with suppress(Exception):
        raise result


@pytest.mark.parametrize(
    "main",
    [
        await_in_turn,
        ask_for_the_exception_later,
        ask_for_the_result,
        catch_from_gather,
        catch_from_wait_for,
        catch_from_as_completed,
        catch_from_a_group,
        gather_expected_results,
        gather_after_the_timeout,
        gather_and_raise,
    ],
)
def test_a_retrieved_exception_is_never_mentioned(main, capsys):
    cluster = run(main)
    assert cluster.trace.hidden_exceptions.remarks(until=math.inf) == []
    assert capsys.readouterr().err == ""


async def forget_a_call(node):
    tasks(node.ask())


async def leave_a_call_behind(node):
    await asyncio.wait(tasks(node.sleep(0.1), node.ask(0.2)), return_when=asyncio.FIRST_COMPLETED)


async def stop_at_the_first_refusal(node):
    with suppress(Refused):
        await asyncio.gather(node.fail(Refused()), node.fail(Refused(), delay=0.2))


async def still_wait_for_the_others(node):
    done, _ = await asyncio.wait(tasks(node.fail(Refused()), node.sleep(9)))
    node.errors = [task.exception() for task in done]


@pytest.mark.parametrize(
    "main",
    [forget_a_call, leave_a_call_behind, stop_at_the_first_refusal, still_wait_for_the_others],
)
def test_only_a_failing_run_mentions_what_a_correct_program_may_ignore(main, capsys):
    hidden = run(main).trace.hidden_exceptions
    assert capsys.readouterr().err == ""
    (remark,) = hidden.remarks(until=1.0)
    assert "Nothing retrieved that exception" in remark
    assert hidden.remarks(until=0.05) == []


def test_harmless_timeouts_do_not_crowd_out_the_one_that_ends_a_loop():
    async def loop(node):
        await node.ask(0.5)

    async def main(node):
        tasks(*(node.ask() for _ in range(50)), loop(node))

    first, _ = run(main).trace.hidden_exceptions.remarks(until=1.0)
    assert "in loop: `await node.ask(0.5)`" in first


def test_any_other_unretrieved_exception_crashes_the_node(capsys):
    async def main(node):
        tasks(node.misspelt())

    with pytest.raises(NodeError, match="pik"):
        run(main)
    assert capsys.readouterr().err == ""


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("holds", [True, False])
def test_a_search_reports_a_hidden_exception_whatever_its_verdict(holds):
    def workload(s):
        s.wait(1.0)
        assert holds, "the job is not done"

    model = SystemModel(clusters=2)
    report = explore(program_of(wait_for_all), workload, model=model, runs=2, progress=False)
    assert (report.counterexample is None) == holds
    assert str(report).count("in misspelt: `self.pik()`") == 1
    assert "self.pik()" in report._repr_mimebundle_()["text/html"]
