"""Starvation-free locks from atomic registers. They assume that no process crashes.

Gary L. Peterson, "Myths About the Mutual Exclusion Problem", Information Processing Letters 12(3),
1981, for two processes. Leslie Lamport, "A New Solution of Dijkstra's Concurrent Programming
Problem", Communications of the ACM 17(8), 1974, for any number; its registers need only be safe.
"""

from labkit.shared_memory import Array, Lock, Register


class Peterson(Lock):
    """Peterson's lock: a process raises its flag, and yields if the other also wants to enter."""

    flag = Array(Register(False))
    turn = Register(0)

    async def acquire(self):
        me = self.me
        other = 1 - self.me
        await self.flag[me].write(True)
        await self.turn.write(other)
        while await self.flag[other].read() and await self.turn.read() == other:
            pass

    async def release(self):
        await self.flag[self.me].write(False)


class Bakery(Lock):
    """Lamport's bakery: processes draw numbers, and enter in that order.

    Each register is written by one process only. A process that is not competing has number 0.
    """

    choosing = Array(Register(False))
    number = Array(Register(0))

    async def acquire(self):
        await self.draw()
        mine = await self.number[self.me].read()
        for other in range(self.n):
            while await self.choosing[other].read():
                pass
            while await self.is_before(other, mine):
                pass

    async def draw(self):
        """The doorway: draw a number above those of all other processes."""
        await self.choosing[self.me].write(True)
        highest = 0
        for other in range(self.n):
            highest = max(highest, await self.number[other].read())
        await self.number[self.me].write(1 + highest)
        await self.choosing[self.me].write(False)

    async def is_before(self, other, mine):
        """Whether the process `other` goes first, by its number and then by its id."""
        theirs = await self.number[other].read()
        return theirs != 0 and (theirs, other) < (mine, self.me)

    async def release(self):
        await self.number[self.me].write(0)
