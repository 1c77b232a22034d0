# loses = ["two", "many"]


class TwoLock(Lock):
    async def run(self):
        pass


class ManyLock(Lock):
    async def run(self):
        pass
