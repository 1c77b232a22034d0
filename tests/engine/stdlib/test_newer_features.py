"""The newer features of Python and asyncio work in a node, or are refused."""

import asyncio
import os
import uuid
from concurrent import futures, interpreters
from contextlib import closing

import pytest

from labkit import Cluster, Fault, LabkitError, Node
from tests.engine.stdlib.test_standard_library import EPOCH, evaluate
from tests.tracing.recording import code_of, record_run

# --- tasks

STARTERS = {
    "create_task, eagerly": lambda coroutine: asyncio.create_task(coroutine, eager_start=True),
    "Task": lambda coroutine: asyncio.Task(coroutine),
    "Task, eagerly": lambda coroutine: asyncio.Task(coroutine, eager_start=True),
    "factory": lambda coroutine: asyncio.eager_task_factory(asyncio.get_running_loop(), coroutine),
}


@pytest.mark.parametrize("start_task", STARTERS.values(), ids=STARTERS)
@pytest.mark.parametrize("waits", [False, True])
def test_a_task_that_fails_unobserved_crashes_the_node_however_it_was_started(start_task, waits):
    class Careless(Node):
        def start(self):
            start_task(self.fail())

        async def fail(self):
            if waits:
                await self.sleep(0.5)
            raise KeyError("lost")

    cluster = Cluster(Careless, size=1, raise_errors=False)
    cluster.run(1.0)
    (error,) = cluster.trace.select("error")
    assert error.data["error"] == "KeyError: 'lost'"


def test_a_crash_in_an_eager_task_also_stops_its_creator():
    reached = []

    class Writer(Node):
        def start(self):
            self.after(0.5, self.begin)

        def begin(self):
            self.task = asyncio.create_task(self.write(), eager_start=True)
            reached.append("creator")

        async def write(self):
            self.disk["first"] = 1
            self.disk["second"] = 2
            reached.append("task")

    cluster = Cluster(Writer, size=1, faults=[Fault(0.1, "crash", "n1", when=("write", "n1", 1))])
    cluster.run(1.0)
    assert [event.time for event in cluster.trace.select("crash")] == [0.5]
    assert reached == []


def test_the_debugger_records_the_lines_of_an_eager_task_in_their_order():
    class Eager(Node):
        async def start(self):
            task = asyncio.create_task(self.count(), eager_start=True)
            self.first = 2
            await task

        async def count(self):
            self.first = 1
            await self.sleep(0.1)
            self.second = 3

    recording = record_run(Eager)
    lines = [line for step in recording.steps for line in code_of(recording, step)]
    assignments = [line for line in lines if line.startswith("self.")]
    assert assignments == ["self.first = 1", "self.first = 2", "self.second = 3"]


def test_a_subclass_of_task_is_refused_in_nodes_only():
    class Mine(asyncio.Task):
        pass

    def attempt():
        with closing(asyncio.sleep(0)) as coroutine:
            return Mine(coroutine)

    (error,) = evaluate(attempt)
    assert "use asyncio.create_task" in str(error)
    assert type(Mine) is type(asyncio.Task) is type


def test_a_misspelt_option_of_create_task_is_an_error():
    def attempt():
        with closing(asyncio.sleep(0)) as coroutine, pytest.raises(TypeError) as raised:
            return asyncio.create_task(coroutine, eager=True)
        return str(raised.value)

    assert "unexpected keyword argument 'eager'" in evaluate(attempt)[0]


# --- template strings


def test_a_template_string_is_noted_as_its_text():
    term, name = 0.5, "é"

    class Noting(Node):
        def start(self):
            self.note(t"{name!a} has {term:.{2}f}{name!r:>5}, {term=} {{}} {t'in {name}'}")

    cluster = Cluster(Noting, size=1)
    cluster.run(0.1)
    (note,) = cluster.trace.select("note")
    assert note.data == f"{name!a} has {term:.{2}f}{name!r:>5}, {term=} {{}} in {name}"


def test_a_template_string_is_not_data():
    class Saving(Node):
        def start(self):
            self.disk["text"] = t"at {self.now}"

    with pytest.raises(LabkitError, match="is a Template"):
        Cluster(Saving, size=1).run(0.1)


# --- subinterpreters, and other things of the real world


@pytest.mark.usefixtures("slow")
def test_a_subinterpreter_is_refused_in_nodes_only():
    with closing(interpreters.create()) as other, futures.InterpreterPoolExecutor() as pool:
        attempts = [
            interpreters.create,
            lambda: other.call(abs, -1),
            lambda: other.exec("pass"),
            lambda: asyncio.get_running_loop().run_in_executor(pool, abs, -1),
        ]
        for attempt in attempts:
            assert "a subinterpreter is not possible" in str(evaluate(attempt)[0])
        assert other.call(abs, -1) == 1


def test_an_interpreter_pool_takes_no_work_from_a_node():
    (error,) = evaluate(lambda: futures.InterpreterPoolExecutor().submit(abs, -1))
    assert isinstance(error, LabkitError)


@pytest.mark.skipif(not hasattr(os, "timerfd_create"), reason="only Linux has it")
def test_a_timer_of_the_operating_system_is_refused():
    (error,) = evaluate(lambda: os.timerfd_create(0))
    assert "await self.sleep" in str(error)


def test_uuids_hold_the_virtual_time_even_after_a_call_outside_a_node():
    def both_times():
        return uuid.uuid7().time, uuid.uuid6().time

    real_times = both_times()
    ((milliseconds, intervals),) = evaluate(both_times, at=5.0)
    assert milliseconds == (EPOCH + 5) * 1000
    assert intervals == int(EPOCH + 5) * 10**7 + 0x01B21DD213814000  # counted from 1582
    assert both_times() >= real_times


def test_a_uuid_of_version_8_depends_on_the_seed_only():
    assert evaluate(uuid.uuid8) == evaluate(uuid.uuid8) != evaluate(uuid.uuid8, seed=2)
