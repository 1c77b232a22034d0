# loses = ["two", "many"]


class TwoLock(Lock):
    async def run(self):
        while True:
            await self.step()

    async def acquire(self):
        pass

    async def release(self):
        pass


class ManyLock(Lock):
    async def run(self):
        while True:
            await self.step()

    async def acquire(self):
        pass

    async def release(self):
        pass
