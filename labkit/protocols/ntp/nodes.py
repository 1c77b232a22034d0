"""NTP: offset and delay from four timestamps, and the choice among samples.

David Mills, Jim Martin, Jack Burbank and William Kasch, "Network Time Protocol Version 4: Protocol
and Algorithms Specification", RFC 5905, 2010: section 8 (on-wire protocol), section 10 (clock
filter algorithm: of the last eight samples, the one with the least delay). Selection among several
servers, and the discipline of the clock's rate (sections 11 and 12), are not part of this file.
"""

from labkit import Message, Node, on


class Request(Message):
    """Leaves the client at t1, by the client's clock."""

    t1: float


class Reply(Message):
    """The server's answer: it got the request at t2 and answered at t3, by the server's clock."""

    t1: float
    t2: float
    t3: float


class Server(Node):
    """A server, whose clock is taken to be right."""

    drawn = {"protocol": "ntp"}

    WORK = 0.0  # seconds between a request and its answer

    @on(Request)
    def request(self, msg, sender):
        """Note the arrival time t2, and reply after `WORK` seconds."""
        self.after(self.WORK, self.reply, sender, msg.t1, self.now)

    def reply(self, sender, t1, t2):
        """Reply with the timestamps `t1` and `t2`, and the departure time t3."""
        self.send(sender, Reply(t1=t1, t2=t2, t3=self.now))


class Client(Node):
    """A client, which estimates the server's time.

    Attributes:
        offset: How far the server's clock is ahead of the client's, in seconds.
        delay: The round-trip time of the sample that the offset comes from, in seconds.
    """

    drawn = {"protocol": "ntp", "show": []}
    SERVER = "n1"
    POLL = 0.5  # seconds; in practice 64 to 1024
    STAGES = 8  # samples in the clock filter

    def start(self):
        self.offset = self.delay = None
        self.samples = []  # pairs of delay and offset, oldest first
        self.poll()
        self.every(self.POLL, self.poll)

    def poll(self):
        """Send a request, stamped with the local time t1."""
        self.send(self.SERVER, Request(t1=self.now))

    @on(Reply)
    def reply(self, msg, sender):
        """Section 8: theta = ((T2 - T1) + (T3 - T4)) / 2 and delta = (T4 - T1) - (T3 - T2).

        Neither includes the server's processing time.
        """
        t4 = self.now
        offset = ((msg.t2 - msg.t1) + (msg.t3 - t4)) / 2
        delay = (t4 - msg.t1) - (msg.t3 - msg.t2)
        self.clock_filter(delay, offset)

    def clock_filter(self, delay, offset):
        """Add a sample, and use the recent one with the least delay (section 10)."""
        self.samples = [*self.samples, (delay, offset)][-self.STAGES :]
        self.delay, self.offset = min(self.samples)

    @property
    def error(self):
        """The largest possible error of the offset, in seconds.

        It is half the delay, since the client cannot know how that divides between the directions.
        """
        return None if self.delay is None else self.delay / 2

    def time(self):
        """What the server's clock shows now, as far as the client can tell."""
        return self.now + (self.offset or 0.0)
