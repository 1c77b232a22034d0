"""Anti-entropy by pushing: in every round each node tells all that it knows to a few others, drawn at random.

Alan Demers, Dan Greene, Carl Hauser, Wes Irish, John Larson, Scott Shenker, Howard Sturgis, Dan Swinehart and Doug
Terry, "Epidemic Algorithms for Replicated Database Maintenance", 6th ACM Symposium on Principles of Distributed
Computing (PODC), 1987, section 1.3. The number of nodes that know a rumour grows exponentially at first, so after about
log n rounds nearly all do; and since nobody stops telling, all do in the end.

Limitations: a rumour is in memory alone, and gone if all who know it crash before they have told another.
"""

from labkit import Message, Node, on


class Rumours(Message):
    """Everything that the sender knows."""

    all: list[str]


class Gossip(Node):
    """A node that passes on whatever it hears."""

    ROUND = 0.1  # seconds
    FANOUT = 1  # nodes that it tells in each round

    def start(self):
        self.rumours = set()
        self.every(self.ROUND, self.tell)

    def hear(self, rumour):
        """Something new comes from outside."""
        self.rumours = self.rumours | {rumour}

    def tell(self):
        if self.rumours:
            for peer in self.random.sample(self.peers, min(self.FANOUT, len(self.peers))):
                self.send(peer, Rumours(all=sorted(self.rumours)))

    @on(Rumours)
    def learn(self, msg, sender):
        self.rumours = self.rumours | set(msg.all)
