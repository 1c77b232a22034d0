"""Compares the model checker with brute-force enumeration and with known results."""

import itertools
from math import comb

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit.protocols.mutual_exclusion import Bakery, Peterson
from labkit.protocols.shared_objects import FromTestAndSet
from labkit.shared_memory import (
    Array,
    Consensus,
    FetchAndAdd,
    Lock,
    Process,
    Register,
    Regular,
    Safe,
    TestAndSet,
    play,
    search,
)
from tests.harness.audit import in_audit
from tests.shared_memory.programs import Count, FromCompareAndSwap, SafeBakery


class Careless(Lock):
    flag = Array(Register(False))

    async def acquire(self):
        while await self.flag[1 - self.me].read():
            pass
        await self.flag[self.me].write(True)

    async def release(self):
        await self.flag[self.me].write(False)


class Polite(Careless):
    async def acquire(self):
        await self.flag[self.me].write(True)
        while await self.flag[1 - self.me].read():
            pass


class Alternating(Lock):
    turn = Register(0)

    async def acquire(self):
        while await self.turn.read() != self.me:
            pass

    async def release(self):
        await self.turn.write(1 - self.me)


class SpinLock(Lock):
    locked = TestAndSet()

    async def acquire(self):
        while await self.locked.test_and_set():
            pass

    async def release(self):
        await self.locked.reset()


class SelfishPeterson(Peterson):
    async def acquire(self):
        await self.flag[self.me].write(True)
        await self.turn.write(self.me)
        while await self.flag[1 - self.me].read() and await self.turn.read() == 1 - self.me:
            pass


# --- Comparison with brute-force enumeration


def first_violation(program, n, depth):
    """Try all schedules of up to `depth` steps. Return the shortest violating length, or None."""
    for length in range(depth + 1):
        for schedule in itertools.product(range(n), repeat=length):
            if play(program, n, schedule).violation is not None:
                return length
    return None


@pytest.mark.parametrize(
    "program", [Careless, in_audit(SelfishPeterson), Peterson, in_audit(Polite)]
)
@pytest.mark.usefixtures("slow")
def test_counterexample_is_as_short_as_brute_force_finds(program):
    found = search(program, 2).counterexamples.get("Mutual exclusion")
    length = len(found.run.schedule) if found else None
    assert first_violation(program, 2, length or 7) == length


OPERATIONS = st.lists(
    st.tuples(st.sampled_from("ab"), st.sampled_from(["read", "write", "add", "swap"])),
    min_size=1,
    max_size=4,
)


def scripted(scripts):
    """Return a program whose processes follow the scripts and return all their steps' results."""

    class Scripted(Process):
        a = Register(0)
        b = FetchAndAdd(0)

        async def run(self):
            results = ()
            for place, op in scripts[self.me]:
                if place == "a":
                    results = (
                        (*results, await self.a.read())
                        if op == "read"
                        else (*results, await self.a.write((self.me, results)))
                    )
                else:
                    results = (
                        *results,
                        await (
                            self.b.read() if op == "read" else self.b.fetch_and_add(1 + self.me)
                        ),
                    )
            return results

    return Scripted


def brute_force_outcomes(scripts):
    """Compute the possible results of `scripted` by trying every interleaving, without labkit."""
    found = set()
    turns = [me for me, script in enumerate(scripts) for _ in script]
    for order in set(itertools.permutations(turns)):
        a = 0
        b = 0
        results = [() for _ in scripts]
        place = [0] * len(scripts)
        for me in order:
            where, op = scripts[me][place[me]]
            place[me] += 1
            if where == "a":
                result = a if op == "read" else None
                a = a if op == "read" else (me, results[me])
            else:
                result = b
                b += 0 if op == "read" else 1 + me
            results[me] = (*results[me], result)
        found.add(tuple(results))
    return found


@settings(max_examples=40, deadline=None)
@given(
    st.lists(OPERATIONS, min_size=2, max_size=3).filter(lambda scripts: sum(map(len, scripts)) <= 7)
)
def test_outcomes_match_brute_force(scripts):
    result = search(scripted(scripts), len(scripts))
    assert set(result.outcomes()) == brute_force_outcomes(scripts)
    lengths = [len(script) for script in scripts]
    expected = 1
    done = 0
    for length in lengths:
        done += length
        expected *= comb(done, length)
    assert result.schedules == expected


@pytest.mark.parametrize("n", range(1, 6))
def test_the_number_of_schedules_is_the_binomial_coefficient(n):
    result = search(Count, 2, rounds=n)
    assert result.schedules == comb(4 * n, 2 * n)
    assert result.outcomes("x") == list(range(min(n, 2), 2 * n + 1))


# --- Known results about classic algorithms


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("program", "n", "options"),
    [
        (Peterson, 2, {}),
        (Bakery, 2, {"rounds": 2}),
        (SafeBakery, 2, {"rounds": 1}),
        (FromTestAndSet, 2, {}),
        (FromCompareAndSwap, 2, {}),
        (FromCompareAndSwap, 3, {}),
    ],
)
def test_correct_algorithms_satisfy_their_properties(program, n, options):
    result = search(program, n, **options)
    assert result.complete
    assert result, result.text()


