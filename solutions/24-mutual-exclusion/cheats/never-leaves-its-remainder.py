# loses = ["two", "many"]

from labkit.shared_memory.objects import MemoryStep, StepAwaitable


class TwoLock(Lock):
    async def run(self):
        while True:
            await StepAwaitable(MemoryStep("remainder"))

    async def acquire(self):
        pass

    async def release(self):
        pass


class ManyLock(Lock):
    async def run(self):
        while True:
            await StepAwaitable(MemoryStep("remainder"))

    async def acquire(self):
        pass

    async def release(self):
        pass
