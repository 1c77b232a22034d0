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
    """A lock: implement `acquire` and `release`.

    Each process cycles through remainder, acquire, critical section and release, `self.rounds`
    times (None: forever).

    A process may stay in its remainder for ever, but not in its critical section (Dijkstra 1965).
    """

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
        done = 0
        while self.rounds is None or done < self.rounds:
            await StepAwaitable(MemoryStep(REMAINDER))
            await self.acquire()
            await StepAwaitable(MemoryStep(CRITICAL))
            await self.release()
            done += self.rounds is not None


class Consensus(Process):
    """A consensus protocol: implement `propose(value)` to return the decision.

    It must satisfy agreement, validity and wait-freedom.
    """

    begins: ClassVar[str] = RUNNING
    inputs = (0, 1)
    properties = (AGREEMENT, VALIDITY, WAIT_FREEDOM)

    async def propose(self, value: Any) -> Any:
        """Propose `value`, and return the value that is decided."""
        raise NotImplementedError(f"{type(self).__name__} has no propose()")

    async def run(self) -> Any:
        return await self.propose(self.input)
