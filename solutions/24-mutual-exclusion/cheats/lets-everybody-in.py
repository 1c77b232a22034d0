# loses = ["two", "many"]


class TwoLock(Lock):
    async def acquire(self):
        pass

    async def release(self):
        pass


class ManyLock(Lock):
    async def acquire(self):
        pass

    async def release(self):
        pass
