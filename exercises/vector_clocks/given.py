"""The given cells of vector-clocks.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages and the class Chatter. Click here to read them.
from labkit import Cluster, Message, Node, on


class Say(Message):  # from a user to their own node: broadcast this text
    text: str  # no two texts are the same


class Said(Message):  # a chat message, sent to all members
    origin: str  # the author
    text: str
    vt: dict[str, int]  # its vector timestamp


class Compare(Message):  # how are these two timestamps ordered?
    one: dict[str, int]
    other: dict[str, int]


class Relation(Message):  # the reply: "before", "after", "equal" or "concurrent"
    relation: str


class Chatter(Node):
    """A chat member with a keyboard and a screen."""

    def start(self):
        self.shown = self.disk.get("shown", [])  # the delivered messages, in order

    @on(Say)
    def typed(self, msg, sender):
        self.say(msg.text)

    @on(Compare)
    def asked(self, msg, sender):
        return Relation(self.compare(msg.one, msg.other))

    def show(self, message):
        """Deliver a message: put it on the screen."""
        self.shown = [*self.shown, message]
        self.disk["shown"] = self.shown
