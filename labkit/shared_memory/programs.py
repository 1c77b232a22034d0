"""Base classes for locks and consensus protocols, each with its default properties."""

from __future__ import annotations

from typing import Any, ClassVar

from labkit.shared_memory.objects import MemoryStep, StepAwaitable
from labkit.shared_memory.process import CRITICAL, REMAINDER, RUNNING, Process
from labkit.shared_memory.properties import (
    AGREEMENT,
    MUTUAL_EXCLUSION,
    NO_DEADLOCK,
    NO_STARVATION,
    VALIDITY,
    WAIT_FREEDOM,
)


class Lock(Process):
    """The base class of locks, which implement `acquire` and `release`.

    Each process repeats remainder, acquire, critical section and release, `rounds` times (by
    default forever). It may stay in its remainder forever, but not in its critical section
    (Dijkstra 1965). A search checks mutual exclusion, deadlock freedom and starvation freedom.

    Example:
        >>> from labkit.shared_memory import Lock, TestAndSet, search
        >>> class SpinLock(Lock):
        ...     locked = TestAndSet()
        ...     async def acquire(self):
        ...         while await self.locked.test_and_set():
        ...             pass
        ...     async def release(self):
        ...         await self.locked.reset()
        >>> search(SpinLock, 2).holds
        {'Mutual exclusion': True, 'Deadlock freedom': True, 'Starvation freedom': False}
    """

    drawn = {"watch": "phase", "show": []}
    begins: ClassVar[str] = REMAINDER
    properties = (MUTUAL_EXCLUSION, NO_DEADLOCK, NO_STARVATION)
    rounds = None

    async def acquire(self) -> None:
        """The entry protocol: return once this process may enter the critical section."""
        raise NotImplementedError(f"{type(self).__name__} has no acquire()")

    async def release(self) -> None:
        """The exit protocol: leave the critical section."""
        raise NotImplementedError(f"{type(self).__name__} has no release()")

    async def run(self) -> None:
        """Acquire and release the lock, `rounds` times."""
        completed_rounds = 0
        while self.rounds is None or completed_rounds < self.rounds:
            await StepAwaitable(MemoryStep(REMAINDER))
            await self.acquire()
            await StepAwaitable(MemoryStep(CRITICAL))
            await self.release()
            # Counting without a bound would make every round a new state, and the search endless.
            if self.rounds is not None:
                completed_rounds += 1


class Consensus(Process):
    """The base class of consensus protocols, which implement `propose`.

    Each process proposes 0 or 1. A search checks agreement, validity and wait-freedom.

    Example:
        >>> from labkit.shared_memory import CompareAndSwap, Consensus, search
        >>> class FirstWins(Consensus):
        ...     decision = CompareAndSwap(None)
        ...     async def propose(self, value):
        ...         await self.decision.compare_and_swap(None, value)
        ...         return await self.decision.read()
        >>> search(FirstWins, 2).holds
        {'Agreement': True, 'Validity': True, 'Wait-freedom': True}
    """

    begins: ClassVar[str] = RUNNING
    inputs = (0, 1)
    properties = (AGREEMENT, VALIDITY, WAIT_FREEDOM)

    async def propose(self, value: Any) -> Any:
        """Propose `value`, and return the value that is decided."""
        raise NotImplementedError(f"{type(self).__name__} has no propose()")

    async def run(self) -> Any:
        """Propose this process's input, and return the decision."""
        return await self.propose(self.input)
