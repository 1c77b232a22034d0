"""Anti-entropy by push or by pull: in every round, each node contacts a few random peers.

Alan Demers, Dan Greene, Carl Hauser, Wes Irish, John Larson, Scott Shenker, Howard Sturgis, Dan
Swinehart and Doug Terry, "Epidemic Algorithms for Replicated Database Maintenance", 6th ACM
Symposium on Principles of Distributed Computing (PODC), 1987, section 1.3. Pushing to one peer per
round informs all n nodes in log2(n) + ln(n) + O(1) rounds. Once few nodes are left, their share p
falls to p / e in a round of push, and to p * p in a round of pull.

Assumptions: every node knows all others, and picks among them uniformly. Messages may be lost,
duplicated and delayed. Limitations: a rumour is kept in memory only, so it is lost if all nodes
that know it crash before they have passed it on.
"""

from labkit import Message, Node, on


class Rumours(Message):
    """Everything that the sender knows."""

    all: list[str]


class Ask(Message):
    """A request for everything that the receiver knows."""


class Gossip(Node):
    """Push: a node that passes on whatever it hears."""

    ROUND = 0.1  # seconds
    FANOUT = 1  # nodes that it tells in each round
    drawn = {"protocol": "gossip", "watch": "rumours"}

    def start(self):
        self.rumours = set()
        self.every(self.ROUND, self.tell)

    def hear(self, rumour):
        """Introduce a new `rumour` at this node."""
        self.rumours = self.rumours | {rumour}

    def tell(self):
        """Push: send all known rumours to `FANOUT` random peers."""
        if self.rumours:
            for peer in self.random.sample(self.peers, min(self.FANOUT, len(self.peers))):
                self.send(peer, Rumours(all=sorted(self.rumours)))

    @on(Rumours)
    def learn(self, msg, sender):
        """Merge the received rumours into those already known."""
        self.rumours = self.rumours | set(msg.all)


class Pull(Gossip):
    """Pull: a node that asks others what they know."""

    def tell(self):
        """Pull: ask `FANOUT` random peers for their rumours."""
        for peer in self.random.sample(self.peers, min(self.FANOUT, len(self.peers))):
            self.send(peer, Ask())

    @on(Ask)
    def reply(self, msg, sender):
        """Send all known rumours to the peer that asked."""
        if self.rumours:
            self.send(sender, Rumours(all=sorted(self.rumours)))
