"""A node that has crashed runs no more code, and a bare `except:` cannot keep it going."""

import asyncio
import gc
import io
import logging
import sys
import threading
import weakref
from contextlib import ExitStack, nullcontext, redirect_stdout, suppress

import pytest

from labkit import Cluster, Fault, Message, Node
from labkit.engine.runtime.watchdog import watchdog
from labkit.engine.stdlib.quiet import quietly
from tests.tracing.recording import code_of, record_run

CRASH_AT_A_SEND = Fault(0.5, "crash", "n1", when=("send", "n1", 1))


class Ask(Message):
    pass


async def in_generator(node):
    async def ticks():
        yield await node.attempt(lambda node: node.sleep(10))

    async for _ in ticks():
        pass


WAITS = {
    "sleep": lambda node: node.sleep(10),
    "call": lambda node: node.call("n1", Ask(), timeout=10),
    "asyncio.sleep": lambda node: asyncio.sleep(10),
    "event": lambda node: asyncio.Event().wait(),
    "wait_for": lambda node: asyncio.wait_for(node.attempt(WAITS["event"]), 10),
    "generator": in_generator,
}


def waiting_cluster(wait, cleanups, faults=()):
    class Waiter(Node):
        async def start(self):
            await self.sleep(1)
            await self.attempt(wait)

        async def attempt(self, wait):
            try:
                await wait(self)
            finally:
                cleanups.append(self.now)

    cluster = Cluster(Waiter, size=1, faults=faults)
    cluster.run(2)
    return cluster


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("crashes", [True, False])
def test_coroutines_are_freed_without_running(crashes, monkeypatch):
    # The watchdog's thread would hold on to a cluster until its next check.
    monkeypatch.setattr(watchdog, "watch", lambda loop: None)
    cleanups = []
    clusters = [waiting_cluster(wait, cleanups) for wait in WAITS.values()]
    nodes = [weakref.ref(cluster.nodes["n1"]) for cluster in clusters]
    if crashes:
        for cluster in clusters:
            cluster.crash("n1")
            cluster.run(20)
    else:
        clusters.clear()

    gc.collect()
    assert not cleanups
    assert not any(node() for node in nodes)
    # The collector clears weak references even to objects that it then cannot free.
    assert not any(
        type(value).__qualname__.startswith("waiting_cluster") for value in gc.get_objects()
    )


@pytest.mark.parametrize("wait", ["sleep", "asyncio.sleep"])
def test_a_coroutine_that_goes_on_in_a_later_run_still_cleans_up(wait):
    cleanups = []
    waiting_cluster(WAITS[wait], cleanups).run(20)
    assert cleanups == [11]


def test_a_crash_while_a_call_is_sent_runs_no_cleanup():
    cleanups = []
    assert not waiting_cluster(WAITS["call"], cleanups, [CRASH_AT_A_SEND]).up("n1")
    assert not cleanups


class Stubborn(Node):
    async def start(self):
        await self.sleep(1)
        while True:
            try:
                self.after(5, self.start)
                self.send("n1", Ask())
                await asyncio.sleep(0)
            except:  # noqa: E722
                print("caught")
                logging.error("caught")
                self.disk["caught"] = True


def test_catching_a_crash_within_a_step_has_no_effect(capsys, caplog):
    cluster = Cluster(Stubborn, size=1, faults=[CRASH_AT_A_SEND])
    cluster.run(10)
    print("afterwards")
    logging.error("afterwards")
    assert [event.kind for event in cluster.trace][-3:] == ["send", "crash", "drop"]
    assert capsys.readouterr().out.split() == caplog.messages == ["afterwards"]


def crash_within(context):
    """Run a node that crashes in the middle of a step, within a context manager."""

    class Sender(Node):
        async def start(self):
            await self.sleep(1)
            with context:
                self.send("n1", Ask())

    Cluster(Sender, size=1, faults=[CRASH_AT_A_SEND]).run(2)


def test_a_crash_within_a_nodes_own_redirection_leaves_the_output_on(capsys):
    crash_within(redirect_stdout(io.StringIO()))
    print("afterwards")
    assert capsys.readouterr().out == "afterwards\n"


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("surroundings", [nullcontext, quietly])
def test_overlapping_crashes_in_two_threads_leave_the_output_on(
    surroundings, capsys, caplog, monkeypatch
):
    monkeypatch.setattr(watchdog, "watch", lambda loop: None)  # It can watch only one thread.

    class Crash(threading.Thread):
        is_unwinding = False
        may_finish = False

        def run(self):
            with surroundings():
                cleanup = ExitStack()
                cleanup.callback(self.linger)
                crash_within(cleanup)

        def linger(self):
            self.is_unwinding = True
            while not self.may_finish:  # A node may not wait for a `threading.Event`.
                pass

    crashes = [Crash(), Crash()]
    for crash in crashes:
        crash.start()
        while crash.is_alive() and not crash.is_unwinding:
            crash.join(0.001)
    for crash in crashes:  # The first to begin is also the first to end.
        crash.may_finish = True
        crash.join()

    print("afterwards")
    logging.error("afterwards")
    assert capsys.readouterr().out.split() == caplog.messages == ["afterwards"]


def test_the_debugger_shows_no_line_after_a_crash():
    recording = record_run(Stubborn, faults=[CRASH_AT_A_SEND])
    assert code_of(recording, recording.steps[1])[-1] == 'self.send("n1", Ask())'
    assert not recording.steps[1].changes


async def retry_a_typo(node, depth=2):
    while True:
        try:
            await (retry_a_typo(node, depth - 1) if depth else node.cal("n1"))
        except:  # noqa: E722
            continue


async def retry_in_tasks(node):
    await asyncio.gather(retry_a_typo(node), return_exceptions=True)


def wait_busily(node):
    while True:
        try:
            with suppress(BaseException), nullcontext():
                while node.id:
                    pass
        except BaseException as error:
            node.note(error)
        finally:
            node.note("finally")


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("start", [retry_a_typo, retry_in_tasks, wait_busily])
def test_no_except_block_can_catch_the_watchdog(start):
    trace_function = sys.gettrace()
    cluster = Cluster(type("Careless", (Node,), {"start": start}), size=2, raise_errors=False)
    cluster.loop.step_cpu_limit = 0.1
    cluster.run(1)
    errors = [event.data["error"] for event in cluster.trace.select("error", "note")]
    assert [error.partition(":")[0] for error in errors] == ["EndlessLoop"] * 2
    assert (sys.gettrace(), sys.exception()) == (trace_function, None)


def test_pytest_can_fail_a_test_from_a_coroutine():
    class Judge(Node):
        async def start(self):
            pytest.fail("two leaders")

    with pytest.raises(pytest.fail.Exception):
        Cluster(Judge, size=1).run(1)
