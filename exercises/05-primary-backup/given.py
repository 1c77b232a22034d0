"""The given cells of primary-backup.ipynb. `labkit release` generates this file."""

from labkit import Cluster, Message, Node, on
from labkit.course import check, earlier

Store, Client, Get, Put, Append, Request, Reply = earlier(
    "rpc", "Store", "Client", "Get", "Put", "Append", "Request", "Reply"
)


class Ping(Message):  # a server to the view service, 20 times a second: I'm alive
    boot: int  # how often this server has started. It starts without data every time
    view: int  # the last view that it has acknowledged


class GetView(Message):  # a client to the view service: who is the primary?
    pass


class View(Message):  # the view service's answer to both
    number: int  # from 1 on; 0: there is no view yet
    primary: str | None
    backup: str | None


class Member(Node):
    """A server, as far as the view service knows it. Your own will build on this one."""

    def start(self):
        self.boot = self.disk["boot"] = self.disk.get("boot", 0) + 1
        self.view, self.role, self.backup = 0, "idle", None
        self.acknowledged = 0
        self.every(0.05, self.ping)

    def ping(self):
        self.send("views", Ping(boot=self.boot, view=self.acknowledged))

    @on(View)
    def new_view(self, msg, sender):
        if msg.number > self.view:
            self.view, self.backup = msg.number, msg.backup
            self.role = {msg.primary: "primary", msg.backup: "backup"}.get(self.id, "idle")
            return self.begin()

    def begin(self):
        """A new view begins. This server has no data, and only pretends to copy some before it acknowledges."""
        self.after(self.random.uniform(0, 0.6), self.acknowledge, self.view)

    def acknowledge(self, view):
        self.acknowledged = max(view, self.acknowledged)
