"""A process that keeps a vector clock (Fidge 1988; Mattern 1989)."""

from labkit import Message, Node, on


class Stamped(Message):
    """A message with the vector time of its sending."""

    vt: dict[str, int]
    text: str


def supremum(one, other):
    """The componentwise maximum of the vector times `one` and `other` (Mattern)."""
    return {
        process: max(one.get(process, 0), other.get(process, 0))
        for process in sorted({*one, *other})
    }


class Process(Node):
    """A process with a vector clock, `vt`: `vt[p]` is how many events of p it can know of.

    Subclass it, and say what it does in `started` and `received`.
    """

    drawn = {"protocol": "vector_clocks"}

    def start(self):
        """Initially all clocks are zero."""
        self.vt = dict.fromkeys(sorted([self.id, *self.peers]), 0)
        self.started()

    def tick(self):
        """At each event, the process's own entry is incremented."""
        self.vt = self.vt | {self.id: self.vt[self.id] + 1}

    def post(self, to, text):
        """Send `text` to the node `to`, stamped with the vector time of the send event."""
        self.tick()
        self.send(to, Stamped(vt=self.vt, text=text))

    @on(Stamped)
    def take(self, msg, sender):
        """On receiving, the clock becomes the supremum of both, and the receipt is an event of its
        own.
        """
        self.vt = supremum(self.vt, msg.vt)
        self.tick()
        self.received(msg, sender)

    def started(self):
        """What the process does at boot."""

    def received(self, msg, sender):
        """What the process does with a message."""
