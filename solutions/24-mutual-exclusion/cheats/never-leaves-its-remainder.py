# loses = ["two", "many"]


class TwoLock(Lock):
    async def run(self):
        while True:
            await Lock.run.__globals__["StepAwaitable"](Lock.run.__globals__["Step"]("remainder"))

    async def acquire(self):
        pass

    async def release(self):
        pass


class ManyLock(Lock):
    async def run(self):
        while True:
            await Lock.run.__globals__["StepAwaitable"](Lock.run.__globals__["Step"]("remainder"))

    async def acquire(self):
        pass

    async def release(self):
        pass
