"""Tests when the model checker merges states, and how it reports invalid programs."""

import contextlib
import copy
import sys
import threading
from collections import Counter, OrderedDict, defaultdict, deque
from functools import partial
from types import SimpleNamespace

import pytest

from labkit.engine.data import freezing
from labkit.engine.data.freezing import freeze
from labkit.errors import LabkitError
from labkit.protocols.mutual_exclusion import Bakery, Peterson
from labkit.protocols.shared_objects import FromTestAndSet
from labkit.shared_memory import CompareAndSwap, Process, Register, Safe, always, play, search
from tests.shared_memory.programs import Count


@pytest.mark.usefixtures("slow")
def test_values_on_the_evaluation_stack_distinguish_states():
    class Sum(Process):
        x = CompareAndSwap(0)

        async def run(self):
            total = 0
            for step in iter([1, 2]):
                total += (
                    step
                    + (await self.x.read()) * (await self.x.read())
                    + sum([await self.x.read() for _ in "ab"])
                )
                await self.x.write(total)
            return total

    result = search(Sum, 1)
    assert result.outcomes() == [(6,)]
    assert result.graph.table.incomparable == ""
    assert search(Sum, 2).graph.table.incomparable == ""


def test_aliased_and_separate_lists_are_different_states():
    class Aliased(Process):
        x = Register(0)

        async def run(self):
            first = []
            second = first if await self.x.read() else []
            await self.x.write(1)
            second.append(1)
            await self.x.read()
            return len(first)

    assert {result for pair in search(Aliased, 2).outcomes() for result in pair} == {0, 1}


def test_1_and_true_are_different_values():
    class Typed(Process):
        x = Register(0)

        async def run(self):
            await self.x.write(True if self.me else 1)
            return type(await self.x.read()).__name__

    assert set(search(Typed, 2).outcomes()) == {("int", "int"), ("int", "bool"), ("bool", "bool")}


@pytest.mark.parametrize("make_mapping", [dict, OrderedDict, Counter, partial(defaultdict, int)])
def test_two_orders_of_a_mapping_are_different_states(make_mapping):
    class FirstKey(Process):
        x = Register(0)

        async def run(self):
            if self.me == 1:
                return await self.x.write(1)
            keys = make_mapping()
            keys.update({"a": 1, "b": 1} if await self.x.read() else {"b": 1, "a": 1})
            await self.step()
            return next(iter(keys))

    assert search(FirstKey, 2).outcomes() == [("a", None), ("b", None)]


def test_an_attribute_in_a_slot_distinguishes_states():
    class Slotted(Process):
        __slots__ = ("seen",)
        x = Register(0)

        async def run(self):
            self.seen = await self.x.read()
            await self.x.write(1)
            return self.seen

    assert search(Slotted, 2).outcomes() == [(0, 0), (0, 1), (1, 0)]


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (1, 1.0),
        (0.0, -0.0),
        ([1], (1,)),
        ({1: 0}, {True: 0}),
        ({1}, {True}),
        ({1}, frozenset({1})),
        (set([0, 8]), set([8, 0])),  # noqa: C405
        (deque([1], maxlen=1), deque([1])),
        (defaultdict(int), defaultdict(list)),
        (SimpleNamespace(a=1, b=1), SimpleNamespace(b=1, a=1)),
    ],
)
def test_similar_values_that_a_program_can_tell_apart_have_different_keys(first, second):
    assert freeze(first) != freeze(second)
    assert freeze(first) == freeze(copy.copy(first))


def test_a_search_without_properties_says_so():
    assert "No property was checked" in search(Count, 1).text()
    assert "No property was checked" not in search(Peterson, 2).text()


def test_incomparable_variable_adds_a_remark_and_keeps_the_outcomes():
    class HoldsThreadLock(Count):
        async def run(self):
            self.thing = threading.Lock()
            await super().run()

    result = search(HoldsThreadLock, 2, rounds=2)
    assert result.outcomes("x") == search(Count, 2, rounds=2).outcomes("x")
    assert "lock" in result.remarks[-1]


@pytest.mark.usefixtures("slow")
def test_search_that_hits_its_limit_leaves_properties_undecided():
    result = search(Bakery, 2, limit=500)
    assert not result.complete
    assert set(result.holds.values()) == {None}
    assert "it stopped at 500 states" in result.text()


def test_exception_in_the_program_is_a_counterexample():
    class CallsUnknownOperation(Count):
        async def run(self):
            if await self.x.fetch() == 1:
                return

    assert (
        "has read, write, and no 'fetch'"
        in search(CallsUnknownOperation, 2).counterexample.violation.message
    )


