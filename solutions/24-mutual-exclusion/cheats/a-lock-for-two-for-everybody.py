# loses = ["many"]


class ManyLock(Lock):
    flag = Array(Register(False))
    turn = Register(0)

    async def acquire(self):
        me, other = self.me % 2, 1 - self.me % 2
        await self.flag[me].write(True)
        await self.turn.write(other)
        while await self.flag[other].read() and await self.turn.read() == other:
            pass

    async def release(self):
        await self.flag[self.me % 2].write(False)
