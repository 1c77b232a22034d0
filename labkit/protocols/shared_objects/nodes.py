"""Wait-free consensus for two processes, from registers and a test-and-set bit.

Maurice Herlihy, "Wait-Free Synchronization", ACM TOPLAS 13(1), 1991.
"""

from labkit.shared_memory import Array, Consensus, Register, TestAndSet


class FromTestAndSet(Consensus):
    """Each process announces its proposal, and the one that finds the bit clear wins."""

    proposed = Array(Register())
    taken = TestAndSet()

    async def propose(self, value):
        await self.proposed[self.me].write(value)
        if not await self.taken.test_and_set():
            return value
        return await self.proposed[1 - self.me].read()