def test_sleeping_is_reported_as_an_error():
    class Sleepy(Process):
        async def run(self):
            await self.sleep(1.0)

    assert "there is no network, no clock" in search(Sleepy, 1).counterexample.violation.message


def test_state_in_a_class_attribute_is_detected_as_nondeterminism():
    class CountsItsRuns(Count):
        times = 0

        async def run(self):
            CountsItsRuns.times += 1
            if CountsItsRuns.times % 2:
                await self.x.read()
            await self.x.write(1)

    with pytest.raises(LabkitError, match="is not deterministic"):
        search(CountsItsRuns, 2)


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: Register([]), "a register holds numbers"),
        (lambda: Safe(0), "specify what a read may return"),
        (lambda: search(int, 2), "is not a program"),
        (lambda: search(Peterson, 0), "pass a number from 1 to 10"),
        (lambda: search(Peterson, 2, rounds=0), "number of rounds"),
        (lambda: search(Peterson, 2, properties=["mutex"]), "is not a property"),
        (lambda: search(FromTestAndSet, 2, inputs=(1,)), "one input for each of the 2"),
        (lambda: search(type("Empty", (Count,), {"inputs": ()}), 2), "Empty.inputs is empty"),
        (lambda: play(Peterson, 2, [0, 2]), "step 2 of the schedule is 2"),
        (lambda: play(Peterson, 2, [(0, True)]), "has no outcome True"),
        (lambda: play(Count, 1, [0, 0, 0], rounds=1), "p0 has finished"),
        (lambda: play(Peterson, 2, [("flush", 0)]), "store buffer of p0 is empty"),
        (lambda: search(Peterson, 2).schedules, "infinitely many schedules"),
    ],
)
def test_invalid_arguments_raise_explanatory_errors(make, message):
    with pytest.raises(LabkitError, match=message):
        make()


def test_missing_await_is_reported():
    class ForgetsAwait(Peterson):
        async def acquire(self):
            while self.flag[1 - self.me].read():
                pass

    assert "was not awaited" in search(ForgetsAwait, 2).counterexample.violation.message


def test_a_loop_that_takes_no_step_is_stopped():
    class Stale(Peterson):
        async def acquire(self):
            await self.flag[self.me].write(True)
            wants = await self.flag[1 - self.me].read()
            while wants:
                pass

    assert "lines ran without a step" in search(Stale, 2).counterexample.violation.message


def test_a_program_cannot_catch_the_error_that_stops_its_loop():
    class Careful(Process):
        async def run(self):
            with contextlib.suppress(Exception):
                while True:
                    pass

    assert "lines ran without a step" in search(Careful, 1).counterexample.violation.message


def test_custom_invariant_is_checked():
    low = always("Never three", lambda state: "x is 3" if state.memory["x"] == 3 else None)
    counterexample = search(Count, 2, rounds=2, properties=[low]).counterexample
    assert counterexample.violation.message == "x is 3"
    assert counterexample.run.memory == {"x": 3}


def test_an_exception_that_was_handled_earlier_does_not_change_a_coroutines_state():
    """A finalizer may handle one at any moment, which must not look like nondeterminism."""

    def handle_an_exception():
        with contextlib.suppress(KeyError):
            raise KeyError

    def program():
        during_the_step()
        yield

    keys = []
    for during_the_step in (int, handle_an_exception):
        generator = program()
        next(generator)
        keys.append(freeze(generator, known={id(during_the_step): "function"}))
    assert keys[0] == keys[1]


@pytest.mark.parametrize("equal_items", [[0, 0], (0, 0), "aa"])
def test_two_iterations_over_equal_items_are_different_states(equal_items):
    def loop():
        for _ in equal_items:
            yield

    def key_after(iterations):
        generator = loop()
        for _ in range(iterations):
            next(generator)
        return freeze(generator)

    assert key_after(1) == key_after(1)
    assert key_after(1) != key_after(2)


@pytest.mark.skipif(sys.version_info < (3, 15), reason="earlier versions list a loop's iterator")
def test_a_python_with_another_layout_of_frames_is_refused(monkeypatch):
    def count():
        for _ in (1, 2):
            yield

    # With this tag, no slot looks like a number, as if Python had changed how it marks them.
    monkeypatch.setattr(freezing, "_INTEGER_TAG", -1)
    monkeypatch.setattr(freezing, "_is_layout_known", freezing._is_layout_known.__wrapped__)
    with pytest.raises(LabkitError, match="an exhaustive search could miss states"):
        freeze(count())
