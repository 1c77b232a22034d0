# loses = ["two", "many"]


class TwoLock(Lock):
    async def acquire(self):
        while True:
            await self.step()

    async def release(self):
        pass


class ManyLock(Lock):
    async def acquire(self):
        while True:
            await self.step()

    async def release(self):
        pass
