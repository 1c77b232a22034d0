"""Wrong answers to the exercise quorum-store."""

from labkit.course.mistakes import Mistake

NEWEST = "max(copies.values(), key=lambda copy: copy.version)"
NEXT = "self.last = max(self.last, *(copy.version[0] for copy in copies.values())) + 1"
VERSION = "(self.last, self.id)"
READS_ONE = [
    ("copies = await self.ask(Query(key=msg.key))", "copies = await self.ask(Query(key=msg.key), 1)"),
    ("async def ask(self, msg):", "async def ask(self, msg, number=2):"),
    ("while len(copies) < 2", "while len(copies) < number"),
    ("if len(copies) >= 2", "if len(copies) >= number"),
]
ANY_ANSWER = [
    (
        "async def ask(self, msg):",
        """@on(Copy)
    def copy(self, msg, server):
        self.heard[server] = msg

    async def ask(self, msg):
        self.heard = {}
        while len(self.heard) < 2:
            for server in SERVERS:
                self.send(server, msg)
            for _ in range(20):
                if len(self.heard) < 2:
                    await self.sleep(0.01)
        return self.heard

    async def ask_in_time(self, msg):""",
    ),
]

WRONG_ANSWERS = (
    Mistake(
        "waits for all",
        [("while len(copies) < 2", "while len(copies) < 3"), ("if len(copies) >= 2", "if len(copies) >= 3")],
        {"gone": "may be dead for ever"},
    ),
    Mistake(
        "one answer is enough",
        [("while len(copies) < 2", "while len(copies) < 1"), ("if len(copies) >= 2", "if len(copies) >= 1")],
        {"last": "Wait until two different servers"},
    ),
    Mistake("reads from one server", READS_ONE, {"last": "Wait until two different servers"}),
    Mistake(
        "counts answers, not servers",
        [("copies[server] = await", "copies[server, self.now] = await"), ("                    break\n", "")],
        {"last": "Wait until two different servers"}, seed=3,
    ),
    Mistake("never asks again", [("timeout=0.2", "timeout=None")], {"last": "Ask again until two of the three"}),
    Mistake(
        "takes the first answer",
        [(NEWEST, "next(iter(copies.values()))")],
        {"last": "the highest version"}, seed=2,
    ),
    Mistake(
        "says that it is written before it is",
        [("await self.ask(Update(key=msg.key, value=msg.value, version=(self.last, self.id)))",
          "update = Update(key=msg.key, value=msg.value, version=(self.last, self.id))\n"
          "        self._told = asyncio.create_task(self.ask(update))")],
        {"last": "was written when no server had it"},
    ),
    Mistake(
        "takes answers to an earlier question",
        ANY_ANSWER,
        {"last": "Wait until two different servers"}, seed=4,
    ),
    Mistake(
        "a server overwrites newer values",
        [("if msg.version > self.query(msg, sender).version:", "if True:")],
        {"writers": "keep whatever has the higher version"},
    ),
    Mistake("keeps the data in memory", [('self.disk["copies"] = self.copies', "pass")], {"last": "crash"}, seed=1),
    Mistake("takes the version from its clock", [(VERSION, "(self.now, self.id)")], {"writers": "clocks"}),
    Mistake("counts its own writes", [(NEXT, "self.last += 1")], {"writers": "ask a majority for the newest version"}, seed=4),
    Mistake("has no tie-break", [(VERSION, "(self.last,)")], {"writers": "say who wrote the value"}, seed=2),
    Mistake(
        "gives two customers the same version",
        [("max(self.last, *(copy.version[0] for copy in copies.values()))",
          "max(copy.version[0] for copy in copies.values())")],
        {"writers": "Never give out a version twice"}, seed=3,
    ),
    Mistake(
        "forgets in a crash which versions it has given out",
        [('self.disk["last"] = self.last', "pass")],
        {"back": "remember on its disk"},
    ),
    Mistake("doesn't write back", [("await self.ask(update)", "pass")], {"back": "later reads must find"}, seed=1),
    Mistake(
        "writes back, and doesn't wait",
        [("await self.ask(update)", "self._told = asyncio.create_task(self.ask(update))")],
        {"back": "later reads must find"}, seed=1,
    ),
    Mistake(
        "forgets who answers late",
        [("self.after(0.2, self.repair, copies, update)", "pass")],
        {"repair": "even if their answers come late"},
    ),
    Mistake("always writes back", [("if differ(copies):", "if True:")], {"cheap": "times the reference's"}),
    Mistake(
        "asks a dead server for ever",
        [("while len(copies) < 2", "while True")],
        {"cheap": "times the reference's"},
    ),
)  # fmt: skip
