"""The given cells of bully.ipynb. `labkit release` generates this file."""

from labkit import Cluster, Message, Node, on

T = 0.060  # seconds: who is up has answered by then


class Election(Message):  # to a higher node: are you up? Then stand, and not I
    pass


class Answer(Message):  # I am up, and higher than you
    pass


class Coordinator(Message):  # to the lower nodes: I am the leader
    pass


class Ping(Message):  # to the leader, now and then: do you still lead?
    pass


class Pong(Message):  # I do
    pass


class Elector(Node):
    """A node that knows who is higher and who is lower, and says whom it takes for the leader."""

    drawn = {"label": "leader"}

    def higher(self):
        return [peer for peer in self.peers if peer > self.id]

    def lower(self):
        return [peer for peer in self.peers if peer < self.id]

    def take(self, leader):
        """Take this node for the leader; None: there is none, or I do not know."""
        self.leader = leader
        self.role = "leader" if leader == self.id else "follower" if leader else "candidate"
