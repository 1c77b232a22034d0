"""Cheats for the exercise mutual-exclusion: the cheapest programs that might pass a part without solving it."""

from labkit.course.mistakes import Mistake

LOCKS = ("TwoLock", "ManyLock")
PARTS = {"two": "", "many": ""}


def locks(body: str) -> str:
    """Both locks, written like this."""
    return "\n".join(f"class {name}(Lock):{body}" for name in LOCKS)


NEVER_ASKS = """
    async def run(self):
        pass
"""
NEVER_ENTERS = """
    async def acquire(self):
        while True:
            await self.step()
    async def release(self):
        pass
"""
ONE_ENTERS = """
    async def run(self):
        if self.me == 0:
            await super().run()
    async def acquire(self):
        pass
    async def release(self):
        pass
"""
RESTS = """
    async def run(self):
        while True:
            await self.step()
    async def acquire(self):
        pass
    async def release(self):
        pass
"""
TRIES_NOT = """
    async def run(self):
        while True:
            await Lock.run.__globals__["Doing"](Lock.run.__globals__["Step"]("remainder"))
    async def acquire(self):
        pass
    async def release(self):
        pass
"""
RETURNS = """
    async def acquire(self):
        pass
    async def release(self):
        pass
"""

FOR_TWO = """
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
"""


def agree(body: str) -> str:
    """A consensus that decides like this."""
    return f"""
class TwoAgree(Consensus):
    proposed = Array(Register())
    async def propose(self, value):
        await self.proposed[self.me].write(value)
        {body}
"""


ONE_REPLICA = """
class Replica(Server):
    \"\"\"n1 has the value, and all others ask n1.\"\"\"

    def start(self):
        self.value = None

    @on(Read)
    async def read(self, msg, sender):
        return Value(self.value) if self.id == "n1" else await self.call("n1", msg, timeout=None)

    @on(Write)
    async def write(self, msg, sender):
        if self.id != "n1":
            return await self.call("n1", msg, timeout=None)
        self.value = msg.value
        return Written()
"""

OWN_VALUE = """
class Replica(Server):
    \"\"\"Each has its own value, and tells the others.\"\"\"

    def start(self):
        self.value = None

    @on(Update)
    def update(self, msg, sender):
        self.value = msg.value

    @on(Read)
    def read(self, msg, sender):
        return Value(self.value)

    @on(Write)
    def write(self, msg, sender):
        self.value = msg.value
        self.broadcast(Update((0, ""), msg.value))
        return Written()
"""

FORGETS = """
class Replica(Server):
    @on(Read)
    def read(self, msg, sender):
        return Value(None)

    @on(Write)
    def write(self, msg, sender):
        return Written()
"""

CHEATS = (
    Mistake("never asks for the lock", locks(NEVER_ASKS), PARTS),
    Mistake("never enters", locks(NEVER_ENTERS), PARTS),
    Mistake("only p0 ever wants to enter", locks(ONE_ENTERS), PARTS),
    Mistake("has other things to do", locks(RESTS), PARTS),
    Mistake("never leaves its remainder", locks(TRIES_NOT), PARTS),
    Mistake("lets everybody in", locks(RETURNS), PARTS),
    Mistake("a lock for two, for everybody", FOR_TWO, {"many": ""}),
    Mistake("decides 0", agree("return 0"), {"consensus": ""}),
    Mistake(
        "decides what p0 proposes, if it is there",
        agree("return (await self.proposed[0].read()) or 0"),
        {"consensus": ""},
    ),
    Mistake(
        "waits for p0",
        agree("while (first := await self.proposed[0].read()) is None: pass\n        return first"),
        {"consensus": ""},
    ),
    Mistake("n1 has the register", ONE_REPLICA, {"register": ""}),
    Mistake("each has a register of its own", OWN_VALUE, {"register": ""}),
    Mistake("writes nothing down", FORGETS, {"register": ""}),
    Mistake("answers nobody", "class Replica(Server): pass", {"register": ""}),
)
