"""The given cells of bully.ipynb. `labkit release` generates this file."""

# Run this cell: it defines the messages and the base class Elector. Click here to read them.
from labkit import Cluster, Message, Node, on

T = 0.060  # seconds within which a running node replies


class Election(Message):  # asks a higher node to take over the election
    pass


class Answer(Message):  # the reply: a higher node is up
    pass


class Coordinator(Message):  # the new leader announces itself to the lower nodes
    pass


class Ping(Message):  # sent periodically to check that the leader is still the leader
    pass


class Pong(Message):  # the leader's reply to Ping
    pass


class Elector(Node):
    """A node that knows its higher and lower peers, and records whom it considers the leader."""

    drawn = {"watch": "leader"}

    def higher(self):
        return [peer for peer in self.peers if peer > self.id]

    def lower(self):
        return [peer for peer in self.peers if peer < self.id]

    def take(self, leader):
        """Record the id of the leader, or None if no leader is known."""
        self.leader = leader
        if leader == self.id:
            self.role = "leader"
        elif leader:
            self.role = "follower"
        else:
            self.role = "candidate"
