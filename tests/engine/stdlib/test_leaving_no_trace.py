"""Outside a run the process is as labkit found it, whatever else patches or interrupts it."""

import gc
import itertools
import random
import subprocess
import sys
import threading
import time
from contextlib import ExitStack, suppress
from datetime import datetime
from types import BuiltinFunctionType, SimpleNamespace
from unittest import mock

import pytest

from labkit import Node
from labkit.engine.stdlib import patches
from labkit.engine.stdlib.isolation import isolation
from labkit.explore import explore
from tests.engine.stdlib import fresh_process
from tests.engine.stdlib.fresh_process import (
    MOCKED_TIME,
    MOCKS,
    VIRTUAL_TIME,
    assert_simulated_in_nodes_only,
    changes_since,
    read_in_node,
    snapshot,
)

IN_A_FRESH_PROCESS = [
    ("leaves_no_trace",),
    ("lacks_ctypes",),
    *[("starts_under_a_mock", name) for name in MOCKS],
]


@pytest.mark.usefixtures("subprocesses")
@pytest.mark.parametrize("arguments", IN_A_FRESH_PROCESS, ids=" ".join)
def test_importing_labkit_and_making_its_first_run(arguments):
    subprocess.run([sys.executable, "-m", fresh_process.__name__, *arguments], check=True)


def is_intercepted():
    return type(time.perf_counter_ns) is not BuiltinFunctionType


# --- mocks


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("name", MOCKS)
@pytest.mark.parametrize("first_to_end", ["mock", "run"])
@pytest.mark.parametrize("first_to_begin", ["mock", "run"])
def test_a_mock_and_a_run_may_overlap_in_any_order(name, first_to_begin, first_to_end):
    contexts = {"mock": MOCKS[name], "run": isolation}
    other = {"mock": "run", "run": "mock"}
    with ExitStack() as mock_stack, ExitStack() as run_stack:
        stacks = {"mock": mock_stack, "run": run_stack}
        for key in (first_to_begin, other[first_to_begin]):
            stacks[key].enter_context(contexts[key]())
        assert time.time() == MOCKED_TIME
        stacks[first_to_end].close()
        assert (time.time() == MOCKED_TIME) is (first_to_end == "run")

    assert not is_intercepted()
    assert_simulated_in_nodes_only()


def test_a_mock_of_one_function_is_not_called_in_place_of_another():
    with mock.patch("time.gmtime") as gmtime, mock.patch("random.random") as draw:
        assert read_in_node(lambda: time.localtime().tm_year) == 2025
        assert 2 <= read_in_node(lambda: random.uniform(2, 3)) <= 3
    assert not (gmtime.called or draw.called)


def test_a_patch_does_not_restore_a_mock_that_has_ended():
    owner = SimpleNamespace(name="real")
    renaming = patches.Patches(lambda: [patches.Patch(owner, "name", "patched")])
    with ExitStack() as stack, mock.patch.object(owner, "name", "mocked"):
        stack.enter_context(renaming.applied())
    assert owner.name == "real"


# --- threads and interrupts


@pytest.mark.usefixtures("slow")
def test_runs_in_several_threads_overlap_while_another_reads_the_clock():
    before = snapshot()
    is_over = threading.Event()
    in_nodes = []
    outside = []

    def make_runs():
        for _ in range(30):
            in_nodes.append(read_in_node(lambda now=datetime.now: now().timestamp()))

    def read_the_clock():
        while not is_over.is_set():
            outside.append(min(time.time(), datetime.now().timestamp()))

    reader = threading.Thread(target=read_the_clock)
    runners = [threading.Thread(target=make_runs) for _ in range(2)]
    switch_interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    try:
        for thread in (reader, *runners):
            thread.start()
        for thread in runners:
            thread.join()
    finally:
        is_over.set()
        reader.join()
        sys.setswitchinterval(switch_interval)

    assert in_nodes == [VIRTUAL_TIME] * 60
    assert min(outside) > VIRTUAL_TIME + 86_400
    assert not changes_since(before)


def test_the_collector_stays_on_if_the_run_of_another_thread_ends_as_one_begins():
    with mock.patch("gc.isenabled", return_value=False):  # The answer is out of date at once.
        read_in_node(time.time)
    is_on = gc.isenabled()
    gc.enable()
    assert is_on


def test_an_interrupt_at_any_call_leaves_no_patch_behind():
    owner = SimpleNamespace(first="real", second="real")
    renaming = patches.Patches(lambda: [patches.Patch(owner, name, "new") for name in vars(owner)])

    def is_interrupted_at(number):
        calls = itertools.count()

        def interrupt(frame, event, argument):
            # Python handles a signal when a function begins, and when a built-in one has returned.
            if event in ("call", "c_return") and next(calls) == number:
                raise KeyboardInterrupt

        with suppress(KeyboardInterrupt):
            sys.setprofile(interrupt)
            with renaming.applied():
                assert vars(owner) == {"first": "new", "second": "new"}
            sys.setprofile(None)
            return False
        return True

    interruptions = 0
    while is_interrupted_at(interruptions):
        assert vars(owner) == {"first": "real", "second": "real"}
        interruptions += 1
    assert interruptions > 10


# --- searches


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("strategy", ["auto", "exhaustive"])
def test_a_search_warns_if_two_runs_with_one_seed_differ(strategy):
    hidden = threading.local()  # labkit cannot look inside this
    hidden.generator = random.Random(1)

    class Drawing(Node):
        def start(self):
            self.number = hidden.generator.random()

    report = explore(Drawing, strategy=strategy, runs=3, workers=1, progress=False)
    assert "Two runs with the same seed differ" in report.text()
    assert not is_intercepted()
