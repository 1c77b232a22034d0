# loses = ["two", "many"]


class TwoLock(Lock):
    async def run(self):
        if self.me == 0:
            await super().run()

    async def acquire(self):
        pass

    async def release(self):
        pass


class ManyLock(Lock):
    async def run(self):
        if self.me == 0:
            await super().run()

    async def acquire(self):
        pass

    async def release(self):
        pass
