"""Cheats for the exercise fenced-lock: the cheapest programs that might pass a part without solving it."""

from labkit.course.mistakes import Mistake

ALL = {"exclusion": "", "crash": "", "fence": "", "restart": ""}
EVERYBODY = ("if self.holder not in (None, sender):", "if False:")
WORKS = "            self.after(self._job.seconds, self.write, msg.token)\n"
JOB = """        self._job, self._customer = msg, self.later()
"""

NOTHING = "class LockServer(Node): pass\nclass Storage(Node): pass\nclass Worker(Node): pass"

CHEATS = (
    Mistake("nobody does anything", NOTHING, ALL),
    Mistake("lets everybody in at once", [EVERYBODY], ALL),
    Mistake(
        "grants the lock to all, who hold it for a moment",
        [EVERYBODY, (WORKS, "            self.write(msg.token)\n            self.holding = False\n"),
         ("if self.holding and msg.token == self.token:", "if self._job and msg.token == self.token:")],
        ALL,
    ),
    Mistake(
        "works before it has the lock",
        [(JOB + "        self.acquire()", JOB + "        self.after(msg.seconds, self.acquire)"),
         (WORKS, "            self.write(msg.token)\n")],
        dict.fromkeys(ALL, "nder the lock"),
    ),
    Mistake(
        "writes without asking for the lock",
        [("        self.send(SERVER, Acquire(request=self._request))\n",
          "        self.granted(Granted(self._request, int(self.now * 1000)), SERVER)\n")],
        ALL,
    ),
    Mistake(
        "n3 does everybody's jobs",
        [("    @on(Job)\n    def job(self, msg, sender):\n",
          "    @on(Job)\n    async def forward(self, msg, sender):\n"
          "        return await (self.job(msg, sender) if self.id == 'n3' else self.call('n3', msg, timeout=60))\n\n"
          "    async def job(self, msg, sender):\n        while self._job:\n            await self.sleep(0.01)\n"),
         ("        self.acquire()\n        return self._customer",
          "        self.acquire()\n        while self._customer.to is None:\n            await self.sleep(0.01)\n"
          "        return self._customer")],
        {"exclusion": ""},
    ),
    Mistake(
        "each works when its turn comes by the clock",
        [EVERYBODY, ("if self._job and not self.holding and",
                     "if self._job and not self.holding and self.now % 1.2 // 0.4 == int(self.id[1:]) - 3 and")],
        {"exclusion": "", "crash": "", "restart": ""},
    ),
)  # fmt: skip
