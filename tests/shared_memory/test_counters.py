"""Counters on which nothing depends are ignored, and other growing values are named."""

import pytest

from labkit import LabkitError
from labkit.protocols.mutual_exclusion import Bakery, Peterson
from labkit.shared_memory import Array, Lock, Register, search
from labkit.shared_memory.counters import find_counters

LIMIT = 1_000


class Closed(Lock):
    """A lock that nobody can enter. Its subclasses count in different ways while they spin."""

    is_open = Register(False)
    spins = Array(Register(0))

    async def release(self):
        pass


class InLocal(Closed):
    async def acquire(self):
        tries = 0
        while not await self.is_open.read():
            tries += 1
            if tries % 1000 == 0:
                print(f"{tries} tries", flush=True)


class InAttribute(Closed):
    most = 0

    async def acquire(self):
        while not await self.is_open.read():
            self.tries = getattr(self, "tries", 0) + 1
            if self.tries > self.most:
                self.most = self.tries


class InList(Closed):
    async def acquire(self):
        history = []
        while not await self.is_open.read():
            history.append("closed")


class InRegister(Closed):
    async def acquire(self):
        while not await self.is_open.read():
            spins = await self.spins[self.me].read()
            await self.spins[self.me].write(spins + 1)


class Published(Closed):
    async def acquire(self):
        tries = 0
        while not await self.is_open.read():
            tries += 1
            await self.spins[self.me].write(tries)


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize("lock", [InLocal, InAttribute, InList, InRegister, Published])
def test_a_counter_does_not_hide_a_deadlock(lock):
    result = search(lock, 2, limit=LIMIT)
    assert result.complete
    assert result.counterexample.violation.property == "Deadlock freedom"


@pytest.mark.usefixtures("slow")
def test_a_counterexample_shows_the_real_value_of_an_ignored_register():
    result = search(InRegister, 2)
    assert max(result.counterexample.run.memory.values()) > 0
    with pytest.raises(LabkitError, match="exact=True"):
        result.outcomes("spins[0]")


@pytest.mark.usefixtures("slow")
def test_a_counter_does_not_cost_a_correct_lock_its_verdict():
    class Curious(Peterson):
        entries = 0

        async def release(self):
            self.entries += 1
            await super().release()

    assert search(Curious, 2, limit=LIMIT)
    assert not search(Curious, 2, limit=LIMIT, exact=True)


@pytest.mark.usefixtures("slow")
def test_an_exception_that_only_ignoring_a_register_causes_is_not_reported():
    class Divides(Peterson):
        entries = Array(Register(0))

        async def release(self):
            await self.entries[self.me].write(await self.entries[self.me].read() + 1)
            self.share = 1 / await self.entries[self.me].read()
            await super().release()

    assert find_counters(Divides).registers
    assert search(Divides, 2, rounds=1)


@pytest.mark.usefixtures("slow")
def test_an_exception_that_a_counter_causes_is_not_taken_for_nondeterminism():
    class Divides(Closed):
        async def acquire(self):
            tries = 0
            while not await self.is_open.read():
                tries += 1
                self.urgency = 1 / (5 - tries)

    assert search(Divides, 2).holds["No errors"] is False


@pytest.mark.usefixtures("slow")
def test_a_variable_is_ignored_only_while_it_will_not_be_read_again():
    class Stale(Closed):
        async def acquire(self):
            while True:
                seen = await self.spins[1 - self.me].read()
                await self.spins[self.me].write(1 - seen)

    class ReadsInHandler(Closed):
        async def acquire(self):
            other_is_trying = await self.spins[1 - self.me].read()
            await self.spins[self.me].write(1)
            try:
                raise ValueError
            except ValueError:
                assert not other_is_trying
            await self.spins[self.me].write(0)

    assert search(Stale, 2).states < search(Stale, 2, exact=True).states
    assert search(ReadsInHandler, 2).holds["No errors"] is False


class GivesUp(Closed):
    async def acquire(self):
        tries = 0
        while not await self.is_open.read():
            tries += 1
            if tries > 10_000:
                break


class ThroughCopy(Closed):
    async def acquire(self):
        self.tries = 0
        while not await self.is_open.read():
            self.tries += 1
            await self.spins[self.me].write(self.tries)

    async def release(self):
        spins = await self.spins[0].read()
        await self.is_open.write(spins > 10_000)


class ThroughAlias(Closed):
    async def acquire(self):
        self.history = []
        history = self.history
        while len(self.history) < 10_000:
            history.append(await self.is_open.read())


class ThroughStep(Closed):
    async def acquire(self):
        tries = 0
        while not await self.is_open.read():
            tries += 1
            if tries > 10_000:
                await self.spins[0].write(1)


class ThroughHelper(Closed):
    async def acquire(self):
        self.tries = 0
        while not (await self.is_open.read() or is_impatient(self)):
            self.tries += 1


def is_impatient(lock):
    return lock.tries > 10_000


class ThroughIndex(Closed):
    async def acquire(self):
        tries = 0
        while not await self.is_open.read():
            self.delay = (1, 2, 4)[tries]
            tries += 1


class ThroughException(Closed):
    async def acquire(self):
        tries = 0
        try:
            while not await self.is_open.read():
                tries += 1
                self.urgency = 1 / (10_000 - tries)
        except ZeroDivisionError:
            return


@pytest.mark.parametrize(
    "lock",
    [
        GivesUp,
        ThroughCopy,
        ThroughAlias,
        ThroughStep,
        ThroughHelper,
        ThroughIndex,
        ThroughException,
    ],
)
def test_a_counter_that_can_change_what_happens_is_not_ignored(lock):
    assert find_counters(lock).names == ()


@pytest.mark.usefixtures("slow")
@pytest.mark.parametrize(
    ("lock", "growth"),
    [(GivesUp, "the variable `tries` keeps growing"), (ThroughCopy, "the register `spins` keeps")],
)
def test_a_search_that_cannot_finish_is_false_and_names_what_grows(lock, growth):
    result = search(lock, 2, limit=1_500)
    assert not result and result.counterexample is None
    assert growth in result.growth and growth in result.text()


def test_a_search_without_properties_is_false_too_if_it_cannot_finish():
    assert not search(GivesUp, 2, limit=50, properties=[])


class Patient(Lock):
    """p1 always gives way, so it can starve. The rounds are numbered, so no state ever recurs."""

    number = Array(Register(0))
    latest = 0

    async def acquire(self):
        self.latest += 1
        while True:
            await self.number[self.me].write(self.latest)
            if not await self.number[1 - self.me].read():
                return
            if self.me == 1:
                await self.number[1].write(0)

    async def release(self):
        await self.number[self.me].write(0)


@pytest.mark.usefixtures("slow")
def test_following_waits_tells_a_fair_lock_with_growing_numbers_from_an_unfair_one(monkeypatch):
    monkeypatch.setattr("labkit.shared_memory.growth.MAX_WAIT_STATES", 500)
    fair = search(Bakery, 2, limit=100, follow_waits=True)
    assert not fair.has_endless_wait and fair.counterexample is None
    assert search(Patient, 2, limit=100, follow_waits=True).has_endless_wait
