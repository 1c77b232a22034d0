"""Vector clocks: timestamps that tell exactly which events happened before which.

Colin Fidge, "Timestamps in Message-Passing Systems That Preserve the Partial Ordering", 11th
Australian Computer Science Conference, 1988; Friedemann Mattern, "Virtual Time and Global States of
Distributed Systems", 1989.
"""

from labkit import Message, Node, on


class Stamped(Message):
    """A message with the vector time of its sending."""

    vt: dict[str, int]
    text: str


def at_most(one, other):
    """Whether `one` <= `other` in every component (Mattern). A missing component is 0."""
    return all(count <= other.get(process, 0) for process, count in one.items())


def before(one, other):
    """Whether `one` <= `other` and they differ, which holds exactly if the first event happened
    before the second.
    """
    return at_most(one, other) and not at_most(other, one)


def concurrent(one, other):
    """Whether the vector times `one` and `other` are incomparable: neither event can have
    influenced the other.
    """
    return not at_most(one, other) and not at_most(other, one)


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
