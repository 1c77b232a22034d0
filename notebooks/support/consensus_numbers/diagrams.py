"""The run that the unit "Consensus in shared memory" explains step by step."""

from __future__ import annotations

from labkit.shared_memory import CompareAndSwap, Consensus, Execution, play


class FromCompareAndSwap(Consensus):
    """Consensus for any number of processes."""

    x = CompareAndSwap(None)

    async def propose(self, value):
        await self.x.compare_and_swap(None, value)
        return await self.x.read()


def compare_and_swap() -> Execution:
    """Return a run in which p1 wins, but is the last to find out."""
    return play(FromCompareAndSwap, 3, [1, 0, 0, 2, 2, 1], inputs=(10, 20, 30))
