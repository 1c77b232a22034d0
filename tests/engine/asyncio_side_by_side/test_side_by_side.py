"""asyncio behaves the same inside a node: each program runs on both loops, with equal logs."""

import asyncio
import os
import re
import socket
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from labkit import Cluster, LabkitError, Node
from labkit.engine.runtime.loop import VirtualLoop
from labkit.engine.stdlib.restrictions import UNSUPPORTED_LOOP_METHODS
from tests.engine.asyncio_side_by_side.loops import in_a_node, on_asyncio, on_wall_clock
from tests.engine.asyncio_side_by_side.programs import PROGRAMS


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_logs_the_same_in_a_node_as_on_asyncio(name):
    there = on_asyncio(PROGRAMS[name])
    assert there, "the program says nothing"
    assert in_a_node(PROGRAMS[name]) == there


ON_THE_CLOCK = (
    "tasks_start_in_the_order_of_their_making",
    "cancel_during_finally_interrupts_the_cleaning",
    "a_group_with_two_failures",
    "a_cancelled_wait_on_a_condition_holds_the_lock_when_it_ends",
    "functions_in_threads_and_executors",
)


def test_the_jumping_clock_gives_the_same_log_as_real_time(monkeypatch):
    sleep = asyncio.sleep
    monkeypatch.setattr(asyncio, "sleep", lambda seconds, *result: sleep(seconds * 0.005, *result))
    for name in ON_THE_CLOCK:
        assert on_wall_clock(PROGRAMS[name]) == [words for _, words in on_asyncio(PROGRAMS[name])]


def test_every_loop_method_is_implemented_or_explicitly_refused():
    loop = VirtualLoop()
    for name in dir(asyncio.AbstractEventLoop):
        if name.startswith("_"):
            continue
        assert getattr(VirtualLoop, name) is not getattr(asyncio.AbstractEventLoop, name), name
        if name in UNSUPPORTED_LOOP_METHODS:
            with pytest.raises(LabkitError, match=f"{name} is not possible in a simulated node: "):
                getattr(loop, name)()


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.parametrize(
    ("attempt", "words"),
    [
        (
            lambda: time.sleep(0.01),
            "time.sleep is not possible in a simulated node: .* await self.sleep",
        ),
        (
            lambda: threading.Thread(target=print).start(),
            "starting a thread .* asyncio.create_task",
        ),
        (lambda: ThreadPoolExecutor().submit(print), "starting a thread"),
        (lambda: socket.socket(), "a real socket .* labkit.transport"),
        (lambda: subprocess.run(["true"]), "starting a program"),
        (lambda: os.system("true"), "starting a program"),
    ],
)
def test_calls_that_bypass_the_loop_are_refused_only_inside_nodes(attempt, words):
    class Blocking(Node):
        def start(self):
            try:
                attempt()
            except LabkitError as error:
                self.note(str(error))

    cluster = Cluster(Blocking, size=1)
    cluster.run(until=lambda cluster: attempt() or True)
    (note,) = cluster.trace.select("note")
    assert re.match(words, note.data)


@pytest.mark.parametrize(
    "attempt",
    [
        lambda: asyncio.open_connection("n2", 80),
        lambda: asyncio.start_server(print, port=80),
        lambda: asyncio.get_running_loop().create_connection(asyncio.Protocol, "n2", 80),
        lambda: asyncio.get_running_loop().create_server(asyncio.Protocol, port=80),
    ],
)
def test_tcp_connections_are_refused_with_the_alternatives(attempt):
    class Connecting(Node):
        async def start(self):
            await attempt()

    cluster = Cluster(Connecting, size=1, raise_errors=False)
    cluster.advance(1)
    (error,) = cluster.trace.select("error")
    assert re.match(
        "LabkitError: .* is not possible in a simulated node: .*self.send.*labkit.transport",
        error.data["error"],
    )


def test_a_task_that_fails_while_nobody_waits_for_it_crashes_the_node():
    class Careless(Node):
        async def start(self):
            self.tasks = set()
            task = asyncio.create_task(self.fail())
            self.tasks.add(task)
            task.add_done_callback(self.tasks.discard)
            await self.sleep(9)

        async def fail(self):
            await self.sleep(1)
            raise KeyError("lost")

    cluster = Cluster(Careless, size=1, raise_errors=False)
    cluster.advance(5)
    (error,) = cluster.trace.select("error")
    assert (error.time, error.data["error"]) == (1, "KeyError: 'lost'")
