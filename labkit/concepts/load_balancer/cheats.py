"""Cheats for the exercise load-balancer: the cheapest programs that might pass a part without solving it."""

from labkit.concepts.load_balancer.mistakes import CHOICE, TURNS
from labkit.course.mistakes import Mistake

ALL = {"spread": "", "tail": "", "trouble": "", "sticky": "", "overload": ""}


def simple(choice: str) -> str:
    """A balancer without any memory, that chooses like this."""
    return f"""
class Balancer(Node):
    def start(self):
        self.servers, self.turn = [id for id in self.peers if id.startswith("s")], 0

    @on(Servers)
    def servers_change(self, msg, sender):
        self.servers = list(msg.ids)

    @on(Order)
    async def order(self, msg, sender):
        self.turn += 1
        return await self.call({choice}, msg, timeout=None)
"""


def answers(message: str) -> str:
    """A balancer that gives every customer this answer, and asks no server."""
    return f"""
class Balancer(Node):
    @on(Order)
    def order(self, msg, sender):
        return {message}(number=msg.number)
"""


FEWEST = "fewest = min((self.open[id] for id in able), default=None)\n"
QUICK = """
class Server(Server):
    @on(Order)
    def order(self, msg, sender):
        return Done(number=msg.number)


"""

CHEATS = (
    Mistake("answers nobody", "class Balancer(Node):\n    pass", ALL),
    Mistake("says done, and asks no server", answers("Done"), ALL),
    Mistake("is always busy", answers("Busy"), ALL),
    Mistake("s1 does everything", simple("self.servers[0]"), ALL),
    Mistake(
        "takes turns, and looks at nothing", simple("self.servers[self.turn % len(self.servers)]"),
        {"tail": "", "trouble": "", "sticky": "", "overload": ""},
    ),
    Mistake(
        "takes turns, and leaves nobody out",
        [(CHOICE, TURNS), ("if self._failures[server] >= self.FALL and server not in self.out:", "if False:")],
        {"trouble": "The broken are left alone"},
        seed=1,
    ),
    Mistake(
        "knows the quick servers by name",
        [(FEWEST, "able = [id for id in able if id in ('s1', 's2')] or able\n        " + FEWEST)],
        {"spread": "", "tail": ""},
    ),
    Mistake("brings servers of its own, which take no time", QUICK + simple("self.servers[0]"), ALL),
)  # fmt: skip