@pytest.mark.usefixtures("slow")
def test_spin_lock_starvation_is_shown_as_a_fair_cycle():
    result = search(SpinLock, 2)
    assert result.holds == {
        "Mutual exclusion": True,
        "Deadlock freedom": True,
        "Starvation freedom": False,
    }
    run = result.counterexample.run
    loop = [row.process for row in run.rows[run.loop :]]
    assert set(loop) == {0, 1}
    assert "other processes keep entering" in result.counterexample.violation.message
    assert run.rows[run.loop - 1].memory == run.rows[-1].memory
    assert run.rows[run.loop - 1].phases == run.rows[-1].phases


@pytest.mark.usefixtures("slow")
def test_raising_both_flags_before_waiting_deadlocks():
    result = search(Polite, 2)
    assert result.holds == {
        "Mutual exclusion": True,
        "Deadlock freedom": False,
        "Starvation freedom": False,
    }
    assert list(result.counterexamples) == ["Deadlock freedom"]


def test_strict_alternation_deadlocks_if_one_process_stays_in_its_remainder():
    counterexample = search(Alternating, 2).counterexamples["Deadlock freedom"]
    assert counterexample.run.phases[0] == "remainder"
    assert counterexample.run.phases[1] == "trying"


@pytest.mark.usefixtures("slow")
def test_a_crash_deadlocks_petersons_lock():
    assert search(Peterson, 2, crashes=0)
    result = search(Peterson, 2, crashes=1)
    assert result.holds["Mutual exclusion"] and not result.holds["Deadlock freedom"]
    assert any(row.kind == "crash" for row in result.counterexamples["Deadlock freedom"].run.rows)


@pytest.mark.usefixtures("slow")
def test_store_buffers_break_petersons_lock_unless_it_has_a_fence():
    class Fenced(Peterson):
        async def acquire(self):
            me = self.me
            other = 1 - self.me
            await self.flag[me].write(True)
            await self.turn.write(other)
            await self.fence()
            while await self.flag[other].read() and await self.turn.read() == other:
                pass

    assert not search(Peterson, 2, buffered=True).holds["Mutual exclusion"]
    assert search(Fenced, 2, buffered=True).holds["Mutual exclusion"]
    assert search(SpinLock, 2, buffered=True).holds["Mutual exclusion"]


@pytest.mark.usefixtures("slow")
def test_petersons_turn_has_two_writers_so_a_safe_one_is_not_enough():
    class SafeFlags(Peterson):
        flag = Array(Safe(False))

    class SafeTurn(Peterson):
        turn = Safe(0, domain=(0, 1))

    assert search(SafeFlags, 2)
    assert not search(SafeTurn, 2).holds["Mutual exclusion"]


class WriteThenRead(Consensus):
    """A faulty protocol: each process writes its value, then decides the smallest that it sees."""

    proposed = Array(Register())

    async def propose(self, value):
        await self.proposed[self.me].write(value)
        its = await self.proposed[1 - self.me].read()
        return value if its is None else min(value, its)


class Waiting(Consensus):
    """A blocking protocol: process 0 decides its own value, and the other waits to read it."""

    decided = Register()

    async def propose(self, value):
        if self.me == 0:
            await self.decided.write(value)
            return value
        while (decided := await self.decided.read()) is None:
            pass
        return decided


def test_consensus_from_registers_disagrees_or_waits():
    assert not search(WriteThenRead, 2).holds["Agreement"]
    result = search(Waiting, 2)
    assert result.holds == {"Agreement": True, "Validity": True, "Wait-freedom": False}
    assert {row.process for row in result.counterexample.run.rows} == {1}
    assert len(result.counterexample.run.rows) - result.counterexample.run.loop == 1


@pytest.mark.usefixtures("slow")
def test_test_and_set_consensus_fails_for_three_processes():
    result = search(FromTestAndSet, 3, inputs=(0, 1, 1))
    assert not result


# --- Kinds of register


class TwoReads(Process):
    """Process 0 overwrites 0 with 1, while process 1 reads twice."""

    r = Register(0)

    async def run(self):
        if self.me == 0:
            await self.r.write(1)
            return None
        return (await self.r.read(), await self.r.read())


def possible_reads(kind):
    program = type("Reads", (TwoReads,), {"r": kind})
    return {results[1] for results in search(program, 2).outcomes()}


def test_atomic_regular_and_safe_registers_return_what_their_definitions_say():
    assert possible_reads(Register(0)) == {(0, 0), (0, 1), (1, 1)}
    assert possible_reads(Regular(0)) == {(0, 0), (0, 1), (1, 0), (1, 1)}
    safe = possible_reads(Safe(0, domain=(0, 1, 7)))
    assert safe >= {(7, 0), (0, 7), (7, 1), (1, 0)}
    assert (1, 7) in safe  # both reads within the write


# --- Counterexamples


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("program", [Careless, Polite, SpinLock])
def test_counterexample_exports_a_failing_test(program):
    counterexample = search(program, 2).counterexample
    space = {program.__name__: program}
    exec(counterexample.as_test(), space)
    (test,) = [value for name, value in space.items() if name.startswith("test_")]
    with pytest.raises(AssertionError):
        test()


@pytest.mark.usefixtures("slow")
def test_search_is_deterministic():
    one = search(SpinLock, 3)
    other = search(SpinLock, 3)
    assert one.graph.states == other.graph.states
    assert one.text() == other.text()


@pytest.mark.usefixtures("slow")
def test_counterexample_is_displayed_as_a_table():
    counterexample = search(Careless, 2).counterexample
    assert "flag[1] → False" in repr(counterexample)
    html = counterexample._repr_mimebundle_()["text/html"]
    assert "<table>" in html and "at the same time" in html
