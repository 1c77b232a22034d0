"""The given cells of shards.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages, Store and Client. Click here to read them.
from asyncio import gather
from hashlib import sha256

from labkit import Cluster, Message, Node, on
from labkit.course import check, debug, why


class Get(Message):  # from a user to a client: read a key
    key: str


class Put(Message):  # set the key's value
    key: str
    value: str


class Append(Message):  # add this to the end of the key's value
    key: str
    value: str


class Request(Message):  # from a client to the server
    client: str
    number: int
    command: Get | Put | Append
    done: int = 0  # not used by the given Store and Client


class Reply(Message):  # from the server to a client, and from the client to its user
    number: int
    answer: str  # the key's value just after the command


class Store:
    """A key-value store that executes each request at most once, and keeps every answer."""

    def __init__(self):
        self.data = {}  # key -> value
        self.answers = {}  # client -> {request number: answer}

    def apply(self, request):
        """Execute a request, and return its Reply. A duplicate only gets the same Reply again."""
        answers = self.answers.setdefault(request.client, {})
        if request.number not in answers:
            answers[request.number] = self.execute(request.command)
        return Reply(number=request.number, answer=answers[request.number])

    def execute(self, command):
        """Execute a Get, Put or Append, and return the key's value just after it."""
        if isinstance(command, Put):
            self.data[command.key] = command.value
        elif isinstance(command, Append):
            self.data[command.key] = self.data.get(command.key, "") + command.value
        return self.data.get(command.key, "")


class Client(Node):
    """Turns each command of a user into a numbered Request, and sends it until a reply arrives."""

    drawn = {"show": []}  # the pictures leave out its attributes

    def start(self):
        self.number = self.disk.get("number", 0)  # the last request number used

    def server(self):
        """The id of the server to send to. Called on every attempt. Your Clerk overrides it."""
        return "server"

    @on(Get, Put, Append)
    async def ask(self, msg, user):
        """Handle a user's command. The return value is sent to the user."""
        self.number += 1
        self.disk["number"] = self.number
        request = Request(client=self.id, number=self.number, command=msg)
        while True:
            try:
                return await self.call(self.server(), request, timeout=0.2)
            except TimeoutError:
                pass  # try again, perhaps at another server


SHARDS = 10


def shard_of(key):
    """The shard that a key is in, from 0 to 9."""
    return int.from_bytes(sha256(key.encode()).digest()[:8]) % SHARDS


class Join(Message):  # from the administrator: give this server its share of the shards
    server: str


class Leave(Message):  # this server will be switched off: give its shards to the others
    server: str


class Move(Message):  # assign one shard to the given server
    shard: int
    to: str


class GetConfig(Message):  # any node asks the controller for a configuration
    number: int | None = None  # None means the latest configuration


class Config(Message):  # the controller's reply to all of these
    number: int  # 1, 2, 3, ...
    servers: list[str]  # the servers that have joined and not left
    owners: list[str | None]  # indexed by shard


NOBODY = Config(number=0, servers=[], owners=[None] * SHARDS)  # before the first server joins
