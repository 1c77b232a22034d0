"""The given cells of vector-clocks.ipynb. `labkit release` generates this file."""

from labkit import Cluster, Message, Node, on


class Say(Message):  # a friend at the keyboard: say this to everybody
    text: str  # no two texts are the same


class Said(Message):  # what somebody says, to everybody
    origin: str  # who says it
    text: str
    vt: dict[str, int]  # its stamp: the vector time at which it is said


class Compare(Message):  # how do these two stamps relate?
    one: dict[str, int]
    other: dict[str, int]


class Relation(Message):  # the answer: "before", "after", "equal" or "concurrent"
    relation: str


class Chatter(Node):
    """Somebody with a keyboard and a screen."""

    def start(self):
        self.shown = self.disk.get("shown", [])  # what is on the screen, in order

    @on(Say)
    def typed(self, msg, sender):
        self.say(msg.text)

    @on(Compare)
    def asked(self, msg, sender):
        return Relation(self.compare(msg.one, msg.other))

    def show(self, message):
        """Put a message on the screen."""
        self.shown = [*self.shown, message]
        self.disk["shown"] = self.shown
