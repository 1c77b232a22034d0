"""The given cells of primary-backup.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages and the class Member. Click here to read them.
from labkit import Cluster, Message, Node, on
from labkit.course import earlier

Store, Client, Get, Put, Append, Request, Reply = earlier(
    "rpc", "Store", "Client", "Get", "Put", "Append", "Request", "Reply"
)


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
