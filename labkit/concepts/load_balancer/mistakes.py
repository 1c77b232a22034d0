"""Wrong answers to the exercise load-balancer."""

from labkit.course.mistakes import Mistake

CHOICE = """        return self.random.choice([id for id in able if self.open[id] == fewest]) if able else None"""
TURNS = """        self._turn = getattr(self, "_turn", -1) + 1
        return able[self._turn % len(able)] if able else None"""
WALK = "walk = [id for place, id in self._circle if place >= at] + [id for _, id in self._circle]"
TABLE = """if not hasattr(self, "_homes"):
                self._homes = {}
            if self._homes.get(msg.customer) not in self.servers:
                self._homes[msg.customer] = self.random.choice(able)
            walk = [self._homes[msg.customer], *able]"""
SETTLED = """        if given is not None:
            self.answer(given[1], msg)"""
TWICE = """        self._laters = getattr(self, "_laters", {})
        if given is not None:
            self._laters[msg.number] = given[1]
        if msg.number in self._laters:
            self.answer(self._laters[msg.number], msg)"""
PROMISE = """        self.give(msg, later, server)
        return later"""
EARLY = """        self.give(msg, later, server)
        return Done(number=msg.number)"""
SEND = "        self.send(server, msg)\n"
NO_ANSWER = "    def no_answer(self, number, server):\n"

MISTAKES = (
    Mistake("all to the first", [(CHOICE, "        return self.servers[0]")], {"spread": "had nothing to do"}),
    Mistake("takes turns", [(CHOICE, TURNS)], {"tail": "the slowest twentieth of the orders"}),
    Mistake(
        "asks all of them",
        [(SEND, "        for id in self.servers:\n            self.send(id, msg)\n")],
        {"spread": "Whatever is asked twice is worked on twice"},
    ),
    Mistake("says done before it is", [(PROMISE, EARLY)], {"spread": "no server has done it"}),
    Mistake(
        "never asks another",
        [(NO_ANSWER, NO_ANSWER + "        return\n")],
        {"trouble": "ask another server after a while"},
        seed=1,
    ),
    Mistake(
        "passes failures on",
        [
            (
                "self.give(given[0], given[1], self.choose(given[0], without=sender) or sender)",
                "self.answer(given[1], msg)",
            )
        ],
        {"trouble": "passed the failure on to the customer"},
        seed=1,
    ),
    Mistake(
        "loves the black hole",
        [("if self._failures[server] >= self.FALL and server not in self.out:", "if False:")],
        {"trouble": "It has the fewest open orders because it fails them"},
        seed=1,
    ),
    Mistake(
        "leaves out for ever",
        [("            self.after(self.OUT, self.try_again, server)\n", "")],
        {"trouble": "Try it again after a while"},
    ),
    Mistake("answers twice", [(SETTLED, TWICE)], {"trouble": "pass on the first"}, seed=3),
    Mistake("a basket anywhere", [("if msg.customer:", "if False:")], {"sticky": "gave the orders of customer"}),
    Mistake(
        "the remainder of a division",
        [(WALK, "walk = self.servers[at % len(self.servers):] + self.servers")],
        {"sticky": "The remainder of a division moves nearly all"},
    ),
    Mistake("a table of its own", [(WALK, TABLE)], {"sticky": "who is whose must follow from the names alone"}),
    Mistake(
        "a hash that is no hash",
        [("at = self.position(msg.customer)", "at = len(msg.customer)")],
        {"sticky": "Hash the whole name"},
    ),
    Mistake(
        "no bound",
        [("and self.open[id] < full), None)", "), None)")],
        {"sticky": "the next one on the circle has the order"},
    ),
    Mistake("lets everybody in", [("ROOM = 5", "ROOM = 1000")], {"overload": "to ask another one makes more of it"}),
    Mistake(
        "lets everybody in, and waits",
        [("ROOM = 5", "ROOM = 1000"), ("PATIENCE = 1.0", "PATIENCE = 30.0")],
        {"overload": "orders not done in time"},
    ),
    Mistake("refuses too early", [("ROOM = 5", "ROOM = 1")], {"spread": "refused", "overload": "which is well"}),
)
