"""The workload for a store that runs on a real network: `labkit load-test rpc`."""

from labkit.authoring import Load
from labkit.check import KeyValueSpec

from .given import Append, Get, Put

COMMANDS = {"get": Get, "put": Put, "append": Append}
KEY_COUNT = 20


class StoreWorkload(Load):
    """Users who read and write a few keys through the node "client"."""

    model = KeyValueSpec()

    def choose(self, number):
        """Choose an operation. Values are unique, so a read shows which writes it has seen."""
        f = self.random.choice(["get", "get", "put", "append"])
        key = f"k{self.random.randrange(KEY_COUNT)}"
        value = None if f == "get" else f"{number} "
        return f, key, value

    async def ask(self, f, key, value):
        command = Get(key) if f == "get" else COMMANDS[f](key, value)
        reply = await self.call("client", command, timeout=None)
        return reply.answer


class Workload(StoreWorkload):
    """The workload for one server and one client."""

    nodes = {"server": "Server", "client": "Client"}
    servers = ("server",)
    victims = ("server",)
