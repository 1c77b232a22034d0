"""The given cells of primary-backup.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages, Store, Client and Member. Click here to read them.
from labkit import Cluster, Message, Node, on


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


class Ping(Message):  # a heartbeat from a server to the view service, 20 times per second
    boot: int  # how many times this server has booted. It has no data after a boot
    view: int  # the last view that it has acknowledged


class GetView(Message):  # from a client to the view service: which server is the primary?
    pass


class View(Message):  # the view service's reply to both
    number: int  # starts at 1; 0 means that there is no view yet
    primary: str | None
    backup: str | None


class Member(Node):
    """The part of a server that talks to the view service. Your Server extends it."""

    def start(self):
        self.boot = self.disk.get("boot", 0) + 1
        self.disk["boot"] = self.boot
        self.view = 0
        self.role = "idle"
        self.backup = None
        self.acknowledged = 0
        self.every(0.05, self.ping)

    def ping(self):
        self.send("views", Ping(boot=self.boot, view=self.acknowledged))

    @on(View)
    def new_view(self, msg, sender):
        if msg.number > self.view:
            self.view = msg.number
            self.backup = msg.backup
            roles = {msg.primary: "primary", msg.backup: "backup"}
            self.role = roles.get(self.id, "idle")
            return self.begin()

    def begin(self):
        """Called when a new view begins.

        This class has no data, so a delay stands in for the state transfer.
        """
        self.after(self.random.uniform(0, 0.6), self.acknowledge, self.view)

    def acknowledge(self, view):
        self.acknowledged = max(view, self.acknowledged)
