"""Programs that several tests search."""

from labkit.protocols.mutual_exclusion import Bakery
from labkit.shared_memory import Array, CompareAndSwap, Consensus, Process, Register, Safe


class Count(Process):
    x = Register(0)

    async def run(self):
        for _ in range(self.rounds):
            value = await self.x.read()
            await self.x.write(value + 1)


class SafeBakery(Bakery):
    choosing = Array(Safe(False))
    number = Array(Safe(0, domain=range(3)))


class FromCompareAndSwap(Consensus):
    decision = CompareAndSwap()

    async def propose(self, value):
        await self.decision.compare_and_swap(None, value)
        return await self.decision.read()
