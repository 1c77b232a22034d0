"""Wrong answers to the exercise mutual-exclusion."""

from labkit.course.mistakes import Mistake

MISTAKES = (
    Mistake(
        "the schedule stops short",
        [("[0, 1, 0, 1, 0, 1]", "[0, 1, 0, 1, 0]")],
        {"schedules": "does not break the lock"},
    ),
    Mistake(
        "the schedule names nobody", [("[0, 1, 0, 1, 0, 1]", "[0, 1, 2]")], {"schedules": "step 3 of the schedule is 2"}
    ),
    Mistake(
        "gives way before it says that it wants to enter",
        [
            (
                "await self.flag[me].write(True)\n        await self.turn.write(other)",
                "await self.turn.write(other)\n        await self.flag[me].write(True)",
            )
        ],
        {"two": "gave way before it said"},
    ),
    Mistake(
        "who comes last goes first",
        [("turn.write(other)", "turn.write(me)")],
        {"two": "wrote its own number where both write"},
    ),
    Mistake(
        "nobody gives way", [("and await self.turn.read() == other", "")], {"two": "Something must say who goes first"}
    ),
    Mistake(
        "takes turns",
        [
            (
                "while await self.flag[other].read() and await self.turn.read() == other",
                "while await self.turn.read() == other",
            )
        ],
        {"two": "does not want to enter now"},
    ),
    Mistake(
        "looks, then writes",
        [
            (
                "await self.flag[me].write(True)\n"
                "        await self.turn.write(other)\n"
                "        while await self.flag[other].read() and await self.turn.read() == other:\n"
                "            pass",
                "while await self.flag[other].read():\n            pass\n        await self.flag[me].write(True)",
            )
        ],
        {"two": "looked before it had written"},
    ),
    Mistake(
        "never looks again",
        [("while await self.flag[other].read()", "if await self.flag[other].read()")],
        {"two": "Mutual exclusion"},
    ),
    Mistake(
        "keeps its flag up",
        [("await self.flag[self.me].write(False)", "pass")],
        {"two": "take back all that acquire said"},
    ),
    Mistake(
        "by another object",
        [("turn = Register(0)", "turn = Register(0)\n    bit = TestAndSet()")],
        {"two": "to be done with Register alone"},
    ),
    Mistake(
        "shares a Python variable",
        [
            (
                "me, other = self.me, 1 - self.me",
                "me, other = self.me, 1 - self.me\n"
                "        TwoLock.count = getattr(TwoLock, 'count', 0) + 1\n"
                "        if TwoLock.count % 7 == 0:\n"
                "            await self.turn.read()",
            )
        ],
        {"two": "not a function of what its steps returned"},
    ),
    Mistake(
        "never says that it is still choosing",
        [("while await self.choosing[other].read():\n                pass", "pass")],
        {"many": "Mutual exclusion"},
    ),
    Mistake(
        "forgets the names", [("(number, other) < (mine, self.me)", "number < mine")], {"many": "Mutual exclusion"}
    ),
    Mistake(
        "waits for equal numbers",
        [("(number, other) < (mine, self.me)", "number <= mine and other != self.me")],
        {"many": "Something must say who goes first"},
    ),
    Mistake(
        "a lock for two only",
        [("for other in range(self.n):\n            while", "for other in range(2):\n            while")],
        {"many": "Mutual exclusion"},
    ),
    Mistake(
        "keeps its number",
        [("await self.number[self.me].write(0)", "pass")],
        {"many": "take back all that acquire said"},
    ),
    Mistake(
        "each decides for itself",
        [("return await self.proposed[1 - self.me].read()", "return value")],
        {"consensus": "each decides what it proposed itself"},
    ),
    Mistake(
        "competes, then writes",
        [
            (
                "await self.proposed[self.me].write(value)\n        if not await self.bit.test_and_set():",
                "won = not await self.bit.test_and_set()\n"
                "        await self.proposed[self.me].write(value)\n"
                "        if won:",
            )
        ],
        {"consensus": "before that was written down"},
    ),
    Mistake(
        "competes, then waits for the other",
        [
            (
                "await self.proposed[self.me].write(value)\n"
                "        if not await self.bit.test_and_set():\n"
                "            return value",
                "if not await self.bit.test_and_set():\n"
                "            await self.proposed[self.me].write(value)\n"
                "            return value\n"
                "        while await self.proposed[1 - self.me].read() is None:\n"
                "            pass",
            )
        ],
        {"consensus": "waits for the other, which may never"},
    ),
    Mistake(
        "reads without writing back",
        [("await self.store(tag, value)\n        return Value", "return Value")],
        {"register": "new, then old"},
        seed=1,
    ),
    Mistake(
        "writes to itself alone",
        [("await self.store((number, self.id), msg.value)\n", "pass\n")],
        {"register": "an old value"},
        seed=1,
    ),
    Mistake(
        "tags without a name",
        [
            ("self.take((number, self.id), msg.value)", 'self.take((number, ""), msg.value)'),
            ("await self.store((number, self.id), msg.value)", 'await self.store((number, ""), msg.value)'),
        ],
        {"register": "have the same tag"},
        seed=2,
    ),
    Mistake(
        "waits for all",
        [
            (
                "answers = await self.ask_majority(Query())",
                "answers = [await self.call(peer, Query(), timeout=None) for peer in self.peers]",
            )
        ],
        {"register": "must not wait for more than that"},
    ),
)
