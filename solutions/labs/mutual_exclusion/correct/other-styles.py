class Schedules(Node):
    def start(self):
        self.careless = [1, 1, 0, 0, 1, 0]
        self.hyman = [1, 1, 1, 1, 0, 0, 0, 1, 1]


class TwoLock(Lock):
    """Dekker's algorithm."""

    wants = Array(Register(0))
    favoured = Register("p0")

    async def acquire(self):
        mine = self.wants[self.me]
        theirs = self.wants[1 - self.me]
        await mine.write(1)
        while True:
            if not await theirs.read():
                return
            if await self.favoured.read() == f"p{self.me}":
                continue
            await mine.write(0)
            while True:
                if await self.favoured.read() == f"p{self.me}":
                    break
            await mine.write(1)

    async def release(self):
        await self.favoured.write(f"p{1 - self.me}")
        await self.wants[self.me].write(0)


class ManyLock(Lock):
    """The filter lock, in one loop."""

    level = Array(Register(-1))
    last = Array(Register())

    async def acquire(self):
        for room in range(self.n - 1):
            await self.level[self.me].write(room)
            await self.last[room].write(self.me)
            waiting = True
            while waiting:
                ahead = [other for other in range(self.n) if other != self.me]
                while ahead and await self.level[ahead[-1]].read() < room:
                    ahead.pop()
                waiting = bool(ahead) and await self.last[room].read() == self.me

    async def release(self):
        await self.level[self.me].write(-1)


class TwoAgree(Consensus):
    """Uses two named registers instead of an array, and wraps each proposal in a tuple."""

    first = Register()
    second = Register()
    won = TestAndSet()

    async def propose(self, value):
        registers = [self.first, self.second]
        mine = registers[self.me]
        theirs = registers[1 - self.me]
        await mine.write((value,))
        lost = await self.won.test_and_set()
        (decided,) = await (theirs if lost else mine).read()
        return decided
